"""When the repeats of a trial show that its fault does the damage."""

import pytest

from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.recurrence import calm_episodes_needed, recurring_outputs
from onceproof.harness.record.events import CalmEpisodesEnded
from onceproof.harness.record.history import Events
from tests.unit.made_trials import trial_ended
from tests.unit.two_orders import episode, lost

KILL = "1: kill before Produce to placed"
ENOUGH = "." * calm_episodes_needed(3)


def recurring(course):
    """Each letter is an episode.

    x  the trial, with damage    o  without damage    m  it has missed    y  another trial, with damage
    .  calm                      !  calm, with damage
    """
    events = []
    for number, letter in enumerate(course):
        keys = {"at": float(number), "episodes": [number]}
        if letter in ".!":
            events.append(CalmEpisodesEnded(fault="0-sweep", **keys))
        else:
            name = f"{KILL} #2" if letter == "y" else KILL
            events.append(trial_ended(name, missed="it was not sent" * (letter == "m"), **keys))
    damages = [(episode(number), lost("placed")) for number, letter in enumerate(course) if letter in "xmy!"]
    return recurring_outputs(Outcome(damages=damages, shared=[], allowed={}), Events(events))


@pytest.mark.parametrize(("repeats", "calm"), [(1, 1000), (2, 44), (3, 17)])
def test_more_repeats_need_fewer_calm_episodes(repeats, calm):
    assert calm_episodes_needed(repeats) == calm


@pytest.mark.parametrize("course", [f"xxxx{ENOUGH}", f"{ENOUGH[1:]}xxxx."])
def test_damage_with_each_repeat_and_no_calm_episode_is_shown(course):
    assert recurring(course) == {"placed"}


@pytest.mark.parametrize(
    "course",
    [
        pytest.param(f"x{ENOUGH}", id="no repeat"),
        pytest.param(f"xxx{ENOUGH}", id="too few repeats"),
        pytest.param("xxxx", id="no calm episode"),
        pytest.param(f"xxxx{ENOUGH[1:]}", id="too few calm episodes"),
        pytest.param(f"{ENOUGH}xxxx", id="no calm episode comes last"),
        pytest.param(f"xxox{ENOUGH}", id="a repeat is spared"),
        pytest.param(f"xxxx{ENOUGH}!", id="a calm episode is damaged"),
        pytest.param(f"xxxm{ENOUGH}", id="a repeat has missed"),
        pytest.param(f"xxyy{ENOUGH}", id="two trials"),
    ],
)
def test_damage_that_may_be_chance_is_not_shown(course):
    assert recurring(course) == set()


@pytest.mark.parametrize(("of_calm", "shown"), [([], {"stock"}), (["stock"], set())])
def test_a_shared_total_counts_as_damage(of_calm, shown):
    repeats = [trial_ended(KILL, at=1.0, episodes=[number], totals=["stock"]) for number in range(4)]
    calm = CalmEpisodesEnded(fault="0-sweep", at=2.0, episodes=list(range(10, 40)), totals=of_calm)
    assert recurring_outputs(Outcome(damages=[], shared=[], allowed={}), Events([*repeats, calm])) == shown
