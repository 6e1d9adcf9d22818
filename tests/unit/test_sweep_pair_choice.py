"""Which steps of an episode the sweep lets meet, where one of them waits, and which situations get a fault."""

import pytest

from onceproof.harness.episodes.fields import Call, Step
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.applications.effects import FIRST_ID_MIN, EpisodesSpec, Pair
from onceproof.harness.model.plans import trials
from onceproof.run.sweep import budget, pairs, situations
from tests.unit.made_trials import kind, recorded


def event(key, user="u-1", topic="events", **fields):
    return Step(source=topic, record={"key": key, "value": {"user": user, **fields}})


def request(position, *refers_to, only_reads=False):
    needs = frozenset(("api", earlier) for earlier in refers_to)
    call = Call(position=position, name=f"PUT /{position}", sample=None, refers_to=needs, only_reads=only_reads)
    return Step(source="api", record={"value": {"user": "u-1"}}, call=call)


def order_of(*steps, partitions=4, rules=None):
    fields = [(step.source, path) for step in steps for path in ("key", "value.user")]
    renaming = Renaming(steps, fields, FIRST_ID_MIN)
    parsed = {Pair.parse(name): rule for name, rule in (rules or {}).items()}
    return renaming, StepOrder(renaming, {step.source: partitions for step in steps}, parsed), parsed


def unordered(*steps, **keys):
    return [pair.name for pair in order_of(*steps, **keys)[1].unordered_pairs()]


def test_records_meet_only_if_they_have_an_id_in_common_and_kafka_does_not_order_them():
    steps = event("d-1"), event("d-2"), event("d-1"), event("d-3", user="u-2"), event("d-1", topic="other")
    assert unordered(*steps) == ["1 and 2", "1 and 5", "2 and 3", "2 and 5", "3 and 5"]
    assert unordered(*steps[:4], partitions=1) == []
    assert unordered(event(None), event(None)) == ["1 and 2"]


def test_a_request_follows_those_whose_responses_it_needs():
    steps = request(1), request(2, 1, only_reads=True), request(3, 2), request(4, 1), event("d-1")
    assert unordered(*steps) == ["1 and 5", "3 and 4", "3 and 5", "4 and 5"]


def test_the_owner_may_add_an_order_or_take_one_away():
    steps = event("d-1"), event("d-2"), event("d-2")
    assert unordered(*steps, rules={"1 and 2": "ordered"}) == []
    assert "2 and 3" in unordered(*steps, rules={"2 and 3": "same-end"})


def test_a_step_that_must_follow_the_earlier_one_comes_after_the_pair():
    _, order, _ = order_of(event("d-0"), event("d-1"), event("d-1"), event("d-9", user="u-2"), event("d-2"))
    assert order.around(Pair(1, 4), is_whole=True) == ([0, 3], [2])
    assert order.around(Pair(1, 4), is_whole=False) == ([0], [2])


def test_a_sample_that_may_follow_from_the_first_never_comes_before_it():
    created, paid, shipped = event("o-1", topic="orders"), event("o-1", topic="payments"), event("o-1", topic="orders")
    _, order, _ = order_of(created, paid, shipped, event("o-1", topic="returns"))
    assert order.pairs_of_one_key() == []
    assert order.around(Pair(0, 3), is_whole=False) == ([], [1, 2])


def test_another_order_of_the_same_customer_may_come_first():
    _, order, _ = order_of(event("o-1", topic="orders"), event("o-2", topic="orders"), event("o-1", topic="payments"))
    assert order.around(Pair(0, 2), is_whole=False) == ([1], [])


def test_forty_samples_of_two_forms_have_few_pairs_and_those_of_two_inputs_come_first():
    steps = [event(f"d-{number}", topic=topic) for topic in ("orders", "payments") for number in range(20)]
    chosen = pairs.to_swap(*order_of(*steps))
    assert len(chosen) == 4
    assert chosen[0].earlier < 20 <= chosen[0].later


def test_pairs_that_are_like_an_ordered_one_are_left_out_too():
    steps = event("d-1"), event("d-2", user="u-2"), event("d-3", topic="b"), event("d-4", user="u-2", topic="b")
    assert pairs.to_swap(*order_of(*steps, rules={"1 and 3": "ordered"})) == []


@pytest.mark.parametrize("name", ["1", "2 and 1", "0 and 1", "1 and 1", "1, 2"])
def test_a_bad_key_of_pairs_is_refused_with_an_example(name):
    with pytest.raises(ValueError, match='as in "1 and 3"'):
        EpisodesSpec(pairs={name: "ordered"})


@pytest.mark.parametrize(
    ("operations", "of_other", "held"),
    [
        (["SELECT FROM a", "UPDATE a*", "UPDATE b*"], ["UPDATE a*"], ["UPDATE a"]),
        (["SELECT FROM prices", "UPDATE a*"], ["UPDATE a*"], []),
        (["INSERT INTO a*", "UPDATE a*"], ["UPDATE a*"], []),
        (["UPDATE a*", "INSERT INTO a*"], ["INSERT INTO a*"], ["INSERT INTO a"]),
        (["SELECT FROM a", "cache: SET a*"], ["DELETE FROM a*", "cache: DEL a*"], ["cache: SET a"]),
        (["SELECT FROM a", "Produce to done*"], ["UPDATE a*"], []),
    ],
)
def test_a_step_waits_at_a_change_that_follows_a_read_of_what_the_other_changes(operations, of_other, held):
    assert [strike.target for strike in pairs.holds(recorded(*operations), recorded(*of_other))] == held


def test_a_rebalance_is_tried_only_without_what_the_program_restores_from():
    kinds = [kind("api: POST /pay*", "UPDATE totals*")]
    at_start = recorded("SELECT FROM totals", "api: GET /health")
    assert [trial.name for trial in situations.outages(kinds, at_start, ["log"], has_group=True)] == [
        "1: restart without api",
        "1: restart without database",
        "1: rebalance without database",
        "1: restart without the leaders of log",
        "1: rebalance without the leaders of log",
    ]


def test_pairs_get_a_quarter_of_the_time_and_odd_records_keep_their_share(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(budget.time, "monotonic", lambda: now[0])
    names = "1: kill before A", "1 with 2: swap", "1 in a batch with a tombstone: no fault"
    single, swap, odd = map(trials.parse, names)
    shared = budget.Budget(100, has_odd_records=True)

    def allowed():
        return [trial for trial in (single, swap, odd) if not shared.refusal(trial)]

    assert allowed() == [single, swap, odd]
    shared.spend(swap, 25)
    assert allowed() == [single, odd]
    now[0] = 101
    assert allowed() == [odd]
    shared.spend(odd, 5)
    assert allowed() == []
