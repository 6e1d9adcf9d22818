"""A fault is to blame for damage that comes again with each repeat of its trial, and spares all calm episodes.

    trial   repeat   repeat   repeat   17 episodes without a fault
    x       x        x        x        .................

What a program does by chance, once, or to every Nth episode would hit just the repeats in less than one run of a
thousand. A stock that is used up would hit the calm episodes too, since some of them come last.
"""

import math
from collections.abc import Sequence
from itertools import count

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.record.events import CalmEpisodesEnded, TrialEnded
from onceproof.harness.record.history import Events

_CHANCE = 0.001


def calm_episodes_needed(repeats: int) -> int:
    """Return how many calm episodes make so many repeats a proof. There must be at least one repeat."""
    return next(calm for calm in count() if math.comb(calm + repeats, repeats) * _CHANCE > 1)


def recurring_outputs(outcome: Outcome, events: Events) -> set[str]:
    """Return the outputs on which a trial of the sweep is shown to do damage."""
    calm = events.of(CalmEpisodesEnded)
    calm_episodes = sum(len(event.episodes) for event in calm)
    shown: set[str] = set()
    for _, *repeats in grouped((event.trial, event) for event in events.of(TrialEnded, missed="")).values():
        is_followed = bool(repeats and calm) and calm[-1].at > repeats[-1].at
        if is_followed and calm_episodes >= calm_episodes_needed(len(repeats)):
            shown |= set.intersection(*(_damaged(outcome, [event]) for event in repeats))
    return shown - _damaged(outcome, calm)


def _damaged(outcome: Outcome, events: Sequence[TrialEnded | CalmEpisodesEnded]) -> set[str]:
    episodes = {episode for event in events for episode in event.episodes}
    of_totals = {output for event in events for output in event.totals}
    return of_totals | {difference.output for copy, difference in outcome.damages if copy.episode in episodes}
