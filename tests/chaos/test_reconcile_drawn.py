"""Reconcile drawn pipelines whose truth is known. ONCEPROOF_SEEDS=100:200 draws others.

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
SEEDS = range(*map(int, os.environ.get("ONCEPROOF_SEEDS", "0:60").split(":")))


def test_a_right_pipeline_is_never_invalid_and_a_wrong_one_never_valid(tmp_path, capsys, monkeypatch):
    def say(line):
        with capsys.disabled():
            print(line)  # noqa: T201

    # These topics are so short that all their records would be examined closely.
    for name, value in {"FEW": 0, "_SHARE": 1, "_CELL": 4, "_SAMPLES": 4}.items():
        monkeypatch.setattr(selection, name, value)
    wrong, verdicts = [], []
    with pasts.broker(tmp_path) as cluster:
        for seed in SEEDS:
            past = pasts.Past(cluster, tmp_path)
            drawn = draw(past, seed, faulty=seed % 2)
            found = past.reconcile(*drawn.arguments, group="no group" not in drawn.traits)
            whole = drawn.clear and drawn.traits.keys().isdisjoint(("late events", "compacted"))
            # Markers are dated now, so --since finds the first one; and stalled inputs belong to every window.
            wider = {"since", "input transactions"} <= drawn.traits.keys() or "stalled" in found.inputs
            surplus = sum(found.inputs.values()) - drawn.inputs_inside
            adds_up = not whole or surplus == 0 or (wider and surplus > 0)
            verdicts.append((drawn, found.verdict))
            if found.verdict == ("valid" if drawn.fault else "invalid") or not adds_up:
                wrong.append(seed)
            say(f"{'WRONG ' * (seed in wrong)}{found.verdict}: {drawn}")
            say(f"  {found.inputs} {found.outputs} {found.reasons}")
    # A stuck partition is `unknown: stalled` by design.
    clear = [verdict for drawn, verdict in verdicts if drawn.clear and drawn.fault != "stuck"]
    unknown = [verdict for _, verdict in verdicts].count("unknown")
    say(f"unknown: {unknown} of {len(verdicts)}, and {clear.count('unknown')} of {len(clear)} clear ones")
    assert wrong == [] and clear.count("unknown") * 10 < len(clear)
