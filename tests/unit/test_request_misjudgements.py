"""Ordinary APIs that once got a wrong verdict. Where that was a false alarm, a broken twin must still be found."""

import json
import socket
import threading
import time
from contextlib import suppress
from dataclasses import asdict
from uuid import uuid4

import pytest

from onceproof.harness.episodes import words
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.requests import Request
from onceproof.suite.drafting.experiment.conduct import Load
from onceproof.verifiers.evidence.episode_findings import time_of_range
from onceproof.workloads.episodes.http_callee import HttpCallee
from tests.simulated_api import Api, Crash

ORDERS = "CREATE TABLE orders (id text PRIMARY KEY, cents int, status text);"
STOCK = "CREATE TABLE stock (sku text PRIMARY KEY, units int); INSERT INTO stock VALUES ('book', 9000);"
ORDER = 'POST /orders\n\n{"id": "A-1001", "cents": 150}\n'
PAYMENT = 'POST /payments\nIdempotency-Key: abc\n\n{"who": "u-1", "cents": 5}\n'
MAY_BE_CANCELLED = '[episodes.endings]\n"orders.status" = ["CANCELLED"]'

pytestmark = pytest.mark.usefixtures("steps_without_pauses")


def drafted(tmp_path, handle, *requests, schema=ORDERS, **keys):
    api = Api(tmp_path, schema, handle, **keys)
    api.draft("\n###\n".join(requests))
    assert not api.questions
    return api


def add_to_description(api, table):
    with (api.folder / "chaos" / "app.toml").open("a") as description:
        description.write(f"\n{table}\n")


def insert(world, order, status="PAID"):
    world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?, ?)", order["id"], order["cents"], status)


def id_in_path(request):
    return request.path.split("/")[2]


@pytest.mark.sampled(1)
@pytest.mark.parametrize("status", [404, 500])
def test_an_error_for_an_acknowledged_cart_that_no_table_has_is_left_open(tmp_path, status):
    def handle(world, request):
        if request.path == "/carts":
            world.memory[request.body["id"]] = request.body
            world.produce("opened", request.body["id"], request.body)
            return 201, None
        if world.is_hit("restart"):
            world.memory.clear()
        cart = world.memory.get(id_in_path(request))
        if cart is None:
            return status, None
        insert(world, cart)
        return 200, None

    api = drafted(tmp_path, handle, ORDER.replace("/orders", "/carts"), "POST /carts/A-1001/checkout\n")
    assert api.findings("restart") == {("api POST /carts/:id/checkout", "unanswered")}
    assert f"found: sample=#2, status={status}" in words.example(api.run("restart").differences[0])


def test_a_500_after_a_request_whose_row_is_there_is_no_doubt(tmp_path):
    def handle(world, request):
        if request.path == "/orders":
            insert(world, request.body, "NEW")
            return 201, None
        if world.is_hit("database"):
            return 500, None
        world.sql("UPDATE orders SET status = 'PAID' WHERE id = ?", id_in_path(request))
        return 200, None

    api = drafted(tmp_path, handle, ORDER, "POST /orders/A-1001/pay\n")
    assert api.verdict("database") == "valid"


def numbers_orders_in_memory(world, request):
    if world.trouble.startswith("restart") and world.memory.get("restarted") != world.trouble:
        world.memory |= {"restarted": world.trouble, "last": 5}
    order = world.memory["last"] = world.memory.get("last", 0) + 1
    if not (world.is_hit("drops") or world.is_hit("restart-and-drops")):
        world.produce("orders", str(order), {"id": order, **request.body})
        if (request.body["customerId"], request.body["productId"]) == (7, 12):
            world.produce("confirmed", str(order), {"id": order})
    return 200, {"id": order}


KNOWN_IDS = 'POST /orders\n\n{"customerId": 7, "productId": 12}\n'


def test_ids_of_what_exists_already_are_not_renamed(tmp_path):
    api = Api(tmp_path, "", numbers_orders_in_memory)
    assert api.draft(KNOWN_IDS)["inputs"]["api"]["rename"] == []
    assert not api.questions
    assert api.verdict() == "valid"
    assert api.findings("drops") == {("orders", "lost"), ("confirmed", "lost")}


