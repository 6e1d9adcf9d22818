"""Judge an episode by how its last call has ended, with Jepsen's three outcomes.

    acknowledged   it has all of its effects, once
    rejected       it has none, or only such as a rejected sample has
    unknown        after a time-out, a broken connection or a 5xx, it has all or none

An episode ends at its first call that is not acknowledged, since its later steps would meet a state that nobody knows.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference, EpisodeJudge, in_doubt
from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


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

    def of_copy(self, copy: Copy, effects: Sequence[Effect]) -> Judged:
        """Return what is wrong with the effects of an episode."""
        with_last = self._judge.differences(copy.length, effects)
        if not copy.ending:
            return Judged(differences=with_last, lengths=(copy.length,))
        step = copy.length - 1
        without_last = self._judge.differences(step, effects)
        begun = self._begun(step, effects)
        if not begun:
            is_invisible = copy.ending == "unknown" and not self._compared(self._standard.added_by(step))
            is_invisible &= not self._compared(self._standard.removed_by(step))
            return Judged(differences=without_last, lengths=(step, copy.length) if is_invisible else (step,))
        is_whole = all(difference.is_allowed for difference in with_last)
        if copy.ending == "rejected":
            return self._of_rejected(step, begun, without_last, is_whole=is_whole)
        if is_whole:
            return Judged(differences=with_last, lengths=(copy.length,))
        return Judged(differences=self._of_torn(step, begun, with_last, without_last), lengths=(step, copy.length))

    def _compared(self, effects: Collection[Effect]) -> list[Effect]:
        ignored = (LINKS, *self._standard.responses)
        return [effect for effect in effects if not (effect.output in ignored or self._promises.waives(effect.output))]

    def _begun(self, step: int, effects: Sequence[Effect]) -> set[str]:
        """Return the outputs that show something of a step."""
        before = Counter(self._standard.beginnings[step])
        actual = Counter(effects)
        changed = {effect.output for effect in self._standard.added_by(step)}
        new = [effect for effect in actual - before if effect.output in changed and not self._is_repeat(effect, step)]
        gone = [effect for effect in self._standard.removed_by(step) if actual[effect] < before[effect]]
        asked = {(effect.output, effect.key) for effect in effects}
        gone = [effect for effect in gone if effect.output not in self._standard.reads or effect[:2] in asked]
        return {effect.output for effect in self._compared([*new, *gone])}

    def _is_repeat(self, effect: Effect, step: int) -> bool:
        """Return whether an effect is that of an earlier step again, or a response that says that nothing is there."""
        if effect.output in self._standard.reads:
            return effect not in self._standard.added_by(step)
        return effect in self._standard.beginnings[step] and effect not in self._standard.added_by(step)

    def _of_rejected(self, step: int, begun: set[str], found: Sequence[Difference], *, is_whole: bool) -> Judged:
        """Without a rejected sample, nothing shows what a rejection may leave, such as a row in an audit log."""
        rejections = [number for number, status in enumerate(self._standard.statuses) if status >= 400]
        excused = {effect.output for number in rejections for effect in self._standard.added_by(number)}
        differences = []
        for difference in found:
            if difference.output not in begun:
                differences.append(difference)
            elif is_whole or (rejections and difference.output not in excused):
                differences.append(_as_phantom(difference, step))
            else:
                differences.append(replace(difference, doubt=difference.doubt or "differs", is_allowed=False))
        return Judged(differences=differences, lengths=(step, step + 1))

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
