"""Flatten a row or a record into the masked text of each field that is not waived."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from functools import lru_cache
from typing import Any

from onceproof.harness.episodes.effect import SHARED, TIME, field_of
from onceproof.harness.episodes.fields import nested_json
from onceproof.harness.episodes.masking import Masking, Traces
from onceproof.harness.model.applications.effects import is_waived

_CONSTANTS = {None: "null", True: "true", False: "false"}
_UUID_BYTES = 16
_PLAIN_DIGITS_MAX = 60


@dataclass(slots=True)
class Item:
    """A row or a record. `key` is its key as it was written, and `ids` has each generated id with its field."""

    key: str
    place: tuple[int, int] | None = None
    cells: dict[str, str] = field(default_factory=dict)
    episodes: set[int] = field(default_factory=set)
    ids: list[tuple[str, str]] = field(default_factory=list)

    @property
    def owner(self) -> int:
        """Its only episode, or `SHARED`."""
        return next(iter(self.episodes)) if len(self.episodes) == 1 else SHARED


class Flattener:
    """Makes the items of one output."""

    def __init__(self, output: str, masking: Masking, waivers: Collection[str]) -> None:
        self._masking = masking
        # The rows of a waived table still show whether the program has kept something of an episode.
        of_fields = () if is_waived(waivers, output) else waivers
        self._is_waived = lru_cache(maxsize=10_000)(lambda path: is_waived(of_fields, output, field_of(path)))

    def item(self, content: Mapping[str, Any], key_fields: Collection[str]) -> Item:
        """Return the item of a row or a record."""
        item = Item(key=repr([content.get(name) for name in key_fields]))
        traces = Traces(item.episodes)
        for name, value in content.items():
            self._add(item, name, value, traces)
        return item

    def _add(self, item: Item, path: str, value: Any, traces: Traces) -> None:
        if self._is_waived(path):
            return
        if isinstance(value, bytes):
            value = _text_of_bytes(value)
        if isinstance(value, str):
            value = nested_json(value) or value
        if isinstance(value, dict | list) and self._is_time_in_parts(value):
            item.cells[path] = TIME
        elif value and isinstance(value, dict):
            for name, member in value.items():
                self._add(item, f"{path}.{self._masking.mask(str(name), Traces(item.episodes))}", member, traces)
        elif value and isinstance(value, list):
            for index, member in enumerate(value):
                self._add(item, f"{path}[{index}]", member, traces)
        else:
            text = self._masking.mask(_text(value), traces)
            while path in item.cells:  # two names were masked alike
                path += "[0]"
            item.cells[path] = text
            while traces.ids:
                item.ids.append((field_of(path), traces.ids.pop()))

    def _is_time_in_parts(self, value: dict[str, Any] | list[Any]) -> bool:
        """Return whether it is the time of the run as Jackson or Protobuf write it: [2027, 1, 2, …], or two numbers."""
        if isinstance(value, dict):
            text = str(value.get("seconds", "")) if value.keys() <= {"seconds", "nanos"} else ""
        elif 3 <= len(value) <= 7 and all(type(part) is int for part in value):
            text = "{:04}-{:02}-{:02}".format(*value)
        else:
            return False
        return self._masking.mask(text, Traces()) == TIME


def _text(value: Any) -> str:
    if isinstance(value, str):
        return value
    if value is None or isinstance(value, bool):
        return _CONSTANTS[value]
    if isinstance(value, float | Decimal) and abs((number := Decimal(str(value))).adjusted()) < _PLAIN_DIGITS_MAX:
        digits = f"{number:f}"
        return digits.rstrip("0").rstrip(".") if "." in digits else digits
    return str(value)


def _text_of_bytes(data: bytes) -> str:
    """Return bytes so that the ids in them can be found."""
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.hex() if len(data) == _UUID_BYTES else data.decode("latin-1")
