"""A doubt covers only its own effects, so the damage beside it is a finding."""

import pytest

from onceproof.harness.episodes import finality
from tests.simulated import Service, World, drops, per_record, redelivers
from tests.simulated_api import Api, Crash, change_promises

pytestmark = pytest.mark.usefixtures("steps_without_pauses")
ORDERS = "CREATE TABLE orders (id text PRIMARY KEY, status text);"
OUTBOX = "CREATE TABLE outbox (id integer PRIMARY KEY, about text, kind text, sent int);"
LIFE_OF_AN_ORDER = 'POST /orders\n\n{"id": "A-1001"}\n\n###\nPOST /orders/A-1001/pay\n\n###\nPOST /orders/A-1001/ship\n'
EVENTS = "\n###\n".join(f'POST /events\n\n{{"user": "U-1001", "kind": "{kind}"}}\n' for kind in ("a", "b", "c"))


def order_and_kind(request):
    return (request.body["id"], "new") if request.path == "/orders" else request.path.split("/")[2:]


def with_outbox(world, request):
    """An API with an outbox, its relay, and a consumer that calls a carrier."""
    order, kind = order_and_kind(request)
    if world.is_hit("responds-before-commit"):
        return 200, None
    world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?)", order, kind)
    if world.is_hit("outbox-apart"):
        return 200, None
    is_leased = world.is_hit("long-lease")
    world.sql("INSERT INTO outbox VALUES (NULL, ?, ?, ?)", order, kind, not is_leased)
    if is_leased or world.is_hit("relay-marks-first"):
        return 200, None
    world.produce("events", order, {"id": order, "kind": kind})
    if not (world.is_hit("commits-before-call") or (kind == "pay" and world.is_hit("swallows-error"))):
        world.later(lambda: world.produce("carrier", order, {"id": order, "kind": kind}))
    return 200, None


@pytest.fixture
def outbox(tmp_path, monkeypatch):
    api = Api(tmp_path, ORDERS + OUTBOX, with_outbox)
    api.draft(LIFE_OF_AN_ORDER)
    change_promises(monkeypatch, may_compensate=True, unread_outputs=["carrier"])
    return api


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("mistake", "lacking"),
    [
        ("responds-before-commit", {"outbox", "events", "carrier"}),
        ("outbox-apart", {"outbox", "events", "carrier"}),
        ("relay-marks-first", {"events", "carrier"}),
        ("commits-before-call", {"carrier"}),
        ("swallows-error", {"carrier"}),
    ],
)
def test_each_loss_behind_an_outbox_is_a_finding_although_the_requests_share_an_id(outbox, mistake, lacking):
    differences = outbox.run(mistake).differences
    assert {difference.output for difference in differences if difference.cls == "lost"} - {"orders"} == lacking
    assert not [difference for difference in differences if difference.doubts]


def test_a_row_under_a_long_lease_is_no_loss(outbox):
    assert outbox.findings("long-lease") == {
        ("outbox", "ends-otherwise"),
        ("events", "may-come"),
        ("carrier", "may-come"),
    }


def test_exactly_the_acknowledged_requests_without_a_record_are_lost(tmp_path, monkeypatch):
    unsent = []

    def handle(world, request):
        if world.is_hit("kill"):
            unsent.append(request.body)
        else:
            world.produce("operations", None, request.body)
            world.later(lambda: world.sql("INSERT INTO timeline VALUES (?, ?)", *request.body.values()))
        return 200, None

    api = Api(tmp_path, "CREATE TABLE timeline (who text, kind text, PRIMARY KEY (who, kind))", handle)
    api.draft(EVENTS)
    change_promises(monkeypatch, may_compensate=True)
    losses = [difference for difference in api.run("kill").differences if difference.output == "operations"]
    assert sum(len(loss.steps) for loss in losses if not loss.doubts) == len(unsent) > 0


def test_a_gateway_without_state_may_answer_500_but_not_200(tmp_path):
    def handle(world, request):
        if world.is_hit("refused"):
            return 500, None
        if not world.is_hit("swallowed"):
            world.produce("events", request.body["user"], request.body)
        return 200, None

    api = Api(tmp_path, "", handle)
    api.draft(EVENTS)
    assert (api.verdict("refused"), api.verdict("swallowed")) == ("valid", "invalid")


