"""Ordinary programs that are easy to misjudge: a broken one is never valid, and a correct one never invalid."""

import itertools
import secrets
import time
import uuid
import zlib
from collections import Counter

import pytest

from onceproof.suite.drafting.start import Start
from tests.simulated import Service, drops, per_record, redelivers

PLAIN_PRODUCER = {"in_transactions": set(), "commits": {"member"}}
SCHEMA = """
CREATE TABLE bookings (id integer PRIMARY KEY, ref text UNIQUE, detail);
CREATE TABLE lines (ref text PRIMARY KEY, parent int REFERENCES bookings);
CREATE TABLE sums (name text PRIMARY KEY, amount int);
CREATE TABLE outbox (ref text PRIMARY KEY, sent int);
CREATE TABLE shipments (ref text PRIMARY KEY, state text, notified int);
CREATE TABLE profiles (name text PRIMARY KEY, cents int, version int);
CREATE TABLE users (id text PRIMARY KEY, login text UNIQUE);
CREATE TABLE log (id integer PRIMARY KEY, message text);
"""


def insert(world, order, detail=None):
    return world.sql("INSERT OR IGNORE INTO bookings (ref, detail) VALUES (?, ?)", order["id"], detail)


def add(world, name, amount):
    world.sql("INSERT INTO sums VALUES (?1, ?2) ON CONFLICT DO UPDATE SET amount = amount + ?2", name, amount)


def of_one_key(field, values):
    return [{"key": "o-1", "value": {"id": "o-1", field: value}} for value in values]


def troubles(world, batch):
    world.memory["troubled"] = True
    world.deliver(batch)
    world.memory["troubled"] = False


# Broken programs


def test_a_count_that_redeliveries_raise_does_not_pass_for_a_cursor(tmp_path):
    def handle(world, order):
        serial = next(world.memory.setdefault("sequence", itertools.count(1)))  # PostgreSQL draws on a conflict too
        world.sql("INSERT OR IGNORE INTO bookings (id, ref) VALUES (?, ?)", serial, order["id"])
        add(world, "orders", 1)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.status(redelivers) == "unknown"


def test_lines_that_a_stale_id_attaches_to_the_order_of_another_episode_are_found(tmp_path):
    def handle(world, order):
        insert(world, order)
        [parent] = world.sql("SELECT max(id) FROM bookings").fetchone()
        world.sql("INSERT OR REPLACE INTO lines VALUES (?, ?)", order["id"], parent)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.status(redelivers) == "invalid"


def test_reordered_events_are_found_when_their_key_is_a_generated_id(tmp_path):
    def handle(world, order):
        payment = str(uuid.uuid4())
        states = ["CAPTURED", "AUTHORIZED"] if world.memory.get("troubled") else ["AUTHORIZED", "CAPTURED"]
        for state in states:
            world.produce("out", payment, {"order": order["id"], "state": state})

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.status(troubles) == "invalid"


def test_a_second_payment_with_an_id_of_its_own_is_no_allowed_repeat(tmp_path):
    def handle(world, order):
        world.produce("out", order["id"], {"payment": str(uuid.uuid4()), "cents": order["cents"]})
        insert(world, order)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft(traffic=PLAIN_PRODUCER, yes=["out.repeats"])
    assert service.status(redelivers) != "valid"


@pytest.mark.parametrize(("books_once", "verdict"), [(False, "invalid"), (True, "unknown")])
def test_a_count_of_one_that_a_redelivery_doubles_counts_attempts_only_beside_a_result(tmp_path, books_once, verdict):
    def handle(world, order):
        add(world, order["id"], 1)
        if books_once:
            insert(world, order)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.status(redelivers) == verdict


# Correct programs


def test_sent_rows_that_a_restart_purges_from_an_outbox_are_no_loss(tmp_path):
    def handle(world, order):
        if insert(world, order).rowcount:
            world.sql("INSERT INTO outbox VALUES (?, 1)", order["id"])
            world.produce("out", order["id"], order)

    def restarts(world, batch):
        world.sql("DELETE FROM outbox WHERE sent")  # an hourly job, which also runs at each start
        world.deliver(batch)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.verdict(restarts) == {("outbox", "deleted")}


def test_a_row_that_waits_for_a_retry_is_no_loss_although_an_earlier_step_has_the_same_flag(tmp_path):
    def handle(world, event):
        notifies = event["state"] == "SHIPPED" and not world.memory.get("troubled")  # else a job does, in 30 s
        world.sql("INSERT OR REPLACE INTO shipments VALUES (?, ?, ?)", event["id"], event["state"], notifies)
        if notifies:
            world.produce("out", event["id"], event)

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft(of_one_key("state", ["PACKED", "SHIPPED"]))
    assert service.status(troubles) == "unknown"


def test_the_version_of_an_upsert_is_pointed_out_and_can_be_waived_without_its_data(tmp_path):
    def handle(world, order):
        update = "cents = excluded.cents, version = version + 1"
        query = f"INSERT INTO profiles VALUES (?, ?, 1) ON CONFLICT DO UPDATE SET {update}"
        world.sql(query, order["customer"], order["cents"])

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert any("profiles.version rises by 1 with each write" in line for line in service.drafted.judgement)
    service.draft(
        start=Start(command=("sh", "{bootstrap}", "{database_file}"), folder=tmp_path, waivers=("*.version",))
    )
    assert (service.status(redelivers), service.status(drops)) == ("valid", "invalid")


