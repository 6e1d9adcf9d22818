"""Ordinary programs whose numbers, guarantees and endings are easy to misjudge. A false alarm has its broken twin."""

import json
from dataclasses import asdict
from uuid import uuid4

import pytest

from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard
from tests.simulated import Service, World, per_record, redelivers
from tests.simulated_api import Api, change_promises

pytestmark = pytest.mark.usefixtures("steps_without_pauses")


def verdict(service, fault):
    assert not service.questions
    return service.status(fault)


def during(trouble, deliver=World.deliver):
    def fault(world, batch):
        world.memory[trouble] = True
        deliver(world, batch)
        del world.memory[trouble]

    return fault


def killed_before_the_mark(world, batch):
    during("killed")(world, batch)
    world.deliver(batch)


def life(*kinds, **more):
    return {"commands": [{"key": "A-1001", "value": {"id": "A-1001", "kind": kind, **more}} for kind in kinds]}


def test_at_least_once_allows_no_lost_update_of_a_text(tmp_path, monkeypatch):
    """Load, change, save. After a failover `ship` reads a stale copy, and saves UNPAID over PAID."""

    def handle(world, event):
        row = world.sql("SELECT payment, shipping FROM orders WHERE id = ?", event["id"]).fetchone()
        payment, shipping = row or ("UNPAID", "WAITING")
        if event["kind"] == "pay":
            payment = "PAID"
        if event["kind"] == "ship":
            payment, shipping = "UNPAID" if world.memory.get("stale") else payment, "SHIPPED"
        world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?, ?)", event["id"], payment, shipping)

    service = Service(
        tmp_path, "CREATE TABLE orders (id text PRIMARY KEY, payment text, shipping text)", per_record(handle)
    )
    service.draft(life("create", "pay", "ship"))
    change_promises(monkeypatch, default="at-least-once", guarantees={})
    assert verdict(service, during("stale")) != "valid"


def test_at_least_once_allows_no_loss_of_a_middle_step(tmp_path, monkeypatch):
    """The same table, and a total that all episodes share, so that none ends early. `pay` is simply dropped."""

    def handle(world, event):
        if event["kind"] == "create":
            world.sql("INSERT OR IGNORE INTO orders VALUES (?, 'UNPAID', 'WAITING')", event["id"])
            world.sql("UPDATE stats SET orders = orders + 1")
        elif event["kind"] == "ship":
            world.sql("UPDATE orders SET shipping = 'SHIPPED' WHERE id = ?", event["id"])
        elif not world.memory.get("swallows"):
            world.sql("UPDATE orders SET payment = 'PAID' WHERE id = ?", event["id"])

    schema = """CREATE TABLE orders (id text PRIMARY KEY, payment text, shipping text);
        CREATE TABLE stats (name text PRIMARY KEY, orders int); INSERT INTO stats VALUES ('all', 0)"""
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("create", "pay", "ship"))
    change_promises(monkeypatch, default="at-least-once", guarantees={})
    assert verdict(service, during("swallows")) != "valid"


def saga(world, order):
    status = "CANCELLED" if world.memory.get("times-out") else "CONFIRMED"
    for _ in range(2 if world.memory.get("resends") else 1):
        world.produce("events", order["id"], {"id": order["id"], "type": "CHARGED"})
    world.produce("events", order["id"], {"id": order["id"], "type": status})
    world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?)", order["id"], status)


def test_an_allowed_ending_explains_no_duplicate(tmp_path, monkeypatch):
    service = Service(tmp_path, "CREATE TABLE orders (id text PRIMARY KEY, status text)", per_record(saga))
    service.draft(life("order"))
    change_promises(monkeypatch, endings={"orders.status": ["CANCELLED"]})
    assert verdict(service, during("times-out")) == "valid"
    assert verdict(service, during("resends")) == "invalid"
    assert verdict(service, during("times-out", during("resends"))) == "invalid"