def test_an_id_that_two_requests_got_is_a_loss_only_if_records_are_missing(tmp_path):
    api = drafted(tmp_path, numbers_orders_in_memory, KNOWN_IDS, schema="")
    assert api.findings("restart") == {("api POST /orders", "other-response")}
    assert ("orders", "lost") in api.findings("restart-and-drops")


@pytest.mark.parametrize("column", ["ref", "origin"])
def test_a_small_number_of_another_row_is_no_amount_and_an_amount_is_no_id(tmp_path, column):
    def handle(world, request):
        points = request.body["points"]
        award = world.sql("INSERT INTO awards VALUES (NULL, ?, ?)", request.body["who"], points).lastrowid
        world.sql("INSERT INTO notes VALUES (NULL, ?)", request.body["who"])
        if not world.is_hit("forgets"):
            world.sql("INSERT INTO moves VALUES (NULL, ?, ?)", award, points)
        world.sql("UPDATE balance SET points = points + ?", points)
        return 201, None

    schema = f"""
    CREATE TABLE awards (ref integer PRIMARY KEY, who text, points int);
    CREATE TABLE notes (line integer PRIMARY KEY, who text);
    CREATE TABLE moves (line integer PRIMARY KEY, {column} int, points int);
    CREATE TABLE balance (name text PRIMARY KEY, points int); INSERT INTO balance VALUES ('all', 0);
    """
    api = Api(tmp_path, schema, handle)
    tables = api.draft('POST /awards\n\n{"who": "u-77", "points": 193}\n')
    assert (tables["inputs"]["api"]["rename"], api.questions) == (["value.who"], {})
    assert api.verdict() == "valid"
    assert ("moves", "lost") in api.findings("forgets")


def test_a_retry_that_gets_an_id_which_no_row_has_is_left_open(tmp_path):
    def handle(world, request):
        payment = str(uuid4())
        key = request.headers["idempotency-key"]
        world.sql("INSERT OR IGNORE INTO payments VALUES (?, ?, ?)", payment, key, request.body["cents"])
        world.commit()
        world.crash_at("after")
        return 201, {"id": payment}

    schema = "CREATE TABLE payments (id text PRIMARY KEY, ref text UNIQUE, cents int)"
    api = drafted(tmp_path, handle, PAYMENT, schema=schema, idempotent=True)
    assert api.findings("after") == {("api POST /payments", "differs")}


def test_an_error_inside_the_200_of_a_retry_is_no_loss_but_a_false_success_is(tmp_path):
    def handle(world, request):
        order = request.body["id"]
        success = {"data": {"id": order}}
        if order in world.memory:
            return 200, world.memory.pop(order)
        if world.is_hit("admits-failure"):
            world.memory[order] = {"errors": [{"message": "database unavailable"}]}
            raise Crash
        if world.is_hit("claims-success"):
            world.memory[order] = success
            raise Crash
        insert(world, request.body)
        return 200, success

    api = drafted(tmp_path, handle, ORDER, idempotent=True)
    assert api.findings("admits-failure") == {("orders", "other-response")}
    assert api.findings("claims-success") == {("orders", "lost")}


def test_a_retry_that_is_refused_although_nothing_was_paid_is_left_open(tmp_path):
    def handle(world, request):
        key = request.headers["idempotency-key"]
        if key in world.memory:
            return 409, {"error": "already processed"}
        world.memory[key] = True
        world.crash_at("gap")
        insert(world, {"id": key, "cents": request.body["cents"]})
        return 201, None

    api = drafted(tmp_path, handle, PAYMENT, idempotent=True)
    assert api.findings("gap") == {("orders", "retry-refused")}


def test_a_retry_that_may_have_paid_again_where_no_read_leads_is_left_open(tmp_path):
    def handle(world, request):
        if request.method == "GET":
            known = world.memory.get(id_in_path(request))
            return (200, known) if known else (404, None)
        payment = str(uuid4())
        world.memory[payment] = request.body
        world.crash_at("after")
        return 201, {"id": payment}

    read = "GET /payments/{{paid.response.body.id}}\n"
    api = drafted(tmp_path, handle, f"# @name paid\n{PAYMENT}", read, idempotent=True)
    assert api.findings("after") == {("api POST /payments", "unanswered")}


