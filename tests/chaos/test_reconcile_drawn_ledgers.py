"""Increments of drawn descriptions and pipelines, whose truth is known. ONCEPROOF_SEEDS=100:120 draws others.

Each description takes four steps, with outages, duplicates, replays and late outputs. After each, the ledger must equal
a whole pass and agree with the truth. The second test draws the operator too: wrong clocks, stalls, restores,
truncations, expired offsets and restarts at `latest`, with an acknowledgement or an `--accept` after any step. Nothing
that was delivered may be exported, every later loss must be, and a healthy increment must be `valid`.
"""

import os
from collections import Counter

import pytest

from tests.chaos import past as pasts
from tests.chaos.drawn_ledgers import FAULTS, Pipeline
from tests.chaos.drawn_operators import ACTIONS, EVENTS, Operated

pytestmark = pytest.mark.long
cluster, past = pasts.cluster, pasts.past
SEEDS = range(*map(int, os.environ.get("ONCEPROOF_SEEDS", "0:16").split(":")))


@pytest.fixture(scope="module")
def verdicts(request):
    yield (found := Counter())
    with request.config.pluginmanager.getplugin("capturemanager").global_and_fixture_disabled():
        print(f"\nverdicts of whole passes, by whether they must be decided: {dict(found)}")  # noqa: T201


def places(rows, topics):
    """An output is named by its id, since the rows of a table have no lasting place."""
    return Counter((it["topic"], it["partition"], it["offset"]) if it["topic"] in topics else it["id"] for it in rows)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_ledger_equals_a_whole_pass_and_the_truth(past, verdicts, monkeypatch, seed):
    pipeline = Pipeline(past, seed)
    traits, topics, rng = pipeline.traits, pipeline.topics, pipeline.rng
    for fault in (rng.choice(["none", "some"]), *rng.sample(FAULTS[1:], 2), rng.choice(FAULTS[:4])):
        pipeline.step(fault)
        increment = past.reconcile(*pipeline.arguments, *past.state, group=False)
        if fault == "stuck" or not pipeline.groups:  # a state goes by its own clock
            past.pass_time(monkeypatch, minutes=16)
            increment = past.reconcile(*pipeline.arguments, *past.state, group=False)
        whole, items = past.reconcile(*pipeline.arguments, group=False), past.ledger()["items"]
        lost, doubled = ([each for each in items if each["cls"] == cls] for cls in ("lost", "duplicate"))
        open_ = places((each for each in items if each["cls"] in ("stalled", "undecided")), topics)
        about = f"{fault}: {traits}: {whole.reasons}"

        assert places(lost, topics) == places(whole.table("lost"), topics), about
        assert open_ == places(whole.table("undecided"), topics), about
        resent = {it.id for it in pipeline.inputs if it.replays and sum(each.outputs for each in pipeline.same(it)) > 1}
        more = len(doubled) - whole.findings.get("duplicate", {}).get("surplus", 0)
        assert 0 <= more <= sum(each["id"] in resent for each in doubled), about  # only a state knows what was resent
        assert bool(open_) == bool(increment.reasons) and (increment.verdict != "valid" or not open_), about

        truly = {each.place for each in pipeline.lost()}
        ids = {each.id for each in pipeline.lost() if traits["shape"] == "last-per-key"}
        replaced = {each.place for each in pipeline.inputs if each.id in ids and not each.outputs}  # by one that waits
        assert set(places(lost, topics)) <= truly | replaced and truly <= {*places(lost, topics), *open_}, about
        assert {each["id"] for each in doubled} <= pipeline.doubled() | resent, about
        if not traits["repeats"] and traits["guarantee"] == "exactly-once":
            assert {each["id"] for each in doubled} >= {
                it.id for it in pipeline.inputs if it.outputs > len(pipeline.same(it))
            }
        decided = bool(not traits["repeats"] and pipeline.groups and traits["began"] and fault != "stuck")
        assert not (decided and whole.reasons), about
        verdicts[decided, whole.verdict, "with undecided records" if whole.reasons else "all decided"] += 1


@pytest.mark.parametrize("seed", SEEDS)
def test_nothing_that_the_operator_does_hides_a_later_loss(past, monkeypatch, seed):
    pipeline, steps = Operated(past, seed), []
    rng = pipeline.rng
    for event in ("none", *rng.sample(EVENTS, 6)):
        before = set(pipeline.lost())
        pipeline.happen(event)
        found = past.reconcile(*pipeline.arguments)
        if (waits := [it for it in pipeline.inputs if not it.processed]) and rng.random() < 0.7:
            pipeline.minutes += 16
            past.pass_time(monkeypatch, minutes=16)
            found = past.reconcile(*pipeline.arguments)
        items = {(each["partition"], each["offset"]): each["row"] for each in past.ledger()["items"]}
        steps.append(event)
        about = f"{pipeline.traits}, {steps}, {pipeline.accepted}: {found.reasons}"

        reported = [each for each in pipeline.inputs if items.get(each.record.place, "").startswith("lost")]
        assert not [each.record for each in reported if pipeline.delivered(each)], about
        assert past.exported() == sorted(each.id for each in reported), about
        for each in pipeline.inputs:  # what was delivered after its excuse can be lost again
            each.excused &= not pipeline.delivered(each)
        told = [each for each in pipeline.inputs if each.excused or each in reported]
        unreported = [it for it in pipeline.lost() if not any(each.record.value == it.record.value for each in told)]
        assert not [each.record for each in unreported], about
        assert found.lag == len(waits), about
        if set(pipeline.lost()) <= before and all(pipeline.minutes - each.seen_min < 15 for each in waits):
            assert found.verdict == "valid", about
        steps.append(action := rng.choice(ACTIONS))
        pipeline.act(action, items)
    pipeline.process()
    pipeline.happen("resend")
    verdicts = [past.reconcile(*pipeline.arguments).verdict for _ in range(2)]
    assert (verdicts[-1], past.exported()) == ("valid", []), f"{pipeline.traits}, {steps}"
