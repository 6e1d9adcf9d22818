"""Say what is wrong with the effects of one episode, on each output.

    lost              an effect of the standard is missing
    duplicate         it is there too often
    wrong-aggregate   a row or a record has other amounts, or the state of an earlier step
    corrupted         it has other text, or a generated id is no longer the same in all of its places
    reordered         the records of a key are in another order

A difference is *open* if a correct program might have left it. That is so if the episode has ended in a way that the
standard never shows: with a row in an unknown state, with another value in a flag or a counter of attempts, or with a
record on an output that the samples do not reach. What such an episode lacks may still come, as from an outbox.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from functools import lru_cache
from typing import Literal

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.effect import LINKS, OPENS, Effect, differing_fields, field_of, is_amount
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

Class = Literal["lost", "duplicate", "wrong-aggregate", "corrupted", "reordered"]
Doubt = Literal["", "ends-otherwise", "may-come", "guarantee", "not-processed", "no-order", "question"]
Happened = Literal["", "dropped", "repeated"]
_Sums = dict[tuple[str, str], Decimal]
_ALLOWS = {"at-least-once": "repeated", "at-most-once": "dropped"}


@dataclass(frozen=True, kw_only=True)
class Difference:
    """The effects that an output lacks, and those that it has instead.

    If the standard gives them when some `steps` are dropped or repeated, `happened` says which. `doubt` is why the
    difference is open, and `is_allowed` whether the output's guarantee allows it.
    """

    output: str
    cls: Class
    missing: tuple[Effect, ...] = ()
    extra: tuple[Effect, ...] = ()
    happened: Happened = ""
    steps: tuple[int, ...] = ()
    doubt: Doubt = ""
    is_allowed: bool = False

    def pairs(self) -> list[tuple[Effect | None, Effect | None]]:
        """Return each missing effect beside the extra one that is most like it."""
        if self.cls == "reordered":
            return list(zip(self.missing, self.extra, strict=False))
        extra = list(self.extra)
        found: list[tuple[Effect | None, Effect | None]] = []
        for effect in self.missing:
            alike = [other for other in extra if other.key == effect.key or len(self.missing) == len(self.extra)]
            ranked = [(other.key != effect.key, len(differing_fields(effect, other)), other) for other in alike]
            found.append((effect, min(ranked)[-1] if ranked else None))
            if ranked:
                extra.remove(min(ranked)[-1])
        return found + [(None, effect) for effect in extra]

    @property
    def fields(self) -> set[str]:
        """The fields that differ; none if a whole row or record is missing or extra."""
        pairs = [(one, other) for one, other in self.pairs() if one and other]
        if not len(pairs) == len(self.missing) == len(self.extra) or self.cls == "reordered":
            return set()
        return {field for one, other in pairs for field in differing_fields(one, other)}


class EpisodeJudge:
    """Compares episodes with a standard. `tables` are the outputs that have rows, and so no order."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables
        self._expected = [grouped((effect.output, effect) for effect in effects) for effects in standard.beginnings]
        self._judged = lru_cache(maxsize=5_000)(self._judge)  # speed: many episodes are damaged alike

    def differences(self, length: int, effects: Sequence[Effect]) -> Sequence[Difference]:
        """Return the differences of an episode with so many steps."""
        return self._judged(length, tuple(effects))

    def _judge(self, length: int, effects: tuple[Effect, ...]) -> list[Difference]:
        expected = self._expected[length]
        actual = grouped((effect.output, effect) for effect in effects)
        found: list[Difference] = []
        keeps_work = False
        for output in sorted({*expected, *actual} - {LINKS}):
            if self._promises.waives(output):
                keeps_work |= self._keeps_work(expected.get(output, []), actual.get(output, []))
            else:
                found += map(self._under_guarantee, self._of_output(output, length, actual.get(output, [])))
        if keeps_work or any(difference.doubt == "ends-otherwise" for difference in found):
            return [in_doubt(difference, "may-come") for difference in found]
        if all(difference.is_allowed for difference in found):
            found += self._of_links(expected.get(LINKS, []), actual.get(LINKS, []))
        return found

    def _of_output(self, output: str, length: int, actual: Sequence[Effect]) -> Iterator[Difference]:
        expected = self._expected[length].get(output, [])
        missing = tuple((Counter(expected) - Counter(actual)).elements())
        extra = tuple((Counter(actual) - Counter(expected)).elements())
        if any(effect not in expected for effect in extra):
            yield self._changed(Difference(output=output, cls="wrong-aggregate", missing=missing, extra=extra), length)
            return
        if missing:
            steps = self._steps_writing(missing, length)
            yield Difference(output=output, cls="lost", missing=missing, happened="dropped", steps=steps)
        if extra:
            steps = self._steps_writing(extra, length)
            yield Difference(output=output, cls="duplicate", extra=extra, happened="repeated", steps=steps)
        if not missing and output not in self._tables and output not in self._promises.unordered:
            yield from _of_order(output, expected, actual)

    def _changed(self, difference: Difference, length: int) -> Difference:
        """Classify a difference with effects that the episode should not have at all."""
        if any(map(self._ends_otherwise, difference.extra)):
            return replace(difference, cls="corrupted", doubt="ends-otherwise")
        if fit := self._fit(difference, length):
            return replace(difference, happened=fit[0], steps=fit[1])
        if self._standard.known.issuperset(difference.extra) and self._is_state(difference.output):
            return replace(difference, happened="dropped", steps=self._steps_writing(difference.missing, length))
        has_new_text = any(not is_amount(text) for effect in difference.extra for _, text in self._unknown(effect))
        return replace(difference, cls="corrupted") if has_new_text else difference

    def _is_state(self, output: str) -> bool:
        return output in self._tables or output in self._promises.latest

    def _under_guarantee(self, difference: Difference) -> Difference:
        allowed = _ALLOWS.get(self._promises.guarantee(difference.output))
        if allowed is None or difference.doubt or difference.cls == "reordered":
            return difference
        if not difference.happened:
            return replace(difference, doubt="guarantee")
        return replace(difference, is_allowed=difference.happened == allowed)

    def _unknown(self, effect: Effect) -> list[tuple[str, str]]:
        """Return the fields of an effect whose texts the standard never has there."""
        fields = ((field_of(path), text) for path, text in effect.cells.items())
        return [
            (name, text) for name, text in fields if text not in self._standard.values.get((effect.output, name), ())
        ]

    def _is_flag(self, output: str, field: str) -> bool:
        """Return whether a field says nothing about the samples: it is absent, or always the same word, 0 or 1."""
        texts = self._standard.values.get((output, field), set())
        return len(texts) <= 1 and all(text in ("0", "1") or not (is_amount(text) or OPENS in text) for text in texts)

    def _ends_otherwise(self, effect: Effect) -> bool:
        unknown = self._unknown(effect)
        if effect.output in self._tables and any(not is_amount(text) and OPENS not in text for _, text in unknown):
            return True
        return bool(unknown) and all(self._is_flag(effect.output, field) for field, _ in unknown)

    def _keeps_work(self, expected: Sequence[Effect], actual: Sequence[Effect]) -> bool:
        """Return whether a waived table has more rows of an episode than at rest, or rows in another state."""
        flags = (self._is_flag(effect.output, field) for effect in actual for field, _ in self._unknown(effect))
        return len(actual) > len(expected) or any(flags)

    def _steps_writing(self, effects: Collection[Effect], length: int) -> tuple[int, ...]:
        return tuple(step for step in range(length) if not set(effects).isdisjoint(self._standard.added_by(step)))

    def _fit(self, difference: Difference, length: int) -> tuple[Happened, tuple[int, ...]] | None:
        """Return the fewest consecutive steps whose loss or repetition moves the amounts by just so much."""
        moved = _moves(difference.missing, difference.extra)
        undone = {name: -amount for name, amount in moved.items()}
        states = [by_output.get(difference.output, []) for by_output in self._expected]
        for size in range(1, length + 1) if moved else ():
            for first in range(length - size + 1):
                of_steps = _moves(states[first], states[first + size])
                if of_steps in (moved, undone):
                    return "repeated" if of_steps == moved else "dropped", tuple(range(first, first + size))
        return None

    def _of_links(self, expected: Sequence[Effect], actual: Sequence[Effect]) -> Iterator[Difference]:
        """Yield an id that is missing from an output which is written exactly once, and which should have it too."""
        for link in sorted(set(actual) - set(expected)):
            for whole in (whole for whole in expected if link.cells.keys() < whole.cells.keys()):
                lacking = (output for field, output in whole.cells.items() if field not in link.cells)
                strict = [output for output in lacking if self._promises.guarantee(output) == "exactly-once"]
                if strict and not any(map(self._promises.waives, whole.cells.values())):
                    yield Difference(output=strict[0], cls="corrupted", missing=(whole,), extra=(link,))
                    return