def test_a_second_record_with_a_new_id_does_not_pass_for_an_allowed_repeat(tmp_path):
    def handle(world, request):
        payment = str(uuid4())
        world.produce("paid", request.body["who"], {"payment_id": payment, **request.body})
        return 202, {"payment_id": payment}

    api = drafted(tmp_path, handle, PAYMENT, idempotent=True)
    assert api.findings("repeat") == {("paid", "differs")}


def test_a_repeated_thin_event_is_no_effect_of_the_next_request(tmp_path):
    def handle(world, request):
        order = request.body["id"]
        if request.method == "PUT" and world.is_hit("relay-resends"):
            world.produce("changed", order, {"order": order})
            raise Crash
        insert(world, request.body)
        world.commit()
        if request.method == "PUT":
            world.crash_at("gap")
        world.produce("changed", order, {"order": order})
        return 200, None

    api = drafted(tmp_path, handle, ORDER, 'PUT /orders/A-1001\n\n{"id": "A-1001", "cents": 275}\n')
    assert api.verdict("relay-resends") == "valid"
    assert api.findings("gap") == {("changed", "lost")}


def test_effects_whose_id_only_the_lost_response_had_belong_to_its_request(tmp_path):
    def handle(world, request):
        order = world.sql("INSERT INTO orders VALUES (NULL, ?)", request.body["quantity"]).lastrowid
        world.commit()
        world.crash_at("gap")
        world.produce("placed", str(order), {"order_id": order})
        world.crash_at("after")
        return 201, {"id": order}

    schema = "CREATE TABLE orders (id integer PRIMARY KEY, quantity int)"
    api = drafted(tmp_path, handle, 'POST /orders\n\n{"quantity": 2}\n', schema=schema)
    assert api.verdict("after") == "valid"
    assert api.findings("gap") == {("placed", "lost")}


def test_the_stock_follows_unanswered_orders_whose_ids_the_server_makes(tmp_path):
    def handle(world, request):
        quantity = request.body["quantity"]
        if not world.sql("UPDATE stock SET units = units - ? WHERE sku = ?", quantity, request.body["sku"]).rowcount:
            return 404, None
        if world.is_hit("stock-alone"):
            world.commit()
            raise Crash
        order = str(uuid4())
        world.sql("INSERT INTO orders VALUES (?, ?)", order, quantity)
        world.crash_at("before")
        world.commit()
        world.produce("placed", order, {"order_id": order})
        return 201, {"id": order}

    schema = f"{STOCK} CREATE TABLE orders (id text PRIMARY KEY, quantity int)"
    api = drafted(tmp_path, handle, 'POST /orders\n\n{"sku": "book", "quantity": 2}\n', schema=schema)
    assert api.verdict("before") == "valid"
    assert api.verdict("hang-up") == "valid"
    assert api.findings("stock-alone") == {("stock", "wrong-aggregate")}


def test_a_declined_order_that_is_recorded_as_such_is_no_phantom(tmp_path):
    def handle(world, request):
        if world.is_hit("declined"):
            insert(world, request.body, "DECLINED")
            return 402, None
        insert(world, request.body)
        world.produce("paid", request.body["id"], request.body)
        return (402 if world.is_hit("declined-but-paid") else 201), None

    api = drafted(tmp_path, handle, ORDER)
    assert api.findings("declined") == {("orders", "ends-otherwise")}
    assert api.findings("declined-but-paid") == {("orders", "phantom"), ("paid", "phantom")}


def test_a_rejection_that_leaves_what_a_rejected_sample_leaves_is_left_open(tmp_path):
    def handle(world, request):
        world.sql("INSERT INTO attempts VALUES (?)", request.body["id"])
        if request.body["cents"] > 1000:
            return (409 if world.is_hit("rejected-otherwise") else 422), None
        if world.is_hit("locked"):
            return 409, None
        insert(world, request.body)
        return (409 if world.is_hit("conflict-after") else 201), None

    too_dear = 'POST /orders\n\n{"id": "A-1002", "cents": 5000}\n'
    api = drafted(tmp_path, handle, too_dear, ORDER, schema=f"{ORDERS} CREATE TABLE attempts (ref text)")
    assert api.findings("locked") == {("attempts", "differs")}
    assert api.findings("rejected-otherwise") == set()
    assert api.findings("conflict-after") == {("orders", "phantom"), ("attempts", "phantom")}


