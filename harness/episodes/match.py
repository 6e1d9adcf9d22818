"""Has an episode its effects? Its effects must be one of its allowed ends.

    its last call            its allowed ends
    is acknowledged          that of all its steps
    is rejected              that without the last step
    has no known outcome     either one
    reports a failure        the same for that call, if the user has listed this response in `endings`

A batch may also have a part of its records (`batches`), and the user may allow other `endings`.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus

from onceproof.harness.episodes import endings, histories
from onceproof.harness.episodes.batches import Batches
from onceproof.harness.episodes.comparison import Comparison
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect, is_amount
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
        with_last = self._comparison.differences(copy.length, effects)
        if not copy.ending:
            return self._with_endings(copy, effects, Match(differences=with_last, lengths=(copy.length,)))
        without_last = self._comparison.differences(copy.length - 1, effects)
        ends = {copy.length - 1: without_last}
        if copy.ending == "unknown" or self._standard.statuses[copy.length - 1] >= HTTPStatus.BAD_REQUEST:
            ends[copy.length] = with_last
        if fitting := [length for length, differences in ends.items() if not _wrong(differences)]:
            exact = [length for length in fitting if not ends[length]]
            return Match(differences=ends[(exact or fitting)[0]], lengths=tuple(fitting))
        # An allowed ending may write what the last call would, as a time-out does before a cancellation.
        unapplied = self._with_endings(copy, effects, Match(differences=without_last, lengths=tuple(ends)))
        if unapplied.ending and not _wrong(unapplied.differences):
            return unapplied
        return self._with_endings(copy, effects, self._nearest(copy, effects, with_last, without_last))

    def _with_endings(self, copy: Copy, effects: Sequence[Effect], match: Match) -> Match:
        """Return a match without what the user's endings explain."""
        differences = self._without_failed_calls(copy, effects, match.differences)
        if not (marked := endings.marks(differences, self._standard, self._promises)):
            return replace(match, differences=differences)
        left = list(endings.unexplained(differences, marked, self._standard, self._promises))
        explained = [difference for difference in differences if difference not in left]
        ending = frozenset(map(Effect.without_amounts, marked))
        return replace(match, differences=left, ending=ending, explained=explained)

    def _nearest(
        self, copy: Copy, effects: Sequence[Effect], with_last: Sequence[Difference], without_last: Sequence[Difference]
    ) -> Match:
        """Return the differences of an episode that fits neither the end with its last call, nor that without."""
        step = copy.length - 1
        begun = {difference.output for difference in _wrong(without_last) if self._shows(step, difference)}
        if not begun:
            is_hidden = copy.ending == "unknown" and not self._written_by(step)
            return Match(differences=without_last, lengths=(step, copy.length) if is_hidden else (step,))
        if copy.ending == "rejected":
            differences = self._after_rejection(copy, begun, without_last, is_whole=not _wrong(with_last))
        elif unsent := self._batches.unsent(step, effects):
            differences = list(self._batches.without(step, unsent, with_last))
        else:
            differences = self._half_done(step, begun, with_last, without_last)
        return Match(differences=differences, lengths=(step, copy.length))

    def _shows(self, step: int, difference: Difference) -> bool:
        """Return whether a difference from the end before a step shows that this step has begun."""
        added = self._standard.added_by(step)
        removed = self._standard.removed_by(step)
        if difference.output in self._standard.responses:
            return False
        if not (set(added).isdisjoint(difference.extra) and set(removed).isdisjoint(difference.missing)):
            return True
        # An unknown row in the place of one of an earlier step is that step's.
        is_written = any(effect.output == difference.output for effect in self._standard.stored(added))
        return is_written and difference.cls != "duplicate" and len(difference.extra) > len(difference.missing)

    def _after_rejection(
        self, copy: Copy, begun: set[str], differences: Sequence[Difference], *, is_whole: bool
    ) -> list[Difference]:
        """Only a call that is rejected alike shows what a rejection may leave, such as a row in an audit log."""
        alike = [step for step, status in enumerate(self._standard.statuses) if status == copy.status]
        alike = [step for step in alike if step not in self._standard.reading_steps]
        excused = {effect.output for step in alike for effect in self._standard.added_by(step)}
        is_shown = alike or (copy.length, copy.status) in self._clean_rejections

        def judged(difference: Difference) -> Difference:
            is_of_success = self._standard.known.issuperset(difference.extra)
            if is_whole or (is_shown and is_of_success and difference.output not in excused):
                return _as_phantom(difference, copy.length - 1)
            return replace(difference, is_allowed=False).in_doubt("differs")

        return [judged(difference) if difference.output in begun else difference for difference in differences]

    def _half_done(
        self, step: int, begun: set[str], with_last: Sequence[Difference], without_last: Sequence[Difference]
    ) -> list[Difference]:
        """The tables say whether a call has happened. Records of one that has not are phantoms."""
        wrong = _wrong(with_last)
        if not begun.isdisjoint(self._tables) or all(difference.output not in self._tables for difference in wrong):
            return list(with_last)
        if any(difference.doubts and difference.output not in self._standard.reads for difference in wrong):
            return list(with_last)  # a table may follow from a topic, and then its rows are only late
        return [_as_phantom(other, step) if other.output in begun else other for other in without_last]

    def _without_failed_calls(
        self, copy: Copy, effects: Sequence[Effect], differences: Sequence[Difference]
    ) -> Sequence[Difference]:
        """Return what is left if each call that reports a failure may have all of its effects, or none."""
        reports = [
            difference
            for difference in differences
            if difference.output in self._standard.responses and self._promises.marks_ending(*difference.pairs()[0])
        ]
        failed = {step for report in reports for step in report.steps}
        if not reports or self._standard.may_move_shared(range(min(failed, default=0), copy.length)):
            return differences  # no run has shown what a failure does to a total, such as one of attempts
        left = [difference for difference in differences if difference not in reports]
        for step in failed:
            losses = [difference for difference in left if difference.is_loss_of(step)]
            if self._written_by(step) <= Counter(effect for difference in losses for effect in difference.missing):
                left = [difference for difference in left if difference not in losses]
            elif unsent := self._batches.unsent(step, effects):
                left = list(self._batches.without(step, unsent, left))
        if not any(difference.is_about(self._standard.with_followers(failed)) for difference in _wrong(left)):
            return left
        without_failed = histories.one_at_a_time(step for step in range(copy.length) if step not in failed)
        end = self._standard.end_of(without_failed)
        if end is not None and self._lasting(end.effects) == self._lasting(effects):
            return []
        wanted = [without_failed] if end is None and without_failed.steps else []
        if not wanted and not any(map(_names_parts, reports)):
            return left
        return [*left, *(report.in_doubt("other-response", wanted) for report in reports)]

    def _written_by(self, step: int) -> Counter[Effect]:
        return Counter(filter(self._is_compared, self._standard.added_by(step)))

    def _lasting(self, effects: Sequence[Effect]) -> Counter[Effect]:
        return histories.comparable(filter(self._is_compared, effects))

    def _is_compared(self, effect: Effect) -> bool:
        return effect.output not in self._standard.responses and not self._promises.waives(effect.output)


def _wrong(differences: Sequence[Difference]) -> list[Difference]:
    return [difference for difference in differences if not difference.is_allowed]


def _names_parts(report: Difference) -> bool:
    """Return whether a response counts or lists its failures, so that its caller can send a part of the call again."""
    changed = report.extra[0].cells.items() - report.missing[0].cells.items()
    return len(changed) > 1 or any("[" in path or is_amount(text) for path, text in changed)


def _as_phantom(difference: Difference, step: int) -> Difference:
    return replace(difference, cls="phantom", happened="", steps=(step,), doubts=frozenset(), is_allowed=False)