def test_an_ending_may_have_a_number_that_the_standard_omits(tmp_path, monkeypatch):
    def handle(world, order):
        failure = {"error_code": 504} if world.memory.get("times-out") else {}
        world.produce("results", order["id"], {"id": order["id"], "cents": order["cents"], **failure})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("order", cents=1250))
    change_promises(monkeypatch, endings={"results.error_code": ["504"], "results.value.error_code": ["504"]})
    assert verdict(service, during("times-out")) != "invalid"


def shop(tmp_path):
    def handle(world, order):
        is_cancelled = bool(world.memory.get("times-out"))
        is_new = world.sql(
            "INSERT OR IGNORE INTO orders VALUES (?, ?, ?)", order["id"], order["qty"], is_cancelled
        ).rowcount
        if (is_new or world.memory.get("no-dedup")) and not is_cancelled:
            world.sql("UPDATE stock SET available = available - ?", order["qty"])

    schema = """CREATE TABLE orders (id text PRIMARY KEY, qty int, cancelled int);
        CREATE TABLE stock (sku text PRIMARY KEY, available int); INSERT INTO stock VALUES ('widget', 1000000)"""
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("order", qty=3))
    return service


def test_a_cancelled_flag_may_give_its_stock_back(tmp_path):
    assert verdict(shop(tmp_path), during("times-out")) != "invalid"


def test_stock_that_is_taken_twice_beside_such_a_flag_is_found(tmp_path):
    assert verdict(shop(tmp_path), during("no-dedup", redelivers)) == "invalid"


def ordinal(tmp_path, codes):
    def handle(world, event):
        status = codes[["create", "pay", "ship"].index(event["kind"])]
        if event["kind"] == "ship" and world.memory.get("times-out"):
            status = codes[3]  # FAILED, since the carrier did not answer
        if not (event["kind"] == "ship" and world.memory.get("swallows")):
            world.sql("INSERT OR REPLACE INTO orders VALUES (?, ?)", event["id"], status)

    service = Service(tmp_path, "CREATE TABLE orders (id text PRIMARY KEY, status int)", per_record(handle))
    service.draft(life("create", "pay", "ship"))
    return service


@pytest.mark.parametrize("codes", [(0, 1, 2, 3), (1, 2, 3, 9), (10, 20, 30, 40), (100, 200, 300, 900)], ids=str)
def test_a_numeric_status_may_end_otherwise(tmp_path, codes):
    assert verdict(ordinal(tmp_path, codes), during("times-out")) != "invalid"


def test_a_numeric_status_that_stays_behind_is_found(tmp_path):
    assert verdict(ordinal(tmp_path, (0, 1, 2, 3)), during("swallows")) == "invalid"


def test_a_stored_http_status_may_be_another(tmp_path):
    def handle(world, event):
        world.sql(
            "INSERT OR REPLACE INTO deliveries VALUES (?, ?)", event["id"], 409 if world.memory.get("again") else 201
        )

    service = Service(tmp_path, "CREATE TABLE deliveries (id text PRIMARY KEY, status_code int)", per_record(handle))
    service.draft(life("notify"))
    assert verdict(service, during("again")) != "invalid"


def relays(tmp_path, monkeypatch):
    """Each of two replicas forwards each event. Its topic is at-least-once, and the readers drop repeats."""

    def handle(world, event):
        for _ in range(0 if world.memory.get("loses") else 1 if world.memory.get("one-is-down") else 2):
            world.produce("events", event["id"], event)

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("create", "pay"), yes=["*.twice"])
    change_promises(monkeypatch, default="at-least-once", guarantees={})
    return service


def test_at_least_once_is_content_with_once(tmp_path, monkeypatch):
    assert verdict(relays(tmp_path, monkeypatch), during("one-is-down")) != "invalid"


def test_at_least_once_is_not_content_with_none(tmp_path, monkeypatch):
    assert verdict(relays(tmp_path, monkeypatch), during("loses")) == "invalid"


