"""Turn the decimals of Avro samples into numbers.

Avro's JSON encoding has a decimal's bytes as characters, and Kafka Connect's JSON has them in Base64. With scale 2,
123.45 is "09" in the one and "MDk=" in the other.
"""

import base64
import re
from decimal import Decimal
from typing import Any

from onceproof.harness.codecs import avro_schemas
from onceproof.harness.codecs.avro_schemas import AvroSchema

_PLAIN_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")


def as_numbers(schema: AvroSchema, node: Any, value: Any, spelling: str) -> Any:
    """Return a value of the type `node` with its decimals decoded. Raises ValueError.

    `spelling` is `text`, `bytes` or `base64`. If it is empty, a string must plainly be a number.
    """
    if isinstance(node, list):
        return _of_union(schema, node, value, spelling)
    node = schema.definition(node)
    if isinstance(value, str) and (digits := avro_schemas.decimal(node)):
        return _number(value, digits[1], spelling)
    if isinstance(value, list) and node["type"] == "array":
        return [as_numbers(schema, node["items"], element, spelling) for element in value]
    if isinstance(value, dict):
        types = {field["name"]: field["type"] for field in node.get("fields", ())}
        other = node.get("values", "null")
        return {name: as_numbers(schema, types.get(name, other), child, spelling) for name, child in value.items()}
    return value


def _of_union(schema: AvroSchema, branches: list[Any], value: Any, spelling: str) -> Any:
    nodes = {node.get("name", node["type"]): node for node in map(schema.definition, branches)}
    nodes.pop("null", None)
    if isinstance(value, dict) and len(value) == 1:
        [(label, child)] = value.items()
        for name, node in nodes.items():
            if label in (name, name.rpartition(".")[2]):
                return {label: as_numbers(schema, node, child, spelling)}
    if isinstance(value, str) and "string" in nodes:
        return value
    for node in nodes.values():
        has_fields = isinstance(value, dict) and value.keys() <= {field["name"] for field in node.get("fields", ())}
        if len(nodes) == 1 or has_fields or (isinstance(value, str) and avro_schemas.decimal(node)):
            return as_numbers(schema, node, value, spelling)
    return value


def _number(text: str, scale: int, spelling: str) -> Decimal | str:
    if not text or spelling == "text" or (not spelling and _PLAIN_NUMBER.fullmatch(text)):
        return text
    if not spelling:
        raise ValueError(
            f"the decimal {text[:40]!r} is not a plain number; allowed: --avro-decimals with bytes (Avro's JSON "
            "encoding), base64 (Kafka Connect's) or text"
        )
    try:
        data = text.encode("latin-1") if spelling == "bytes" else base64.b64decode(text, validate=True)
        return Decimal(f"{int.from_bytes(data, signed=True)}E{-scale}")
    except (ValueError, ArithmeticError):
        raise ValueError(f"the decimal {text[:40]!r} is not in {spelling}; allowed: another --avro-decimals") from None