def test_an_allowed_repeat_may_have_the_trace_id_of_its_own_attempt(tmp_path):
    def handle(world, order):
        trace = secrets.token_hex(16)
        insert(world, order, trace)
        world.produce("out", order["id"], {**order, "trace": trace})

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft(traffic=PLAIN_PRODUCER, yes=["out.repeats"])
    assert service.status(redelivers) != "invalid"


def test_a_logged_skip_of_a_duplicate_is_no_finding(tmp_path):
    def handle(world, order):
        what = "Booked" if insert(world, order).rowcount else "Skipped duplicate"
        world.sql("INSERT INTO log (message) VALUES (?)", f"{what} {order['id']}")

    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.status(redelivers) != "invalid"


def test_a_repeated_withdrawal_is_not_called_a_dropped_deposit(tmp_path):
    def repeats_withdrawals(world, batch):
        world.deliver(batch)
        world.deliver([record for record in batch if record["value"]["change"] < 0])

    service = Service(tmp_path, SCHEMA, per_record(lambda world, event: add(world, event["id"], event["change"])))
    service.draft(of_one_key("change", [50, 20, -50]))
    found = service.run(repeats_withdrawals).differences
    assert "dropped" not in {difference.happened for difference in found}


def test_a_lost_state_is_not_called_a_dropped_input(tmp_path):
    counts = Counter()

    def count(world, event):
        counts[event["id"]] += 1
        world.produce("counts", event["id"], {"kind": event["kind"], "count": counts[event["id"]]})

    def forgets(world, batch):
        for record in batch:
            if record["value"]["kind"] == "last":
                del counts[record["value"]["id"]]
            world.deliver([record])

    def skips(world, batch):
        world.deliver([record for record in batch if record["value"]["kind"] != "last"])

    def named_steps(fault):
        counts.clear()
        return {difference.steps for difference in service.run(fault).differences}

    service = Service(tmp_path, "", per_record(count))
    service.draft(of_one_key("kind", ["first", "second", "last"]))
    assert (named_steps(forgets), named_steps(skips)) == ({()}, {(2,)})


# Drafts


def test_a_unique_word_is_renamed_when_the_program_refuses_its_repetition(tmp_path):
    def handle(world, user):
        world.sql("INSERT INTO users VALUES (?, ?) ON CONFLICT (id) DO NOTHING", user["id"], user["login"])

    samples = [{"key": f"u-{n}", "value": {"id": f"u-{n}", "login": login}} for n, login in enumerate(["ann", "bob"])]
    service = Service(tmp_path, SCHEMA, per_record(handle))
    found = service.draft(samples)
    assert service.questions == {}
    assert "value.login" in found["inputs"]["orders"]["rename"]


def announces_the_number_of_its_row(world, order):
    number = insert(world, order).lastrowid
    world.produce("out", str(number), {"order": number, "cents": order["cents"]})


def formats_the_number_of_its_row(world, order):
    number = insert(world, order).lastrowid
    world.produce("out", order["id"], {"link": f"/orders/{number}"})


def draws_a_short_code(world, order):
    insert(world, order, code := f"ORD-{secrets.token_hex(5)}")
    world.produce("out", code, {"cents": order["cents"], "order": order["id"]})


def expires_in_a_week(world, order):
    insert(world, order, time.time_ns() // 10**6 + 7 * 86_400_000)


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    "handle", [announces_the_number_of_its_row, formats_the_number_of_its_row, draws_a_short_code, expires_in_a_week]
)
def test_an_ordinary_generated_value_raises_no_question(tmp_path, handle):
    service = Service(tmp_path, SCHEMA, per_record(handle))
    service.draft()
    assert service.questions == {}
    assert service.verdict() == set()


def test_keys_are_still_renamed_when_offsets_are_stored_with_the_results(tmp_path):
    def program(world, batch):
        for record in batch:
            insert(world, record["value"])
            add(world, f"offset of partition {zlib.crc32(record['key'].encode()) % 4}", 1)

    service = Service(tmp_path, SCHEMA, program)
    found = service.draft()
    assert "key" in found["inputs"]["orders"]["rename"]


def drops_one_and_swaps(world, batch):
    world.deliver([record for record in reversed(batch) if record["value"]["cents"] != 100])


def changes_a_word(world, batch):
    world.deliver([{**record, "value": {**record["value"], "kind": "c"}} for record in batch])


@pytest.mark.parametrize(
    ("guarantee", "fault", "found"),
    [("at-most-once", drops_one_and_swaps, "reordered"), ("at-least-once", changes_a_word, "corrupted")],
)
def test_a_weaker_guarantee_excuses_nothing_else(tmp_path, guarantee, fault, found):
    service = Service(tmp_path, SCHEMA, per_record(lambda world, order: world.produce("out", order["customer"], order)))
    service.draft(start=Start(command=("sh", "{bootstrap}"), folder=tmp_path, guarantees={"out": guarantee}))
    assert service.verdict(fault) == {("out", found)}
