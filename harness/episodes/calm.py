"""Whether the calm episodes at the end of a run show what a control run would.

    faults      ----[ kill ]----------------------
    episodes    ...xxxxxxxxx......................      the last 22 are calm and right; 9 of the 12 before them are not

A stock that is used up would make the calm episodes differ too. So would anything that happens to every Nth episode,
since they are at least as many as all earlier ones. What happens by chance, such as sampling, could spare them: they
must be so many that it does so in less than one run of a thousand. What happens only once, such as a prize for the
100th order, would spare them too. So they vouch only for effects that are exactly those of a dropped, repeated or
half-done step.
"""

import math
from collections.abc import Iterable

from onceproof.harness.episodes.copies import STANDARD
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.outcome import Damage, Outcome
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.events import FaultBegins, FaultHealed, FaultOutcome, Stalled, WorkloadFailed
from onceproof.harness.record.history import Events

_CHANCE = 0.001


def calm_since(scenario: Scenario, events: Events) -> float | None:
    """Return when the last fault was over; None if no episodes can take the place of a control run.

    None can if there was no fault, one still lasts, the program has halted, or a control run would have another load.
    """
    healed = {event.fault: event.at for event in events.of(FaultHealed)}
    begun = {event.fault for event in events.of(FaultBegins)}
    if not begun or not begun <= healed.keys() or events.first(Stalled) or events.first(WorkloadFailed):
        return None
    if any(getattr(spec, "in_control_run", None) for spec in scenario.faults):
        return None
    return max([*healed.values(), *(event.at for event in events.of(FaultOutcome))])


def can_vouch_for(difference: Difference | SharedDifference) -> bool:
    """Return whether it is of a kind for which calm episodes can take the place of a control run."""
    if isinstance(difference, SharedDifference) or difference.doubt:
        return False
    return bool(difference.happened) or difference.cls == "phantom"


def needed(damages: Iterable[Damage], earlier: int) -> float:
    """Return how many calm episodes must follow so many `earlier` ones with these damages."""
    damaged = len({copy.episode for copy, difference in damages if can_vouch_for(difference)})
    if not damaged:
        return math.inf
    # By chance, all damaged episodes are among the earlier ones with a probability of (earlier / all) ** damaged.
    return earlier * max(1.0, math.pow(_CHANCE, -1 / damaged) - 1)


def is_clean(outcome: Outcome, since: float, *, earlier: int, calm: int) -> bool:
    """Return whether enough episodes began after `since`, and neither one of them nor the standard differs."""
    is_damaged = any(copy.began > since or copy.episode == STANDARD for copy, _ in outcome.damages)
    return calm >= needed(outcome.damages, earlier) and not is_damaged
