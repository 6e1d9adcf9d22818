"""Small APIs get true verdicts from their sample requests alone."""

import json
from base64 import b64decode, b64encode
from itertools import count

import pytest

from onceproof.harness.base.errors import WorkloadError
from onceproof.harness.episodes import words
from onceproof.suite.drafting.offers import Taken
from onceproof.suite.drafting.programs import Program
from onceproof.suite.drafting.start import Start
from onceproof.workloads.request_files import reader
from tests.simulated_api import Api

SCHEMA = """
CREATE TABLE orders (id text PRIMARY KEY, cents int);
CREATE TABLE carts (id integer PRIMARY KEY, who text, paid int);
CREATE TABLE payments (id integer PRIMARY KEY, ref text, cents int);
CREATE TABLE totals (name text PRIMARY KEY, cents int);
INSERT INTO totals VALUES ('all', 0);
"""
ORDERS = """
POST http://shop.example/orders

{"id": "A-1001", "cents": 150}

###
POST http://shop.example/orders

{"id": "A-1002", "cents": 275}
"""
READ = "\n###\nGET http://shop.example/orders/A-1001\n"

pytestmark = pytest.mark.usefixtures("steps_without_pauses")


def drafted(tmp_path, handle, requests=ORDERS, **keys):
    api = Api(tmp_path, SCHEMA, handle, **keys)
    api.tables = api.draft(requests)
    assert not api.questions
    return api


def insert(world, order):
    return world.sql("INSERT OR IGNORE INTO orders VALUES (?, ?)", order["id"], order["cents"]).rowcount


def atomic(world, request):
    """The row and its record take effect together, as with an outbox."""
    world.crash_at("before")
    if world.is_hit("sold-out"):
        return 409, {"error": "sold out"}
    if world.is_hit("throttled"):
        return 429, None, {"retry-after": "0.01"}
    if insert(world, request.body):
        world.commit()
        world.produce("placed", request.body["id"], request.body)
    world.crash_at("after")
    return (503 if world.is_hit("error-after") else 409 if world.is_hit("conflict-after") else 201), None


@pytest.mark.sampled(2)
@pytest.mark.parametrize("fault", ["before", "after", "error-after", "sold-out", "throttled", "hang-up"])
def test_a_request_without_an_answer_may_have_all_of_its_effects_or_none(tmp_path, fault):
    api = drafted(tmp_path, atomic)
    assert api.verdict(fault) == "valid"
    endings = {copy.ending for copy in api.copies} - {""}
    assert endings == {"throttled": set(), "sold-out": {"rejected"}}.get(fault, {"unknown"})


def test_a_rejected_request_must_have_no_effect(tmp_path):
    assert drafted(tmp_path, atomic).findings("conflict-after") == {("orders", "phantom"), ("placed", "phantom")}


def test_a_row_without_its_record_is_a_loss_also_without_a_response(tmp_path):
    def handle(world, request):
        insert(world, request.body)
        world.commit()
        world.crash_at("gap")
        world.produce("placed", request.body["id"], request.body)
        return 201, None

    assert drafted(tmp_path, handle).findings("gap") == {("placed", "lost")}


def test_a_record_without_its_row_is_a_phantom_although_records_may_repeat(tmp_path):
    def handle(world, request):
        insert(world, request.body)
        world.produce("placed", request.body["id"], request.body)
        world.crash_at("gap")
        return 201, None

    assert drafted(tmp_path, handle).findings("gap") == {("placed", "phantom")}


def test_an_error_inside_a_200_is_no_acknowledgement(tmp_path):
    def handle(world, request):
        if world.is_hit("database"):
            return 200, {"ok": False}
        insert(world, request.body)
        return 200, {"ok": True}

    assert drafted(tmp_path, handle).verdict("database") == "unknown"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("read", [READ, "\n###\nGET /orders\n"])
def test_state_that_only_the_api_shows_is_compared(tmp_path, read):
    def handle(world, request):
        if request.path == "/orders" and request.method == "GET":
            return 200, list(world.memory.values())
        if request.method == "GET":
            order = world.memory.get(request.path.rpartition("/")[2])
            return (200, order) if order else (404, {"path": request.path})
        world.crash_at("before")
        if not world.is_hit("forgets"):
            world.memory[request.body["id"]] = request.body
        world.produce("placed", request.body["id"], request.body)
        world.crash_at("after")
        return 201, None

    api = drafted(tmp_path, handle, ORDERS + read)
    assert [api.verdict(fault) for fault in ("before", "after", "forgets")] == ["valid", "valid", "invalid"]


