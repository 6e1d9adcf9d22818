"""Tell a state that the standard never has, such as `sent=0` or `status=CANCELLED`, from a wrong amount.

Only the values of a field decide that, and never its name.
"""

import re
from collections.abc import Collection, Sequence
from itertools import combinations

from onceproof.harness.episodes.effect import OPENS, Effect, field_of, is_amount, without_ids
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

_CODE = re.compile(r"-?[0-9]{1,3}")
_SMALL = re.compile(r"-?[0-9]{1,2}")
_BITS = {"0", "1"}


class States:
    """The states of a standard. `tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._values = standard.values
        self._given = standard.given_numbers
        self._promises = promises
        self._tables = tables
        self._known_states = {self._state(effect) for effect in standard.known if effect.output in tables}
        self._known_without_amounts = {effect.without_amounts() for effect in standard.known if effect.output}

    def unknown_fields(self, effect: Effect) -> list[tuple[str, str]]:
        """Return the fields of an effect whose texts the standard never has there."""
        fields = ((field_of(path), text) for path, text in effect.cells.items())
        return [(name, text) for name, text in fields if text not in self._values.get((effect.output, name), ())]

    def has_new_words(self, effect: Effect) -> bool:
        """Return whether a field has a text that is unknown even apart from the ids in it."""
        for field, text in self.unknown_fields(effect):
            known = self._values.get((effect.output, field), ())
            if not is_amount(text) and without_ids(text) not in map(without_ids, known):
                return True
        return False

    def is_other(self, effect: Effect, *, is_explained: bool) -> bool:
        """Return whether an effect shows another state. Its amounts may be explained by dropped or repeated steps."""
        if self._promises.may_compensate and effect.without_amounts() not in self._known_without_amounts:
            return True  # the ending of one sample is another ending for the next
        if effect.output in self._tables and self.has_new_words(effect):
            return True
        unknown = self.unknown_fields(effect)
        return bool(unknown) and all(
            self._is_flag(effect.output, field, text) or (not is_explained and self._is_code(effect, field, text))
            for field, text in unknown
        )

    def may_be_ordinals(self, rows: Sequence[Effect]) -> bool:
        """Return whether rows have new numbers only where the standard has a series of codes, such as 10, 20 and 30."""
        unknown = [(row, field, text) for row in rows for field, text in self.unknown_fields(row)]
        return bool(unknown and self._given is not None) and all(
            len(self._values.get((row.output, field), ())) > 1 and self._is_code(row, field, text)
            for row, field, text in unknown
        )

    def has_other_flag(self, effect: Effect) -> bool:
        """Return whether a field that says nothing about the samples has another value."""
        return any(self._is_flag(effect.output, field, text) for field, text in self.unknown_fields(effect))

    def is_new_combination(self, row: Effect) -> bool:
        """Return whether the standard never has these words and flags of a row together."""
        return self._state(row) not in self._known_states

    def _is_flag(self, output: str, field: str, text: str) -> bool:
        """A field says nothing about the samples if it is absent, or always the same word, 0 or 1."""
        known = self._values.get((output, field), set())
        if len(known) > 1:
            return False
        is_reset = text == "0" and all(map(_SMALL.fullmatch, known))
        return is_reset or all(usual in _BITS or not (is_amount(usual) or OPENS in usual) for usual in known)

    def _is_code(self, effect: Effect, field: str, text: str) -> bool:
        """A small number may stand for a state, unless that field follows the numbers in the samples."""
        known = self._values.get((effect.output, field), set())
        if self._given is None:
            return all(map(_SMALL.fullmatch, (*known, text)))
        if not all(map(_CODE.fullmatch, (*known, text))):
            return False
        numbers = sorted(map(int, known))
        steps = {abs(number) for number in numbers} | {higher - lower for lower, higher in combinations(numbers, 2)}
        return not any(str(step) in self._given for step in steps - {0, 1})

    def _state(self, row: Effect) -> tuple[str, frozenset[tuple[str, str]]]:
        """Return a row without its amounts, but with the fields that are only ever 0 or 1."""
        moving = {path for path in row.amounts if not self._values.get((row.output, field_of(path)), set()) <= _BITS}
        return row.output, frozenset(cell for cell in row.cells.items() if cell[0] not in moving)
