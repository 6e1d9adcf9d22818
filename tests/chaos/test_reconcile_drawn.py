"""Reconcile drawn pipelines whose truth is known. Sixty are recorded, and ONCEPROOF_SEEDS=100:200 runs others live.

They have shuffles, filters, dead letters, transactions, skewed clocks, late events, added partitions and a start at
`latest`, with retention, compaction and a range. Half have a planted fault. No right one may be `invalid`, and no wrong
one `valid`. A stuck partition, a filter without a group, and some ranges that reach back to an expiry are `unknown`.
"""

import os

import pytest

from onceproof.verifiers.reconcile.compare import selection
from tests.chaos import past as pasts
from tests.chaos.drawn_pipelines import draw

pytestmark = pytest.mark.long
LIVE = range(*map(int, os.environ.get("ONCEPROOF_SEEDS", "0:6").split(":")))
UNDECIDED = {44: "a filter without a group", 49: "a range that reaches back to an expiry"}
cluster = pasts.cluster


@pytest.fixture(autouse=True)
def selective(monkeypatch):
    """These topics are so short that all their records would be examined closely."""
    for name, value in {"FEW": 0, "_SHARE": 1, "_CELL": 4, "_SAMPLES": 4}.items():
        monkeypatch.setattr(selection, name, value)


def reconciled(cluster, folder, seed):
    past = pasts.Past(cluster, folder)
    drawn = draw(past, seed, faulty=seed % 2)
    return drawn, past.reconcile(*drawn.arguments, group="no group" not in drawn.traits)


def assert_true_verdict(drawn, found):
    about = f"{drawn}: {found.inputs} {found.outputs} {found.reasons}"
    assert found.verdict != ("valid" if drawn.fault else "invalid"), about
    whole = drawn.clear and drawn.traits.keys().isdisjoint(("late events", "compacted"))
    # Markers are dated now, so --since finds the first one; and stalled inputs belong to every window.
    wider = {"since", "input transactions"} <= drawn.traits.keys() or "stalled" in found.inputs
    surplus = sum(found.inputs.values()) - drawn.inputs_inside
    assert not whole or surplus == 0 or (wider and surplus > 0), about


def is_decidable(drawn):
    return drawn.clear and drawn.fault != "stuck"  # a stuck partition is `unknown: stalled` by design


def test_a_right_pipeline_is_never_invalid_and_a_wrong_one_never_valid(cluster, tmp_path):
    verdicts = []
    for seed in LIVE:
        drawn, found = reconciled(cluster, tmp_path, seed)
        assert_true_verdict(drawn, found)
        verdicts += [found.verdict] * is_decidable(drawn)
    assert verdicts.count("unknown") * 10 < len(verdicts)


@pytest.mark.replayed
@pytest.mark.parametrize("seed", range(60))
def test_a_recorded_pipeline(request, recording, tmp_path, seed):
    if recording.is_live:
        drawn, found = reconciled(request.getfixturevalue("cluster"), tmp_path, seed)
        recording.keep(drawn)
        recording.keep_folder(found.folder)
    drawn, found = recording.value(), pasts.judged_again(recording.folder())
    assert_true_verdict(drawn, found)
    assert found.verdict != "unknown" or not is_decidable(drawn) or seed in UNDECIDED, f"{drawn}: {found.reasons}"