def test_a_service_that_audits_its_rejections_may_leave_that_row_but_not_the_order(tmp_path):
    def handle(world, request):
        order = request.body["id"]
        if world.sql("SELECT 1 FROM orders WHERE id = ?", order).fetchone() or world.is_hit("locked"):
            world.sql("INSERT OR IGNORE INTO audit VALUES (?)", order)
            return 409, None
        insert(world, request.body)
        if world.is_hit("conflict-after-commit"):
            return 409, None
        world.produce("placed", order, request.body)
        return 201, None

    api = drafted(tmp_path, handle, ORDER, ORDER, schema=f"{ORDERS} CREATE TABLE audit (id text PRIMARY KEY)")
    assert (api.verdict("locked"), api.verdict("conflict-after-commit")) == ("unknown", "invalid")


def test_a_customer_that_is_saved_before_its_order_needs_a_waiver(tmp_path):
    def handle(world, request):
        world.sql("INSERT OR IGNORE INTO customers VALUES (?)", request.body["who"])
        world.commit()
        world.crash_at("between")
        insert(world, request.body)
        world.commit()
        world.crash_at("gap")
        world.produce("placed", request.body["id"], request.body)
        return 201, None

    order = 'POST /orders\n\n{"id": "A-1001", "who": "u-77", "cents": 150}\n'
    api = drafted(tmp_path, handle, order, schema=f"{ORDERS} CREATE TABLE customers (id text PRIMARY KEY)")
    assert api.verdict("between") == "invalid"
    add_to_description(api, '[effects.waive]\n"customers" = "A get-or-create commits by itself."')
    assert api.verdict("between") == "valid"
    assert api.findings("gap") == {("placed", "lost")}


def test_an_allowed_ending_does_not_excuse_a_second_refund(tmp_path):
    def handle(world, request):
        refunds = 2 if world.is_hit("refunds-twice") else 1 if world.is_hit("refunds-once") else 0
        insert(world, request.body, "CANCELLED" if refunds else "DONE")
        for kind in ["CHARGE"] + ["REFUND"] * refunds:
            world.sql("INSERT INTO ledger VALUES (NULL, ?, ?, ?)", request.body["id"], kind, request.body["cents"])
        return 202, None

    schema = f"{ORDERS} CREATE TABLE ledger (id integer PRIMARY KEY, ref text, kind text, cents int)"
    api = drafted(tmp_path, handle, ORDER, schema=schema)
    add_to_description(api, MAY_BE_CANCELLED)
    assert api.verdict("refunds-once") == "valid"
    assert api.findings("refunds-twice") == {("ledger", "differs")}


def test_one_allowed_ending_does_not_hide_a_wrong_total(tmp_path):
    def handle(world, request):
        if world.trouble == "kill" and not world.memory:
            world.memory["has cancelled"] = True
            insert(world, request.body, "CANCELLED")
            return 202, None
        insert(world, request.body, "DONE")
        world.sql("UPDATE stock SET units = units - ?", 2 if world.is_hit("kill") else 1)
        return 202, None

    api = drafted(tmp_path, handle, ORDER, schema=ORDERS + STOCK)
    add_to_description(api, MAY_BE_CANCELLED)
    assert api.findings("kill") == {("stock", "wrong-aggregate")}


def test_a_cancellation_may_overtake_a_consumer_but_not_lose_its_own_event(tmp_path):
    def consume(world, order):
        if world.sql("UPDATE orders SET status = 'CONFIRMED' WHERE id = ? AND status = 'PENDING'", order).rowcount:
            world.produce("events", order, {"id": order, "type": "confirmed"})

    def handle(world, request):
        if request.path == "/orders":
            order = request.body["id"]
            insert(world, request.body, "PENDING")
            world.produce("events", order, {"id": order, "type": "created"})
            world.later(lambda: consume(world, order))
        else:
            order = id_in_path(request)
            world.sql("UPDATE orders SET status = 'CANCELLED' WHERE id = ?", order)
            if not world.is_hit("forgets"):
                world.produce("events", order, {"id": order, "type": "cancelled"})
        return 202, None

    api = drafted(tmp_path, handle, ORDER, "POST /orders/A-1001/cancel\n")
    assert api.findings("consumer-down") == {("events", "overtaken")}
    assert api.findings("forgets") == {("events", "lost")}


