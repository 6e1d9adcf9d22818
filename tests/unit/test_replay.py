"""A wrong row names its inputs: the ranges of a finding are those that the application really dropped or repeated.

Each test gives a recorded run the state that a plain loop has after a mistake. The recorded fault hits at about the
90th input of partition 0, and at the 75th of partition 2.
"""

from collections import Counter
from dataclasses import replace

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.record import apis, history
from onceproof.harness.record.results import InputRange
from onceproof.verifiers.checks import model as model_check
from onceproof.verifiers.evidence.tables import Tables
from tests.mutants import loads
from tests.mutants.catalogue import APP_BY_KEY, describe, place_of, recorded
from tests.mutants.contents import rewrite, set_fields

pytestmark = pytest.mark.long
_TOTALS = {
    "sums": ("sum(amount)", sum),
    "counts": ("count(*)", len),
    "last values": ("max_by(amount, number)", lambda amounts: amounts[-1]),
}


@pytest.fixture
def run():
    return recorded(APP_BY_KEY)


@pytest.fixture
def judged(run, spark, tmp_path):
    """Returns the finding of a run in which the application has applied these inputs; `extra` is added by key."""

    def judge(kind, applied, extra=None, deletes=()):
        (sql, total), amounts = _TOTALS[kind], {}
        for each in applied:
            amounts.setdefault(each["key"], []).append(each["amount"])
        for key, last in {row["key"]: row for row in sorted(run.outputs, key=place_of)}.items():
            set_fields(run, last, total=total(amounts[key]) + (extra or {}).get(key, 0))
            if key in keys(deletes):
                rewrite(run, last, value=None)
        numbers = ", ".join(str(each["number"]) for each in deletes)
        having = f"HAVING max(number) NOT IN ({numbers})" if deletes else ""
        query = f"SELECT key, {sql} AS total FROM inputs GROUP BY key {having}"
        describe(run, {"sql": query, "compare": "final-per-key"})
        folder = run.write(tmp_path / "run")
        tables = Tables(folder, spark, plan.read(folder / "plan.json"), history.read(folder / "history.jsonl"))
        [found] = model_check.CHECK.judge(tables).findings
        assert found.cls == "wrong-aggregate"
        return found

    return judge


def range_of(run, happened, inputs):
    first, last = inputs[0], inputs[-1]
    place = {"topic": f"{run.prefix}input", "partition": first["partition"]}
    return InputRange(
        happened=happened, **place, first=first["offset"], last=last["offset"], inputs=len(inputs), fault=loads.FAULT
    )


def without(inputs, dropped):
    return [each for each in inputs if each not in dropped]


def keys(inputs):
    return Counter(each["key"] for each in inputs)


def last_of_each_key(inputs):
    return sorted({each["key"]: each for each in inputs}.values(), key=lambda each: each["number"])


def restart(run, inputs):
    """Let the killed instance have read the partitions of these inputs, and its successor begin at them."""
    starts = [each for each in run.events if each["event"] == "started" and each["source"] == "worker-0"]
    for nth, started in enumerate(starts):
        partitions = [{"partition": each["partition"], "fetchOffset": nth * each["offset"]} for each in inputs]
        body = {"topics": [{"topic": f"{run.prefix}input", "partitions": partitions}]}
        link = {"worker": 0, "link": "broker1", "connection": nth, "correlation": 1}
        call = {"api": apis.FETCH, "version": 12, "request": body, "response": None}
        run.requests.append({"at": started["at"] + 1, **link, **call})


@pytest.mark.parametrize("kind", ["sums", "counts"])
def test_a_dropped_and_a_repeated_range_are_named(run, judged, kind):
    dropped, repeated = loads.inputs(run, 0)[80:110], loads.inputs(run, 2)[66:91]
    for some in (dropped, repeated):  # counts cannot tell two ranges with the same keys apart
        own = loads.inputs(run, some[0]["partition"])
        assert sum(keys(own[at : at + len(some)]) == keys(some) for at in range(len(own))) == 1
    found = judged(kind, without(loads.inputs(run), dropped) + repeated)
    assert list(found.ranges) == [range_of(run, "dropped", dropped), range_of(run, "repeated", repeated)]
    assert found.count == found.reproduced == len(keys(dropped + repeated))
    assert found.inputs == len(dropped + repeated)
    happened = {each["key"]: word for word, some in (("dropped", dropped), ("repeated", repeated)) for each in some}
    assert all(each["happened"] == happened[each["key"].strip('"').encode()] for each in found.samples)


def test_dropped_last_values_are_named(run, judged):
    own = loads.inputs(run, 0)
    dropped = own[-5:-1]
    assert all(each in last_of_each_key(own) for each in dropped)
    found = judged("last values", without(loads.inputs(run), dropped))
    assert list(found.ranges) == [range_of(run, "dropped", dropped)]
    assert found.count == found.reproduced == len(dropped)


