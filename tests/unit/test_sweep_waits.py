"""How long the sweep waits for the episodes that it sends side by side."""

import time
from types import SimpleNamespace

import pytest

from onceproof.harness.base.errors import DeadlineError
from onceproof.run.sweep import bench
from onceproof.workloads.episodes.placement import Route

DEADLINE_S = 1.0


def await_episodes(monkeypatch, count_unusual, gap_s=0.0):
    """Wait for a program that commits only at the end of its batch."""
    monkeypatch.setattr(bench, "_BACK_OFF_MAX_S", DEADLINE_S)
    effects = SimpleNamespace(standard=SimpleNamespace(reads=[]), count_unusual=count_unusual)
    episodes = SimpleNamespace(effects=effects, stays_behind=False, first_episode=1, quiet_s=60.0)
    episodes.own_rig = episodes.look = list
    episodes.is_behind = lambda: True
    episodes.describe_lag = lambda: "it has not committed 5 inputs of orders"
    episodes.has_lag = lambda: True
    monkeypatch.setattr(bench.Bench, "_restless_s", 0.2)
    keys = {"patience_s": lambda: 0.0, "check": lambda: None, "away": str, "abandonment": SimpleNamespace(look=str)}
    waiting = bench.Bench(episodes, SimpleNamespace(busy_at=0.0), **keys)
    sending = bench.Sending([waiting.new_copy(Route(order=(0,))) for _ in range(5)], lambda _: None)
    return waiting.await_effects(sending, 1, lambda: gap_s, needs_commits=False)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("gap_s", [0.0, float("inf")], ids=["with pauses", "always busy"])
def test_a_slow_program_has_time_as_long_as_it_finishes_episodes(monkeypatch, gap_s):
    began = time.monotonic()

    def count_unusual(copies, _):
        return max(0, len(copies) - int(2 * (time.monotonic() - began) / DEADLINE_S))

    assert await_episodes(monkeypatch, count_unusual, gap_s)


def test_a_program_that_finishes_none_has_hung(monkeypatch):
    with pytest.raises(DeadlineError, match="the effects of the sweep's episodes"):
        await_episodes(monkeypatch, lambda copies, _: len(copies))
