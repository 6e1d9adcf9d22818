"""Has an episode its effects? Its effects must be one of its allowed ends.

    its last call            its allowed ends
    is acknowledged          that of all its steps
    is rejected              that without the last step
    has no known outcome     either one
    reports a failure        the same for that call, if the user has listed this response in `endings`

A batch may also have a part of its records (`batches`), and the user may allow other `endings`.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus

from onceproof.harness.episodes import endings
from onceproof.harness.episodes.batches import Batches
from onceproof.harness.episodes.comparison import Comparison
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect, on
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


@dataclass(frozen=True, kw_only=True)
class Match:
    """How an episode differs from the nearest of its allowed ends, and how many of its steps may have taken effect.

    `ending` has the effects that show another ending which the user allows, and that has `explained` some differences.
    """

    differences: Sequence[Difference]
    lengths: tuple[int, ...]
    ending: frozenset[Effect] = frozenset()
    explained: Sequence[Difference] = ()


class Matcher:
    """`tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables
        self._comparison = Comparison(standard, promises, tables)
        self._batches = Batches(standard, promises, tables)
        self._clean_rejections: set[tuple[int, int]] = set()

    def note_rejection(self, copy: Copy, effects: Sequence[Effect]) -> None:
        """Learn from an episode whose last call was rejected whether such a rejection can leave nothing."""
        if not _wrong(self._comparison.differences(copy.length - 1, effects)):
            self._clean_rejections.add((copy.length, copy.status))

    def match(self, copy: Copy, effects: Sequence[Effect]) -> Match:
        """Return how the effects of an episode fit its allowed ends."""
        ends = {length: self._comparison.differences(length, effects) for length in self._allowed_lengths(copy)}
        differences = min(ends.values(), key=lambda end: (len(_wrong(end)), len(end)))
        alike = tuple(length for length in ends if _wrong(ends[length]) == _wrong(differences))
        nearest = Match(differences=differences, lengths=alike)
        if not (copy.ending and _wrong(differences)):
            return self._with_endings(copy, effects, nearest)
        # An allowed ending may write what the last call would, as a time-out does before a cancellation.
        unapplied = self._with_endings(copy, effects, Match(differences=ends[copy.length - 1], lengths=tuple(ends)))
        if not _wrong(unapplied.differences):
            return unapplied
        return self._with_endings(copy, effects, self._between_ends(copy, effects))

    def _allowed_lengths(self, copy: Copy) -> tuple[int, ...]:
        """A sample that is always rejected may have effects all the same."""
        if not copy.ending:
            return (copy.length,)
        may_have_effects = (
            copy.ending == "unknown" or self._standard.statuses[copy.length - 1] >= HTTPStatus.BAD_REQUEST
        )
        return (copy.length - 1, copy.length) if may_have_effects else (copy.length - 1,)

    def _with_endings(self, copy: Copy, effects: Sequence[Effect], match: Match) -> Match:
        """Return a match without what the user's endings explain."""
        differences = self._without_failed_calls(copy, effects, match.differences)
        if not (marked := endings.marks(differences, self._standard, self._promises)):
            return replace(match, differences=differences)
        left = list(endings.unexplained(differences, marked, self._standard, self._promises))
        explained = [difference for difference in differences if difference not in left]
        ending = frozenset(map(Effect.without_amounts, marked))
        return replace(match, differences=left, ending=ending, explained=explained)

    def _between_ends(self, copy: Copy, effects: Sequence[Effect]) -> Match:
        """Return the differences of an episode that fits neither the end with its last call, nor that without."""
        step = copy.length - 1
        with_last = self._comparison.differences(copy.length, effects)
        without_last = self._comparison.differences(step, effects)
        begun = {difference.output for difference in _wrong(without_last) if self._shows(step, difference)}
        if copy.ending == "rejected":
            differences = list(self._after_rejection(copy, begun, without_last, is_whole=not _wrong(with_last)))
        elif not begun:
            differences = list(without_last)
        elif self._batches.is_cut(step, effects):
            differences = list(self._batches.after_cut(step, with_last))
        elif self._lacks_its_rows(begun, with_last):
            differences = [_as_phantom(other, step) if other.output in begun else other for other in without_last]
        else:
            differences = list(with_last)
        may_have_effects = begun or _wrong(with_last) == _wrong(without_last)
        return Match(differences=differences, lengths=(step, copy.length) if may_have_effects else (step,))

    def _shows(self, step: int, difference: Difference) -> bool:
        """Return whether a difference from the end before a step shows that this step has begun."""
        added = self._written_by(step).keys()
        removed = set(self._standard.removed_by(step))
        if not (added.isdisjoint(difference.extra) and removed.isdisjoint(difference.missing)):
            return True
        # An unknown row in the place of one of an earlier step is that step's.
        is_written = on(difference.output, self._standard.stored(added))
        return bool(is_written) and difference.cls != "duplicate" and len(difference.extra) > len(difference.missing)

    def _after_rejection(
        self, copy: Copy, begun: set[str], differences: Sequence[Difference], *, is_whole: bool
    ) -> Iterator[Difference]:
        """Only a call that is rejected alike shows what a rejection may leave, such as a row in an audit log."""
        standard = self._standard
        writes = set(range(standard.steps)).difference(standard.reading_steps)
        alike = [step for step in writes if standard.statuses[step] == copy.status]
        may_leave = {effect.output for step in alike for effect in self._written_by(step)}
        is_shown = alike or (copy.length, copy.status) in self._clean_rejections
        for difference in differences:
            is_begun = difference.output in begun
            is_of_success = is_shown and standard.known.issuperset(difference.extra)
            if is_begun and (is_whole or (is_of_success and difference.output not in may_leave)):
                yield _as_phantom(difference, copy.length - 1)
            elif is_begun or (difference.extra and difference.output in may_leave):
                yield replace(difference, is_allowed=False).in_doubt("differs")
            else:
                yield difference

    def _lacks_its_rows(self, begun: set[str], with_last: Sequence[Difference]) -> bool:
        """The tables say whether a call has happened. But a table may follow from a topic, and then is only late."""
        wrong = _wrong(with_last)
        may_be_late = any(difference.doubts and difference.output not in self._standard.reads for difference in wrong)
        lacks_rows = any(difference.output in self._tables for difference in wrong)
        return begun.isdisjoint(self._tables) and lacks_rows and not may_be_late

    def _without_failed_calls(
        self, copy: Copy, effects: Sequence[Effect], differences: Sequence[Difference]
    ) -> Sequence[Difference]:
        """Return what is left if each call that reports a failure may have all of its effects, or none.

        If that does not explain all differences for their ids, the reports stay, and leave those open.
        """
        reports = [
            difference
            for difference in differences
            if difference.output in self._standard.responses and self._promises.marks_ending(*difference.pairs()[0])
        ]
        failed = {step for report in reports for step in report.steps}
        if not reports or self._standard.may_move_shared(range(min(failed), copy.length)):
            return differences  # no run has shown what a failure does to a total, such as one of attempts
        left = [difference for difference in differences if difference not in reports]
        for step in failed:
            losses = [difference for difference in left if difference.is_loss_of(step)]
            if self._written_by(step) <= Counter(effect for difference in losses for effect in difference.missing):
                left = [difference for difference in left if difference not in losses]
            elif self._batches.is_cut(step, effects):
                left = list(self._batches.after_cut(step, left))
        followers = self._standard.with_followers(failed)
        is_unexplained = any(difference.may_follow_from(followers) for difference in _wrong(left))
        return [*left, *reports] if is_unexplained else left

    def _written_by(self, step: int) -> Counter[Effect]:
        return self._standard.written_by(step, self._promises)


def _wrong(differences: Sequence[Difference]) -> list[Difference]:
    return [difference for difference in differences if not difference.is_allowed]


def _as_phantom(difference: Difference, step: int) -> Difference:
    return replace(difference, cls="phantom", happened="", steps=(step,), doubts=frozenset(), is_allowed=False)
