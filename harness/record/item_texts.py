"""Rows and records as JSON, in the form in which a run stores them and a query reads them.

    {"id": UUID(…), "price": Decimal("1.50"), "blob": b"A-1"}      {"id":"fcc9…","price":1.50,"blob":"A-1"}

A number keeps all of its digits. Bytes, times and any other object become the text by which they are compared.
"""

import json
import re
import secrets
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, time
from decimal import Decimal
from itertools import islice
from typing import Any

_UUID_BYTES = 16
_AT_ONCE = 2_000
_DECODER = json.JSONDecoder(parse_float=Decimal)
_SURROGATE = re.compile("[\ud800-\udfff]")
_MARK = secrets.token_hex(6)  # no content has it


def text_of_bytes(data: bytes) -> str:
    """Return bytes so that the ids in them can be found."""
    if len(data) == _UUID_BYTES and not data.isascii() and not re.search(rb"\d{9}", data):  # some UUIDs are UTF-8
        return data.hex()
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.decode("latin-1")


def text_of_object(value: object) -> str:
    """Return the text of a value for which JSON has no type."""
    if isinstance(value, bytes):
        return text_of_bytes(value)
    return value.isoformat() if isinstance(value, date | time) else str(value)


def _substitute(value: object) -> object:
    """The json module cannot write a Decimal as a number, so it gets marks by which its quotes are removed."""
    if isinstance(value, Decimal):
        return f"<{_MARK}{value if not value.is_nan() else 'NaN'}{_MARK}>"
    return dict(value) if isinstance(value, Mapping) else text_of_object(value)


def _with_plain_names(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {str(name): _with_plain_names(member) for name, member in value.items()}
    return list(map(_with_plain_names, value)) if isinstance(value, list | tuple) else value


_ENCODER = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":"), default=_substitute)


def dumps(value: object) -> str:
    """Return a value as JSON on one line."""
    try:
        text = _ENCODER.encode(value)
    except TypeError:  # the name of a member is no text
        text = _ENCODER.encode(_with_plain_names(value))
    text = text.replace(f'"<{_MARK}', "").replace(f'{_MARK}>"', "")
    return text if text.isascii() else _SURROGATE.sub(lambda found: f"\\u{ord(found[0]):04x}", text)


def loads(text: str) -> Any:
    """Return the value of such a text. Raises ValueError."""
    return _DECODER.decode(text)


def loads_item(text: str) -> Mapping[str, Any]:
    """Return a row or a record. Raises ValueError."""
    item = loads(text)
    if not isinstance(item, dict):
        raise ValueError("a row or a record is no JSON object")
    return item


def each_text(items: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield the JSON of each item."""
    if isinstance(items, ItemTexts):
        yield from items.texts()
        return
    remaining = iter(items)
    while some := list(islice(remaining, _AT_ONCE)):
        # One call for many items takes a third of the time.
        separated: list[object] = [_MARK] * (2 * len(some) - 1)
        separated[::2] = some
        yield from dumps(separated)[1:-1].split(f',"{_MARK}",')


class ItemTexts(Sequence[Mapping[str, Any]]):
    """Items without secrets that are kept as JSON, and are parsed whenever they are used."""

    def __init__(self, texts: Sequence[str]) -> None:
        self._texts = texts

    def texts(self) -> Sequence[str]:
        """Return the JSON of each."""
        return self._texts

    def __len__(self) -> int:
        return len(self._texts)

    def __iter__(self) -> Iterator[Mapping[str, Any]]:
        return map(loads_item, self._texts)

    def __getitem__(self, index: Any) -> Any:
        return ItemTexts(self._texts[index]) if isinstance(index, slice) else loads(self._texts[index])

    def __eq__(self, other: object) -> bool:
        if isinstance(other, ItemTexts):
            return self._texts == other._texts
        return isinstance(other, Sequence) and len(self) == len(other) and list(self) == list(other)

    __hash__ = None  # type: ignore[assignment]