def test_an_id_of_a_response_ties_later_requests_and_records_to_their_episode(tmp_path):
    def handle(world, request):
        if request.path == "/carts":
            cart = world.sql("INSERT INTO carts VALUES (NULL, ?, 0)", request.body["who"]).lastrowid
            world.commit()
            world.crash_at("created")
            return 201, {"id": cart}, {"location": f"http://elsewhere.example/carts/{cart}"}
        cart = int(request.path.split("/")[2])
        world.sql("UPDATE carts SET paid = 1 WHERE id = ?", cart)
        world.commit()
        world.crash_at("gap")
        world.produce("paid", None, {"cart_id": cart})
        return 200, None

    requests = '# @name new\nPOST /carts\n\n{"who": "u-1"}\n\n###\nPOST {{new.response.headers.Location}}/pay\n'
    api = drafted(tmp_path, handle, requests)
    assert api.verdict("created") == "valid"
    assert api.findings("gap") == {("paid", "lost")}


@pytest.mark.parametrize("fault", ["after", "repeat"])
@pytest.mark.parametrize(("checks_key", "verdict"), [(True, "valid"), (False, "invalid")])
def test_a_retry_with_the_same_key_must_have_no_further_effect(tmp_path, fault, checks_key, verdict):
    def handle(world, request):
        key = request.headers["idempotency-key"]
        if checks_key and (known := world.sql("SELECT id FROM payments WHERE ref = ?", key).fetchone()):
            return 200, {"id": known[0]}
        payment = world.sql("INSERT INTO payments VALUES (NULL, ?, ?)", key, request.body["cents"]).lastrowid
        world.commit()
        world.crash_at("after")
        return 201, {"id": payment}

    api = drafted(tmp_path, handle, 'POST /payments\nIdempotency-Key: abc\n\n{"cents": 5}\n', idempotent=True)
    assert api.tables["inputs"]["api"]["rename"] == ["headers.idempotency-key"]
    assert api.verdict(fault) == verdict
    assert any(copy.retried for copy in api.copies)


def test_a_shared_total_follows_the_requests_that_have_taken_effect(tmp_path):
    def handle(world, request):
        insert(world, request.body)
        world.crash_at("before")
        if not world.is_hit("forgets"):
            world.sql("UPDATE totals SET cents = cents + ?", request.body["cents"])
        world.commit()
        world.crash_at("after")
        return 201, None

    api = drafted(tmp_path, handle)
    assert [api.verdict(fault) for fault in ("before", "after", "forgets")] == ["valid", "valid", "invalid"]


def test_an_unanswered_request_with_only_a_shared_effect_could_hide_a_loss(tmp_path):
    def handle(world, _request):
        world.sql("UPDATE totals SET cents = cents + 1")
        world.crash_at("before")
        return 204, None

    api = drafted(tmp_path, handle, "POST /clicks\n")
    assert api.verdict() == "valid"
    [total] = api.run("before").differences
    assert (total.output, total.doubt) == ("totals", "unanswered")
    assert f"is {total.expected} to {total.highest}; found" in words.example(total)


def test_a_sample_that_fails_without_a_fault_is_named(tmp_path):
    with pytest.raises(WorkloadError, match=r"a sample has failed without any fault: api: POST /orders .*status 500"):
        drafted(tmp_path, lambda *_: (500, None))


def test_samples_that_are_all_rejected_leave_a_question(tmp_path):
    api = Api(tmp_path, SCHEMA, lambda *_: (401, None))
    api.draft(ORDERS)
    assert "caused nothing but the response 401 Unauthorized." in api.questions["without-effect"]


def test_secrets_are_sent_but_not_stored(tmp_path, monkeypatch):
    monkeypatch.setattr("os.environ", {})

    def handle(world, request):
        if request.headers["authorization"] != "Bearer s3cr3t-t0ken":
            return 401, None
        insert(world, request.body)
        return 201, {"access_token": "issued-for-you"}

    api = drafted(tmp_path, handle, ORDERS.replace("/orders\n", "/orders\nAuthorization: Bearer s3cr3t-t0ken\n"))
    stored = [path.read_text() for path in (tmp_path / "chaos").rglob("*.*")] + [json.dumps(api.said)]
    assert not [text for text in stored if "s3cr3t" in text or "issued-for-you" in text]
    assert api.verdict() == "valid"


