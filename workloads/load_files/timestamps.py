"""The timestamp of a record, from the field that holds it."""

import re
from datetime import UTC, datetime, timedelta

from onceproof.workloads.load_files import fields
from onceproof.workloads.load_files.fields import Field

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)
_LAST_MS = (datetime.max.replace(tzinfo=UTC) - _EPOCH) // _MILLISECOND
_NO_TIMESTAMP = -1  # Kafka's own value for a record without one
_INTEGER = re.compile(r"(-?[0-9]{1,20})(\.0+)?")
_DATE = re.compile(r"[0-9]{4}-|[0-9]{8}T")  # fromisoformat also reads some decimal numbers as times


def epoch_ms(field: Field) -> int | None:
    """Return milliseconds since 1970 from such a number, or from ISO 8601, which is UTC unless it has an offset.

    Null, empty text and -1 give None. Raises ValueError for anything else.
    """
    text = "" if field is None else fields.as_text(field).strip()
    if not text:
        return None
    found_ms = int(number[1]) if (number := _INTEGER.fullmatch(text)) else _of_iso(text)
    if found_ms == _NO_TIMESTAMP:
        return None
    if found_ms is None or not 0 <= found_ms <= _LAST_MS:
        allowed = "whole milliseconds since 1970, or ISO 8601 such as 2024-01-31T12:00:00Z, in the years 1970 to 9999"
        raise ValueError(f"timestamp {fields.shortened(text)!r}; allowed: {allowed}")
    return found_ms


def _of_iso(text: str) -> int | None:
    if not _DATE.match(text):
        return None
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        return None
    return (time.replace(tzinfo=time.tzinfo or UTC) - _EPOCH) // _MILLISECOND
