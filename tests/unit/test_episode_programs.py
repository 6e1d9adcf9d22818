"""Small programs from their samples to a verdict: the correct one holds, and its broken twin is found."""

import hashlib
import itertools
import json
import random
import time
import uuid
from datetime import UTC, datetime, timedelta

import pytest

from tests.simulated import ORDERS, Service, World, drops, per_record, redelivers

SCHEMA = """
CREATE TABLE seen (id text PRIMARY KEY);
CREATE TABLE sums (name text PRIMARY KEY, amount numeric, last_order text);
CREATE TABLE accounts (number integer PRIMARY KEY, cents int);
CREATE TABLE notes (id integer PRIMARY KEY, about text, note);
CREATE TABLE lines (id text PRIMARY KEY, note int REFERENCES notes, cents int);
CREATE TABLE states (name text PRIMARY KEY, state text);
CREATE TABLE stock (sku text PRIMARY KEY, locked int);
CREATE TABLE outbox (id text PRIMARY KEY, sent int DEFAULT 0, attempts int DEFAULT 0);
INSERT INTO stock VALUES ('P1', 0), ('P2', 0);
"""


def add(world, name, amount, order=None):
    update = "amount = amount + excluded.amount, last_order = excluded.last_order"
    query = f"INSERT INTO sums VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET {update} RETURNING amount"
    return world.sql(query, name, amount, order).fetchall()[0][0]


def note(world, order, text):
    return world.sql("INSERT INTO notes (about, note) VALUES (?, ?)", order["id"], text).lastrowid


def is_new(world, order):
    return world.sql("INSERT OR IGNORE INTO seen VALUES (?)", order["id"]).rowcount


def records(value, key="id"):
    return [{"key": str(value(number)[key]), "value": value(number)} for number in range(6)]


def transfer(world, order):
    for number, cents in ((order["debtor"], -order["cents"]), (order["creditor"], order["cents"])):
        world.sql("INSERT INTO accounts VALUES (?1, ?2) ON CONFLICT DO UPDATE SET cents = cents + ?2", number, cents)


def with_lines(world, order):
    parent = note(world, order, datetime.now(UTC).isoformat())
    world.sql("INSERT INTO lines VALUES (?, ?, ?)", str(uuid.uuid4()), parent, order["cents"])


def with_event(world, order):
    due = (datetime.now(UTC) + timedelta(days=30)).isoformat()
    event = {
        "row": note(world, order, "new"),
        "at": time.time_ns() // 10**6,
        "due": due,
        "text": f"Sent {order['id']}.",
    }
    world.produce("events", order["customer"], event)


def with_new_ticket(world, order):
    ticket = str(uuid.uuid4())
    world.sql("INSERT OR REPLACE INTO states VALUES (?, ?)", order["id"], ticket)
    world.sql("INSERT OR IGNORE INTO sums VALUES (?, 0, ?)", order["id"], ticket)


def reserve(world, order):
    for item in order["items"]:
        world.sql("UPDATE stock SET locked = locked + ? WHERE sku = ?", item["count"], item["sku"])


