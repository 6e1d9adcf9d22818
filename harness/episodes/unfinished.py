"""Two experiments of the sweep show that an unusual end is work left undone, and no ending that the program chose.

- It was killed while it was trying a usual write, and has not touched the episode since.
- It ends in the same way whether a write was lost or only its response, although just one of them took effect.

A job might still take up either state. So they count only if the description says that the program `always_finishes`.
"""

from collections.abc import Iterator
from dataclasses import replace

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Trial
from onceproof.harness.record.events import TrialEnded
from onceproof.harness.record.history import Events

_OTHER_ENDING = frozenset(["ends-otherwise"])
_OFFSET_COMMIT = "OffsetCommit of "


def decided(outcome: Outcome, events: Events, promises: Promises) -> Outcome:
    """Return an outcome without the doubt about another ending, for the episodes of such trials."""
    if not (promises.always_finishes and outcome.damages and events.first(TrialEnded)):
        return outcome
    episodes = set(_unfinished(outcome, events.of(TrialEnded, missed=""), promises))
    damages = [
        (
            copy,
            replace(difference, doubts=difference.doubts - _OTHER_ENDING) if copy.episode in episodes else difference,
        )
        for copy, difference in outcome.damages
    ]
    return replace(outcome, damages=damages)


def twin_of(trial: Trial) -> Trial | None:
    """Return the trial that loses the request whose response a trial loses; None if it does something else."""
    if len(trial.strikes) != 1 or trial.in_batch or trial.first_kind != "lose-response":
        return None
    return trial._replace(strikes=(trial.strikes[0]._replace(kind="lose-request"),))


def _unfinished(outcome: Outcome, ended: list[TrialEnded], promises: Promises) -> Iterator[int]:
    ended = [event for event in ended if trials.parse(event.trial).strikes]
    differences = grouped((copy.episode, difference) for copy, difference in outcome.damages)
    by_trial = {event.trial: differences.get(event.episodes[0], []) for event in ended}
    for event in ended:
        trial = trials.parse(event.trial)
        last = trial.strikes[-1]
        was_at_work = last.kind == "kill-before" and last.target in event.usual and _OFFSET_COMMIT not in last.target
        twin = twin_of(trial)
        own = differences.get(event.episodes[0], [])
        is_blind = twin is not None and _only_lacks_a_write(by_trial.get(twin.name, []), own, promises)
        if (was_at_work and event.is_as_killed) or is_blind:
            yield from event.episodes


def _only_lacks_a_write(lost: list[Difference], applied: list[Difference], promises: Promises) -> bool:
    """Return whether the end after a lost request is that after a lost response, less what must happen exactly once."""
    further = [difference for difference in lost if _effects(difference) not in map(_effects, applied)]
    are_losses = all(other.cls == "lost" and promises.guarantee(other.output) == "exactly-once" for other in further)
    return bool(applied and further) and are_losses and len(lost) == len(applied) + len(further)


def _effects(difference: Difference) -> tuple[object, ...]:
    return difference.missing, difference.extra