def test_a_read_that_is_always_refused_leaves_a_question(tmp_path):
    def handle(world, request):
        if request.method == "GET":
            return 401, None
        world.produce("placed", request.body["id"], request.body)
        return 201, None

    api = Api(tmp_path, ORDERS, handle)
    api.draft(f"{ORDER}\n###\nGET /orders/A-1001\n")
    assert list(api.questions) == ["without-effect"]
    assert api.verdict() == "unknown"


def test_a_secret_that_the_program_passes_on_is_neither_in_the_draft_nor_in_the_standard(tmp_path, monkeypatch):
    def handle(world, request):
        caller = request.headers["authorization"]
        world.sql("INSERT INTO orders VALUES (?, ?)", request.body["id"], caller.removeprefix("Bearer "))
        world.produce("placed", request.body["id"], {"id": request.body["id"], "caller": caller})
        return 201, {"message": f"accepted for {caller}"}

    def judge_and_keep(load, promised):
        standard, outcome = judge(load, promised)
        standards.append(json.dumps(asdict(standard)))
        return standard, outcome

    monkeypatch.setattr("os.environ", {})
    order = ORDER.replace("/orders\n", "/orders\nAuthorization: Bearer s3cr3t-t0ken\n")
    api = drafted(tmp_path, handle, order, schema="CREATE TABLE orders (id text PRIMARY KEY, client text)")
    standards = []
    judge = Load.judge
    monkeypatch.setattr(Load, "judge", judge_and_keep)
    assert api.verdict() == "valid"
    assert "accepted for" in standards[0]
    files = [path.read_text() for path in (tmp_path / "chaos").rglob("*.*")]
    assert not [text for text in (*files, *standards, json.dumps(api.said)) if "s3cr3t" in text]