TWINS = {
    "totals": (ORDERS, lambda world, order: add(world, order["customer"], order["cents"]), {"sums"}),
    "fractions": (ORDERS, lambda world, order: add(world, "all", order["cents"] / 100), {"sums"}),
    "one total that names its last order": (
        ORDERS,
        lambda w, order: add(w, "all", order["cents"], order["id"]),
        {"sums"},
    ),
    "totals of words": (ORDERS, lambda world, order: add(world, order["kind"], order["cents"]), {"sums"}),
    "hashed keys": (ORDERS, lambda w, order: add(w, hashlib.sha1(order["customer"].encode()).hexdigest(), 3), {"sums"}),
    "transfers": (
        records(lambda n: {"id": f"T{n}", "debtor": 1 + n % 2, "creditor": 2 + n % 3, "cents": 50 + n}, "debtor"),
        transfer,
        {"accounts"},
    ),
    "numbers that are equal by chance": (
        records(lambda n: {"id": n, "who": 1 + n % 3, "count": 1 + n // 2}, "who"),
        lambda world, order: add(world, order["who"], order["count"]),
        {"sums"},
    ),
    "seeded stock": (
        records(lambda n: {"id": f"O-{n}", "items": [{"sku": f"P{1 + n % 2}", "count": n + 1}]}),
        reserve,
        {"stock"},
    ),
    "an id in nested text": (
        records(lambda n: {"id": f"e{n}", "body": json.dumps({"user": str(uuid.UUID(int=7**40 + n % 2)), "n": 5 + n})}),
        lambda world, order: add(world, *json.loads(order["body"]).values()),
        {"sums"},
    ),
    "foreign keys": (ORDERS, with_lines, {"notes", "lines"}),
    "an event with the number of its row": (ORDERS, with_event, {"notes", "events"}),
    "an id that a redelivery draws again": (ORDERS, with_new_ticket, {"sums"}),
}


@pytest.mark.parametrize("name", TWINS)
@pytest.mark.parametrize("deduplicates", [True, False])
@pytest.mark.sampled(2)
def test_a_redelivery_is_found_unless_the_program_deduplicates(tmp_path, name, deduplicates):
    samples, handle, damaged = TWINS[name]

    def guarded(world, order):
        if is_new(world, order) or not deduplicates:
            handle(world, order)

    service = Service(tmp_path, SCHEMA, per_record(guarded))
    service.draft(samples)
    assert service.questions == {}
    assert service.verdict() == set()
    found = service.run(redelivers).differences
    assert {difference.output for difference in found if not difference.doubt} == (set() if deduplicates else damaged)
    assert bool(found) != deduplicates
    assert ("seen", "lost") in service.verdict(drops)


def test_the_loss_of_a_step_that_later_ones_overwrite_shows_in_the_episodes_that_end_with_it(tmp_path):
    def keep(world, event):
        world.sql("INSERT OR REPLACE INTO states VALUES (?, ?)", event["id"], event["state"])

    def drops_running(world, batch):
        world.deliver([record for record in batch if record["value"]["state"] != "RUNNING"])

    service = Service(tmp_path, SCHEMA, per_record(keep))
    service.draft([{"key": "j-1", "value": {"id": "j-1", "state": state}} for state in ("NEW", "RUNNING", "DONE")])
    assert service.verdict(redelivers) == set()
    found = {(copy.length, damage.happened, damage.steps) for copy, damage in service.run(drops_running).damages}
    assert found == {(2, "dropped", (1,))}


@pytest.mark.long
def test_an_amount_that_a_batch_overwrites_is_asked_about_and_not_masked(tmp_path):
    def program(world, batch):
        before = dict(world.sql("SELECT name, amount FROM sums"))
        for order in (record["value"] for record in batch):
            amount = before.get(order["customer"], 0) + order["cents"]
            world.sql("INSERT OR REPLACE INTO sums VALUES (?, ?, NULL)", order["customer"], amount)

    service = Service(tmp_path, SCHEMA, program)
    found = service.draft()
    assert "Sent one at a time they were right" in service.questions["sums.amount"]
    assert (len(found["effects"]["questions"]), "waive" in found["effects"]) == (1, False)
    assert service.draft(no=["sums.amount"])["episodes"] == {"independent": True}
    assert ("sums", "wrong-aggregate") in service.verdict()
    assert {copy.mode for copy, _ in service.run().damages} == {"burst"}
    assert not any(damage.is_repeat for _, damage in service.run().damages)  # so no cause blames a redelivery


def swaps_neighbours(world, batch):
    for record in reversed(batch):
        world.produce("out", record["key"], record["value"])


def caches_counts(world, batch):
    for record in batch:
        world.memory[record["key"]] = world.memory.get(record["key"], 0) + 1
    for key in dict.fromkeys(record["key"] for record in batch):
        world.produce("out", key, world.memory[key])


@per_record
def deduplicates_by_customer(world, order):
    if world.memory.setdefault(order["customer"], order) is order:
        world.produce("out", None, order)


@per_record
def always_retries(world, order):
    for attempt in (1, 2):
        world.produce("out", order["id"], {**order, "attempt": attempt})


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("program", "question"),
    [
        (swaps_neighbours, "out.order"),
        (caches_counts, "out.latest"),
        (deduplicates_by_customer, "without-effect"),
        (always_retries, "out.twice"),
        (per_record(lambda world, order: order["cents"] == 121 or world.produce("out", None, order)), "without-effect"),
        (per_record(lambda world, order: note(world, order, random.randrange(10**6))), "notes.note"),
        (per_record(lambda world, order: note(world, order, add(world, "all", order["cents"]))), "notes.note"),
    ],
)
def test_what_may_be_a_mistake_is_asked_and_one_answer_settles_it(tmp_path, program, question):
    service = Service(tmp_path, SCHEMA, program)
    strict = service.draft()
    assert list(service.questions) == [question]
    assert ("episodes" in strict, strict["effects"].keys()) == (False, {"complete", "questions"})
    assert not {"order", "latest", "each"} & strict["outputs"].get("out", {}).keys()
    assert "questions" not in service.draft(yes=[question])["effects"]
    assert service.verdict() == set()
    assert service.verdict(drops)


def refuses_writes(world, batch):
    world.memory["refused"] = True
    world.deliver(batch)
    world.memory["refused"] = False


@pytest.mark.parametrize(
    ("marks_as_sent", "verdict"),
    [(False, {("out", "may-come"), ("outbox", "ends-otherwise")}), (True, {("out", "lost")})],
)
def test_a_row_that_waits_in_an_outbox_is_no_loss_but_one_that_is_marked_as_sent_is(tmp_path, marks_as_sent, verdict):
    def relay(world, order):
        is_sent = not world.memory.get("refused")
        world.sql("INSERT OR IGNORE INTO outbox (id, sent) VALUES (?, ?)", order["id"], is_sent or marks_as_sent)
        if is_sent:
            world.produce("out", order["customer"], order)

    service = Service(tmp_path, SCHEMA, per_record(relay))
    found = service.draft(traffic={"in_transactions": set(), "commits": {"member"}}, yes=["out.repeats"])
    assert (found["app"]["guarantee"], found["outputs"]["out"]["guarantee"]) == ("exactly-once", "at-least-once")
    assert service.verdict(redelivers) == set()
    assert service.verdict(refuses_writes) == verdict


def test_a_count_of_attempts_and_a_dead_letter_are_no_findings(tmp_path):
    def handle(world, order):
        if world.memory.get("refused"):
            world.produce("dead", None, order)
        else:
            world.sql(
                "INSERT INTO outbox VALUES (?, 1, 1) ON CONFLICT DO UPDATE SET attempts = attempts + 1", order["id"]
            )
            world.sql("INSERT OR IGNORE INTO seen VALUES (?)", order["id"])

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.verdict(redelivers) == {("outbox", "ends-otherwise")}
    assert service.verdict(refuses_writes) == {("dead", "ends-otherwise"), ("outbox", "may-come"), ("seen", "may-come")}


def test_a_finite_stock_differs_in_the_control_run_too(tmp_path):
    service = Service(tmp_path, SCHEMA, per_record(lambda w, order: add(w, "sold", 1) < 500 and note(w, order, "sold")))
    service.draft()
    assert service.questions == {}
    assert service.run().differences
    assert service.status(World.deliver) == "unknown"


def test_a_program_that_refuses_a_renamed_value_is_tried_again_without_it(tmp_path):
    def handle(world, order):
        if order["plan"] not in ("v1", "v2"):
            raise ValueError("no such plan")
        note(world, order, order["plan"])

    service = Service(tmp_path, SCHEMA, per_record(handle))
    found = service.draft(records(lambda n: {"id": f"e-{n}", "plan": f"v{1 + n % 2}"}))
    assert (found["inputs"]["orders"]["rename"], service.questions) == (["key", "value.id"], {})


def test_a_code_that_means_something_to_the_program_keeps_its_digits(tmp_path):
    service = Service(tmp_path, SCHEMA, per_record(lambda w, order: note(w, order, order["card"].endswith("9"))))
    found = service.draft(records(lambda n: {"id": f"e-{n}", "card": f"****{996 + n}"}))
    assert (found["inputs"]["orders"]["rename"], service.questions) == (["key", "value.id"], {})


def test_copies_that_do_nothing_are_never_taken_for_a_fit(tmp_path):
    service = Service(tmp_path, SCHEMA, per_record(lambda world, order: len(order["id"]) < 8 and is_new(world, order)))
    service.draft()
    assert "Copies with new ids do not change seen as the samples did" in service.questions["seen"]


def test_a_topic_whose_keys_another_names_comes_first_and_shares_its_new_ids(tmp_path):
    def join(world, batch):
        for record in batch:
            if record["topic"] == "customers":
                world.memory[record["key"]] = record["value"]["city"]
            else:
                note(world, record["value"], world.memory.get(record["value"]["customer"]))

    orders = records(lambda n: {"id": f"o-{n}", "customer": f"c-{n % 2}"})
    customers = [{"key": f"c-{n}", "value": {"city": city}} for n, city in enumerate(["Oslo", "Lima"])]
    service = Service(tmp_path, SCHEMA, join)
    found = service.draft({"orders": orders, "customers": customers})
    renamed = [(topic, table["rename"]) for topic, table in found["inputs"].items()]
    assert renamed == [("customers", ["key"]), ("orders", ["key", "value.customer", "value.id"])]
    assert "adds to notes: about=o-1, id=<id>, note=Lima" in service.said[0]
    assert "Samples 1, 2 caused nothing" in service.questions["without-effect"]


def test_our_own_header_in_a_row_raises_no_question(tmp_path):
    numbers = itertools.count()

    def park(world, order):
        headers = {"input-number": str(next(numbers)), "type": "order"}
        world.sql("INSERT INTO parked VALUES (?, ?)", order["id"], json.dumps(headers))

    service = Service(tmp_path, "CREATE TABLE parked (id text PRIMARY KEY, headers text)", per_record(park))
    service.draft(records(lambda n: {"id": f"O-{n}"}))
    assert service.questions == {}
    assert not service.run().differences
