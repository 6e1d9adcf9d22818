"""Arrow values as fields, without loss: decimals keep their digits, and times their nanoseconds.

Structs and maps become objects, and times ISO 8601 text, with a Z if their type has a time zone.
"""

import json
import math
from collections.abc import Callable
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID

import pyarrow as pa

from onceproof.workloads.load_files import fields
from onceproof.workloads.load_files.fields import Field, Json

_EPOCH = datetime(1970, 1, 1)
_NS_PER_S = 10**9
_UNIT_NS = {"s": _NS_PER_S, "ms": 10**6, "us": 10**3, "ns": 1}


class Conversion(NamedTuple):
    """How to read a type: view the array as `view`, which has integers for times, and pass each value to `convert`."""

    view: pa.DataType
    convert: Callable[[Any], Field]

    def field(self, value: Any) -> Field:
        """Return a value of the view, which may be null. Raises ValueError or OverflowError when it has no text."""
        return None if value is None else self.convert(value)


def conversion(kind: pa.DataType) -> Conversion:
    """Return the conversion of a column's type."""
    if pa.types.is_struct(kind):
        parts = [(each, conversion(each.type)) for each in kind]
        named = [(each.name, part) for each, part in parts]
        return Conversion(
            pa.struct([each.with_type(part.view) for each, part in parts]),
            lambda value: tuple((name, part.field(value[name])) for name, part in named),
        )
    if pa.types.is_map(kind):
        keys, items = conversion(kind.key_type), conversion(kind.item_type)
        return Conversion(
            pa.map_(keys.view, items.view),
            lambda pairs: tuple((_name(keys.field(key)), items.field(item)) for key, item in pairs),
        )
    if pa.types.is_list(kind) or pa.types.is_large_list(kind) or pa.types.is_fixed_size_list(kind):
        element = conversion(kind.value_type)
        size = kind.list_size if pa.types.is_fixed_size_list(kind) else -1
        view = pa.large_list(element.view) if pa.types.is_large_list(kind) else pa.list_(element.view, size)
        return Conversion(view, lambda values: [element.field(each) for each in values])
    if pa.types.is_timestamp(kind) or pa.types.is_time(kind) or pa.types.is_duration(kind):
        return _of_time(kind)
    if pa.types.is_date32(kind):
        return Conversion(pa.int32(), lambda days: (_EPOCH + timedelta(days)).date().isoformat())
    return Conversion(kind, _scalar)


def _name(key: Field) -> str:
    """Return the key of a map as the name of an object's member."""
    return str(json.loads(fields.as_json(key))) if isinstance(key, bytes) else fields.as_text(key)


def _of_time(kind: pa.DataType) -> Conversion:
    view, unit_ns = pa.int32() if kind.bit_width == 32 else pa.int64(), _UNIT_NS[kind.unit]
    if pa.types.is_duration(kind):
        return Conversion(view, lambda ticks: _duration(ticks * unit_ns))
    if pa.types.is_time(kind):
        return Conversion(view, lambda ticks: _instant(ticks * unit_ns).partition("T")[2])
    zone = "Z" if kind.tz else ""
    return Conversion(view, lambda ticks: _instant(ticks * unit_ns) + zone)


def _instant(epoch_ns: int) -> str:
    seconds, rest_ns = divmod(epoch_ns, _NS_PER_S)
    return (_EPOCH + timedelta(seconds=seconds)).isoformat() + _fraction(rest_ns)


def _duration(lasts_ns: int) -> str:
    seconds, rest_ns = divmod(abs(lasts_ns), _NS_PER_S)
    return f"{'-' if lasts_ns < 0 else ''}PT{seconds}{_fraction(rest_ns)}S"


def _fraction(rest_ns: int) -> str:
    """Return the fraction of a second with 0, 3, 6 or 9 digits, as Java's Instant does."""
    return f".{rest_ns:09}".removesuffix("000").removesuffix("000") if rest_ns else ""


def _scalar(value: Any) -> Field:
    if isinstance(value, str | bytes):
        return value
    if isinstance(value, Decimal):
        return Json(f"{value:f}")
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)  # JSON has no such numbers; Spark writes "NaN" and "Infinity", too
    if isinstance(value, int | float):
        return Json(json.dumps(value))
    if isinstance(value, UUID):
        return str(value)
    raise ValueError(f"a value of type {type(value).__name__}; allowed: the standard types of Parquet")
