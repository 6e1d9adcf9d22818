"""Serialize Python values and the text of load files as Avro.

fastavro writes the bytes. The values are converted first, because fastavro ignores unknown fields, does not name the
field that is wrong, and reads a datetime without an offset in the machine's time zone.
"""

import io
import uuid
from contextlib import suppress
from datetime import date, datetime, time
from fractions import Fraction
from typing import Any

from onceproof.harness.codecs import avro_schemas, scalars
from onceproof.harness.codecs.avro_schemas import AvroSchema
from onceproof.harness.codecs.scalars import FieldError, mismatch

_UNIT_NS = {"millis": 1_000_000, "micros": 1000, "nanos": 1}
_EXPONENT_MAX = 10_000


def serialize(schema: AvroSchema, value: object, text: bool) -> bytes:
    """Return the binary encoding of a value. Raises FieldError."""
    from fastavro import schemaless_writer

    out = io.BytesIO()
    schemaless_writer(out, schema.root, _convert(schema, schema.root, value, text))
    return out.getvalue()


def _convert(schema: AvroSchema, node: Any, value: object, text: bool) -> object:
    if isinstance(node, list):
        return _union(schema, node, value, text)
    node = schema.definition(node)
    match node["type"]:
        case "record" | "error":
            return _record(schema, node, value, text)
        case "array":
            items = enumerate(scalars.sequence(value, text))
            return [_child(schema, node["items"], item, text, f"[{index}]") for index, item in items]
        case "map":
            return {
                scalars.string(key): _child(schema, node["values"], item, text, f"[{key!r}]")
                for key, item in scalars.mapping(value, text).items()
            }
        case "enum":
            if value not in node["symbols"]:
                raise mismatch(value, f"one of {', '.join(node['symbols'])}")
            return value
        case "int" | "long":
            return _integer(node, value, text)
        case "float" | "double":
            return scalars.real(value, 32 if node["type"] == "float" else 64, text)
        case "boolean":
            return scalars.boolean(value, text)
        case "string":
            return scalars.string(str(value) if isinstance(value, uuid.UUID) else value)
        case "bytes" | "fixed":
            return _binary(node, value, text)
    if value is not None and not (text and value == ""):
        raise mismatch(value, "null")
    return None


def _child(schema: AvroSchema, node: Any, value: object, text: bool, step: str) -> object:
    try:
        return _convert(schema, node, value, text)
    except FieldError as error:
        raise error.inside(step) from None


def _record(schema: AvroSchema, node: dict[str, Any], value: object, text: bool) -> dict[str, object]:
    given = scalars.mapping(value, text)
    fields = {field["name"]: field for field in node["fields"]}
    for name in given:
        if name not in fields:
            raise scalars.unknown_field(name, node["name"], list(fields))
    result = {}
    for name, field in fields.items():
        kind = field["type"]
        if name in given:
            result[name] = _child(schema, kind, given[name], text, f".{name}")
        elif "default" in field:
            result[name] = _child(schema, kind, _default(schema, kind, field["default"]), True, f".{name}")
        elif isinstance(kind, list) and "null" in kind:
            result[name] = None
        else:
            raise FieldError(f"missing, and {node['name']} has no default for it", f".{name}")
    return result


def _default(schema: AvroSchema, node: Any, default: object) -> object:
    """Return a default as a value. That of a decimal is its bytes as a string, which must not be read as a number."""
    first = node[0] if isinstance(node, list) else node
    if isinstance(default, str) and schema.definition(first)["type"] in ("bytes", "fixed"):
        return default.encode("latin-1")
    return default


def _union(schema: AvroSchema, branches: list[Any], value: object, text: bool) -> tuple[str, object]:
    """Return the name of the branch and the value, which is how fastavro is told the branch."""
    by_name = {node.get("name", node["type"]): node for node in map(schema.definition, branches)}
    if value is None and "null" in by_name:
        return "null", None
    wrapped = next(iter(value.items())) if isinstance(value, dict) and len(value) == 1 else value
    errors = []
    if isinstance(wrapped, tuple) and len(wrapped) == 2:
        for name, node in by_name.items():
            if wrapped[0] in (name, name.rpartition(".")[2]):
                try:
                    return name, _convert(schema, node, wrapped[1], text)
                except FieldError as error:
                    errors.append(error)
    others = [name for name in by_name if name != "null"]
    # A string stays a string if a branch allows it, and a number loses no digits if a branch can hold it.
    others.sort(key=lambda name: {"double": 1, "float": 2}.get(name, 0))
    for as_text in (False, True) if text and len(others) > 1 else (text,):
        for name in others:
            try:
                return name, _convert(schema, by_name[name], value, as_text)
            except FieldError as error:
                errors.append(error)
    if text and value == "" and "null" in by_name:
        return "null", None
    raise errors[0] if len(others) == 1 else mismatch(value, f"a value of one of {', '.join(by_name)}")


def _integer(node: dict[str, Any], value: object, text: bool) -> int:
    kind, _, unit = str(node.get("logicalType", "")).rpartition("-")
    if isinstance(value, str | date | time) and scalars.number(value, text) is None:
        if kind in ("timestamp", "local-timestamp") and unit in _UNIT_NS:
            value = scalars.epoch_ns(value, local=kind == "local-timestamp") // _UNIT_NS[unit]
        elif kind == "time" and unit in _UNIT_NS:
            try:
                value = scalars.epoch_ns(f"1970-01-01T{value}", local=True) // _UNIT_NS[unit]
            except FieldError:
                raise mismatch(value, "a time such as 12:30:00") from None
        elif (kind, unit) == ("", "date"):
            with suppress(ValueError):
                value = date.fromisoformat(value) if isinstance(value, str) else value
            if not isinstance(value, date) or isinstance(value, datetime):
                raise mismatch(value, "a date such as 2024-05-01")
            value = (value - date(1970, 1, 1)).days
    return scalars.integer(value, 32 if node["type"] == "int" else 64, text)


def _binary(node: dict[str, Any], value: object, text: bool) -> bytes:
    size = node["size"] if node["type"] == "fixed" else None
    if not isinstance(value, bytes | bytearray):
        if digits := avro_schemas.decimal(node):
            return _decimal(*digits, value, text, size)
        if node.get("logicalType") == "uuid" and size == 16:
            try:
                return uuid.UUID(str(value)).bytes
            except ValueError:
                raise mismatch(value, "a UUID") from None
        if not (text and isinstance(value, str)):
            raise mismatch(value, "bytes")
        try:
            value = value.encode("latin-1")
        except UnicodeEncodeError:
            raise mismatch(value, "bytes as characters from U+0000 to U+00FF") from None
    if size is not None and len(value) != size:
        raise mismatch(value, f"{size} bytes")
    return bytes(value)


def _decimal(precision: int, scale: int, value: object, text: bool, size: int | None) -> bytes:
    exact = scalars.number(value, text)
    if exact is not None and abs(exact.adjusted()) < _EXPONENT_MAX:
        unscaled, remainder = divmod(Fraction(exact) * Fraction(10) ** scale, 1)
        shortest = max(unscaled, ~unscaled).bit_length() // 8 + 1
        if not remainder and (not precision or abs(unscaled) < 10**precision) and shortest <= (size or shortest):
            return int(unscaled).to_bytes(size or shortest, "big", signed=True)
    raise mismatch(value, f"a number that fits decimal({precision},{scale})")
