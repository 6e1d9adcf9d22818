"""Ordinary programs with a number that may be the code of a state, and their twins in which it is an amount."""

import pytest

from tests.simulated import Service, World, per_record, redelivers
from tests.simulated_api import Api, change_promises
from tests.unit.test_numbers_and_endings import during, killed_before_the_mark, life, verdict

pytestmark = pytest.mark.usefixtures("steps_without_pauses")


@pytest.mark.parametrize("backoff_ms", [1, 2_000])
def test_a_column_that_is_always_0_may_note_a_retry_in_the_only_table(tmp_path, backoff_ms):
    def handle(world, order):
        waited_ms = backoff_ms if world.memory.get("retried") else 0
        world.sql("INSERT OR IGNORE INTO payments VALUES (?, ?, ?)", order["id"], order["cents"], waited_ms)

    schema = "CREATE TABLE payments (id text PRIMARY KEY, cents int, backoff_ms int)"
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("pay", cents=1250))
    assert verdict(service, during("retried")) == "unknown"


@pytest.mark.parametrize(("usual", "after_time_out"), [(200, 0), (200, 400), (3, 0), (2, 6)])
def test_a_code_in_a_record_may_be_a_multiple_of_the_usual_one(tmp_path, usual, after_time_out):
    def handle(world, order):
        code = after_time_out if world.memory.get("times-out") else usual
        world.produce("results", order["id"], {"id": order["id"], "cents": order["cents"], "code": code})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("notify", cents=1250))
    assert (verdict(service, during("times-out")), verdict(service, redelivers)) == ("unknown", "invalid")


def test_a_released_reservation_is_another_ending(tmp_path):
    def handle(world, order):
        is_held = not world.memory.get("times-out")
        world.sql("INSERT OR IGNORE INTO orders VALUES (?)", order["id"])
        world.sql("INSERT OR REPLACE INTO reservations VALUES (?, ?, ?)", order["id"], is_held, order["qty"] * is_held)

    schema = """CREATE TABLE orders (id text PRIMARY KEY);
        CREATE TABLE reservations (id text PRIMARY KEY, active int, held int)"""
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life("order", qty=3))
    assert verdict(service, during("times-out")) == "unknown"


@pytest.mark.parametrize("after_time_out", [4, 9])
def test_a_status_may_equal_a_digit_of_the_samples_by_chance(tmp_path, after_time_out):
    def handle(world, event):
        status = after_time_out if world.memory.get("times-out") else 2
        world.sql("INSERT OR REPLACE INTO jobs VALUES (?, ?)", event["id"], status)

    service = Service(tmp_path, "CREATE TABLE jobs (id text PRIMARY KEY, status int)", per_record(handle))
    service.draft(life("run", qty=2))
    assert verdict(service, during("times-out")) == "unknown"


@pytest.mark.parametrize(("kinds", "found"), [(["signup"], "unknown"), (["signup", "referral"], "invalid")])
def test_a_fixed_bonus_behind_an_inbox_is_told_from_a_code_by_a_second_sample(tmp_path, kinds, found):
    def handle(world, event):
        if not world.sql("SELECT 1 FROM seen WHERE id = ? AND kind = ?", event["id"], event["kind"]).fetchone():
            world.sql("INSERT INTO wallets VALUES (?, 10) ON CONFLICT DO UPDATE SET points = points + 10", event["id"])
        if not world.memory.get("killed"):
            world.sql("INSERT OR IGNORE INTO seen VALUES (?, ?)", event["id"], event["kind"])

    schema = "CREATE TABLE wallets (id text PRIMARY KEY, points int); CREATE TABLE seen (id, kind, UNIQUE (id, kind))"
    service = Service(tmp_path, schema, per_record(handle))
    service.draft(life(*kinds))
    assert verdict(service, killed_before_the_mark) == found


@pytest.mark.parametrize(("guarantee", "wrong_cents"), [("at-most-once", 0), ("at-least-once", 2_500)])
def test_a_guarantee_allows_no_wrong_amount_in_the_only_record(tmp_path, monkeypatch, guarantee, wrong_cents):
    def handle(world, order):
        cents = wrong_cents if world.memory.get("cache-is-cold") else order["cents"]
        world.produce("invoices", order["id"], {"id": order["id"], "qty": order["qty"], "cents": cents})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("order", qty=3, cents=1250))
    change_promises(monkeypatch, default=guarantee, guarantees={})
    assert verdict(service, during("cache-is-cold")) == "unknown"


