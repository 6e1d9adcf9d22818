"""Whose fault is it? This is asked only about differences that have no doubt.

Episodes may influence each other, as when they use up a stock. So a fault is blamed only if one of these holds:

- The description says that episodes are `independent`.
- The difference is exactly what repeated steps give, and the standard's own episodes have none on that output.
- The damage has come again with each repeat of a trial of the sweep (`recurrence`).
- A control run without faults has the same standard and no difference on that output.
- There is no control run, but the calm episodes at the end of the run vouch for it.

    faults      ----[ kill ]----------------------
    episodes    ...xxxxxxxxx......................      the last 22 are calm and right; 9 of the 12 before them are not

A stock that is used up would make the calm episodes differ too. So would anything that happens to every Nth episode,
since they are at least as many as all earlier ones. What happens by chance, such as sampling, could spare them: they
must be so many that it does so in less than one run of a thousand. What happens only once, such as a prize for the
100th order, would spare them too. So they vouch only for effects that are exactly those of a dropped, repeated or
half-done step.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterable
from typing import Literal, NamedTuple

from onceproof.harness.episodes import recurrence, shared
from onceproof.harness.episodes.copies import first_of_load
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.finality import Damage, has_halted
from onceproof.harness.episodes.histories import comparable
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.events import FaultBegins, FaultHealed, FaultOutcome
from onceproof.harness.record.history import Events

Objection = Literal["", "no-control-run", "episodes-differ-without-faults", "not-repeated"]
_CHANCE = 0.001


class Calm(NamedTuple):
    """The faults were over `since` that time. So many episodes of the load began `earlier`, and so many `later`."""

    since: float
    earlier: int
    later: int


class Blame:
    """That of a run's outcome. `varying` has the outputs that differ without faults; None if nothing shows them."""

    def __init__(
        self,
        outcome: Outcome,
        standard: Standard,
        promises: Promises,
        *,
        calm: Calm | None = None,
        varying: Collection[str] | None = None,
        events: Events | None = None,
    ) -> None:
        self._outcome = outcome
        self._promises = promises
        self._varying = varying
        self._recurring = recurrence.recurring_outputs(outcome, events) if events else set()
        of_load = first_of_load(standard.steps)
        self._unsteady = {difference.output for copy, difference in outcome.damages if copy.episode < of_load}
        self._ends_calmly = (
            calm is not None
            and calm.later >= max(1, calm_episodes_needed(outcome.damages, calm.earlier))
            and not any(copy.began > calm.since for copy, _ in outcome.damages)
        )

    def objection(self, difference: Difference | SharedDifference) -> Objection:
        """Return why no fault can be blamed for a difference; empty if one must be."""
        is_steady = difference.output not in self._unsteady
        if needs_repeats(difference) and difference.output not in self._recurring:
            return "not-repeated"
        if self._promises.independent or (is_steady and (difference.is_repeat or difference.output in self._recurring)):
            return ""
        if self._varying is not None:
            return "episodes-differ-without-faults" if difference.output in self._varying else ""
        return "" if is_steady and self._ends_calmly and _can_vouch_for(difference) else "no-control-run"

    def is_proved(self, difference: Difference | SharedDifference) -> bool:
        """Return whether a difference is a finding."""
        return not (difference.doubts or self.objection(difference))

    @property
    def needs_control(self) -> bool:
        """Whether only a control run can decide a difference."""
        decided = (difference for difference in self._outcome.differences if not difference.doubts)
        return any(self.objection(difference) == "no-control-run" for difference in decided)


def needs_repeats(difference: Difference | SharedDifference) -> bool:
    """Return whether only the repeats of a trial can prove a difference, since a control run pairs no steps."""
    return isinstance(difference, SharedDifference) and difference.rests_on_pairs


def varying_outputs(
    standard: Standard, of_control: Standard, control: Outcome, promises: Promises, tables: Collection[str]
) -> set[str]:
    """Return the outputs on which the episodes or the standard of a run without faults differ."""
    one, other = (_in_any_run(measured, promises, tables) for measured in (standard, of_control))
    unequal = {output for (output, _), _ in one.items() ^ other.items()}
    return unequal | {difference.output for difference in control.differences}


def _in_any_run(standard: Standard, promises: Promises, tables: Collection[str]) -> Counter[tuple[str, object]]:
    """Return what is the same in the standard of each run, by output."""
    parts = Counter[tuple[str, object]]()
    for length, effects in enumerate(standard.beginnings):
        parts.update((effect.output, (length, effect)) for effect in comparable(effects).elements())
    for total, step in shared.steps_of(standard, promises, tables).items():
        parts[total.effect.output, round(float(step), 6)] += 1
    return parts


def calm_since(scenario: Scenario, events: Events) -> float | None:
    """Return when the last fault was over; None if no episodes can take the place of a control run.

    None can if there was no fault, one still lasts, the program has halted, or a control run would have another load.
    """
    healed = {event.fault: event.at for event in events.of(FaultHealed)}
    begun = {event.fault for event in events.of(FaultBegins)}
    if not begun or not begun <= healed.keys() or has_halted(events):
        return None
    if any(getattr(spec, "in_control_run", None) for spec in scenario.faults):
        return None
    return max([*healed.values(), *(event.at for event in events.of(FaultOutcome))])


def would_spare_control(damages: Iterable[Damage]) -> bool:
    """Return whether these damages need a control run, and enough calm episodes would take its place."""
    needing = [difference for _, difference in damages if not difference.is_repeat]
    return bool(needing) and all(map(_can_vouch_for, needing))


def calm_episodes_needed(damages: Iterable[Damage], earlier: int) -> float:
    """Return how many calm episodes must follow so many `earlier` ones with these damages."""
    damaged = len({copy.episode for copy, difference in damages if _can_vouch_for(difference)})
    if not damaged:
        return math.inf
    # By chance, all damaged episodes are among the earlier ones with a probability of (earlier / all) ** damaged.
    return earlier * max(1.0, math.pow(_CHANCE, -1 / damaged) - 1)


def _can_vouch_for(difference: Difference | SharedDifference) -> bool:
    if isinstance(difference, SharedDifference) or difference.doubts:
        return False
    return bool(difference.happened) or difference.cls == "phantom"