def in_doubt(difference: Difference, doubt: Doubt) -> Difference:
    """Return a difference as open, unless it is a duplicate: nothing that comes later can undo that."""
    if difference.doubt or difference.is_allowed or (difference.cls == "duplicate" and doubt != "no-order"):
        return difference
    return replace(difference, doubt=doubt)


def _of_order(output: str, expected: Sequence[Effect], actual: Sequence[Effect]) -> Iterator[Difference]:
    """Yield the first key whose records are in another order. With repeats, only the first copy of each counts."""
    written = grouped((effect.key, effect) for effect in actual)
    for key, in_order in grouped((effect.key, effect) for effect in expected if effect.key).items():
        arrange = tuple if len(in_order) == len(written[key]) else lambda effects: tuple(dict.fromkeys(effects))
        if arrange(in_order) != arrange(written[key]):
            yield Difference(output=output, cls="reordered", missing=arrange(in_order), extra=arrange(written[key]))
            return


def _moves(before: Sequence[Effect], after: Sequence[Effect]) -> _Sums:
    """Return by how much each amount of each key has moved."""
    sums: _Sums = defaultdict(Decimal)
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in _named_amounts(effect):
                sums[name] += sign * amount
    rounded = {name: amount if amount == int(amount) else Decimal(f"{amount:.6f}") for name, amount in sums.items()}
    return {name: amount for name, amount in rounded.items() if amount}


@lru_cache(maxsize=20_000)
def _named_amounts(effect: Effect) -> list[tuple[tuple[str, str], Decimal]]:
    name = effect.key or effect.without_amounts().content
    return [((name, path), amount) for path, amount in effect.amounts.items()]
