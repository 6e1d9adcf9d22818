"""Find the format of the keys or the values of some records, and decode them."""

import io
import json
import math
import re
import struct
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date, time
from decimal import Decimal
from functools import lru_cache
from typing import Any
from uuid import UUID

import fastavro

from onceproof.harness.codecs import avro_schemas, registry_client, schema_ids
from onceproof.harness.codecs.codec import Codec, Format
from onceproof.harness.codecs.registry_http import Registry

_INTEGERS: Mapping[int, Format] = {2: "short", 4: "integer", 8: "long"}
_LONG_MAX = 2**53  # the bytes of any ordinary double are those of a greater number
_SCHEMAS_MAX = 20
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f]")


@dataclass(frozen=True, kw_only=True)
class Decoded:
    """Keys or values as text, numbers, objects and arrays; bytes if they have no known format.

    `codec` is their format. With a registry, it has the schema of the last one.
    """

    codec: Codec
    items: list[Any]


def document(data: bytes | None) -> Any:
    """Return the object or array that bytes spell, or else their text. Raises UnicodeDecodeError."""
    text = None if data is None else data.decode()
    if text and text.lstrip()[:1] in ("{", "["):
        with suppress(ValueError, RecursionError):
            return json.loads(text, parse_float=Decimal)
    return text


def decoded(items: Sequence[bytes | None], registry: str | Registry = "") -> Decoded:
    """Return the first format in which all of them can be read. Raises HarnessError if the registry does not answer."""
    present = [each for each in items if each is not None]
    if registry and present and (codecs := _schemas(present, registry)):
        with suppress(Exception):  # whatever a library raises for bytes that only look as if they had a schema
            pairs = [None if each is None else _with_schema(each, codecs) for each in items]
            last = [each for each in pairs if each][-1][0]
            return Decoded(codec=replace(last, registry=True), items=[each and each[1] for each in pairs])
    if all(map(_is_text, present)):
        return Decoded(codec=Codec(), items=[document(each) for each in items])
    if len(sizes := set(map(len, present))) == 1 and (form := _INTEGERS.get(sizes.pop())):
        whole = [None if each is None else int.from_bytes(each, signed=True) for each in items]
        reals = [struct.unpack(">d", each)[0] if each and form == "long" else None for each in items]
        if all(abs(each or 0) < _LONG_MAX for each in whole):
            return Decoded(codec=Codec(format=form), items=whole)
        if all(math.isfinite(each or 0) for each in reals):
            return Decoded(codec=Codec(format="double"), items=reals)
    return Decoded(codec=Codec(format="bytes"), items=list(items))


def format_key(codec: Codec, schema: str = "") -> str | dict[str, Any]:
    """Return a codec as the value of `value_format`; `schema` is the file of its schema."""
    keys = {"schema": schema, "message": codec.message if schema else "", "registry": codec.registry}
    return {"name": codec.format, **given} if (given := {k: v for k, v in keys.items() if v}) else codec.format


def _is_text(data: bytes) -> bool:
    try:
        return not _CONTROL.search(data.decode())
    except UnicodeDecodeError:
        return False


def _schemas(items: Sequence[bytes], registry: str | Registry) -> dict[int, Codec]:
    """Return the schemas that records name, if all of them name one."""
    if not all(each and len(each) >= schema_ids.LENGTHS.get(each[0], math.inf) for each in items):
        return {}
    ids = {int.from_bytes(each[: schema_ids.LENGTHS[each[0]]]) for each in items}
    found = registry_client.schemas(registry, ids) if len(ids) <= _SCHEMAS_MAX and 0 not in ids else {}
    return found if ids <= found.keys() else {}


def _with_schema(data: bytes, codecs: Mapping[int, Codec]) -> tuple[Codec, Any]:
    length = schema_ids.LENGTHS[data[0]]
    codec, rest = codecs[int.from_bytes(data[:length])], io.BytesIO(data[length:])
    if codec.format == "json":
        return codec, document(rest.read())
    if codec.format == "avro":
        return codec, _of_avro(codec, rest)
    count = _read_varint(rest)
    codec = _with_message(codec, tuple(_read_varint(rest) for _ in range(count)) or (0,))
    return codec, _of_message(codec, rest)


def _read_varint(data: io.BytesIO) -> Any:
    return fastavro.schemaless_reader(data, "int")  # Avro's int has the same encoding


def _of_avro(codec: Codec, data: io.BytesIO) -> Any:
    return _plain(fastavro.schemaless_reader(data, _avro_schema(codec)))


@lru_cache
def _avro_schema(codec: Codec) -> Any:
    schema = avro_schemas.parse(codec.schema)
    return fastavro.parse_schema(schema.root, dict(schema.named))


@lru_cache
def _with_message(codec: Codec, indexes: tuple[int, ...]) -> Codec:
    from onceproof.harness.codecs import descriptors

    file = list(descriptors.files_of(codec).values())[-1]
    return replace(codec, message=next(name for name, at, _ in descriptors.messages(file) if at == indexes))


@lru_cache
def _message_class(codec: Codec) -> Any:
    from google.protobuf import message_factory

    from onceproof.harness.codecs import descriptors

    return message_factory.GetMessageClass(descriptors.message_of(codec))


def _of_message(codec: Codec, data: io.BytesIO) -> Any:
    from google.protobuf import json_format

    message = _message_class(codec).FromString(data.read())
    options = ("always_print_fields_with_no_presence", "preserving_proto_field_name", "unquote_int64_if_possible")
    return document(json.dumps(json_format.MessageToDict(message, **dict.fromkeys(options, True))).encode())  # type: ignore[arg-type]


def _plain(value: Any) -> Any:
    """Return a value of Avro as a load file spells it."""
    if isinstance(value, dict):
        return {name: _plain(each) for name, each in value.items()}
    if isinstance(value, list):
        return [_plain(each) for each in value]
    if isinstance(value, bytes):
        return value.decode("latin-1")
    return value.isoformat() if isinstance(value, date | time) else str(value) if isinstance(value, UUID) else value


class LenientDecoder:
    """Decodes single keys and values of any format. What fits none stays bytes."""

    def __init__(self, registry: str | Registry) -> None:
        self._registry = registry
        self._schemas: dict[bytes, dict[int, Codec]] = {}

    def decode(self, data: bytes | None, declared: Codec) -> Any:
        """Return what the bytes stand for. Raises HarnessError if the registry does not answer."""
        if data is None:
            return None
        if _INTEGERS.get(len(data)) == declared.format:
            return int.from_bytes(data, signed=True)
        codecs = self._named_schemas(data) if self._registry and data and data[0] in schema_ids.LENGTHS else {}
        with suppress(Exception):  # whatever a library raises for bytes that only look as if they had a schema
            if codecs:
                return _with_schema(data, codecs)[1]
            if declared.schema and declared.format in ("avro", "protobuf") and not declared.registry:
                return (_of_avro if declared.format == "avro" else _of_message)(declared, io.BytesIO(data))
        return decoded([data]).items[0]

    def _named_schemas(self, data: bytes) -> dict[int, Codec]:
        header = data[: schema_ids.LENGTHS[data[0]]]
        if header not in self._schemas:
            self._schemas[header] = _schemas([data], self._registry)
        return self._schemas[header]
