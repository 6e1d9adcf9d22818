"""Say what is wrong with the effects of one episode, on each output.

    lost              an effect of the standard is missing
    duplicate         it is there too often
    wrong-aggregate   a row or a record has other amounts, or the state of an earlier step
    corrupted         it has other text, or a generated id is no longer the same in all of its places
    reordered         the records of a key are in another order
    phantom           it has effects of a call that has not taken place (`calls`)

A difference is *open* if a correct program might have left it. That is so if the episode has ended in a way that the
standard never shows: with a row in an unknown state, with another value in a flag or a counter of attempts, or with a
record on an output that the samples do not reach. What such an episode lacks may still come, as from an outbox.

A response is compared only if it came. If that to a write differs, the write may not have been acknowledged at all, so
all differences are open.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from functools import lru_cache
from itertools import pairwise
from typing import Literal

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.effect import (
    LINKS,
    OPENS,
    REPEATED,
    STATUS,
    TIME,
    Effect,
    differing_fields,
    field_of,
    is_amount,
    only_lacks_elements,
    without_ids,
)
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

Class = Literal["lost", "duplicate", "wrong-aggregate", "corrupted", "reordered", "phantom"]
# A run waits for an episode whose doubt is in `outcome._UNSETTLED`. One that just `differs` will stay as it is.
Doubt = Literal[
    "",
    "ends-otherwise",
    "differs",
    "deleted",
    "may-come",
    "guarantee",
    "not-processed",
    "no-order",
    "question",
    "unread",
    "unanswered",
    "overtaken",
    "retry-refused",
    "part-of-batch",
    "other-response",
]
Happened = Literal["", "dropped", "repeated"]
_Sums = dict[tuple[str, str], Decimal]
_STATUS_NAME = re.compile(r"(?i)(status|state)(_?(code|id))?$")
_ABSENT = ("404", "410")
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
        self._known_states = {self._state(effect) for effect in standard.known if effect.output in tables}
        self._known_without_amounts = {effect.without_amounts() for effect in standard.known if effect.output}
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
            if output in self._standard.responses or output in self._standard.reads:
                found += self._of_responses(output, length, effects)
            elif self._promises.waives(output):
                keeps_work |= self._keeps_work(expected.get(output, []), actual.get(output, []))
            else:
                found += map(self._under_guarantee, self._of_output(output, length, actual.get(output, [])))
        if any(difference.missing and difference.output not in self._tables for difference in found):
            stored = set(self._tables).difference(self._standard.responses, self._standard.reads)
            rows = (effect for difference in found if difference.output in stored for effect in difference.extra)
            keeps_work |= any(self._state(row) not in self._known_states for row in rows)
        if keeps_work or any(difference.doubt == "ends-otherwise" for difference in found):
            return [in_doubt(difference, "may-come") for difference in found]
        if any(difference.output in self._standard.responses for difference in found):
            return [in_doubt(difference, "other-response") for difference in found]
        if all(difference.is_allowed for difference in found):
            found += self._of_links(expected.get(LINKS, []), actual.get(LINKS, []))
        return found

    def _of_responses(self, output: str, length: int, effects: Sequence[Effect]) -> Iterator[Difference]:
        """Yield the differences of a route, up to the first that is not allowed. `effects` are all of the episode."""
        if self._promises.waives(output):
            return
        actual = [effect for effect in effects if effect.output == output]
        if not any(effect.key for effect in self._standard.known if effect.output == output):  # the rows of a list
            yield from map(self._under_guarantee, self._of_output(output, length, actual))
            return
        expected = {effect.key: effect for effect in self._expected[length].get(output, [])}
        for response in (effect for effect in actual if REPEATED not in effect.cells):
            wanted = expected.get(response.key, response)
            if wanted != response:
                found = self._of_response(wanted, response, length, effects)
                yield found
                if not found.is_allowed:
                    return

    def _of_response(self, wanted: Effect, response: Effect, length: int, effects: Sequence[Effect]) -> Difference:
        found = Difference(output=response.output, cls="wrong-aggregate", missing=(wanted,), extra=(response,))
        if response.output in self._standard.responses:
            return replace(found, cls="corrupted", doubt="other-response")
        status = response.cells.get(STATUS, "")
        wanted_status = wanted.cells.get(STATUS, "")
        is_gone = status.startswith(_ABSENT) and not wanted_status.startswith(_ABSENT)
        if is_gone or (only_lacks_elements(response, wanted) and self._ends_early(length, effects)):
            lost = replace(found, cls="lost", happened="dropped", steps=self._steps_writing([wanted], length))
            return self._under_guarantee(lost)
        if status == wanted_status or wanted_status.startswith(_ABSENT):
            return self._under_guarantee(self._changed(found, length))
        return replace(found, cls="corrupted", doubt="unread")

    def _ends_early(self, length: int, effects: Sequence[Effect]) -> bool:
        """Return whether the rows and records of an episode are exactly those of fewer steps than it has."""
        answers = {LINKS, *self._standard.responses, *self._standard.reads}

        def stored(some: Sequence[Effect]) -> set[Effect]:
            return {effect for effect in some if effect.output not in answers}

        *shorter, whole = map(stored, self._standard.beginnings[: length + 1])
        return stored(effects) != whole and stored(effects) in shorter

    def _of_output(self, output: str, length: int, actual: Sequence[Effect]) -> Iterator[Difference]:
        expected = self._expected[length].get(output, [])
        missing = tuple((Counter(expected) - Counter(actual)).elements())
        extra = tuple((Counter(actual) - Counter(expected)).elements())
        if any(effect not in expected for effect in extra):
            yield self._changed(Difference(output=output, cls="wrong-aggregate", missing=missing, extra=extra), length)
            return
        if lacking := self._without_repeats_of_standard(missing, length, actual):
            steps = self._steps_writing(lacking, length)
            may_be_repeats = all(effect in actual and self._may_be_repeat(effect) for effect in lacking)
            doubt: Doubt = "guarantee" if may_be_repeats else ""
            yield Difference(output=output, cls="lost", missing=lacking, happened="dropped", steps=steps, doubt=doubt)
        if extra:
            steps = self._steps_writing(extra, length)
            yield Difference(output=output, cls="duplicate", extra=extra, happened="repeated", steps=steps)
        if output not in self._tables and output not in self._promises.unordered:
            whole = ([effect for effect in effects if effect not in missing] for effects in (expected, actual))
            yield from _of_order(output, *whole)

    def _may_repeat(self, output: str) -> bool:
        return not self._is_state(output) and self._promises.guarantee(output) == "at-least-once"

    def _without_repeats_of_standard(
        self, missing: Sequence[Effect], length: int, actual: Sequence[Effect]
    ) -> tuple[Effect, ...]:
        """A relay may repeat a record of the standard too. That shows if one with more steps has it less often."""
        longer = self._standard.beginnings[length + 1 :]

        def is_repeat(effect: Effect) -> bool:
            return any(0 < effects.count(effect) <= actual.count(effect) for effects in longer)

        return tuple(effect for effect in missing if not (self._may_repeat(effect.output) and is_repeat(effect)))

    def _may_be_repeat(self, effect: Effect) -> bool:
        """Return whether a single step of the standard has written a record twice, and may do that by its guarantee."""
        steps = range(self._standard.steps)
        return self._may_repeat(effect.output) and any(
            self._standard.added_by(step).count(effect) > 1 for step in steps
        )

    def _changed(self, difference: Difference, length: int) -> Difference:
        """Classify a difference with effects that the episode should not have at all."""
        if any(map(self._ends_otherwise, difference.extra)):
            return replace(difference, cls="corrupted", doubt="ends-otherwise")
        if not difference.missing and any(map(self._has_new_words, difference.extra)):  # such as a note on a duplicate
            return replace(difference, cls="corrupted", doubt="differs")
        if all(TIME in effect.key for effect in difference.extra) and not _moves(difference.missing, difference.extra):
            return replace(difference, doubt="differs")  # a day or an hour has ended within the episode
        if self._standard.depends_on_batches:
            return difference
        if self._only_counts_writes(difference):
            return replace(difference, happened="repeated", doubt="differs")
        if fit := self._fit(difference, length):
            fitted = replace(difference, happened=fit[0], steps=fit[1])
            return fitted if self._records_agree(fitted) else replace(fitted, steps=())
        if self._standard.known.issuperset(difference.extra) and self._is_state(difference.output):
            return replace(difference, happened="dropped", steps=self._steps_writing(difference.missing, length))
        has_new_text = any(not is_amount(text) for effect in difference.extra for _, text in self._unknown(effect))
        return replace(difference, cls="corrupted") if has_new_text else difference

    def _only_counts_writes(self, difference: Difference) -> bool:
        """Return whether rows have the right data, and differ only in a count of their writes, such as a version."""
        if self._promises.independent or difference.output not in self._tables or not difference.fields:
            return False
        states = [by_output.get(difference.output, []) for by_output in self._expected]
        moves = (move for before, after in pairwise(states) for move in _moves(before, after).items())
        row = difference.extra[0]
        data = {field_of(path) for path in row.cells.keys() - row.key_cells} - difference.fields
        has_data = row.key != "" and not all(self._is_flag(row.output, field) for field in data)
        is_higher = all(amount > 0 for amount in _moves(difference.missing, difference.extra).values())
        are_amounts = difference.fields <= set(map(field_of, row.amounts))
        return (
            has_data
            and are_amounts
            and is_higher
            and all(step == 1 for (_, path), step in moves if field_of(path) in difference.fields)
        )

    def _is_state(self, output: str) -> bool:
        return output in self._tables or output in self._promises.latest

    def _under_guarantee(self, difference: Difference) -> Difference:
        allowed = _ALLOWS.get(self._promises.guarantee(difference.output))
        if difference.happened == allowed:
            return replace(difference, is_allowed=True)
        if allowed is None or difference.doubt or difference.cls == "reordered":
            return difference
        if difference.cls == "corrupted" and allowed == "repeated" and difference.fields:
            return difference  # a repeat adds records, and does not change their text
        if not difference.happened:
            return replace(difference, doubt="guarantee")
        return difference

    def _unknown(self, effect: Effect) -> list[tuple[str, str]]:
        """Return the fields of an effect whose texts the standard never has there."""
        fields = ((field_of(path), text) for path, text in effect.cells.items())
        return [
            (name, text) for name, text in fields if text not in self._standard.values.get((effect.output, name), ())
        ]

    def _is_flag(self, output: str, field: str) -> bool:
        """Return whether a field says nothing about the samples: it is absent, or always the same word, 0 or 1.

        A status may be any number. Its name is only a guess, but one that opens a difference and never proves one.
        """
        texts = self._standard.values.get((output, field), set())
        if _STATUS_NAME.search(field) and all(map(is_amount, texts)):
            return True
        return len(texts) <= 1 and all(text in ("0", "1") or not (is_amount(text) or OPENS in text) for text in texts)

    def _has_new_words(self, effect: Effect) -> bool:
        """Return whether a field has a text that is unknown even apart from the ids in it."""
        for field, text in self._unknown(effect):
            known = self._standard.values.get((effect.output, field), ())
            if not is_amount(text) and without_ids(text) not in map(without_ids, known):
                return True
        return False

    def _state(self, row: Effect) -> tuple[str, frozenset[tuple[str, str]]]:
        """Return a row without its amounts, but with the fields that are only ever 0 or 1."""
        values = self._standard.values
        moving = {path for path in row.amounts if not values.get((row.output, field_of(path)), set()) <= {"0", "1"}}
        return row.output, frozenset(cell for cell in row.cells.items() if cell[0] not in moving)

    def _ends_otherwise(self, effect: Effect) -> bool:
        unknown = self._unknown(effect)
        if self._promises.may_compensate and effect.without_amounts() not in self._known_without_amounts:
            return True  # the ending of one sample is another ending for the next
        if effect.output in self._tables and self._has_new_words(effect):
            return True
        return bool(unknown) and all(self._is_flag(effect.output, field) for field, _ in unknown)

    def _keeps_work(self, expected: Sequence[Effect], actual: Sequence[Effect]) -> bool:
        """Return whether a waived table has more rows of an episode than at rest, or rows in another state."""
        flags = (self._is_flag(effect.output, field) for effect in actual for field, _ in self._unknown(effect))
        return len(actual) > len(expected) or any(flags)

    def _steps_writing(self, effects: Collection[Effect], length: int) -> tuple[int, ...]:
        """Return the steps that write some effects. Of steps whose effects look alike, the latest stand for them."""
        unexplained = Counter(effects)
        steps = []
        for step in reversed(range(length)):
            if written := unexplained & Counter(self._standard.added_by(step)):
                unexplained -= written
                steps.append(step)
        return tuple(reversed(steps))

    def _fit(self, difference: Difference, length: int) -> tuple[Happened, tuple[int, ...]] | None:
        """Return the fewest consecutive steps whose loss or repetition moves the amounts by just so much."""
        moved = _moves(difference.missing, difference.extra)
        undone = {name: -amount for name, amount in moved.items()}
        states = [by_output.get(difference.output, []) for by_output in self._expected]
        fits: dict[Happened, tuple[int, ...]] = {}
        for size in range(1, length + 1) if moved else ():
            for first in range(length - size + 1):
                of_steps = _moves(states[first], states[first + size])
                if of_steps in (moved, undone):
                    fits.setdefault("repeated" if of_steps == moved else "dropped", tuple(range(first, first + size)))
        if len(fits) > 1:  # a repeated withdrawal and a lost deposit give the same
            return "", ()
        return next(iter(fits.items()), None)

    def _records_agree(self, fitted: Difference) -> bool:
        """Return whether a topic lacks or repeats the steps' records too. A lost state changes only their amounts."""
        if self._is_state(fitted.output):
            return True
        added = (effect for step in fitted.steps for effect in self._standard.added_by(step))
        of_steps = sum(effect.output == fitted.output for effect in added)
        surplus = len(fitted.extra) - len(fitted.missing)
        return surplus == (of_steps if fitted.happened == "repeated" else -of_steps)

    def _of_links(self, expected: Sequence[Effect], actual: Sequence[Effect]) -> Iterator[Difference]:
        """Yield the first difference in where the generated ids are, of an episode that has all of its effects."""
        missing = sorted(Counter(expected) - Counter(actual))
        for link in sorted(Counter(actual) - Counter(expected)):
            found = self._of_generated_key(link, missing) if link.key else self._of_generated_id(link, missing)
            if found is not None:
                yield found
                return

    def _of_generated_key(self, link: Effect, missing: Sequence[Effect]) -> Difference | None:
        def records(of_key: Effect) -> tuple[Effect, ...]:
            return tuple(Effect(of_key.key, "", content) for content in of_key.cells.values())

        in_order = next((records(other) for other in missing if set(records(other)) == set(records(link))), None)
        if in_order is None or link.key in self._promises.unordered:
            return None
        return Difference(output=link.key, cls="reordered", missing=in_order, extra=records(link))

    def _of_generated_id(self, link: Effect, missing: Sequence[Effect]) -> Difference | None:
        """An id that has left one of its places is wrong. No reader can recognise a repeat with a new id."""
        whole = next((other for other in missing if link.cells.keys() < other.cells.keys()), None)
        outputs = sorted((whole or link).cells.values())
        guarantees = set(map(self._promises.guarantee, outputs))
        if "at-most-once" in guarantees or any(map(self._promises.waives, outputs)):
            return None
        found = Difference(output=outputs[-1], cls="corrupted", missing=(whole,) if whole else (), extra=(link,))
        return found if whole and guarantees == {"exactly-once"} else replace(found, doubt="differs")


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
