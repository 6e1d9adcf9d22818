"""Copies of samples keep their relations and their formats, and what a program generates is told from what it got."""

import json
import time
import uuid
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import combinations
from types import SimpleNamespace

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.effect import unmarked
from onceproof.harness.episodes.fields import Step, list_fields
from onceproof.harness.episodes.masking import Masking, Traces
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.record.client_profile import ClientProfile
from onceproof.harness.record.written import Written
from onceproof.run.episodes import commit_pace
from onceproof.run.episodes.commit_pace import CommitPace
from onceproof.suite.drafting.experiment.candidates import Candidates, fits_columns
from onceproof.workloads.episodes.placement import Placement, Route
from onceproof.workloads.episodes.script import Script
from onceproof.workloads.episodes.sender import Sender
from onceproof.workloads.processes.destinations import murmur2

FIRST = 312_000_000
UUID = "fcc9e97f-6a4b-4989-89d4-59c502eee0ab"


def renaming_of(*values):
    steps = [Step(source="in", record={"key": None, "value": {"id": value}}) for value in values]
    return Renaming(steps, [("in", "value.id")], FIRST)


def ids_of(renaming, episode):
    return [renaming.copy(step, episode, {})["value"]["id"] for step in renaming.steps]


def masked(renaming, text):
    masking = Masking(renaming, time.time(), [])
    masking.tokens = renaming.tokens(10)
    return unmarked(masking.mask(str(text), traces := Traces())), traces.episodes


@pytest.mark.parametrize(
    ("value", "renamed"),
    [
        (17, 312_000_016),
        (-17, -312_000_016),
        ("order-017", "order-312000016"),
        ("ann@example.com", "ann312000016@example.com"),
        (UUID, "fcc9e97f-6a4b-4989-89d4-59c312000016"),
        ("507f1f77bcf86cd799439011", "507f1f77bcf86cd312000016"),
        ("01ARZ3NDEKTSV4RRFFQ69G5FAV", "01ARZ3NDEKTSV4RRF312000016"),
        ("DE89370400440532013000", "DE89370400440312000016"),
        (1_790_000_000_000_000_007, 1_790_000_000_312_000_016),
    ],
)
def test_a_new_id_has_the_form_of_the_old_one_and_leads_back_to_it(value, renamed):
    renaming = renaming_of(value)
    assert ids_of(renaming, 1) == [renamed]
    assert masked(renaming, renamed) == (str(value), {1})
    assert masked(renaming, f"about {renamed}.") == (f"about {value}.", {1})


@given(st.lists(st.integers(0, 10**12) | st.uuids().map(str) | st.text("abf12-/", min_size=1), min_size=2, max_size=6))
@example([0, "11111a1a", "b/1111aaa2", "abfabfab"])
def test_equal_values_stay_equal_and_different_ones_different_and_copies_share_none(values):
    renaming = renaming_of(*values)
    first, second = ([str(value) for value in ids_of(renaming, episode)] for episode in (1, 2))
    for one, other in combinations(range(len(values)), 2):
        assert (first[one] == first[other]) == (str(values[one]) == str(values[other]))
    assert not set(first) & set(second)
    assert [masked(renaming, value) for value in second] == [(str(value), {2}) for value in values]


def test_a_key_that_is_made_of_other_ids_follows_them_and_numbers_keep_their_order():
    user, order, both, small, large = ids_of(renaming_of("u-1", "o-7", "u-1/o-7", 9, 10), 3)
    assert (both, small < large) == (f"{user}/{order}", True)


def test_only_times_of_the_run_and_drawn_ids_are_hidden():
    now = datetime.now(UTC)
    sampled = (now - timedelta(hours=1)).isoformat()
    renaming = Renaming([Step(source="in", record={"key": 1, "value": [sampled, UUID]})], [("in", "key")], FIRST)
    hidden = {
        now.isoformat(): "<time>",
        time.time(): "<time>",
        time.time_ns(): "<time>",
        (now + timedelta(days=30)).isoformat(): "<time in 30 days>",
        f"INV-{uuid.uuid4()}": "INV-<id>",
    }
    assert {text: masked(renaming, text)[0] for text in hidden} == hidden
    for text in (sampled, sampled[:19], "2020-01-01T00:00:00Z", UUID.upper(), "999999999", f"0.{FIRST}", f"7{FIRST}"):
        assert masked(renaming, text) == (text, set())


