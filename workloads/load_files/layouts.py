"""Rows as records: each row is either an envelope around a value, or the value itself.

With the layout `auto`, CSV and Parquet have envelopes if they have a column `value`. JSON has envelopes if its first
object has `key` and `value`, or has `value` or `payload` and no field that an export of records would lack. So
`{"sensor": "a", "value": 1}` is a plain value.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from onceproof.workloads.load_files import fields, headers, timestamps
from onceproof.workloads.load_files.fields import Field, Json, Row
from onceproof.workloads.load_files.record import FileRecord

Layout = Literal["auto", "records", "values"]
Format = Literal["json", "csv", "parquet"]

_PAIR = frozenset(("key", "value"))  # with both, an object is a record whatever else it has
_VALUES = frozenset(("value", "payload"))
_KCAT_SCHEMAS = ("key_schema_id", "value_schema_id")
_KCAT_ERRORS = ("key_error", "payload_error")
_ORIGIN = ("topic", "partition", "offset", "broker", "tstype", "timestampType", "timestamp_type")
_ENVELOPE = frozenset(("key", "headers", "timestamp", "ts", *_ORIGIN, *_KCAT_SCHEMAS, *_KCAT_ERRORS))


@dataclass(frozen=True, kw_only=True)
class Options:
    """The arguments of `records`, and the format of the file."""

    format: Format
    layout: Layout
    key_field: str
    timestamp_field: str


class Converter:
    """Turns the rows of one file into records. With the layout `auto`, the first row decides for all."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._enveloped = None if options.layout == "auto" else options.layout == "records"

    def record(self, row: Row) -> FileRecord:
        """Return the record of the next row. Raises ValueError with what is wrong, but not where."""
        named = self._named(row.content)
        if self._options.layout == "auto":
            self._detect(named)
        return self._of_envelope(row, named) if self._enveloped else self._of_value(row)

    def _named(self, content: Field) -> dict[str, Field]:
        """Return the fields of a row that may be an envelope."""
        if self._options.layout == "values":
            return {}
        members = fields.members(content) or ()
        if self._options.format == "csv":  # spreadsheets have Key and Value
            return {name.lower(): value for name, value in members} | dict(members)
        return dict(members)

    def _detect(self, named: Mapping[str, Field]) -> None:
        if self._options.format == "json" and named.keys() >= _PAIR:
            others, enveloped = [], True
        elif self._options.format == "json":
            others = sorted(named.keys() - _ENVELOPE - _VALUES)
            enveloped = len(named.keys() & _VALUES) == 1 and not others
        else:
            others, enveloped = [], "value" in named
        if self._enveloped is None:
            self._enveloped = enveloped
        elif enveloped and not self._enveloped:
            raise ValueError(
                "this is a record with a `value` or `payload` field, but the file began with a plain value; allowed: "
                'one layout in a file, or layout = "values" to send each as it is'
            )
        elif self._enveloped and others and named.keys() & _VALUES:
            raise ValueError(
                f"field {fields.shortened(others[0])!r} is not part of a record, but the file began with a record; "
                'allowed: layout = "records" to ignore other fields, or layout = "values" to send each as it is'
            )

    def _of_envelope(self, row: Row, named: Mapping[str, Field]) -> FileRecord:
        if self._options.key_field or self._options.timestamp_field:
            raise ValueError(
                "key_field and timestamp_field are for plain values, but this is read as a record with a value; "
                'allowed: neither of them, or layout = "values"'
            )
        values = named.keys() & _VALUES
        if not values or (len(values) > 1 and self._options.format == "json" and "key" not in named):
            found = "both value and payload" if values else "no value"
            raise ValueError(f"{found}; allowed: a record with a field value, or kcat's payload")
        for name in _KCAT_ERRORS:
            if name in named:
                raise ValueError(f"kcat has written {name} and left the content out; allowed: an export without -s")
        # kcat copies the bytes of binary data into its strings, and never writes a surrogate.
        binary = "payload" in named and "offset" in named and not fields.has_surrogate_escape(row.content)
        return FileRecord(
            key=self._key(named.get("key"), binary=binary),
            value=fields.as_bytes(named["value" if "value" in named else "payload"], binary=binary),
            headers=headers.parsed(named.get("headers"), binary=binary),
            timestamp_ms=timestamps.epoch_ms(named.get("timestamp", named.get("ts"))),
            where=row.where,
        )

    def _of_value(self, row: Row) -> FileRecord:
        key_field, timestamp_field = self._options.key_field, self._options.timestamp_field
        return FileRecord(
            key=self._key(nested_field(row.content, key_field, "key_field")) if key_field else None,
            value=fields.as_bytes(_csv_object(row.content) if self._options.format == "csv" else row.content),
            timestamp_ms=(
                timestamps.epoch_ms(nested_field(row.content, timestamp_field, "timestamp_field"))
                if timestamp_field
                else None
            ),
            where=row.where,
        )

    def _key(self, field: Field, *, binary: bool = False) -> bytes | None:
        """Return a key. CSV has no null, so that an empty field is no key there."""
        return None if field == "" and self._options.format == "csv" else fields.as_bytes(field, binary=binary)


def _csv_object(content: Field) -> Json:
    """Return a row of text fields as JSON, with its characters as they are."""
    named = dict(fields.members(content) or ())
    if "" in named:
        raise ValueError("a field in a column without a name; allowed: a header row with a name for each column")
    return Json(json.dumps(named, separators=(",", ":"), ensure_ascii=False))


def nested_field(content: Field, path: str, option: str) -> Field:
    """Return the field at a dotted path. A name may have dots in it, and its case may differ if only one fits."""
    rest = path
    while True:
        named = dict(fields.members(content) or ())
        if rest in named:
            return named[rest]
        name = max((each for each in named if rest.startswith(f"{each}.")), key=len, default=None)
        alike = [each for each in named if f"{rest}.".lower().startswith(f"{each}.".lower())]
        if name is None and len(alike) == 1:
            [name] = alike
            if len(name) == len(rest):
                return named[name]
        if name is None:
            allowed = fields.shortened(", ".join(named)) or "a field of an object"
            raise ValueError(f"{option} {path!r}: no field {rest!r}; allowed: {allowed}")
        content, rest = named[name], rest[len(name) + 1 :]