def test_a_response_that_goes_on_and_on_is_given_up_at_the_time_out(tmp_path):
    def stream_events(listener):
        connection, _ = listener.accept()
        with connection, suppress(OSError):
            connection.recv(10_000)
            connection.sendall(b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n")
            for _ in range(500):  # ten seconds, after which a caller that still reads would have its answer
                connection.sendall(b": ping\n\n")
                time.sleep(0.02)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        (tmp_path / "web-addresses.json").write_text(json.dumps({"api": {"0": address}}))
        server = threading.Thread(target=stream_events, args=[listener], daemon=True)
        server.start()
        reply = HttpCallee("api", tmp_path, timeout_s=0.3).attempt(Request(method="GET", path="/events", headers={}), 0)
        server.join()
    assert (reply.outcome, reply.says) == ("unknown", "no whole response within 0.3 s")


def test_a_repeat_in_the_standard_makes_no_other_episode_a_loss(tmp_path):
    def handle(world, request):
        world.memory["count"] = world.memory.get("count", 0) + 1
        copies = 0 if world.is_hit("drops") else 2 if world.memory["count"] == repeats_at else 1
        for _ in range(copies):
            world.produce("placed", request.body["id"], request.body)
        return 201, None

    repeats_at = 0
    api = drafted(tmp_path, handle, ORDER)
    repeats_at = 2  # the request of the whole standard episode
    assert api.findings() == set()
    assert ("placed", "lost") in api.findings("drops")


def test_an_earlier_order_that_is_stuck_is_no_sign_that_a_failed_one_has_begun(tmp_path):
    def handle(world, request):
        if world.trouble and request.body["cents"] == 275:
            return 503, None
        insert(world, request.body, "PENDING" if world.trouble else "PAID")
        world.produce("placed", request.body["id"], request.body)
        return 201, None

    api = drafted(tmp_path, handle, ORDER, 'POST /orders\n\n{"id": "A-1002", "cents": 275}\n')
    assert api.findings("database") == {("orders", "ends-otherwise")}


def test_a_read_that_a_crash_cuts_off_leaves_the_run_no_input_short(tmp_path):
    def handle(world, request):
        if request.method == "GET":
            world.crash_at("reading")
            return 200, {"known": True}
        insert(world, request.body)
        return 201, None

    assert drafted(tmp_path, handle, ORDER, "GET /orders/A-1001\n").verdict("reading") == "valid"


def test_a_repeat_with_a_new_id_is_described_as_such():
    link = Effect(LINKS, "", json.dumps({"paid.value.id": "paid"}))
    difference = Difference(output="paid", cls="corrupted", extra=(link,))
    assert "found: a further id in paid.value.id, as when a repeated record gets a new one" in words.example(difference)


def test_a_field_key_is_renamed_at_once_and_a_partition_never(tmp_path):
    def handle(world, request):
        world.produce("placed", request.body["key"], request.body)
        return 200, None

    api = Api(tmp_path, "", handle)
    assert api.draft('POST /records\n\n{"key": "milk", "partition": 1}\n')["inputs"]["api"]["rename"] == ["value.key"]
    assert api.verdict() == "valid"


def test_a_number_that_other_tables_take_as_their_key_is_one_id(tmp_path):
    def handle(world, request):
        order = world.memory["last"] = world.memory.get("last", 800_000) + 1
        world.sql("INSERT INTO orders VALUES (?, 'NEW')", order)
        world.sql("INSERT INTO lines VALUES (?, ?)", order, request.body["customerId"])
        if world.is_hit("no-event"):
            return 200, None
        if not world.is_hit("no-invoice"):
            world.sql("INSERT INTO invoices VALUES (?, 'OPEN')", order)
        world.produce("placed", None, {"id": order, **request.body})
        return 200, None

    schema = """
        CREATE TABLE orders (id int PRIMARY KEY, status text);
        CREATE TABLE lines (of_order int REFERENCES orders (id), customer text);
        CREATE TABLE invoices (id int PRIMARY KEY, status text);
    """
    api = drafted(tmp_path, handle, 'POST /orders\n\n{"customerId": "c-17"}\n', schema=schema)
    assert api.verdict() == "valid"
    assert api.findings("no-invoice") == {("invoices", "lost")}
    assert api.findings("no-event") == {("invoices", "lost"), ("placed", "lost")}


def test_requests_that_are_lost_during_several_faults_belong_to_the_first():
    refused_from_10 = [9.9, 11.0, 12.5, 14.2]  # the next fault begins at 14
    assert 10 < time_of_range(refused_from_10, are_calls=True) < 14
    assert time_of_range([9.9, 10.1], are_calls=True) == 10.1


@pytest.mark.parametrize("link", ["customer text", "of_order int REFERENCES orders (id)"])
def test_two_counters_from_the_same_start_stay_two_ids(tmp_path, link):
    def handle(world, request):
        order = world.memory["order"] = world.memory.get("order", 1_000_000) + 1
        world.crash_at("kill")  # leaves a gap, which the invoices never have
        [(invoice,)] = world.sql("SELECT coalesce(max(number), 1000000) + 1 FROM invoices")
        customer = request.body["customerId"]
        world.sql("INSERT INTO orders VALUES (?, ?)", order, customer)
        world.sql("INSERT INTO invoices VALUES (?, ?)", invoice, order if "orders" in link else customer)
        return 201, {"id": order}

    schema = f"""
        CREATE TABLE orders (id int PRIMARY KEY, customer text);
        CREATE TABLE invoices (number int PRIMARY KEY, {link});
    """
    api = drafted(tmp_path, handle, 'POST /orders\n\n{"customerId": "c-17"}\n', schema=schema)
    assert api.verdict("kill") == "valid"


def test_one_of_two_rows_that_look_alike_counts_as_one_lost_request(tmp_path):
    def handle(world, request):
        event = str(uuid4())
        world.produce("placed", request.body["id"], {"event": event})
        if not (request.body["cents"] == 7 and world.is_hit("skips")):
            world.sql("INSERT INTO processed VALUES (?)", event)
        return 200, None

    second = ORDER.replace("A-1001", "B-2002").replace("150", "7")
    api = drafted(tmp_path, handle, ORDER, second, schema="CREATE TABLE processed (event text PRIMARY KEY);")
    assert {difference.steps for difference in api.run("skips").differences} == {(1,)}