@pytest.mark.parametrize(
    ("record", "guess"),
    [
        (lambda n: {"key": str(n % 2), "value": {"who": n % 2, "count": n}}, ["key", "value.who"]),
        (lambda n: {"value": {"ref": f"p-{n}", "tenant_id": "acme", "currency_id": 978}}, ["value.ref"]),
        (lambda n: {"value": {"at": f"2026-01-0{n + 1}", "price": f"{n}.50", "tax": Decimal(n)}}, []),
        (lambda n: {"headers": {"ce_id": f"e{n}", "__TypeId__": "shop.v1.Order"}}, ["headers.ce_id"]),
        (lambda n: {"value": {"payload": json.dumps({"lines": [{"lineId": n}]})}}, ["value.payload.lines.lineId"]),
        (lambda n: {"value": f"2026-01-01T00:00:0{n}Z,A-{n},1250"}, ["value.2"]),
    ],
)
def test_the_first_guess_renames_what_looks_like_an_id_and_all_else_stays(record, guess):
    steps = [Step(source="in", record=record(number)) for number in range(4)]
    fields = set().union(*Candidates(steps, lambda _: True, ()).likely())
    copied = Renaming(steps, fields, FIRST).copy(steps[0], 1, {})
    assert sorted(path for path, _ in set(list_fields(copied)) - set(list_fields(steps[0].record))) == guess


class Topic:
    def __init__(self, name):
        self.source = {"name": name, "partitions": 4, "first_number": 0, "first_index": 0, "key": {"format": "long"}}
        self.sent = 0
        self.partitions = []
        self.timestamps = []

    def send(self, record, partition, timestamp_ms, placed):
        self.timestamps.append(timestamp_ms)
        assert (len(record.key), murmur2(record.key) % 4) == (8, partition)
        self.partitions.append(partition)
        placed(self.sent)
        self.sent += 1


def test_the_keys_of_a_burst_hash_to_one_partition_and_a_step_on_another_waits_for_the_commit():
    topics = {name: Topic(name) for name in "ab"}
    steps = [Step(source=name, record={"key": str(key), "value": "v"}) for key, name in enumerate("aaab")]
    script = Script(Renaming(steps, [("a", "key"), ("b", "key")], FIRST), [topic.source for topic in topics.values()])
    committed = {"a": 2}
    finished = []
    sender = Sender(script, topics, committed=lambda at: committed[at[0]], finished=finished.append, timestamp_ms=1)
    sender.begin(Copy(episode=1, length=4, mode="burst"))
    sender.advance()
    assert (len(set(topics["a"].partitions)), topics["a"].sent, topics["b"].sent) == (1, 3, 0)
    committed["a"] = 3
    sender.advance()
    sender.begin(Copy(episode=2, length=4, mode="burst"))
    sender.advance(patience_s=0)
    assert [(copy.length, copy.in_order) for copy in finished] == [(4, True), (4, False)]


@pytest.mark.parametrize("are_fresh", [False, True])
def test_copies_share_their_timestamp_unless_it_is_to_be_fresh(are_fresh):
    topic = Topic("in")
    topic.source["fresh_timestamps"] = are_fresh
    steps = [Step(source="in", record={"key": "1", "value": "v"})]
    script = Script(Renaming(steps, [("in", "key")], FIRST), [topic.source])
    sender = Sender(script, {"in": topic}, committed=lambda _: 0, finished=lambda _: None, timestamp_ms=1)
    sender.begin(Copy(episode=1, length=1, mode="burst"))
    began_ms = int(time.time() * 1000)
    sender.advance()
    [timestamp_ms] = topic.timestamps
    assert timestamp_ms >= began_ms if are_fresh else timestamp_ms == 1


@pytest.mark.parametrize(
    ("cancelled_key", "sent_after_s", "committed_after_s", "length", "in_order"),
    [("1", 1, 4, 2, True), ("1", 1, 6, 2, False), ("1", 3, 4, 1, True), ("2", 3, 6, 2, True)],
    ids=["in time", "committed late", "not sent in time", "another id"],
)
def test_a_cancellation_races_with_a_due_time(
    monkeypatch, cancelled_key, sent_after_s, committed_after_s, length, in_order
):
    clock = SimpleNamespace(now_s=time.time(), committed=0)
    monkeypatch.setattr(time, "time", lambda: clock.now_s)
    topic = Topic("in")
    records = [{"key": "1", "value": {"due": "{now+5s}"}}, {"key": cancelled_key, "value": None}]
    steps = [Step(source="in", record=record) for record in records]
    script = Script(Renaming(steps, [("in", "key")], FIRST), [topic.source])
    finished = []
    sender = Sender(
        script, {"in": topic}, committed=lambda _: clock.committed, finished=finished.append, timestamp_ms=1
    )
    sender.begin(Copy(episode=1, length=2, mode="burst"))
    sender.advance(limits={1: 1})
    clock.now_s += sent_after_s
    sender.advance()
    clock.now_s += committed_after_s - sent_after_s
    clock.committed = 2
    sender.advance()
    assert [(copy.length, copy.in_order) for copy in finished] == [(length, in_order)]