def counters(tmp_path, monkeypatch, guarantee):
    """Two statements in autocommit, as two HINCRBY are. A kill comes between them."""

    def handle(world, order):
        world.sql("INSERT OR IGNORE INTO spending VALUES (?, 0, 0)", order["id"])
        world.sql("UPDATE spending SET cents = cents + ? WHERE id = ?", order["cents"], order["id"])
        if not world.memory.get("killed"):
            world.sql("UPDATE spending SET orders = orders + 1 WHERE id = ?", order["id"])

    service = Service(
        tmp_path, "CREATE TABLE spending (id text PRIMARY KEY, cents int, orders int)", per_record(handle)
    )
    service.draft({"orders": [{"key": "C-1001", "value": {"id": "C-1001", "cents": cents}} for cents in (1250, 310)]})
    change_promises(monkeypatch, default=guarantee, guarantees={})
    return service


def killed_and_redelivered(world, batch):
    during("killed")(world, batch[:1])
    world.deliver(batch)


def killed_after_commit(world, batch):
    during("killed")(world, batch[:1])
    world.deliver(batch[1:])


def test_at_least_once_allows_half_a_step_again(tmp_path, monkeypatch):
    assert verdict(counters(tmp_path, monkeypatch, "at-least-once"), killed_and_redelivered) != "invalid"


def test_at_most_once_allows_half_a_step(tmp_path, monkeypatch):
    assert verdict(counters(tmp_path, monkeypatch, "at-most-once"), killed_after_commit) != "invalid"


def test_at_least_once_allows_no_dropped_step(tmp_path, monkeypatch):
    assert (
        verdict(counters(tmp_path, monkeypatch, "at-least-once"), lambda world, batch: world.deliver(batch[1:]))
        == "invalid"
    )


def chain(tmp_path):
    def handle(world, request):
        body = request.body
        if request.path == "/customers":
            if world.is_hit("unavailable"):
                return 200, {"ok": False}
            world.sql("INSERT OR IGNORE INTO customers VALUES (?)", body["customer"])
            return 200, {"ok": True}
        if request.path == "/orders":  # accepted, and dropped by the worker if the customer is unknown
            world.sql(
                "INSERT OR IGNORE INTO orders SELECT ?, id FROM customers WHERE id = ?", body["order"], body["customer"]
            )
        elif not world.is_hit("swallows"):
            world.sql(
                "INSERT OR IGNORE INTO shipments SELECT ?, id FROM orders WHERE id = ?", body["shipment"], body["order"]
            )
        return 202, None

    schema = """CREATE TABLE customers (id text PRIMARY KEY); CREATE TABLE orders (id text PRIMARY KEY, customer text);
        CREATE TABLE shipments (id text PRIMARY KEY, of_order text)"""
    api = Api(tmp_path, schema, handle)
    api.draft(
        'POST /customers\n\n{"customer": "C-1001"}\n\n###\nPOST /orders\n\n{"order": "A-2002", "customer": "C-1001"}\n'
        '\n###\nPOST /shipments\n\n{"shipment": "S-3003", "order": "A-2002"}\n'
    )
    return api


def test_a_reported_failure_covers_the_followers_of_its_followers(tmp_path):
    assert verdict(chain(tmp_path), "unavailable") != "invalid"


def test_a_follower_that_is_lost_without_a_reported_failure_is_found(tmp_path):
    assert verdict(chain(tmp_path), "swallows") == "invalid"


def test_small_quantities_that_come_three_times_are_a_finding(tmp_path):
    def handle(world, line):
        world.sql(
            "INSERT INTO carts VALUES (?, ?) ON CONFLICT DO UPDATE SET qty = qty + excluded.qty",
            line["id"],
            line["qty"],
        )

    def crash_loop(world, batch):
        for _ in range(3):
            world.deliver(batch)

    service = Service(tmp_path, "CREATE TABLE carts (id text PRIMARY KEY, qty int)", per_record(handle))
    service.draft({"lines": [{"key": "A-1001", "value": {"id": "A-1001", "qty": qty}} for qty in (2, 5)]})
    assert verdict(service, crash_loop) == "invalid"