def test_a_small_id_is_told_from_equal_ones_of_other_tables_by_the_name_of_its_field(tmp_path):
    def handle(world, request):
        cart = world.sql("INSERT INTO carts VALUES (NULL, ?, 0)", request.body["who"]).lastrowid
        world.sql("INSERT INTO payments VALUES (NULL, ?, 5)", request.body["who"])
        world.commit()
        world.crash_at("gap")
        world.produce("opened", None, {"cart_id": cart})
        return 201, None

    api = drafted(tmp_path, handle, 'POST /carts\n\n{"who": "u-1"}\n')
    assert api.findings("gap") == {("opened", "lost")}


def test_a_recorded_number_of_any_name_is_bound_to_the_path_of_its_resource(tmp_path):
    lines = [
        {"method": "POST", "path": "/carts", "body": {"who": "u-1"}, "response": {"position": 1}},
        {"method": "POST", "path": "/carts/1/pay"},
        {"method": "GET", "path": "/carts/1"},
        {"method": "GET", "path": "/shops/1"},
    ]
    (tmp_path / "session.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    paths = [request.path for request in reader.read(tmp_path / "session.jsonl").requests]
    assert paths[1:] == ["/carts/{{1.body.position}}/pay", "/carts/{{1.body.position}}", "/shops/1"]


@pytest.mark.parametrize(("instances", "drafted_as"), [(0, None), (2, 2)])
def test_stages_get_the_instances_of_the_option(tmp_path, instances, drafted_as):
    def handle(world, request):
        world.produce("placed", request.body["id"], request.body)
        return 200, None

    stage = Start(command=("sh", "{bootstrap}"), folder=tmp_path)
    start = Start(folder=tmp_path, stages=(("shop", stage),), instances=instances)
    programs = [Program(name="shop", serves=["api"])]
    tables = Api(tmp_path, "", handle).draft(ORDERS, start=start, programs=programs)
    assert tables["app"]["stages"]["shop"].get("instances") == drafted_as


def test_variables_that_were_offered_together_do_not_each_claim_a_connection(tmp_path):
    def handle(world, request):
        world.produce("placed", request.body["id"], request.body)
        return 200, None

    variables = dict.fromkeys(
        ("SPRING_KAFKA_BOOTSTRAP_SERVERS", "SPRING_KAFKA_STREAMS_BOOTSTRAP_SERVERS"), "{bootstrap}"
    )
    api = Api(tmp_path, "", handle)
    api.draft(ORDERS, taken=Taken(env=variables, ports=(), servers=frozenset()))
    assert api.drafted.text.count("it connected to") == 1
    assert "at least one of these 2 variables" in api.drafted.text


def test_ids_in_base64_are_renamed(tmp_path):
    def handle(world, request):
        if not world.is_hit("drops"):
            world.produce("events", None, json.loads(b64decode(request.body["data"])))
            world.produce("raw", None, request.body)
        world.crash_at("kill")
        return 200, None

    data = b64encode(b'{"event_id": "ev-1", "page": "/home"}').decode()
    api = Api(tmp_path, "", handle)
    tables = api.draft(f'POST /events\n\n{{"data": "{data}"}}\n')
    assert tables["inputs"]["api"]["rename"] == ["value.data.event_id"]
    assert api.verdict("kill") == "valid"
    assert api.findings("drops") == {("events", "lost"), ("raw", "lost")}


def test_copies_that_fail_are_not_preferred_for_differing_less(tmp_path):
    transactions = count(5_000, 7)

    def handle(world, request):
        row = request.body["row"]
        if request.path == "/rows" and row in world.memory:
            return 500, None
        world.memory[row] = True
        world.produce("changes", None, {"row": row, "xid": next(transactions)})
        if request.path == "/deletions":
            del world.memory[row]
        return 200, None

    api = Api(tmp_path, "", handle)
    tables = api.draft('POST /rows\n\n{"row": 1}\n\n###\nPOST /deletions\n\n{"row": 1}\n', yes=("changes.*",))
    assert tables["inputs"]["api"]["rename"] == ["value.row"]
    assert list(tables["effects"]["waive"]) == ["changes.value.xid"]
