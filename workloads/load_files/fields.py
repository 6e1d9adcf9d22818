"""The content of a row, in one form for all formats.

JSON stays as the file spells it and is split only where a part is needed, so nothing is parsed and written anew:

    members(Json('{"key": "a", "value": {"n": 1.50}}'))   → (("key", "a"), ("value", Json('{"n": 1.50}')))
"""

import base64
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from onceproof.harness.base import encodings

# Numbers are only passed over: an integer of thousands of digits is JSON, but int() refuses it.
DECODER = json.JSONDecoder(parse_int=len, parse_float=len)
_PUNCTUATION = re.compile(r"[ \t\r\n,:]*")
_SURROGATE_ESCAPE = re.compile(r"(?<!\\)(?:\\\\)*\\u[dD][89a-fA-F]")
_SHOWN_MAX = 60


@dataclass(frozen=True, slots=True)
class Json:
    """One valid JSON value as it is to be sent, without white space around it."""

    text: str


Members: TypeAlias = "tuple[tuple[str, Field], ...]"
Field: TypeAlias = "str | bytes | Json | list[Field] | Members | None"


class Row(NamedTuple):
    """A JSON value or a row of a table. `where` is the file with the line or row."""

    where: str
    content: Field


def members(field: Field) -> "Members | None":
    """Return the names and values of an object, in order and with repeated names; None if it is no object."""
    if isinstance(field, Json) and field.text[0] == "{":
        parts = _parts(field.text)
        return tuple((str(name), value) for name, value in zip(parts, parts, strict=True))
    return field if isinstance(field, tuple) else None


def elements(field: Field) -> list[Field] | None:
    """Return the elements of an array; None if it is no array."""
    if isinstance(field, Json) and field.text[0] == "[":
        return list(_parts(field.text))
    return field if isinstance(field, list) else None


def _parts(text: str) -> Iterator[Field]:
    """Yield what is directly inside a valid array or object; of an object, names and values in turn."""
    at, last = 1, len(text) - 1
    while (gap := _PUNCTUATION.match(text, at)) and (start := gap.end()) < last:
        parsed, at = DECODER.raw_decode(text, start)
        yield parsed if parsed is None or isinstance(parsed, str) else Json(text[start:at])


def has_surrogate_escape(field: Field) -> bool:
    """Whether JSON spells a character as a UTF-16 surrogate."""
    return isinstance(field, Json) and _SURROGATE_ESCAPE.search(field.text) is not None


def as_bytes(field: Field, *, binary: bool = False) -> bytes | None:
    """Return a key, a value or a header's value: bytes as they are, text as UTF-8, and everything else as JSON.

    Raises ValueError for text that is not Unicode. With `binary`, the file's bytes that are not UTF-8 are kept instead.
    """
    if field is None or isinstance(field, bytes):
        return field
    text = field if isinstance(field, str) else as_json(field)
    try:
        return text.encode("utf-8", "surrogateescape" if binary else "strict")
    except UnicodeEncodeError as error:
        code = ord(text[error.start])
        if 0xDC80 <= code <= 0xDCFF:  # how Python's surrogateescape keeps a byte; JSON may also spell it
            problem = f"byte 0x{code & 0xFF:02x} is not UTF-8, or \\u{code:04x} is half of a surrogate pair"
            raise ValueError(f"{problem}; allowed: {encodings.ALLOWED}") from None
        raise ValueError(f"\\u{code:04x} is half of a surrogate pair; allowed: whole characters") from None


def as_json(field: Field) -> str:
    """Return a field as JSON. What is not JSON yet is written compactly and in ASCII, with bytes in Base64."""
    if isinstance(field, Json):
        return field.text
    if isinstance(field, tuple):
        return "{" + ",".join(f"{json.dumps(name)}:{as_json(value)}" for name, value in field) + "}"
    if isinstance(field, list):
        return "[" + ",".join(map(as_json, field)) + "]"
    return json.dumps(base64.b64encode(field).decode() if isinstance(field, bytes) else field)


def as_text(field: Field) -> str:
    """Return a field that is meant to be read and not sent, such as a timestamp."""
    if isinstance(field, bytes):
        return field.decode(errors="replace")
    return field if isinstance(field, str) else as_json(field)


def shortened(text: str) -> str:
    """Return the beginning of a text, for a message."""
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}…"