def test_a_deposit_that_is_booked_twice_is_a_finding(tmp_path):
    def handle(world, request):
        account, cents = request.body["id"], request.body["cents"]
        for _ in range(2 if request.path == "/deposits" and world.is_hit("retries-commit") else 1):
            world.sql(
                "INSERT INTO accounts VALUES (?, ?) ON CONFLICT DO UPDATE SET cents = cents + excluded.cents",
                account,
                cents,
            )
        world.sql("UPDATE stats SET bookings = bookings + 1")
        world.produce("booked", account, request.body)
        return 200, None

    schema = """CREATE TABLE accounts (id text PRIMARY KEY, cents int);
        CREATE TABLE stats (name text PRIMARY KEY, bookings int); INSERT INTO stats VALUES ('all', 0)"""
    api = Api(tmp_path, schema, handle)
    api.draft(
        'POST /deposits\n\n{"id": "A-1001", "cents": 1250}\n\n###\nPOST /interest\n\n{"id": "A-1001", "cents": 310}\n'
    )
    assert verdict(api, "retries-commit") == "invalid"


@pytest.mark.parametrize("independent", [False, True])
def test_a_repeat_in_the_standard_stays_valid(tmp_path, monkeypatch, independent):
    """The at-least-once relay happened to repeat one record while the beginnings were measured."""
    repeats = []

    def handle(world, event):
        world.produce("events", event["id"], event)
        if len(world.topics["events"]) in repeats:
            world.produce("events", event["id"], event)

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("create", "pay", "ship"))
    repeats.append(2)
    change_promises(monkeypatch, default="at-least-once", guarantees={}, independent=independent)
    assert verdict(service, World.deliver) == "valid"


def test_the_loss_of_both_equal_records_is_a_finding(tmp_path, monkeypatch):
    def handle(world, order):
        for _ in range(0 if world.memory.get("loses") else order["qty"]):
            world.produce("picks", order["id"], {"id": order["id"]})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("order", qty=2), yes=["*.twice"])
    change_promises(monkeypatch, default="at-least-once", guarantees={})
    assert verdict(service, during("loses")) == "invalid"


def test_a_count_is_told_from_a_numeric_status_although_the_program_recognises_repeats(tmp_path):
    def handle(world, event):
        if not world.sql("SELECT 1 FROM seen WHERE id = ? AND kind = ?", event["id"], event["kind"]).fetchone():
            world.sql("INSERT INTO orders VALUES (?, 1) ON CONFLICT DO UPDATE SET status = status + 1", event["id"])
        if not world.memory.get("killed"):
            world.sql("INSERT OR IGNORE INTO seen VALUES (?, ?)", event["id"], event["kind"])

    schema = "CREATE TABLE orders (id text PRIMARY KEY, status int); CREATE TABLE seen (id, kind, UNIQUE (id, kind))"
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("create", "pay", "ship"))
    assert service.run(killed_before_the_mark).histories
    assert verdict(service, killed_before_the_mark) == "invalid"


def test_a_standard_of_version_1_loses_the_repeats_that_a_longer_beginning_lacks(tmp_path):
    first, second = (Effect("events", "", f'{{"kind": "{kind}"}}') for kind in ("create", "pay"))
    shared = {"shared_before": [], "shared_after": [], "shared_outputs": [], "highest_ids": []}
    standard = Standard(beginnings=[[], [first, first], [first, second]], **shared)
    summary = {"first_id": 400_000_000, "samples": ["a", "b"], "repeats_a_key": False, "tables": [], "highest_ids": []}
    stored = {**summary, "standard": asdict(standard), "schema_version": 1}
    (tmp_path / evidence.STANDARD_FILE).write_text(json.dumps(stored))

    def first_beginning(guarantee):
        return evidence.read(tmp_path, Promises(default=guarantee)).summary.standard.beginnings[1]

    assert (first_beginning("at-least-once"), first_beginning("exactly-once")) == ([first], [first, first])


