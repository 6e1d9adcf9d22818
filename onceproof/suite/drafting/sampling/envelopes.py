"""The envelopes that tools put around a record. The case of a field's name and its underscores do not matter.

| tool | what is particular |
|---|---|
| kcat -J | `payload` and `ts`; its strings have the bytes of binary data |
| rpk, AKHQ | a null key or value is left out; AKHQ sets `truncated` |
| Kafka UI | `Value`, in older releases `Content` |
| Redpanda Console | `partitionID`; each part is `{"payload": …, "encoding": …}`; its CSV has `;` for each `,` |
| Control Center | a header has `stringValue` |
"""

import base64
import re
from collections.abc import Mapping

from onceproof.suite.drafting.sampling import json_text
from onceproof.suite.drafting.sampling.export import Exported, Reading
from onceproof.workloads.load_files import fields, headers, timestamps
from onceproof.workloads.load_files.fields import Field, Json, Row

Envelope = Mapping[str, Field]

_VALUE_NAMES = ("value", "payload", "content", "message")
_TOOL_FIELD = re.compile(
    r"key|headers|topic|partition(id)?|offset|(ts|timestamp)(type)?|broker|leaderepoch|compression|istransactional"
    r"|exceptions|truncated|exceededfields|confluentindex|schemaregistrytype"
    r"|(key|value|payload|headers)(size|schemaid|subject|serde|format|error|deserializeproperties)"
)
_TEXT_ENCODINGS = ("", "none", "null", "text", "json", "xml")
_UNSET = ("null", "", "false", "0", "[]", "{}")


def of_content(content: Field) -> dict[str, Field]:
    """Return the fields of an object by their names in lower case, without underscores; none for anything else."""
    return {name.lower().replace("_", ""): value for name, value in fields.members(content) or ()}


def has_position(envelope: Envelope) -> bool:
    """Return whether an object has a partition and an offset."""
    return "offset" in envelope and ("partition" in envelope or "partitionid" in envelope)


def value_name(envelope: Envelope) -> str:
    """Return the name of the field that would hold the value; empty if there is none."""
    names = _VALUE_NAMES if has_position(envelope) else _VALUE_NAMES[:2]
    return next((name for name in names if name in envelope), "")


def foreign_fields(envelope: Envelope) -> list[str]:
    """Return the names of the fields that no known tool writes."""
    value = value_name(envelope)
    return [name for name in envelope if name != value and not _TOOL_FIELD.fullmatch(name)]


def record(row: Row, reading: Reading, *, is_csv: bool) -> Exported:
    """Return the record in an envelope. Raises ValueError if the tool has not exported it as it was."""
    envelope = of_content(row.content)
    if is_csv:  # it has no null
        envelope = {name: None if cell in ("", "null") else cell for name, cell in envelope.items()}
    _refuse_incomplete(envelope, is_csv=is_csv)
    parts = {"key": envelope.get("key"), "value": envelope.get(value_name(envelope))}
    for part, content in parts.items():
        encoding = "a registry's schema" if _is_set(envelope.get(f"{part}schemaid")) else ""
        if "partitionid" in envelope:
            parts[part], encoding = _unwrap_payload(content)
        if parts[part] is not None and encoding not in _TEXT_ENCODINGS:
            _require_schema(part, encoding, reading)
    is_binary = not fields.has_surrogate_escape(row.content)
    pairs = headers.parsed(_plain_headers(envelope), binary=is_binary)
    topic = envelope.get("topic")
    offset = fields.as_text(envelope.get("offset")).strip()
    return Exported(
        key=_decode(fields.as_bytes(parts["key"], binary=is_binary), reading),
        value=_decode(fields.as_bytes(parts["value"], binary=is_binary), reading),
        headers=[(name, _decode(value, reading)) for name, value in pairs],
        timestamp_ms=_timestamp_ms(envelope),
        topic=topic if isinstance(topic, str) else "",
        partition=fields.as_text(envelope.get("partition", envelope.get("partitionid"))),
        offset=int(offset) if has_position(envelope) and offset.isdecimal() else None,
        where=row.where,
    )


def _is_set(field: Field) -> bool:
    return fields.as_text(field).lower() not in _UNSET


def _refuse_incomplete(envelope: Envelope, *, is_csv: bool) -> None:
    for name in ("truncated", "exceededfields", "exceptions", "keyerror", "payloaderror"):
        if _is_set(envelope.get(name)):
            raise ValueError(
                f"the exporting tool has cut this record short or could not decode it ({name}); allowed: whole "
                "records, or --sample-topic"
            )
    if not value_name(envelope) and (not has_position(envelope) or _is_set(envelope.get("valuesize"))):
        raise ValueError("no value; allowed: a record with a field value or payload, or --sample-format values")
    if is_csv and "partitionid" in envelope:
        texts = [fields.as_text(envelope.get(part)) for part in ("key", "value")]
        if any(";" in text and "," not in text for text in texts):
            raise ValueError(
                "Redpanda Console's CSV has a semicolon in place of each comma; allowed: its JSON export, or "
                "--sample-topic"
            )


def _require_schema(part: str, encoding: str, reading: Reading) -> None:
    if reading.format or part in reading.with_schema or (part == "key" and reading.key_format):
        return
    option = "--key-schema FILE, --key-format" if part == "key" else "--schema FILE"
    raise ValueError(
        f"the exporting tool has decoded the {part} with {encoding:.40}; allowed: {option}, --sample-topic, or "
        "--sample-format records to send it as text"
    )


def _unwrap_payload(content: Field) -> tuple[Field, str]:
    """Return the payload and the encoding of a part as Redpanda Console has it."""
    wrapper = of_content(content)
    if "encoding" not in wrapper and "payload" not in wrapper:
        return content, ""
    encoding = fields.as_text(wrapper.get("encoding", ""))
    is_null = _is_set(wrapper.get("ispayloadnull")) or encoding in ("null", "none")
    return None if is_null else wrapper.get("payload"), encoding


def _plain_headers(envelope: Envelope) -> Field:
    """Return the headers in a shape that a load file may have."""
    given = envelope.get("headers")
    if isinstance(given, str) and json_text.is_document(given):
        given = Json(given.strip())
    plain: list[Field] = []
    for header in fields.elements(given) or ():
        named = of_content(header)
        if "stringvalue" in named:
            plain.append([named.get("key"), named["stringvalue"]])
        elif named and "partitionid" in envelope:
            plain.append([named.get("key"), _unwrap_payload(named.get("value"))[0]])
        else:
            plain.append(header)
    return plain or given


def _decode(data: bytes | None, reading: Reading) -> bytes | None:
    if data is None or reading.format != "base64":
        return data
    try:
        return base64.b64decode(data, validate=True)
    except ValueError:
        shown = fields.shortened(fields.as_text(data))
        raise ValueError(f"{shown!r} is not Base64; allowed: Base64, or another --sample-format") from None


def _timestamp_ms(envelope: Envelope) -> int | None:
    """Return the timestamp if it can be read. It is not sent, and only orders the records of different partitions."""
    try:
        return timestamps.epoch_ms(envelope.get("timestamp", envelope.get("ts")))
    except ValueError:
        return None