def test_no_burst_of_ten_keys_waits_for_a_commit():
    topic = Topic("in")
    steps = [Step(source="in", record={"key": str(key), "value": "v"}) for key in range(10)]
    script = Script(Renaming(steps, [("in", "key")], FIRST), [topic.source])
    finished = []
    sender = Sender(script, {"in": topic}, committed=lambda _: 0, finished=finished.append, timestamp_ms=1)
    for episode in range(200):
        sender.begin(Copy(episode=episode, length=10, mode="burst"))
    sender.advance()
    assert (len(finished), set(topic.partitions)) == (200, {0, 1, 2, 3})


def test_an_episode_stays_in_its_home_if_one_of_its_keys_does_not_hash_there():
    topic = Topic("in")
    steps = [Step(source="in", record={"key": str(key), "value": "v"}) for key in range(10)]
    script = Script(Renaming(steps, [("in", "key")], FIRST), [topic.source])
    sender = Sender(script, {"in": topic}, committed=lambda _: 0, finished=lambda _: None, timestamp_ms=1)
    for episode in range(200):
        sender.begin(Copy(episode=episode, length=10, mode="burst"), Route(home=-1))
    sender.advance(patience_s=0)
    assert 0.98 < topic.partitions.count(3) / len(topic.partitions) < 1


@pytest.mark.parametrize(("lag", "is_awaited"), [(1, False), (2, True)])
def test_a_lag_of_one_that_stays_is_not_waited_for(monkeypatch, lag, is_awaited):
    profile = ClientProfile()
    for at in (1.0, 1.2):
        profile.on_commit("worker", at)
    pace = CommitPace(profile)
    assert pace.is_behind({("in", 0): lag})
    later = time.monotonic() + 10
    monkeypatch.setattr(commit_pace, "time", SimpleNamespace(monotonic=lambda: later))
    assert (pace.is_behind({("in", 0): lag}), pace.is_quick) == (is_awaited, is_awaited)


def test_a_wait_for_commits_names_the_topics_that_are_behind():
    pace = CommitPace(ClientProfile())
    assert pace.is_behind({("retries", 0): 2, ("orders", 1): 3, ("orders", 2): 7})
    assert pace.last_seen() == "it has not committed 12 inputs of orders, retries"


@pytest.mark.parametrize(("width", "fits"), [(12, False), (13, True)])
def test_a_value_is_not_renamed_if_its_column_is_too_narrow(width, fits):
    table = Written(name="cards", items=[{"card": "****7844", "holder": "A"}], widths={"card": width, "holder": 1})
    assert fits_columns(renaming_of("****7844"), [table]) == fits


def test_the_id_of_a_process_leads_no_record_of_another_episode_to_this_one():
    renaming = renaming_of("A-1")
    process = str(uuid.uuid4())
    sagas = [str(uuid.uuid4()) for _ in range(3)]
    begun = [{"key": saga, "value": ids_of(renaming, episode)[0]} for episode, saga in enumerate(sagas)]
    answered = [{"key": saga, "value": {"process": process}} for saga in sagas]
    outputs = [Written(name="begun", items=begun), Written(name="answered", items=answered)]
    effects = EffectReader(renaming, [], Promises(), began_s=time.time()).read(outputs, 2)
    for episode in (0, 1):
        assert [effect.output for effect in effects.of_episodes[episode] if effect.output] == ["begun", "answered"]


def test_an_id_inside_a_bytea_leads_to_its_episode():
    renaming = renaming_of("A-1")
    rows = [{"payload": "\\x" + json.dumps({"id": ids_of(renaming, episode)[0]}).encode().hex()} for episode in (0, 1)]
    table = Written(name="outbox", items=[*rows, {"payload": None}], is_table=True, types={"payload": "bytea"})
    effects = EffectReader(renaming, [], Promises(), began_s=time.time()).read([table], 2).of_episodes
    assert effects[0] == effects[1]
    assert unmarked(effects[0][0].cells["payload.id"]) == "A-1"


@pytest.mark.parametrize("partitions", [4, 12])
def test_a_trial_takes_an_episode_whose_keys_reach_their_partitions(partitions):
    source = Topic("in").source | {"partitions": partitions}
    steps = [Step(source="in", record={"key": key, "value": "v"}) for key in ("301", "455")]
    placement = Placement(Script(Renaming(steps, [("in", "key")], FIRST), [source]), [source])
    route = Route(order=(0, 1), home=0, apart={1: 3})
    wanted = [("in", 0), ("in", 3)]
    assert any(placement.place(episode, route).places != wanted for episode in range(300))
    for first in range(300):
        assert placement.place(placement.episode_for(route, first), route).places == wanted


def test_no_episode_is_skipped_for_a_key_that_is_not_renamed():
    source = Topic("in").source
    steps = [Step(source="in", record={"key": "301", "value": {"id": "R-7"}})]
    placement = Placement(Script(Renaming(steps, [("in", "value.id")], FIRST), [source]), [source])
    assert [placement.episode_for(Route(order=(0,), home=home), 5) for home in range(4)] == [5] * 4