@pytest.mark.parametrize(("publishes_first", "verdict_of_retry"), [(True, "invalid"), (False, "valid")])
def test_a_record_of_a_retried_request_must_name_a_row(tmp_path, publishes_first, verdict_of_retry):
    def handle(world, request):
        customer = request.body["customer"]
        world.sql("INSERT OR IGNORE INTO orders VALUES (?, ?)", str(uuid4()), customer)
        [order] = world.sql("SELECT id FROM orders WHERE customer = ?", customer).fetchone()
        if not publishes_first:
            world.commit()
        world.produce("placed", order, {"order": order, "customer": customer})
        world.crash_at("kill")
        return 201, {"id": order}

    api = Api(tmp_path, "CREATE TABLE orders (id text PRIMARY KEY, customer text UNIQUE)", handle, idempotent=True)
    api.draft('POST /orders\n\n{"customer": "C-1001"}\n')
    assert verdict(api, "kill") == verdict_of_retry


def test_a_step_between_two_repeated_ones_is_not_counted_if_it_moves_nothing(tmp_path):
    def handle(world, event):
        world.sql("INSERT OR IGNORE INTO articles VALUES (?, '', 0)", event["id"])
        if event["kind"] == "view":
            world.sql("UPDATE articles SET seconds = seconds + ? WHERE id = ?", event["seconds"], event["id"])
        else:
            world.sql("UPDATE articles SET title = 'edited' WHERE id = ?", event["id"])

    service = Service(tmp_path, "CREATE TABLE articles (id text PRIMARY KEY, title, seconds int)", per_record(handle))
    events = [{"kind": "view", "seconds": 120}, {"kind": "edit"}, {"kind": "view", "seconds": 45}]
    service.draft({"events": [{"key": "A-1001", "value": {"id": "A-1001", **event}} for event in events]})
    damages = service.run(redelivers).damages
    assert {found.steps for copy, found in damages if copy.length == 3 and copy.mode == "burst"} == {(0, 2)}
    assert not any(found.steps_alike for _, found in damages)


def test_a_count_does_not_tell_which_of_its_steps_was_repeated(tmp_path):
    def handle(world, event):
        world.sql("INSERT OR IGNORE INTO articles VALUES (?, 0, 0)", event["id"])
        column = "likes" if event["kind"] == "like" else "views"
        for _ in range(2 if event["kind"] == world.memory.get("repeated") else 1):
            world.sql(f"UPDATE articles SET {column} = {column} + 2 WHERE id = ?", event["id"])

    def steps_named(kind):
        def repeats(world, batch):
            world.memory["repeated"] = kind
            world.deliver(batch)
            del world.memory["repeated"]

        return {(found.steps, found.steps_alike) for copy, found in service.run(repeats).damages if copy.length == 3}

    service = Service(tmp_path, "CREATE TABLE articles (id text PRIMARY KEY, views int, likes int)", per_record(handle))
    service.draft(life("view", "like", "view-again"))
    assert steps_named("view-again") == {((0,), (2,))}
    assert steps_named("like") == {((1,), ())}


def test_the_ending_of_a_payment_explains_no_order_that_is_stuck(tmp_path, monkeypatch):
    def handle(world, order):
        is_refused = world.memory.get("refused")
        status = "PENDING" if world.memory.get("stuck") else "CANCELLED" if is_refused else "DONE"
        world.sql("INSERT INTO orders VALUES (?, ?)", order["id"], status)
        world.sql("INSERT INTO payments VALUES (?, ?)", order["id"], "REFUSED" if is_refused else "TAKEN")

    schema = "CREATE TABLE orders (id text PRIMARY KEY, status); CREATE TABLE payments (id text PRIMARY KEY, status)"
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("order"))
    change_promises(monkeypatch, endings={"orders.status": ["CANCELLED"], "payments.status": ["REFUSED"]})
    assert verdict(service, during("refused")) == "valid"
    assert verdict(service, during("refused", during("stuck"))) == "unknown"
