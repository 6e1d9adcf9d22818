"""A recorded run in which overtaken writes took a share group's start offset back, and runs that only look like it."""

from dataclasses import replace

import pytest

from onceproof.harness.record import share_states, store_commits
from onceproof.harness.record.share_states import StateBatch
from onceproof.report.stored_run import StoredRun
from tests.unit.hunted_runs import kinds

KNOWN, NEW = {"apache/kafka#23074": "known bug"}, {"state-regression": "new"}
STALE, START, BEFORE = 45, 20, 70  # the first stale write: its offset in the log, its start offset, and the one before


@pytest.fixture
def run(hunted_runs):
    """The run with the first of its four regressions."""
    run = StoredRun(hunted_runs / "share-start")
    [finding] = run.results.findings
    assert (finding.samples[0]["offset"], finding.samples[0]["start_offset_before"]) == (START, BEFORE)
    return with_sample(run)


def with_sample(run, cls="state-regression", **keys):
    finding = run.results.findings[0]
    changed = replace(finding, cls=cls, count=1, samples=[finding.samples[0] | keys])
    run.results = replace(run.results, findings=[changed])
    return run


def store(run, change):
    """Store what `change` makes of the states before the stale write, of that one, and of the later ones."""
    states = share_states.read(run.evidence.path)
    assert states[STALE].offset == STALE
    share_states.write(change(states[:STALE], states[STALE], states[STALE + 1 :]), run.evidence.path)


def read_by_next_leader(state):
    return replace(state, offset=state.offset + 1_000, leader_epoch=1, batches=())


@pytest.mark.parametrize(
    ("release", "named"), [("4.1.0", KNOWN), ("4.2.1", KNOWN), ("4.3.2", KNOWN), ("4.4.0", NEW), ("4.5.0", NEW)]
)
def test_the_same_symptom_is_new_on_a_fixed_release(run, release, named):
    planned = run.plan.scenario
    cluster = planned.cluster.model_copy(update={"version": release})
    run.plan = replace(run.plan, scenario=planned.model_copy(update={"cluster": cluster}))
    assert kinds(run) == named


def of_next_leader(earlier, stale, _later):
    """As in KAFKA-19632, a new leader writes a start offset below the one that it has read."""
    return [*earlier, read_by_next_leader(earlier[-1]), replace(stale, leader_epoch=1)]


def of_later_delivery(earlier, stale, _later):
    """The leader has gone back itself: it writes of records that it delivered after the higher offset was stored."""
    return [*earlier, replace(stale, batches=(StateBatch(3_000, 3_010, share_states.ACKNOWLEDGED, 1),))]


def of_no_delivery(earlier, stale, _later):
    return [*earlier, replace(stale, batches=())]


@pytest.mark.parametrize("change", [of_next_leader, of_later_delivery, of_no_delivery])
def test_a_start_offset_that_goes_back_in_another_way_is_new(run, change):
    store(run, lambda earlier, stale, _: [*earlier, stale])
    assert kinds(run) == KNOWN
    store(run, change)
    assert kinds(run) == NEW


@pytest.mark.parametrize(
    "keys",
    [{"stored_at": None}, {"stored_at": "__share_group_state/0 offset 44"}, {"offset": BEFORE}, {"group": "another"}],
)
def test_a_regression_beside_an_overtaken_write_is_new(run, keys):
    assert kinds(with_sample(run, **keys)) == NEW


@pytest.mark.parametrize(
    ("read", "offset", "after_s", "explained"),
    [
        (START, 30, 1, True),
        (START, BEFORE, 1, False),
        (START, 30, -1, False),
        (BEFORE, 30, 1, False),
        (None, 30, 1, False),
    ],
)
def test_a_redelivery_follows_only_if_the_next_leader_has_read_the_stale_offset(run, read, offset, after_s, explained):
    stale = share_states.read(run.evidence.path)[STALE]
    following = [] if read is None else [replace(read_by_next_leader(stale), start_offset=read)]
    store(run, lambda earlier, stale, _: [*earlier, stale, *following])
    delivered_s = store_commits.epoch(run.events) + stale.timestamp_ms / 1000 + after_s - run.start
    with_sample(run, "accepted-redelivery", offset=offset, delivered_s=delivered_s)
    assert kinds(run) == (KNOWN if explained else {"accepted-redelivery": "new"})