def test_an_at_least_once_table_must_have_both_of_two_equal_rows(tmp_path, monkeypatch):
    def handle(world, order):
        for _ in range(1 if world.memory.get("killed") else order["qty"]):
            world.sql("INSERT INTO tickets (of_order) VALUES (?)", order["id"])

    service = Service(tmp_path, "CREATE TABLE tickets (n integer PRIMARY KEY, of_order text)", per_record(handle))
    service.draft(life("order", qty=2), yes=["*.twice"])
    change_promises(monkeypatch, default="at-least-once", guarantees={})
    assert verdict(service, during("killed")) == "invalid"


@pytest.mark.parametrize(("deliver", "found"), [(World.deliver, "valid"), (during("resends"), "invalid")])
def test_an_ending_that_is_an_amount_explains_no_duplicate(tmp_path, monkeypatch, deliver, found):
    def handle(world, order):
        for _ in range(2 if world.memory.get("resends") else 1):
            world.produce("events", order["id"], {"id": order["id"], "type": "PLACED"})
        captured = 0 if world.memory.get("times-out") else order["cents"]
        world.produce("events", order["id"], {"id": order["id"], "type": "SETTLED", "captured": captured})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("order", cents=1250))
    change_promises(monkeypatch, endings={"events.captured": ["0"], "events.value.captured": ["0"]})
    assert verdict(service, during("times-out", deliver)) == found


@pytest.mark.parametrize(("deliver", "found"), [(World.deliver, "valid"), (during("drops"), "unknown")])
def test_an_ending_that_is_an_amount_leaves_the_loss_of_the_record_before_open(tmp_path, monkeypatch, deliver, found):
    def handle(world, order):
        if not world.memory.get("drops"):
            world.produce("events", order["id"], {"id": order["id"], "type": "PLACED"})
        captured = 0 if world.memory.get("times-out") else order["cents"]
        world.produce("events", order["id"], {"id": order["id"], "type": "SETTLED", "captured": captured})

    service = Service(tmp_path, "", per_record(handle))
    service.draft(life("order", cents=1250))
    change_promises(monkeypatch, endings={"events.captured": ["0"], "events.value.captured": ["0"]})
    assert verdict(service, during("times-out", deliver)) == found


def test_an_order_before_its_product_explains_no_stock_that_is_taken_three_times(tmp_path, monkeypatch):
    def handle(world, request):
        body = request.body
        if request.path == "/products":
            world.produce("products", body["productId"], body)
            world.later(lambda: world.sql("INSERT OR IGNORE INTO stock VALUES (?, 100)", body["productId"]))
            return 201, None
        world.produce("placed", body["id"], body)
        for _ in range(3 if world.is_hit("crash-loop") else 1):
            world.later(lambda: world.sql(take, body["qty"], body["productId"]))
        return 202, None

    take = "UPDATE stock SET units = units - ? WHERE id = ?"
    product = 'POST /products\n\n{"productId": "P-2001"}\n'
    order = 'POST /orders\n\n{"id": "A-1001", "productId": "P-2001", "qty": 17}\n'
    api = Api(tmp_path, "CREATE TABLE stock (id text PRIMARY KEY, units int)", handle)
    api.draft(f"{product}\n###\n{order}")
    change_promises(monkeypatch, may_compensate=True, downstream=("stock",))
    assert verdict(api, "crash-loop") == "invalid"


@pytest.mark.parametrize(("is_running", "found"), [(False, "unknown"), (True, "invalid")])
def test_a_history_tells_a_running_amount_in_records_from_a_series_of_codes(tmp_path, is_running, found):
    def handle(world, event):
        number = 10 if event["kind"] == "create" else 30
        if is_running:
            world.sql("INSERT OR IGNORE INTO sums VALUES (?, 0)", event["id"])
            world.sql("UPDATE sums SET n = n + ? WHERE id = ?", min(number, 20), event["id"])
            [number] = world.sql("SELECT n FROM sums WHERE id = ?", event["id"]).fetchone()
        if event["kind"] == "ship" and world.memory.get("troubled"):
            number = 40
        world.produce("events", event["id"], {"id": event["id"], "number": number})

    service = Service(tmp_path, "CREATE TABLE sums (id text PRIMARY KEY, n int)", per_record(handle))
    service.draft(life("create", "ship"))
    assert verdict(service, during("troubled")) == found
