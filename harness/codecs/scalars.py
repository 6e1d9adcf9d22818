"""Check single values against a type, for all formats.

With `text`, a value comes from a load file, where a string may stand for a number, a boolean, or nested JSON.
"""

import json
import math
import re
import reprlib
import struct
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from numbers import Integral, Real
from typing import Any

_NUMBER = re.compile(r"[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)(e[+-]?[0-9]{1,4})?", re.IGNORECASE)
_NOT_FINITE = re.compile(r"nan|[+-]?inf(inity)?", re.IGNORECASE)
_NANOSECONDS = re.compile(r"[.,][0-9]{6}([0-9]{1,3})")
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class FieldError(ValueError):
    """A value does not fit its type. Each enclosing record, array or map adds its step to the path."""

    def __init__(self, problem: str, path: str = "") -> None:
        super().__init__(problem, path)
        self.problem = problem
        self.path = path

    def inside(self, step: str) -> "FieldError":
        """Return the error as seen one level higher; a step is `.name` or `[index]`."""
        return FieldError(self.problem, step + self.path)

    def __str__(self) -> str:
        line = f"field {self.path.removeprefix('.')}: {self.problem}" if self.path else self.problem
        return "".join(each if each.isprintable() else repr(each)[1:-1] for each in line)


def mismatch(value: object, expected: str) -> FieldError:
    """Return the error for a value of the wrong type or range."""
    shown = "null" if value is None else str(value)[:40] if isinstance(value, Decimal) else reprlib.repr(value)
    return FieldError(f"expected {expected}, got {shown}")


def unknown_field(name: object, owner: str, known: Sequence[str]) -> FieldError:
    """Return the error for a field that the schema lacks."""
    return FieldError(f"not a field of {owner}; allowed: {', '.join(known) or 'none'}", f".{name}")


def number(value: object, text: bool) -> Decimal | None:
    """Return a finite number exactly, or None if the value is not one. A float counts as its shortest spelling."""
    if isinstance(value, str):
        return Decimal(value.strip()) if text and _NUMBER.fullmatch(value.strip()) else None
    if isinstance(value, bool) or not isinstance(value, Decimal | Real):
        return None
    exact = Decimal(int(value)) if isinstance(value, Integral) else Decimal(str(value))
    return exact if exact.is_finite() else None


def integer(value: object, bits: int, text: bool, *, signed: bool = True) -> int:
    """Return an integer that fits into `bits` bits."""
    low, high = (-(1 << bits - 1), (1 << bits - 1) - 1) if signed else (0, (1 << bits) - 1)
    exact = value if type(value) is int else number(value, text)
    if exact is None or not low <= exact <= high or exact != int(exact):
        raise mismatch(value, f"an integer from {low} to {high}")
    return int(exact)


def real(value: object, bits: int, text: bool) -> float:
    """Return a floating-point number that does not overflow 32 or 64 bits. NaN and the infinities are allowed."""
    if text and isinstance(value, str) and _NOT_FINITE.fullmatch(value.strip()):
        return float(value)
    if isinstance(value, float) and (bits == 64 or not math.isfinite(value)):
        return value
    exact = number(value, text)
    if exact is None:
        raise mismatch(value, "a number")
    result = float(exact)
    try:
        if math.isfinite(struct.unpack(">f", struct.pack(">f", result))[0] if bits == 32 else result):
            return result
    except OverflowError:
        pass
    raise mismatch(value, f"a number in the range of {bits}-bit floating point")


def boolean(value: object, text: bool) -> bool:
    """Return a boolean."""
    if isinstance(value, bool):
        return value
    if text and isinstance(value, str) and value.lower() in ("true", "false"):
        return value.lower() == "true"
    raise mismatch(value, "true or false")


def string(value: object) -> str:
    """Return a string that can be written as UTF-8."""
    if not isinstance(value, str):
        raise mismatch(value, "a string")
    try:
        value.encode()
    except UnicodeEncodeError:
        raise mismatch(value, "a string without unpaired surrogates") from None
    return value


def epoch_ns(value: object, *, local: bool = False) -> int:
    """Return the nanoseconds since 1970 of a datetime or an ISO 8601 string. Without an offset, it is in UTC.

    With `local`, the time on the wall clock counts and the offset is ignored.
    """
    nanoseconds = 0
    if isinstance(value, str):
        if found := _NANOSECONDS.search(value):
            nanoseconds = int(found[1].ljust(3, "0"))
        try:
            value = datetime.fromisoformat(value)
        except ValueError:
            raise mismatch(value, "a timestamp such as 2024-05-01T12:00:00Z") from None
    if not isinstance(value, datetime):
        raise mismatch(value, "a timestamp")
    if local or value.tzinfo is None:
        value = value.replace(tzinfo=UTC)
    return (value - _EPOCH) // timedelta(microseconds=1) * 1000 + nanoseconds


def mapping(value: object, text: bool) -> Mapping[Any, object]:
    """Return the fields of a record or the entries of a map."""
    value = _nested(value, "{") if text else value
    if not isinstance(value, Mapping):
        raise mismatch(value, "an object")
    return value


def sequence(value: object, text: bool) -> Sequence[object]:
    """Return the elements of an array."""
    value = _nested(value, "[") if text else value
    if not isinstance(value, list | tuple):
        raise mismatch(value, "an array")
    return value


def _nested(value: object, opening: str) -> object:
    if not (isinstance(value, str) and value.lstrip().startswith(opening)):
        return value
    try:
        return json.loads(value, parse_float=Decimal)
    except ValueError as error:
        raise FieldError(f"invalid JSON: {error}") from None
