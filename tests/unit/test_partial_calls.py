"""Batches that are written in part, and failures that are reported with the status 200."""

from uuid import uuid4

import pytest

from tests.unit.test_request_misjudgements import ORDER, ORDERS, STOCK, add_to_description, drafted, insert

READINGS = 'POST /readings\n\n{"id": "D-1001", "readings": [3, 5, 9]}\n'

pytestmark = pytest.mark.usefixtures("steps_without_pauses")


def batch_intake(*, stores):
    def handle(world, request):
        if stores == "first":
            insert(world, request.body)
            world.commit()
        world.crash_at("early-kill")
        for line in ("a", "b", "c"):
            if line == "b" and world.is_hit("drops"):
                continue
            world.produce("lines", request.body["id"], {"line": line})
            if stores == "each":
                insert(world, {**request.body, "id": f"{request.body['id']}-{line}"})
                world.commit()
            if line == "a":
                world.crash_at("kill")
        world.crash_at("late-kill")
        if stores == "last":
            insert(world, request.body)
        return 200, None

    return handle


@pytest.mark.parametrize(
    ("guarantee", "stores", "fault", "verdict"),
    [
        ("at-least-once", "nothing", "kill", "valid"),
        ("at-least-once", "nothing", "drops", "invalid"),
        ("exactly-once", "nothing", "kill", "invalid"),
        ("at-least-once", "first", "kill", "unknown"),  # as if its own consumer made the row of the first record
        ("at-least-once", "first", "early-kill", "invalid"),
        ("at-least-once", "last", "kill", "unknown"),  # as if its own consumer made the row of the last record
        ("at-least-once", "last", "late-kill", "invalid"),
        ("at-least-once", "each", "kill", "unknown"),
    ],
)
def test_a_batch_without_an_answer_may_be_written_in_part(tmp_path, guarantee, stores, fault, verdict):
    api = drafted(tmp_path, batch_intake(stores=stores), ORDER, schema="" if stores == "nothing" else ORDERS)
    description = api.folder / "chaos" / "app.toml"
    description.write_text(description.read_text().replace('= "at-least-once"', f'= "{guarantee}"'))
    assert api.verdict(fault) == verdict


def test_a_failure_that_is_reported_with_the_status_200_can_be_allowed(tmp_path):
    def handle(world, request):
        if world.is_hit("refused"):
            return 200, {"error": "refused"}
        if not world.is_hit("drops"):
            world.produce("placed", request.body["id"], request.body)
        return 200, {"error": None}

    api = drafted(tmp_path, handle, ORDER, schema="")
    assert api.findings("refused") == {("api POST /orders", "other-response"), ("placed", "other-response")}
    add_to_description(api, '[episodes.endings]\n"api POST /orders.body.error" = ["refused"]')
    assert api.verdict("refused") == "valid"
    assert api.verdict("drops") == "invalid"


def test_a_cut_batch_whose_retry_is_refused_is_left_open(tmp_path):
    def handle(world, request):
        key = request.body["id"]
        if key in world.memory:
            return (200, None) if world.memory[key] == "done" else (409, None)
        world.memory[key] = "begun"
        for reading in request.body["readings"]:
            world.produce("readings", key, {"reading": reading})
            if reading == 3 and world.is_hit("send-fails"):
                return 503, None
        world.memory[key] = "done"
        return 200, None

    api = drafted(tmp_path, handle, READINGS, schema="", idempotent=True)
    assert api.findings("send-fails") == {("readings", "retry-refused")}


def test_half_a_transfer_with_an_id_of_the_server_is_not_completed_by_a_retry(tmp_path):
    def handle(world, request):
        transfer = str(uuid4())
        world.produce("ledger", request.body["fromId"], {"transfer": transfer, "cents": -150})
        world.crash_at("kill")
        world.produce("ledger", request.body["toId"], {"transfer": transfer, "cents": 150})
        return 201, {"id": transfer}

    api = drafted(tmp_path, handle, 'POST /transfers\n\n{"fromId": "A-1001", "toId": "B-2002"}\n', schema="")
    assert api.findings("kill") == {("ledger", "part-of-batch")}


def test_the_right_sum_of_a_cut_batch_is_no_finding(tmp_path):
    def handle(world, request):
        total = 0
        for reading in request.body["readings"]:
            total += reading
            world.produce("readings", request.body["id"], {"reading": reading})
            insert(world, {"id": request.body["id"], "cents": total})
            world.commit()
            if reading == 3:
                world.crash_at("kill")
        return 200, None

    assert drafted(tmp_path, handle, READINGS).verdict("kill") == "unknown"


def test_a_batch_may_be_cut_before_a_record_that_an_earlier_one_has_too(tmp_path):
    def handle(world, request):
        for event in request.body["events"]:
            world.produce("clicks", request.body["userId"], {"event": event})
            if event == "search":
                world.crash_at("kill")
        return 200, None

    first = 'POST /track\n\n{"userId": "u-1001", "events": ["login", "view"]}\n'
    assert drafted(tmp_path, handle, first, first.replace("login", "search"), schema="").verdict("kill") == "valid"


@pytest.mark.parametrize("schema", ["", STOCK], ids=["alone", "with-stock"])
def test_a_reported_failure_does_not_excuse_an_earlier_loss(tmp_path, schema):
    def handle(world, request):
        order = request.body["id"]
        if request.path == "/orders" and schema:
            world.sql("UPDATE stock SET units = units - 1")
        if request.path == "/orders" and world.is_hit("broker-down"):
            world.memory[order] = "lost"
            return 200, {"ok": True}
        if order in world.memory:
            return 200, {"ok": False}
        world.produce(request.path.strip("/"), order, request.body)
        return 200, {"ok": True}

    api = drafted(tmp_path, handle, ORDER, ORDER.replace("orders", "payments"), schema=schema)
    add_to_description(api, '[episodes.endings]\n"api POST /payments.body.ok" = ["false"]')
    assert ("orders", "lost") in api.findings("broker-down")


def test_a_reported_failure_does_not_let_a_dual_write_pass(tmp_path):
    def handle(world, request):
        insert(world, request.body)
        if world.is_hit("send-fails"):
            return 200, {"ok": False}
        world.produce("placed", request.body["id"], request.body)
        return 200, {"ok": True}

    api = drafted(tmp_path, handle, ORDER)
    add_to_description(api, '[episodes.endings]\n"api POST /orders.body.ok" = ["false"]')
    assert api.findings("send-fails") == {("api POST /orders", "other-response"), ("placed", "other-response")}


def test_a_row_that_the_missing_record_would_delete_is_no_finding(tmp_path):
    def handle(world, request):
        if request.path == "/orders":
            insert(world, request.body)
            return 201, None
        world.produce("lines", request.body["id"], {"line": "a"})
        world.crash_at("kill")
        world.produce("lines", request.body["id"], {"line": "b"})
        world.sql("DELETE FROM orders WHERE id = ?", request.body["id"])
        return 200, None

    assert drafted(tmp_path, handle, ORDER, ORDER.replace("/orders", "/shipments")).verdict("kill") == "unknown"
