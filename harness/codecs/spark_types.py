"""The Spark type of decoded keys and values, with which `from_json` parses the JSON of the decoders.

A type that Spark lacks is a string that holds the JSON: a union of several types, a reference to an enclosing record or
message, and a decimal of more than 38 digits.
"""

from collections.abc import Iterable
from typing import Any

from onceproof.harness.codecs import avro_schemas
from onceproof.harness.codecs.avro_schemas import AvroSchema
from onceproof.harness.codecs.codec import Codec

_PLAIN = {
    "raw": "binary",
    "bytes": "binary",
    "short": "smallint",
    "integer": "int",
    "long": "bigint",
    "float": "float",
    "double": "double",
}
_AVRO = {
    "boolean": "boolean",
    "int": "int",
    "long": "bigint",
    "float": "float",
    "double": "double",
    "bytes": "binary",
    "fixed": "binary",
}
_AVRO_LOGICAL = {
    ("int", "date"): "date",
    **{("long", f"timestamp-{unit}"): "timestamp" for unit in ("millis", "micros", "nanos")},
    **{("long", f"local-timestamp-{unit}"): "timestamp_ntz" for unit in ("millis", "micros", "nanos")},
}
_DECIMAL_DIGITS_MAX = 38


def spark_type(codec: Codec) -> str:
    """Return the type as Spark DDL. Text, JSON, and Avro or Protobuf without a schema are strings."""
    if codec.format == "avro" and codec.schema:
        schema = avro_schemas.parse(codec.schema)
        return _avro(schema, schema.root, ())
    if codec.format == "protobuf" and codec.schema:
        from onceproof.harness.codecs import descriptors

        return _message(descriptors.message_of(codec), ())
    return _PLAIN.get(codec.format, "string")


def _struct(fields: Iterable[tuple[str, str]]) -> str:
    return "struct<" + ",".join(f"`{name.replace('`', '``')}`:{kind}" for name, kind in fields) + ">"


def _avro(schema: AvroSchema, node: Any, enclosing: tuple[str, ...]) -> str:
    if isinstance(node, list):
        branches = [branch for branch in node if schema.definition(branch)["type"] != "null"]
        return _avro(schema, branches[0], enclosing) if len(branches) == 1 else "string"
    node = schema.definition(node)
    kind, logical = node["type"], str(node.get("logicalType", ""))
    if kind in ("record", "error") and node["name"] not in enclosing:
        inner = (*enclosing, node["name"])
        return _struct((field["name"], _avro(schema, field["type"], inner)) for field in node["fields"])
    if kind == "array":
        return f"array<{_avro(schema, node['items'], enclosing)}>"
    if kind == "map":
        return f"map<string,{_avro(schema, node['values'], enclosing)}>"
    if declared := avro_schemas.decimal(node):
        precision, scale = declared
        digits = max(precision, scale, precision - scale)
        return f"decimal({digits},{max(scale, 0)})" if precision and digits <= _DECIMAL_DIGITS_MAX else "string"
    if (kind, logical, node.get("size")) == ("fixed", "uuid", 16):
        return "string"
    return _AVRO_LOGICAL.get((kind, logical)) or _AVRO.get(kind, "string")


def _message(descriptor: Any, enclosing: tuple[str, ...]) -> str:
    from onceproof.harness.codecs.protobuf_values import is_map, is_wrapper

    if descriptor.full_name in enclosing:
        return "string"
    if descriptor.full_name == "google.protobuf.Timestamp":
        return "timestamp"
    if is_wrapper(descriptor):
        return _element(descriptor.fields[0], enclosing)
    inner = (*enclosing, descriptor.full_name)

    def whole(field: Any) -> str:
        if is_map(field):
            return f"map<string,{_element(field.message_type.fields_by_name['value'], inner)}>"
        return f"array<{_element(field, inner)}>" if field.is_repeated else _element(field, inner)

    return _struct((field.name, whole(field)) for field in descriptor.fields)


def _element(field: Any, enclosing: tuple[str, ...]) -> str:
    if field.message_type is not None:
        return _message(field.message_type, enclosing)
    if field.type == field.TYPE_BYTES:
        return "binary"
    return {
        field.CPPTYPE_INT32: "int",
        field.CPPTYPE_INT64: "bigint",
        field.CPPTYPE_UINT32: "bigint",
        field.CPPTYPE_UINT64: "decimal(20,0)",
        field.CPPTYPE_FLOAT: "float",
        field.CPPTYPE_DOUBLE: "double",
        field.CPPTYPE_BOOL: "boolean",
    }.get(field.cpp_type, "string")
