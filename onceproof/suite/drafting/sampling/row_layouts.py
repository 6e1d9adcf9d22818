"""Decide whether the rows of JSON or of a table are records or plain values, and read them.

{"key": "c-4", "value": {"id": 7}}               a record
{"sensor": "a", "value": 20.5}                   a value
{"user": 4, "key": "theme", "value": "dark"}     either, so the user must say
"""

import base64
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from onceproof.harness.base.errors import BadInput
from onceproof.suite.drafting.sampling import envelopes, json_text
from onceproof.suite.drafting.sampling.export import Export, Exported, Reading
from onceproof.workloads.load_files import fields, json_rows
from onceproof.workloads.load_files.fields import Field, Json, Row
from onceproof.workloads.load_files.layouts import Converter, Format, Options

_CHOICE = "--sample-format values to send the whole row, or --sample-format records to send its key, value and headers"
_REQUEST_FIELDS = frozenset(("records", "keyschema", "keyschemaid", "valueschema", "valueschemaid"))


def export(rows: Sequence[Row], container: Format, reading: Reading) -> Export:
    """Return the records of rows. Raises BadInput with the row that is unclear or cannot be read."""
    layout = reading.format or _detect_layout(rows, container, reading)
    records = []
    for row in rows:
        with refusing_at(row.where):
            if layout == "values":
                records.append(_plain_value(row, container))
            else:
                records.append(envelopes.record(row, reading, is_csv=container == "csv"))
    if layout == "records" and not reading.format:
        _refuse_encoded_values(records)
    notes = []
    if layout == "values" and container == "csv" and "value" not in reading.with_schema:
        notes.append("Each row is sent as a JSON object of strings. To send numbers, save the samples as JSON.")
    return Export(records=records, format=layout, notes=notes)


@contextmanager
def refusing_at(where: str) -> Iterator[None]:
    """Turn the errors of reading one record into BadInput with its place."""
    try:
        yield
    except ValueError as error:
        raise BadInput(f"{where}: {error}") from None
    except RecursionError:
        raise BadInput(f"{where}: {json_rows.TOO_DEEP}") from None


def unbatch(row: Row) -> Iterator[Row]:
    """Yield the records in a REST proxy's request or in an API's answer, or else the row itself."""
    with refusing_at(row.where):
        outer = envelopes.of_content(row.content)
        is_request = "records" in outer and outer.keys() <= _REQUEST_FIELDS
        lists = [row.content, *(outer.get(name) for name in ("records", "results", "messages"))]
        batch = next(filter(None, map(fields.elements, lists)), [None])
        first = envelopes.of_content(batch[0])
    if not (envelopes.has_position(first) or (is_request and "value" in first and not envelopes.foreign_fields(first))):
        yield row
        return
    schemas = tuple(
        (f"{part}schemaid", "given") for part in ("key", "value") if outer.keys() & {f"{part}schema", f"{part}schemaid"}
    )
    for number, element in enumerate(batch, 1):
        content = (*(fields.members(element) or ()), *schemas) if schemas else element
        yield Row(f"{row.where}, record {number}", content)


def _detect_layout(rows: Sequence[Row], container: Format, reading: Reading) -> str:
    first = ""
    for row in rows:
        with refusing_at(row.where):
            layout = _layout_of(row.content, container, reading)
        first = first or layout
        if layout != first:
            raise BadInput(f"{row.where}: the file has both records and plain values; allowed: one kind, or {_CHOICE}")
    return first


def _layout_of(content: Field, container: Format, reading: Reading) -> str:
    envelope = envelopes.of_content(content)
    value_name = envelopes.value_name(envelope)
    has_position = envelopes.has_position(envelope)
    if not value_name and not has_position:
        return "values"
    holds_document = value_name == "value" and json_text.is_document(fields.as_text(envelope["value"]))
    if foreign := envelopes.foreign_fields(envelope):
        has_pair = value_name == "value" and bool(envelope.keys() & {"key", "headers"})
        if not (has_position or has_pair or (holds_document and container != "json")):
            return "values"
        doubt = f"it has fields of a Kafka record, but also {fields.shortened(', '.join(foreign))!r}"
    elif (
        has_position
        or "key" in envelope
        or holds_document
        or envelope.keys() >= {"headers", "value"}
        or (envelope.keys() == {"value"} and not isinstance(envelope["value"], Json))
    ):
        return "records"
    else:
        doubt = f"it has a field {value_name}, but neither a key nor an offset"
    if reading.key_field.lower().replace("_", "") in foreign:
        return "values"
    raise ValueError(f"this may be an exported record or your own value: {doubt}; allowed: {_CHOICE}")


def _plain_value(row: Row, container: Format) -> Exported:
    converter = Converter(Options(format=container, layout="values", key_field="", timestamp_field=""))
    value = converter.record(row).value
    return Exported(key=None, value=None if value == b"null" else value, where=row.where)


def _refuse_encoded_values(records: Sequence[Exported]) -> None:
    values = [record.value for record in records if record.value]
    if values and all(map(_is_base64, values)):
        raise BadInput(
            f"{records[0].where}: the values seem to be in Base64; allowed: --sample-format base64 to decode keys, "
            "values and headers, or --sample-format records to send them as they are"
        )
    if values and all(map(_is_typed_data, values)):
        raise BadInput(
            f"{records[0].where}: each value is wrapped in the fields type and data; allowed: the data alone as the "
            "value, or --sample-format records to send it with both fields"
        )


def _is_base64(value: bytes) -> bool:
    """Return whether a value is Base64 of JSON, of a registry's wire format, or of more text than chance gives."""
    try:
        data = base64.b64decode(value, validate=True)
        if data.startswith(b"\0\0") or json_text.is_document(data.decode()):
            return True
    except ValueError:
        return False
    return data.decode().isprintable() and (len(data) > 8 or value.endswith(b"="))


def _is_typed_data(value: bytes) -> bool:
    text = fields.as_text(value)
    wrapper = (
        envelopes.of_content(Json(text)) if text.startswith("{") and json_text.document_end(text) == len(text) else {}
    )
    return wrapper.keys() == {"type", "data"} and wrapper["type"] in ("JSON", "STRING", "BINARY", "Buffer")