def test_a_dropped_range_whose_beginning_leaves_no_trace_is_no_overwrite(run, judged):
    """A key has no row after either of two deletes, so the dropped one seems to have stayed."""
    own = loads.inputs(run, 0)
    delete, first_dropped, dropped_delete = [each for each in own if each["key"] == own[-1]["key"]][-7:-4]
    assert dropped_delete["offset"] > first_dropped["offset"] + 1  # another key then seems to begin the range
    dropped = own[own.index(first_dropped) :] + loads.inputs(run, 2)[-36:]
    found = judged("last values", without(loads.inputs(run), dropped), deletes=[delete, dropped_delete])
    assert {each.happened for each in found.ranges} == {"dropped"}
    assert found.count == len(keys(dropped))
    assert found.reproduced >= found.count - 1


def test_a_few_right_keys_amid_overwritten_ones_make_no_ranges(run, judged):
    lasts = last_of_each_key(loads.inputs(run, 0))
    overwritten = [each for place, each in enumerate(lasts) if place % 6 != 3]
    found = judged("last values", without(loads.inputs(run), overwritten))
    assert {each.happened for each in found.ranges} == {"overwritten"}


def test_many_dropped_batches_are_no_overwrite(run, judged):
    dropped = []
    for partition in range(3):
        own, lasts = loads.inputs(run, partition), last_of_each_key(loads.inputs(run, partition))
        for first in range(0, len(lasts) - 2, 6):
            dropped += own[own.index(lasts[first]) : own.index(lasts[first + 2]) + 1]
    found = judged("last values", without(loads.inputs(run), dropped))
    assert {each.happened for each in found.ranges} == {"dropped"}


def test_older_values_that_won_are_no_dropped_range(run, judged):
    overwritten = last_of_each_key(loads.inputs(run, 0))[::2]  # between each two is an input that has stayed
    found = judged("last values", without(loads.inputs(run), overwritten))
    assert list(found.ranges) == [range_of(run, "overwritten", overwritten)]
    assert found.count == found.reproduced == len(overwritten)


def test_a_state_that_began_anew_at_a_restart_is_named(run, judged):
    first, second = loads.inputs(run, 0), loads.inputs(run, 2)
    restart(run, [first[90], second[75]])
    found = judged("sums", without(loads.inputs(run), first[:90] + second[:75]))
    assert list(found.ranges) == [range_of(run, "forgotten", first[:90]), range_of(run, "forgotten", second[:75])]
    assert found.count == found.reproduced == len(keys(first + second))


def test_a_total_that_is_one_too_high_gets_no_hypothesis(run, judged):
    own = loads.inputs(run, 0)
    key = own[-1]["key"]
    assert all(each["amount"] != 1 for each in own if each["key"] == key)  # or that one may have been repeated
    restart(run, [own[90]])
    found = judged("sums", loads.inputs(run), extra={key: 1})
    assert (found.count, list(found.ranges), found.reproduced, found.inputs) == (1, [], 0, None)
    assert "happened" not in found.samples[0]


def test_of_the_inputs_that_fit_a_count_that_of_the_restart_is_named(run, judged):
    again = loads.inputs(run, 0)[60]
    restart(run, [again])
    found = judged("counts", [*loads.inputs(run), again])
    assert list(found.ranges) == [replace(range_of(run, "repeated", [again]), ambiguous=True)]


def test_a_range_is_named_although_its_keys_are_in_several_partitions(run, judged):
    shared = sorted(keys(loads.inputs(run, 0)))
    for nth, each in enumerate(loads.inputs(run, 2)[:-80]):
        loads.resend(run, each, key=shared[nth % len(shared)])
    repeated = loads.inputs(run, 0)[86:93]
    found = judged("sums", loads.inputs(run) + repeated)
    assert list(found.ranges) == [range_of(run, "repeated", repeated)]
    assert found.count == found.reproduced == len(keys(repeated))


def test_totals_whose_last_updates_were_not_written_are_named(run, judged):
    own = loads.inputs(run, 0)
    failed = own[84:96]
    stale = set(sorted(keys(failed))[::2])  # the other keys get later inputs, whose outputs include the failed ones
    others = sorted(set(keys(own)) - stale)
    for nth, each in enumerate(own[96:]):
        loads.resend(run, each, key=others[nth % len(others)])
    unwritten = [each for each in failed if each["key"] in stale]
    found = judged("sums", without(loads.inputs(run), unwritten))
    span = failed[failed.index(unwritten[0]) : failed.index(unwritten[-1]) + 1]
    assert list(found.ranges) == [range_of(run, "unwritten", span)]
    assert found.count == found.reproduced == len(stale)
