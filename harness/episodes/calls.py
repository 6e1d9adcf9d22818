"""Judge an episode by how its last call has ended, with Jepsen's three outcomes.

    acknowledged   it has all of its effects, once
    rejected       it has none, or only such as a rejected sample has
    unknown        after a time-out, a broken connection or a 5xx, it has all or none, or see `batches`

An episode ends at its first call that is not acknowledged, since its later steps would meet a state that nobody knows.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from onceproof.harness.episodes.batches import BatchJudge
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference, Doubt, EpisodeJudge, in_doubt
from onceproof.harness.episodes.effect import REPEATED, STATUS, UNSTORED_ID, Effect, differing_fields
from onceproof.harness.episodes.overtaking import OvertakingJudge
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

_REJECTED = 400
_FAILED = 500


@dataclass(frozen=True, kw_only=True)
class Judged:
    """The differences of an episode, and how many of its steps may have taken effect."""

    differences: Sequence[Difference]
    lengths: tuple[int, ...]


class CallJudge:
    """Compares episodes with a standard, as `EpisodeJudge` does."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables
        self._judge = EpisodeJudge(standard, promises, tables)
        self._batches = BatchJudge(standard, promises, tables)
        self._overtaking = OvertakingJudge(standard, promises)

    def of_copy(self, copy: Copy, effects: Sequence[Effect]) -> Judged:
        """Return what is wrong with the effects of an episode."""
        judged = self._by_ending(copy, effects)
        if not self._standard.statuses:  # it has no calls
            return judged
        unexplained = self._batches.without_failures(effects, judged.differences)
        differences = [self._overtaking.unless_overtaken(found, copy.length, effects) for found in unexplained]
        if copy.retried:
            differences = self._after_retries(copy, effects, differences)
        return replace(judged, differences=[*differences, *self._of_unseen_steps(copy)])

    def _by_ending(self, copy: Copy, effects: Sequence[Effect]) -> Judged:
        with_last = self._judge.differences(copy.length, effects)
        if not copy.ending:
            return Judged(differences=with_last, lengths=(copy.length,))
        step = copy.length - 1
        without_last = self._judge.differences(step, effects)
        added, removed = self._signs(step, effects)
        before = Counter(self._standard.beginnings[step])
        actual = Counter(effects)
        # An unknown row in the place of one of an earlier step is that step's, unless this one changes rows there.
        sizes = Counter(effect.output for effect in effects)
        sizes.subtract(effect.output for effect in before.elements())
        open_outputs = {effect.output for effect in removed} | {output for output, size in sizes.items() if size > 0}
        surplus = (effect for effect in actual - before if effect in added or effect.output in open_outputs)
        begun = {effect.output for effect in surplus if self._is_of_step(effect, added, step)}
        begun.update(effect.output for effect in removed if actual[effect] < before[effect])
        if not begun:
            is_invisible = copy.ending == "unknown" and not (added or removed)
            return Judged(differences=without_last, lengths=(step, copy.length) if is_invisible else (step,))
        is_whole = all(difference.is_allowed for difference in with_last)
        if is_whole and (copy.ending == "unknown" or self._standard.statuses[step] >= _REJECTED):
            return Judged(differences=with_last, lengths=(copy.length,))
        if copy.ending == "rejected":
            found = self._of_rejected(copy, begun, without_last, is_whole=is_whole)
        elif self._batches.is_cut(begun, with_last):
            found = self._batches.of_cut(step, with_last)
        else:
            found = self._of_torn(step, begun, with_last, without_last)
        return Judged(differences=found, lengths=(step, copy.length))

    def _signs(self, step: int, effects: Sequence[Effect]) -> tuple[list[Effect], list[Effect]]:
        """Return the effects that would show by their presence, and by their absence, that a step has begun."""
        asked = {(effect.output, effect.key) for effect in effects}

        def shows(effect: Effect) -> bool:
            is_unasked = (
                effect.output in self._standard.reads and effect.key and (effect.output, effect.key) not in asked
            )
            return not (is_unasked or effect.output in self._standard.responses or self._promises.waives(effect.output))

        earlier = self._standard.beginnings[step]
        may_repeat = [effect for effect in earlier if self._promises.guarantee(effect.output) == "at-least-once"]
        added = [effect for effect in self._standard.added_by(step) if shows(effect) and effect not in may_repeat]
        return added, list(filter(shows, self._standard.removed_by(step)))

    def _is_of_step(self, effect: Effect, added: Sequence[Effect], step: int) -> bool:
        """Return whether a surplus effect is one of a step, or something unknown on one of its outputs."""
        is_unknown = effect not in self._standard.beginnings[step] and effect.output not in self._standard.reads
        return effect in added or (is_unknown and any(effect.output == own.output for own in added))

    def _of_rejected(
        self, copy: Copy, begun: set[str], found: Sequence[Difference], *, is_whole: bool
    ) -> Sequence[Difference]:
        """Only a sample that is rejected alike shows what a rejection may leave, such as a row in an audit log."""
        alike = [step for step, status in enumerate(self._standard.statuses) if status == copy.status]
        alike = [step for step in alike if step not in self._standard.reading_steps]
        excused = {effect.output for step in alike for effect in self._standard.added_by(step)}
        differences = []
        for difference in found:
            is_of_success = self._standard.known.issuperset(difference.extra)
            if difference.output not in begun:
                differences.append(difference)
            elif is_whole or (alike and is_of_success and difference.output not in excused):
                differences.append(_as_phantom(difference, copy.length - 1))
            else:
                differences.append(replace(difference, doubt=difference.doubt or "differs", is_allowed=False))
        return differences

    def _after_retries(self, copy: Copy, effects: Sequence[Effect], found: Sequence[Difference]) -> list[Difference]:
        """A retry is acknowledged only if it gets the usual body. One that is refused must find the work done."""
        usual = {(effect.output, effect.key): effect for effect in self._standard.beginnings[copy.length]}
        differences = list(found)
        for response in (effect for effect in effects if REPEATED in effect.cells):
            wanted = usual.get((response.output, response.key), response)
            fields = differing_fields(wanted, response) - {STATUS, REPEATED}
            if fields:
                differences = [in_doubt(difference, "differs") for difference in differences]
            is_new = any(response.cells.get(name) == UNSTORED_ID for name in fields & self._stored_ids(wanted))
            if is_new and not self._promises.waives(response.output) and not found:
                differences.append(_open(wanted, "differs", response))
        last = copy.length - 1
        added, _ = self._signs(last, effects)
        undone = [effect for effect in added if effect not in effects]
        if copy.ending and _REJECTED <= copy.status < _FAILED and undone and (undone == added or not found):
            differences.append(_open(undone[0], "retry-refused"))
        return differences

    def _stored_ids(self, response: Effect) -> set[str]:
        return {path for output, path in self._standard.stored_ids if output == response.output}

    def _of_unseen_steps(self, copy: Copy) -> Iterator[Difference]:
        """Yield a step that may have been forgotten or repeated, where no compared effect would show that."""
        standard = self._standard
        failed = standard.follows[copy.length - 1] if copy.ending else ()
        askable = {effect[:2] for effect in standard.beginnings[0]}
        for step in range(copy.length) if copy.retried else failed:
            responses = [effect for effect in standard.added_by(step) if effect.output in standard.responses]
            added, removed = self._signs(step, standard.beginnings[-1])
            by_its_id = [
                found for found in added if found.output in standard.reads and found.key and found[:2] not in askable
            ]
            is_refused = copy.ending == "rejected" and copy.status > 0  # as a 404 for what it has acknowledged
            is_stored = any(effect.output in self._tables for effect in (*added, *removed))
            has_crashed = copy.status == _FAILED and not is_stored  # as on a key that is no longer in its memory
            is_unseen = not (added or removed or standard.shares_rows)
            is_forgettable = step in failed and (is_refused or has_crashed or is_unseen)
            is_repeatable = copy.retried and added and added == by_its_id and not standard.shares_rows
            if responses and (is_forgettable or is_repeatable):
                yield _open(responses[0], "unanswered")
                return

    def _of_torn(
        self, step: int, begun: set[str], with_last: Sequence[Difference], without_last: Sequence[Difference]
    ) -> Sequence[Difference]:
        """The tables say whether a call has happened. Records of one that has not are phantoms."""
        wrong = [difference for difference in with_last if not difference.is_allowed]
        is_missing_from_tables = any(difference.output in self._tables for difference in wrong)
        if not is_missing_from_tables or not begun.isdisjoint(self._tables):
            return with_last
        # A table may follow from a topic, and then its rows are only late.
        doubted = next((found for found in wrong if found.doubt and found.output not in self._standard.reads), None)
        phantoms = [_as_phantom(found, step) if found.output in begun else found for found in without_last]
        return [in_doubt(difference, doubted.doubt) for difference in phantoms] if doubted else phantoms


def _as_phantom(difference: Difference, step: int) -> Difference:
    return replace(difference, cls="phantom", happened="", steps=(step,), doubt="", is_allowed=False)


def _open(expected: Effect, doubt: Doubt, *found: Effect) -> Difference:
    return Difference(output=expected.output, cls="lost", missing=(expected,), extra=found, doubt=doubt)
