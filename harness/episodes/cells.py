"""Flatten a row or a record into the masked text of each field that is not waived."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from functools import lru_cache
from typing import Any

from onceproof.harness.episodes.effect import GENERATED_ID, SHARED, TIME, field_of
from onceproof.harness.episodes.fields import json_in_base64, nested_json
from onceproof.harness.episodes.masking import Masking, Traces
from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.pipelines.numbering import NUMBER
from onceproof.harness.record import item_texts
from onceproof.harness.record.item_texts import text_of_bytes, text_of_object
from onceproof.harness.record.written import Written

_CONSTANTS = {None: "null", True: "true", False: "false"}
_OUR_HEADER = f".{NUMBER}"  # a program may store the headers of an input
_DIGITS_OF_A_DOUBLE = 12
_PLACES_MIN = 6
_KEPT_BY_JSON = (str, int, type(None))
_PLAIN_DIGITS_MAX = 60


@dataclass(slots=True)
class Item:
    """A row or a record. `key` is its key as it was written, and `ids` has each generated id with its field.

    `position` is its place among all items of a look.
    """

    key: str
    cells: Mapping[str, str]
    episodes: frozenset[int]
    ids: tuple[tuple[str, str], ...]
    place: tuple[int, int] | None = None
    position: int = 0

    @property
    def owner(self) -> int:
        """Its only episode, or `SHARED`."""
        return next(iter(self.episodes)) if len(self.episodes) == 1 else SHARED

    def hide_id(self, path: str, generated: str) -> None:
        """Take a field for a generated id."""
        self.cells = _shared_cells(tuple({**self.cells, path: GENERATED_ID}.items()))
        self.ids += ((field_of(path), generated),)


@lru_cache(maxsize=20_000)  # memory: the copies have few different contents
def _shared_cells(cells: Iterable[tuple[str, str]]) -> Mapping[str, str]:
    return dict(cells)


_shared_episodes = lru_cache(maxsize=1_000)(frozenset[int])


@dataclass(slots=True)
class _Parts:
    """What has been read of an item so far."""

    cells: dict[str, str] = field(default_factory=dict)
    ids: list[tuple[str, str]] = field(default_factory=list)


class Flattener:
    """Makes the items of one output."""

    def __init__(self, output: str, masking: Masking, waivers: Collection[str]) -> None:
        self._masking = masking
        # The rows of a waived table still show whether the program has kept something of an episode.
        of_fields = () if is_waived(waivers, output) else waivers
        self._is_waived = lru_cache(maxsize=10_000)(lambda path: is_waived(of_fields, output, field_of(path)))

    def item(self, content: Mapping[str, Any], key_fields: Collection[str]) -> Item:
        """Return the item of a row or a record."""
        parts = _Parts()
        traces = Traces()
        for name, value in content.items():
            self._add(parts, name, value, traces)
        return Item(
            key=_key([content.get(name) for name in key_fields]),
            cells=_shared_cells(tuple(parts.cells.items())),
            episodes=_shared_episodes(tuple(traces.episodes)),
            ids=tuple(parts.ids),
        )

    def _add(self, parts: _Parts, path: str, value: Any, traces: Traces) -> None:
        if self._is_waived(path) or path.endswith(_OUR_HEADER):
            return
        if isinstance(value, bytes):
            value = text_of_bytes(value)
        elif isinstance(value, tuple):
            value = list(value)
        if isinstance(value, str):
            value = nested_json(value) or json_in_base64(value) or value
        if isinstance(value, dict | list) and self._is_time_in_parts(value):
            parts.cells[path] = TIME
        elif value and isinstance(value, dict):
            for name, member in value.items():
                self._add(parts, f"{path}.{self._masking.mask(str(name), Traces(traces.episodes))}", member, traces)
        elif value and isinstance(value, list):
            for index, member in enumerate(value):
                self._add(parts, f"{path}[{index}]", member, traces)
        else:
            text = self._masking.mask(_text(value), traces)
            while path in parts.cells:  # two names were masked alike
                path += "[0]"
            parts.cells[path] = text
            while traces.ids:
                parts.ids.append((field_of(path), traces.ids.pop()))

    def _is_time_in_parts(self, value: dict[str, Any] | list[Any]) -> bool:
        """Return whether it is the time of the run as Jackson or Protobuf write it: [2027, 1, 2, …], or two numbers."""
        if isinstance(value, dict):
            text = text_of_object(value.get("seconds", "")) if value.keys() <= {"seconds", "nanos"} else ""
        elif 3 <= len(value) <= 7 and all(type(part) is int for part in value):
            text = "{:04}-{:02}-{:02}".format(*value)
        else:
            return False
        return self._masking.mask(text, Traces()) == TIME


def binary_columns(output: Written) -> list[str]:
    """Return the columns of the type `bytea`, whose hexadecimal form would hide the ids in them."""
    return [column for column, of_type in output.types.items() if of_type == "bytea"]


def with_bytes(row: Mapping[str, Any], binary: Collection[str]) -> Mapping[str, Any]:
    """Return a row with the bytes of such columns."""
    encoded = [column for column in binary if str(row.get(column)).startswith("\\x")]
    return {**row, **{column: bytes.fromhex(row[column][2:]) for column in encoded}} if encoded else row


def _key(values: list[Any]) -> str:
    """Return a text that is the same before and after the item is stored."""
    is_plain = all(type(value) in _KEPT_BY_JSON for value in values)  # speed
    return repr(values if is_plain else item_texts.loads(item_texts.dumps(values)))


def _text(value: Any) -> str:
    if isinstance(value, str):
        return value
    if value is None or isinstance(value, bool):
        return _CONSTANTS[value]
    if not isinstance(value, float | Decimal):
        return text_of_object(value)
    number = Decimal(str(value))
    if abs(number.adjusted()) >= _PLAIN_DIGITS_MAX:
        return str(number)
    digits = f"{_without_noise(number):f}"
    return digits.rstrip("0").rstrip(".") if "." in digits else digits


def _without_noise(number: Decimal) -> Decimal:
    """Round a double that uses all of its digits, since their last ones depend on the order of additions.

    Any other number stays exact, and so do the first six decimal places.
    """
    is_double = number.is_finite() and Decimal(repr(float(number))) == number
    if not is_double or len(number.normalize().as_tuple().digits) <= _DIGITS_OF_A_DOUBLE or number == int(number):
        return number
    return round(number, compared_places(number)) + 0  # without the sign of a zero


def compared_places(double: Decimal) -> int:
    """Return how many decimal places of a double are compared."""
    return max(_PLACES_MIN, _DIGITS_OF_A_DOUBLE - 1 - max(0, double.adjusted()))
