"""Which differences make a run hold its next plan back."""

from types import SimpleNamespace

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.record.history import Events
from onceproof.run.episodes import lookout
from onceproof.run.episodes.lookout import Lookout, Steering, left_behind

LOST = Difference(output="placed", cls="lost", happened="dropped")
STEPS = 2


def episode(number, **fields):
    return Copy(**{"episode": number, "length": STEPS, "mode": "burst", "began": number, "ended": number} | fields)


def is_suspect(difference, *later, calm_until=0):
    damaged = episode(200)
    found = Outcome(damages=[(damaged, difference)], shared=(), allowed={})
    return bool(left_behind([episode(199), damaged, *later], found, STEPS, calm_until=calm_until))


def test_a_missing_effect_may_be_on_its_way_until_a_later_episode_is_complete():
    assert not is_suspect(LOST)
    assert is_suspect(LOST, episode(201))


def test_an_episode_that_shows_nothing_about_its_partition_overtakes_none():
    assert not is_suspect(LOST, episode(201, partition=1), episode(202, length=1), episode(203, ending="unknown"))


def test_a_duplicate_needs_no_later_episode():
    assert is_suspect(Difference(output="placed", cls="duplicate", happened="repeated"))


def test_an_open_difference_counts_only_before_the_first_fault():
    in_question = LOST.in_doubt("question")
    assert not is_suspect(in_question, episode(201))
    assert is_suspect(in_question, episode(201), calm_until=300)
    assert not is_suspect(LOST.in_doubt("may-come"), episode(201), calm_until=300)


def test_a_slow_look_delays_the_next_one_only_until_the_time_has_doubled(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(lookout, "time", SimpleNamespace(monotonic=lambda: clock.now))
    context = SimpleNamespace(history=SimpleNamespace(events=Events))
    watching = Lookout(context, None, Steering(stops_early=True), print)

    def look_for_15_s():
        clock.now += 15
        return []

    monkeypatch.setattr(watching, "_look", look_for_15_s)
    clock.now = 20.0
    assert not watching._stay_damaged()
    clock.now = 69.0
    assert not watching._has_time()
    clock.now = 71.0
    assert watching._has_time()
