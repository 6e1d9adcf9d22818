"""The header of a history relates its clock to that of the brokers' logs."""

import time
from contextlib import closing
from datetime import datetime
from types import SimpleNamespace

import pytest

from onceproof.harness.record import history


@pytest.mark.parametrize("held_up", range(3))
def test_wall_is_the_time_of_at_although_the_thread_is_held_up(tmp_path, monkeypatch, held_up):
    pauses = iter([0] * held_up + [0.3])
    clock = SimpleNamespace(time=time.time, monotonic=lambda: time.sleep(next(pauses, 0)) or time.monotonic())
    monkeypatch.setattr(history, "time", clock)
    with closing(history.History(tmp_path / "history.jsonl")) as made:
        [header] = made.events()
    ahead_s = max(time.time() - time.monotonic() for _ in range(5))
    assert datetime.fromisoformat(header.wall).timestamp() - header.at == pytest.approx(ahead_s, abs=0.1)
