"""When the rig takes the effects of a program for complete, on a simulated clock."""

import time
from types import SimpleNamespace

import pytest

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.record.written import Written
from onceproof.run.episodes import rig as rigs
from onceproof.run.episodes.news import News


@pytest.fixture
def settle(monkeypatch, tmp_path):
    """Return a function that waits for a program whose topic has `values_at(seconds)`."""
    clock = SimpleNamespace(now=0.0)

    def until_none(_what, remaining, *, every_s, **_):
        while remaining():
            clock.now += every_s
            assert clock.now < 200

    monkeypatch.setattr(rigs, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(rigs, "until_none", until_none)
    for client in ("Producer", "producer_config", "Commits"):
        monkeypatch.setattr(rigs, client, lambda *_: {})

    def wait(values_at):
        def look():
            return [Written(name="events", items=[{"key": None, "value": value} for value in values_at(clock.now)])]

        program = SimpleNamespace(look=look, is_behind=lambda: False, groups=None, check=None)
        rig = rigs.Rig(program, [{}], tmp_path, 0)
        rig._news = News(Renaming([], (), 400_000_000), [Copy(episode=0, length=20, mode="burst")], began_s=time.time())
        [topic] = rig.settle(1.0)
        return len(topic.items), round(clock.now)

    return wait


def test_a_slow_relay_is_awaited_although_some_pauses_exceed_the_quiet_time(settle):
    times = [0.45, 1.35, *(1.35 + 1.4 * number for number in range(1, 19))]
    assert settle(lambda now: [f"order {at:.0f}" for at in times if at <= now]) == (20, 30)


def test_a_heartbeat_is_not_awaited(settle):
    _, seconds = settle(lambda now: range(1 + int(2 * now)))
    assert seconds == 8