def test_a_question_on_repeats_leaves_repeats_open_but_no_loss(tmp_path):
    def handle(world, request):
        world.sql("INSERT INTO orders VALUES (?, 'new')", request.body["id"])
        world.commit()
        world.crash_at("gap")
        for _ in range(2 if world.is_hit("resends") else 1):
            world.produce("placed", request.body["id"], request.body)
        return 201, None

    api = Api(tmp_path, ORDERS, handle)
    api.draft('POST /orders\n\n{"id": "A-1001"}\n', yes=())
    assert list(api.questions) == ["placed.repeats"]
    assert api.findings("gap") == {("placed", "lost")}
    assert api.findings("resends") == {("placed", "question")}


def test_a_question_on_a_field_leaves_no_missing_row_open(tmp_path):
    def handle(world, order):
        position = world.memory["count"] = world.memory.get("count", 0) + 1
        world.sql("INSERT INTO bookings VALUES (?, ?)", order["id"], 1000 * position**2)

    service = Service(tmp_path, "CREATE TABLE bookings (id text PRIMARY KEY, score int)", per_record(handle))
    service.draft()
    assert list(service.questions) == ["bookings.score"]
    assert any("question" not in found.doubts for found in service.run(drops).differences if found.cls == "lost")


def test_a_retry_that_gets_the_usual_response_to_a_retry_is_acknowledged(tmp_path):
    def handle(world, request):
        if request.body["id"] in world.memory:
            return 200, {"duplicate": True}
        world.memory[request.body["id"]] = True
        if world.is_hit("marks-first"):
            raise Crash
        world.sql("INSERT INTO orders VALUES (?, 'new')", request.body["id"])
        world.commit()
        world.crash_at("after")
        return 200, {"duplicate": False}

    api = Api(tmp_path, ORDERS, handle, idempotent=True)
    api.draft('POST /orders\n\n{"id": "A-1001"}\n')
    assert (api.verdict("after"), api.verdict("marks-first")) == ("valid", "invalid")


@pytest.mark.sampled(2)
@pytest.mark.parametrize("column", ["real_estate", "status", "version", "cents"])
@pytest.mark.parametrize("adds", ["cents", "one"])
def test_a_sum_or_a_count_beside_other_data_is_found_whatever_its_name(tmp_path, column, adds):
    def handle(world, order):
        update = f"last = excluded.last, {column} = {column} + excluded.{column}"
        values = order["customer"], order["id"], order.get(adds, 1)
        world.sql(f"INSERT INTO sums VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET {update}", *values)

    service = Service(
        tmp_path, f"CREATE TABLE sums (who text PRIMARY KEY, last text, {column} int)", per_record(handle)
    )
    service.draft()
    assert (service.status(World.deliver), service.status(redelivers)) == ("valid", "invalid")


def test_a_small_number_that_no_step_explains_may_be_a_state_whatever_its_name(tmp_path):
    def handle(world, order):
        world.sql("INSERT INTO jobs VALUES (?, ?, ?)", order["id"], order["cents"], world.memory.get("phase", 20))

    def times_out(world, batch):
        world.memory["phase"] = 90
        world.deliver(batch)
        del world.memory["phase"]

    service = Service(tmp_path, "CREATE TABLE jobs (id text PRIMARY KEY, cents int, x int)", per_record(handle))
    service.draft()
    assert service.verdict(times_out) == {("jobs", "ends-otherwise")}


def test_a_held_row_covers_no_loss_of_another_entity(tmp_path):
    def handle(world, order):
        is_troubled = world.memory.get("troubled")
        is_held = is_troubled and order["id"].startswith("A")
        world.sql("INSERT INTO outbox VALUES (NULL, ?, 'new', ?)", order["id"], not is_held)
        if not is_troubled:
            world.produce("out", order["id"], order)

    def troubles(world, batch):
        world.memory["troubled"] = True
        world.deliver(batch)
        world.memory["troubled"] = False

    service = Service(tmp_path, OUTBOX, per_record(handle))
    service.draft([{"key": name, "value": {"id": name}} for name in ("A-1001", "B-2002")])
    of_records = (found for found in service.run(troubles).differences if found.output == "out")
    assert {(found.steps, found.doubt) for found in of_records} == {((0,), "may-come"), ((1,), "")}


