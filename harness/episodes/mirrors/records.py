"""Read a record as the change of a row.

{"id": 7, "name": "Ann"}                                a plain row, which `__deleted` may mark as gone
{"op": "u", "before": null, "after": {"id": 7, …}}      Debezium's envelope
{"schema": {…}, "payload": …}                           either, from Connect's JSON converter
null                                                    a tombstone
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

Row = Mapping[str, Any]
_WRITES = ("c", "r", "u")
_DELETED = "__deleted"


class NoChange(Exception):
    """A record is no change of one row. The message says what it is."""


@dataclass(frozen=True, kw_only=True)
class RowChange:
    """`after` is None for a delete, and `before` is what the record says of the earlier row.

    One that `may_be_delete` is a plain row that could mark a delete in a way of its own.
    """

    after: Row | None
    before: Row | None = None
    may_be_delete: bool = False


def without_schema(content: Any) -> Any:
    """Return a key or a value without the wrapping of Connect's JSON converter."""
    return content["payload"] if isinstance(content, dict) and content.keys() == {"schema", "payload"} else content


def is_envelope(value: Any) -> bool:
    """Return whether a value without its schema is a change event as Debezium writes it."""
    if not (isinstance(value, dict) and isinstance(value.get("op"), str)):
        return False
    return any(isinstance(value.get(part), dict) for part in ("before", "after", "source"))


def read(value: Any, columns: Collection[str]) -> RowChange:
    """Return the change that a value stands for, in a table with these columns. Raises NoChange."""
    value = without_schema(value)
    if value is None:
        return RowChange(after=None)
    if not isinstance(value, dict):
        raise NoChange("has a value without fields")
    if is_envelope(value) and not value.keys() <= set(columns):
        return _of_envelope(value)
    if value.get(_DELETED) in (True, "true"):
        return RowChange(after=None, before=value)
    return RowChange(after=value, may_be_delete=value.keys() - {_DELETED} != set(columns))


def _of_envelope(envelope: Row) -> RowChange:
    before = envelope["before"] if isinstance(envelope.get("before"), dict) else None
    if envelope["op"] == "d":
        return RowChange(after=None, before=before)
    if envelope["op"] in _WRITES and isinstance(envelope.get("after"), dict):
        return RowChange(after=envelope["after"], before=before)
    raise NoChange(f"has the operation {envelope['op']!r:.20}, and no row")
