"""The differences of a whole run, and which of them are still open."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar

from onceproof.harness.episodes import endings, orphans, shared
from onceproof.harness.episodes.calls import CallJudge, Judged
from onceproof.harness.episodes.copies import STANDARD, Copy, first_of_load
from onceproof.harness.episodes.differences import Difference, Doubt, in_doubt
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.episodes.standard import Standard

Damage = tuple[Copy, Difference]
_Either = TypeVar("_Either", Difference, SharedDifference)
# An episode with such a doubt has left the course of the standard, so nothing says when or where it ends.
_UNSETTLED: Collection[Doubt] = ("may-come", "ends-otherwise", "overtaken")


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """The differences of single episodes and of shared totals, without the `allowed` ones, which are counted.

    `other_endings` counts the episodes that have ended in another way which the user allows.
    """

    damages: Sequence[Damage]
    shared: Sequence[SharedDifference]
    allowed: Mapping[str, int]
    other_endings: int = 0

    @property
    def differences(self) -> list[Difference | SharedDifference]:
        """Both kinds of difference."""
        return [*(difference for _, difference in self.damages), *self.shared]

    @property
    def may_change(self) -> bool:
        """Whether the program seems to hold work that it has not finished."""
        return any(difference.doubt in _UNSETTLED for difference in self.differences)

    @property
    def needs_control(self) -> bool:
        """Whether only a run without faults can show that the episodes have not just influenced each other."""
        is_steady = all(copy.episode != STANDARD for copy, _ in self.damages)
        return any(
            not difference.doubt and not (is_steady and is_repeat(difference)) for difference in self.differences
        )


def is_repeat(difference: Difference | SharedDifference) -> bool:
    """Return whether it is exactly what repeated steps give. That needs no control run."""
    return isinstance(difference, Difference) and difference.happened == "repeated"


def of_run(
    standard: Standard,
    promises: Promises,
    copies: Sequence[Copy],
    effects: Effects,
    *,
    suspects: Collection[int] | None = None,
    unprocessed: Collection[int] = (),
    odd_records: int = 0,
) -> Outcome:
    """Return the outcome of the copies that were sent.

    If `suspects` is given, all other episodes are known to equal the standard. The `unprocessed` episodes have a step
    that the program has not committed, or that it may never have got.
    """
    effects = orphans.adopted(standard, copies, effects)
    judge = CallJudge(standard, promises, effects.tables)
    damages: list[Damage] = []
    lengths = Counter[tuple[int, ...]]()
    other_endings = 0
    for copy in copies:
        judged = Judged(differences=(), lengths=(copy.length,))
        if suspects is None or copy.episode in suspects:
            judged = judge.of_copy(copy, effects.of_episodes.get(copy.episode, ()))
        is_excused = copy.episode not in unprocessed and endings.is_allowed(judged.differences, promises)
        other_endings += is_excused
        left = endings.not_excused(judged.differences, promises) if is_excused else judged.differences
        damages += [(copy, difference) for difference in left]
        if copy.episode >= first_of_load(standard.steps):
            lengths[judged.lengths] += 1
    damages = list(_with_doubts(standard, promises, copies, effects, damages, unprocessed))
    # Only calls cut an episode short while it shares anything.
    whole = lengths.pop((standard.steps,), 0) if standard.statuses else lengths.total()
    cut_short = lengths if standard.statuses else {}
    totals = shared.differences(
        standard, promises, effects, episodes=whole, cut_short=cut_short, odd_records=odd_records
    )
    if standard.is_late or (other_endings and promises.has_invariants):  # nothing says where the totals should be
        totals = []
    elif other_endings:
        totals = [replace(total, doubt="ends-otherwise", is_allowed=False) for total in totals]
    totals = [replace(total, doubt="unread") if total.output in effects.unread else total for total in totals]
    if doubt := _doubt_of_totals(copies, damages, unprocessed):
        totals = [replace(difference, doubt=difference.doubt or doubt) for difference in totals]
    allowed: dict[str, int] = {}
    for difference in Outcome(damages=damages, shared=totals, allowed={}).differences:
        if difference.is_allowed:
            allowed[difference.output] = allowed.get(difference.output, 0) + 1
    return Outcome(
        damages=[
            (copy, _in_question(difference, promises)) for copy, difference in damages if not difference.is_allowed
        ],
        shared=[_in_question(difference, promises) for difference in totals if not difference.is_allowed],
        allowed=allowed,
        other_endings=other_endings,
    )


def _in_question(difference: _Either, promises: Promises) -> _Either:
    return replace(difference, doubt="question") if promises.is_in_question(difference.output) else difference


def _doubt_of_totals(copies: Sequence[Copy], damages: Sequence[Damage], unprocessed: Collection[int]) -> Doubt:
    if unprocessed:
        return "not-processed"
    if not all(copy.in_order for copy in copies):
        return "no-order"
    return "may-come" if any(difference.doubt in _UNSETTLED for _, difference in damages) else ""


def _with_doubts(
    standard: Standard,
    promises: Promises,
    copies: Sequence[Copy],
    effects: Effects,
    damages: Sequence[Damage],
    unprocessed: Collection[int],
) -> Iterator[Damage]:
    """A program that has stored an episode has given its effects up only when it has finished a later one."""
    lacking = {copy.episode for copy, difference in damages if _may_be_behind(difference)}
    finished: dict[int, float] = {}
    for copy in copies:
        if copy.length == standard.steps and not copy.ending and copy.episode not in lacking:
            finished[copy.partition] = max(copy.ended, finished.get(copy.partition, 0.0))
    # Rows that the standard episode once had were deleted, as by a job that cleans an outbox up.
    purged = {
        difference.output for copy, difference in damages if copy.episode == STANDARD and difference.cls == "lost"
    }
    for copy, difference in damages:
        stored = {effect.output for effect in effects.of_episodes.get(copy.episode, ())} & effects.tables
        may_hold = promises.hides_work or bool(stored - {difference.output})
        is_passed = finished.get(copy.partition, 0.0) > copy.ended or _has_later_effects(standard, copy, difference)
        if copy.episode in unprocessed:
            yield copy, in_doubt(difference, "not-processed")
        elif difference.output in effects.unread:
            yield copy, in_doubt(difference, "unread")
        elif difference.cls == "lost" and difference.output in purged & effects.tables:
            yield copy, in_doubt(difference, "deleted")
        elif not copy.in_order:
            yield copy, in_doubt(difference, "no-order")
        elif _may_be_behind(difference) and may_hold and not is_passed:
            yield copy, in_doubt(difference, "may-come")
        else:
            yield copy, difference


def _has_later_effects(standard: Standard, copy: Copy, difference: Difference) -> bool:
    """Return whether a step after the first lost one has its effects on the same output."""
    later = (step for step in range(copy.length) if step > min(difference.steps, default=copy.length))
    written = (effect for step in later if step not in difference.steps for effect in standard.added_by(step))
    at_rest = standard.beginnings[copy.length]
    return difference.cls == "lost" and any(
        effect.output == difference.output and effect in at_rest for effect in written
    )


def _may_be_behind(difference: Difference) -> bool:
    return difference.happened != "repeated" and difference.cls != "reordered" and difference.doubt != "guarantee"
