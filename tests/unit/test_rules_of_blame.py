"""Each rule of `harness/episodes/blame.py` on constructed differences, on both sides of its border."""

from math import inf
from types import SimpleNamespace

import pytest

from onceproof.harness.episodes import blame
from onceproof.harness.episodes.blame import Blame, Calm
from onceproof.harness.episodes.copies import STANDARD
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.record.events import FaultBegins, FaultHealed, Stalled, WorkloadFailed
from onceproof.harness.record.history import Events
from tests.unit.two_orders import OF_LOAD, episode, lost, repeated, standard, total

CALM = Calm(since=5.0, earlier=20, later=20)
TEN_LOSSES = [(episode(OF_LOAD + nth), lost()) for nth in range(10)]
PHANTOM = lost(cls="phantom", happened="")
CORRUPTED = lost(cls="corrupted", happened="")
OPEN = lost().in_doubt("may-come")
KILL = FaultBegins(fault="kill", name="kill", open_transactions=None, at=1.0)
KILL_HEALED = FaultHealed(fault="kill", name="kill", at=2.0)
PAUSE = FaultBegins(fault="pause", name="pause", open_transactions=None, at=3.0)


def blamed(damages, *, independent=False, **evidence):
    outcome = Outcome(damages=damages, shared=[], allowed={})
    return Blame(outcome, standard(), Promises(independent=independent), **evidence)


def test_a_loss_is_a_finding_without_a_control_run_only_if_episodes_are_independent():
    assert blamed(TEN_LOSSES, independent=True).is_proved(lost())
    assert not blamed(TEN_LOSSES).is_proved(lost())


def test_a_sweep_without_a_load_has_no_calm_episodes_that_spare_it_a_control_run():
    assert blamed(TEN_LOSSES, calm=Calm(since=5.0, earlier=0, later=0)).needs_control


def test_a_doubt_outweighs_a_control_run():
    assert not blamed(TEN_LOSSES, varying=()).is_proved(OPEN)


def test_a_repeat_needs_a_control_run_only_if_the_standard_differs_on_its_output():
    assert blamed([(episode(), repeated())]).objection(repeated()) == ""
    assert blamed([(episode(STANDARD), lost("bills"))]).objection(repeated()) == "no-control-run"


def test_a_control_run_objects_only_on_the_outputs_on_which_it_differs():
    with_control = blamed(TEN_LOSSES, varying={"bills"})
    assert with_control.objection(lost("placed")) == ""
    assert with_control.objection(lost("bills")) == "episodes-differ-without-faults"


@pytest.mark.parametrize(
    ("difference", "objection"),
    [(lost(), ""), (PHANTOM, ""), (CORRUPTED, "no-control-run"), (total(9), "no-control-run")],
)
def test_calm_episodes_vouch_only_for_what_whole_steps_explain(difference, objection):
    assert blamed(TEN_LOSSES, calm=CALM).objection(difference) == objection


@pytest.mark.parametrize(
    ("further_damages", "calm"),
    [
        pytest.param([], CALM._replace(later=19), id="fewer than the earlier ones"),
        pytest.param([(episode(200, at=6.0), lost("bills"))], CALM, id="one of them differs"),
        pytest.param([(episode(STANDARD), lost())], CALM, id="the standard differs"),
    ],
)
def test_calm_episodes_do_not_vouch(further_damages, calm):
    assert blamed(TEN_LOSSES + further_damages, calm=calm).objection(lost()) == "no-control-run"


def test_one_damaged_episode_needs_999_times_as_many_calm_ones():
    assert blame.calm_episodes_needed([(episode(), lost())], earlier=2) == pytest.approx(1_998)


@pytest.mark.parametrize("difference", [CORRUPTED, OPEN])
def test_no_calm_episodes_are_enough_for_what_they_cannot_vouch_for(difference):
    assert blame.calm_episodes_needed([(episode(), difference)], earlier=2) == inf


@pytest.mark.parametrize(("difference", "needs_control"), [(lost(), True), (OPEN, False), (repeated(), False)])
def test_a_control_run_is_needed_only_for_what_it_would_decide(difference, needs_control):
    assert blamed([(episode(), difference)]).needs_control == needs_control


@pytest.mark.parametrize(
    ("differences", "would_spare"),
    [([lost(), repeated()], True), ([repeated()], False), ([], False), ([lost(), CORRUPTED], False)],
)
def test_calm_episodes_spare_a_control_run_only_if_one_is_needed_and_they_can_vouch(differences, would_spare):
    assert blame.would_spare_control((episode(), difference) for difference in differences) == would_spare


@pytest.mark.parametrize(
    ("events", "since"),
    [
        pytest.param([KILL, KILL_HEALED], 2.0, id="healed"),
        pytest.param([], None, id="no fault"),
        pytest.param([KILL, KILL_HEALED, PAUSE], None, id="a fault lasts"),
        pytest.param([KILL, KILL_HEALED, Stalled(reason="")], None, id="hung"),
        pytest.param([KILL, KILL_HEALED, WorkloadFailed(reason="")], None, id="crashed"),
    ],
)
def test_a_run_is_calm_once_its_faults_are_over(events, since):
    assert blame.calm_since(SimpleNamespace(faults=[]), Events(events)) == since


def test_a_run_is_never_calm_if_its_control_run_would_have_another_load():
    scenario = SimpleNamespace(faults=[SimpleNamespace(in_control_run=True)])
    assert blame.calm_since(scenario, Events([KILL, KILL_HEALED])) is None
