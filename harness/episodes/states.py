"""Tell a state that the standard never has, such as `sent=0` or `status=CANCELLED`, from a wrong amount.

Only the values of a field decide that, and never its name.
"""

import re
from collections.abc import Collection, Sequence
from itertools import combinations
from typing import NamedTuple

from onceproof.harness.episodes import amounts
from onceproof.harness.episodes.effect import OPENS, Effect, field_of, is_amount, without_ids
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

_SMALL = re.compile(r"-?[0-9]{1,3}")
_TINY = re.compile(r"-?[0-9]{1,2}")
_BITS = {"0", "1"}


class _Field(NamedTuple):
    """A field with this `text`, in which the standard has the `known` ones."""

    output: str
    text: str
    known: set[str]


class States:
    """The states of a standard. `tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._values = standard.values
        self._given = standard.given_numbers
        self._promises = promises
        self._tables = tables
        self._outputs = standard.outputs
        self._known_states = set(map(self._state, standard.known))
        self._known_without_amounts = amounts.without_amounts(standard.known)

    def is_other(self, effect: Effect, *, is_explained: bool, is_additional: bool) -> bool:
        """Return whether an effect shows another state.

        Its amounts may be explained by dropped or repeated steps. It `is_additional` if it replaces no other effect.
        """
        if self._promises.may_compensate and effect.without_amounts() not in self._known_without_amounts:
            return True  # the ending of one sample is another ending for the next
        if (is_additional or effect.output in self._tables) and self._has_new_words(effect):
            return True
        fields = self._unknown_fields(effect)
        others = [field for field in fields if not self._is_flag(field)]
        return bool(fields) and (not others or (not is_explained and all(map(self._is_code, others))))

    def may_be_codes(self, effects: Sequence[Effect], *, is_explained: bool) -> bool:
        """Return whether the new numbers of some effects may all stand for states, as 10, 20 and 30 may.

        They may not if they follow the numbers in the samples, and dropped or repeated steps explain them too.
        """
        fields = [field for effect in effects for field in self._unknown_fields(effect)]
        return bool(fields) and all(map(self._is_code if is_explained else self._is_small, fields))

    def has_new_text(self, effect: Effect) -> bool:
        """Return whether a field has something unknown that is no number."""
        return not all(is_amount(field.text) for field in self._unknown_fields(effect))

    def has_other_flag(self, effect: Effect) -> bool:
        """Return whether a field that says nothing about the samples has another value."""
        return any(map(self._is_flag, self._unknown_fields(effect)))

    def is_new_combination(self, row: Effect) -> bool:
        """Return whether the standard never has these words and flags of a row together."""
        return self._state(row) not in self._known_states

    def _unknown_fields(self, effect: Effect) -> list[_Field]:
        fields = (
            _Field(effect.output, text, self._values.get((effect.output, field_of(path)), set()))
            for path, text in effect.cells.items()
        )
        return [field for field in fields if field.text not in field.known]

    def _has_new_words(self, effect: Effect) -> bool:
        """Return whether a field has a text that is unknown even apart from the ids in it."""
        return any(
            not is_amount(field.text) and without_ids(field.text) not in map(without_ids, field.known)
            for field in self._unknown_fields(effect)
        )

    def _is_flag(self, field: _Field) -> bool:
        """A field says nothing about the samples if it is absent, or always the same word, 0 or 1.

        A 1 may count attempts. But if its table is all that the samples write, it may be their result.
        """
        is_word = not any(is_amount(usual) or OPENS in usual for usual in field.known)
        is_sole_table = self._outputs == {field.output} and field.output in self._tables
        is_bit = field.known <= ({"0"} if is_sole_table else _BITS)
        is_reset = field.text == "0" and all(map(_TINY.fullmatch, field.known))
        return len(field.known) <= 1 and (is_word or is_bit or is_reset)

    def _is_small(self, field: _Field) -> bool:
        """A small number may stand for a state. A standard of version 1 keeps the limit of its release."""
        pattern = _TINY if self._given is None else _SMALL
        return all(map(pattern.fullmatch, (*field.known, field.text)))

    def _is_code(self, field: _Field) -> bool:
        """Return whether a small number does not follow those in the samples. One equal digit may be chance."""
        if not self._is_small(field):
            return False
        numbers = sorted(map(int, field.known))
        steps = {abs(number) for number in numbers} | {higher - lower for lower, higher in combinations(numbers, 2)}
        in_samples = set(map(str, steps - {0, 1})).intersection(self._given or ())
        return sum(map(len, in_samples)) <= 1

    def _state(self, row: Effect) -> tuple[str, frozenset[tuple[str, str]]]:
        """Return a row without its amounts, but with the fields that are only ever 0 or 1."""
        moving = {path for path in row.amounts if not self._values.get((row.output, field_of(path)), set()) <= _BITS}
        return row.output, frozenset(cell for cell in row.cells.items() if cell[0] not in moving)
