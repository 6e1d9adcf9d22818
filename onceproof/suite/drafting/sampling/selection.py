"""Choose the samples among the records of an export, and decode them."""

import re
import struct
from collections.abc import Sequence
from dataclasses import replace

from onceproof.harness.base import encodings
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.suite.drafting.sampling import json_text, limits, order, row_layouts
from onceproof.suite.drafting.sampling.export import Export, Exported, Reading
from onceproof.workloads import sample_load
from onceproof.workloads.load_files import fields, layouts
from onceproof.workloads.load_files.fields import Json
from onceproof.workloads.load_files.record import check_size
from onceproof.workloads.sample_load import Content

NUMBER_LAYOUTS = {"short": ">h", "integer": ">i", "long": ">q", "float": ">f", "double": ">d"}
_CONTROL = re.compile(rb"[\x00-\x08\x0b\x0c\x0e-\x1f]")
_REPLACEMENT = "\ufffd".encode()


def select(export: Export, reading: Reading, *, source: str, topic: str) -> tuple[list[Content], list[str]]:
    """Return the samples, and sentences on all that was left out or moved. Raises BadInput."""
    notes = list(export.notes)
    listed = _of_topic(export.records, source, topic)
    if len(listed) < len(export.records):
        notes.append(f"Records of other topics than {topic} are left out.")
    records = [record for record in listed if record.key is not None or record.value is not None]
    if len(records) < len(listed):
        notes.append(f"Left out: {counted(len(listed) - len(records), 'record')} with neither key nor value.")
    ordered = order.by_offset(records)
    chosen = limits.few(ordered)
    if all(record.value is None for record in chosen):
        raise BadInput(
            f"{source}: no record has a value; allowed: some with a value among the first {limits.SAMPLES_MAX}"
        )
    if ordered != records:
        notes.append("The records were put into the order of their offsets and timestamps.")
    elif records[0].offset is None and (records[0].timestamp_ms or 0) > (records[-1].timestamp_ms or 0) > 0:
        notes.append("The last record is older than the first. Without partitions and offsets, the file's order stays.")
    if len(chosen) < len(ordered):
        notes.append(f"Only the first {len(chosen)} records are used.")
    if any(len(dict(record.headers)) < len(record.headers) for record in chosen):
        notes.append("Of headers with the same name, only the last is sent.")
    limits.check_bytes(sum(len(record.key or b"") + len(record.value or b"") for record in chosen), source)
    contents = []
    for record in chosen:
        with row_layouts.refusing_at(record.where):
            contents.append(_content(record, reading))
    limits.check_contents(contents, source)
    has_objects = any(isinstance(content.value, dict) for content in contents)
    for record, content in zip(chosen, contents, strict=True):
        if isinstance(content.value, str) and (has_objects or content.value.startswith("{")):
            notes.append(f"The value of {record.where} is not a JSON object, and is sent as it is.")
            break
    return contents, notes


def _of_topic(records: Sequence[Exported], source: str, topic: str) -> Sequence[Exported]:
    topics = sorted({record.topic for record in records} - {""})
    if len(topics) < 2:
        return records
    if topic not in topics:
        raise BadInput(
            f"{source}: it has records of several topics; allowed: --sample TOPIC={source} for each of "
            f"{fields.shortened(', '.join(topics))!r}"
        )
    return [record for record in records if record.topic == topic]


def _content(record: Exported, reading: Reading) -> Content:
    record = replace(record, key=_key(record, reading))
    check_size(record)
    remedies = {"key": "--key-format for a number whose bytes are intact", "value": "JSON with --schema"}
    for part, remedy in remedies.items():
        data = getattr(record, part) or b""
        if not _is_utf8(data):
            raise ValueError(
                f"the {part} is binary data or in another encoding; allowed: {encodings.ALLOWED}; {remedy}; or "
                "--sample-topic"
            )
        if _CONTROL.search(data) and not reading.format:
            raise ValueError(
                f"the {part} has control characters, as binary data does; allowed: {remedy}, --sample-topic, or an "
                "explicit --sample-format to send it as it is"
            )
    for name, value in record.headers:
        if not _is_utf8(value or b""):
            raise ValueError(f"the header {name[:60]!r} is binary data; allowed in a sample: headers with text")
    try:
        return sample_load.content(record)
    except ArithmeticError:
        raise ValueError("a number's exponent is out of range; allowed: an exponent of up to 17 digits") from None


def _key(record: Exported, reading: Reading) -> bytes | None:
    if reading.key_field and record.value is not None:
        if record.key is not None:
            raise ValueError("this record has a key already; allowed: no --key-field, or --sample-format values")
        text = fields.as_text(record.value).strip()
        value = Json(text) if json_text.is_document(text) else text
        return fields.as_bytes(layouts.nested_field(value, reading.key_field, "--key-field")) or None
    layout = NUMBER_LAYOUTS.get(reading.key_format)
    key = record.key
    if not layout or not key or len(key) != struct.calcsize(layout) or _REPLACEMENT in key:
        return key
    is_binary = _CONTROL.search(key) or not key.isascii()
    return str(struct.unpack(layout, key)[0]).encode() if is_binary else key


def _is_utf8(data: bytes) -> bool:
    try:
        data.decode()
    except UnicodeDecodeError:
        return False
    return True