@pytest.mark.parametrize(
    ("trouble", "verdict"), [("reply-lost", "invalid"), ("payment-leased", "unknown"), ("times-out", "unknown")]
)
def test_an_order_that_waits_for_a_consumer_holds_no_work(tmp_path, monkeypatch, trouble, verdict):
    def handle(world, request):
        order = request.body["id"]
        world.sql("INSERT INTO orders VALUES (?, 'PENDING')", order)
        world.produce("placed", order, request.body)
        is_hit = world.is_hit(world.trouble) and world.trouble
        world.later(lambda: pay(world, order, is_hit))
        return 202, None

    def pay(world, order, trouble):
        world.sql("INSERT INTO payments VALUES (?, ?)", order, "LEASED" if trouble == "payment-leased" else "DONE")
        if not trouble:
            world.produce("paid", order, {"id": order})
        if trouble in (False, "", "times-out"):
            world.sql("UPDATE orders SET status = ? WHERE id = ?", "CANCELLED" if trouble else "PAID", order)

    api = Api(tmp_path, f"{ORDERS} CREATE TABLE payments (id text PRIMARY KEY, status text)", handle)
    api.draft('POST /orders\n\n{"id": "A-1001"}\n')
    change_promises(monkeypatch, may_compensate=True)
    assert api.verdict(trouble) == verdict


def test_a_race_in_a_burst_does_not_damage_the_standard(tmp_path):
    def program(world, batch):
        for record in reversed(batch):
            world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?)", record["value"]["id"], record["value"]["state"])

    service = Service(tmp_path, ORDERS, program)
    samples = [{"key": "o-1", "value": {"id": "o-1", "state": state}} for state in ("draft", "listed", "sold")]
    service.draft({"updates": samples}, no=["orders.status"])
    damages = service.run().damages
    assert {copy.mode for copy, _ in damages} == {"burst"}
    assert {difference.extra[0].cells["status"] for _, difference in damages} == {"draft"}


@pytest.mark.parametrize(("loses", "verdict"), [(0, "valid"), (3, "invalid")])
def test_a_confirmed_topic_for_retries_is_no_effect(tmp_path, monkeypatch, loses, verdict):
    def handle(world, order):
        if world.memory.get("troubled"):
            world.produce("retries", order["id"], order)
            if len(world.topics["retries"]) <= loses:
                return
        world.produce("out", order["id"], order)

    def troubles(world, batch):
        world.memory["troubled"] = True
        world.deliver(batch)
        world.memory["troubled"] = False

    service = Service(tmp_path, "", per_record(handle))
    service.draft(traffic={"fetched": {"orders": {0, 1}, "retries": {0, 1}}}, yes=["other-inputs"])
    assert service.status(troubles) == verdict


@pytest.mark.parametrize(
    ("skipped", "waivers", "patience_s"),
    [
        (["invoices"], [], finality.HELD_S),
        (["invoices", "placed"], [], finality.HELD_S),
        (["orders", "invoices", "placed"], [], finality.MISSING_S),
        (["placed"], [], finality.MISSING_S),
        (["placed"], ["orders.published_at"], finality.HELD_S),
        (["placed"], ["outbox"], finality.HELD_S),
        (["placed"], ["placed.trace_id"], finality.MISSING_S),
    ],
)
def test_a_run_waits_a_minute_only_for_what_a_program_can_find(tmp_path, monkeypatch, skipped, waivers, patience_s):
    def handle(world, order):
        for output in {"orders", "invoices", "placed"}.difference(world.memory.get("skipped", ())):
            if output == "placed":
                world.produce(output, order["id"], order)
            else:
                world.sql(f"INSERT INTO {output} VALUES (?, 'new')", order["id"])

    def skips(world, batch):
        world.memory["skipped"] = skipped
        world.deliver(batch)
        del world.memory["skipped"]

    service = Service(tmp_path, ORDERS + ORDERS.replace("orders", "invoices"), per_record(handle))
    service.draft({"requests": [{"key": "A-1001", "value": {"id": "A-1001"}}]})
    change_promises(monkeypatch, waivers=waivers)
    outcome = service.run(skips)
    assert outcome.patience_s == patience_s
    assert outcome.after_rest(finality.MISSING_S).may_change == (patience_s > finality.MISSING_S)
