"""Parse Avro schemas.

Kafka Connect and Debezium register decimals with precision 0, or with a scale that is negative or above the precision.
These are accepted, and read as Connect reads them.
"""

import json
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

_NAMED = ("record", "error", "enum", "fixed")
_UNNAMED = ("null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map")
_UNCHECKED_DECIMAL = "decimal that fastavro does not check"


@dataclass(frozen=True, kw_only=True)
class AvroSchema:
    """A schema as fastavro has parsed it, in which all names are full names."""

    root: Any
    named: dict[str, Any]

    def definition(self, node: Any) -> dict[str, Any]:
        """Return a type that is not a union as a dict with `type`, also if it is a primitive or a reference."""
        found: dict[str, Any] = self.named.get(node, {"type": node}) if isinstance(node, str) else node
        return found


@lru_cache(maxsize=256)
def parse(text: str) -> AvroSchema:
    """Parse the JSON of a self-contained schema. Raises ValueError."""
    named: dict[str, Any] = {}
    return AvroSchema(root=_parse(text, named), named=named)


def decimal(node: dict[str, Any]) -> tuple[int, int] | None:
    """Return the precision and the scale of a decimal; None for any other type.

    Kafka Connect takes both from a database, so the scale may be negative or above the precision, and a precision of 0
    sets no limit. Avro's specification would have such a value read as bytes; Connect reads the number.
    """
    precision, scale = node.get("precision"), node.get("scale", 0)
    marked = node["type"] in ("bytes", "fixed") and node.get("logicalType") in ("decimal", _UNCHECKED_DECIMAL)
    return (max(precision, 0), scale) if marked and type(precision) is int and type(scale) is int else None


def inline(text: str, references: Sequence[str]) -> str:
    """Return a schema in which each type of `references` (dependencies first) is defined where it is first used."""
    named: dict[str, Any] = {}
    for reference in references:
        _parse(reference, named)
    defined: set[str] = set()

    def expand(node: Any) -> Any:
        if isinstance(node, list):
            return [expand(branch) for branch in node]
        if isinstance(node, str):
            return expand(named[node]) if node in named and node not in defined else node
        result = {key: value for key, value in node.items() if not key.startswith("__")}
        if node.get("logicalType") == _UNCHECKED_DECIMAL:
            result["logicalType"] = "decimal"
        if node["type"] in _NAMED:
            if node["name"] in defined:
                return node["name"]
            defined.add(node["name"])
            if "." not in node["name"]:
                result["namespace"] = ""
        if "fields" in node:
            result["fields"] = [{**field, "type": expand(field["type"])} for field in node["fields"]]
        return result | {key: expand(node[key]) for key in ("items", "values") if key in node}

    return json.dumps(expand(_parse(text, named)), separators=(",", ":"))


def _for_fastavro(node: Any) -> Any:
    """Return a schema without what Java's parser accepts and fastavro's refuses."""
    if isinstance(node, list):
        return [_for_fastavro(branch) for branch in node]
    if not isinstance(node, dict):
        return node
    if isinstance(node["type"], str) and node["type"] not in (*_NAMED, *_UNNAMED):
        return node["type"]  # a reference with attributes
    result = node | {key: _for_fastavro(node[key]) for key in ("items", "values") if key in node}
    if node["type"] in ("record", "error") and "fields" in node:
        result["fields"] = [{**field, "type": _for_fastavro(field["type"])} for field in node["fields"]]
    if node.get("logicalType") == "decimal":
        precision, scale = decimal(node) or (0, 0)
        fits = node["type"] != "fixed" or precision <= math.log10(2) * (8 * node["size"] - 1)
        if not (precision and fits and 0 <= scale <= precision):
            result["logicalType"] = _UNCHECKED_DECIMAL
    return result


def _parse(text: str, named: dict[str, Any]) -> Any:
    from fastavro.schema import SchemaParseException, UnknownType, parse_schema

    try:
        # Confluent's serializers accept defaults that do not fit their field, so such schemas are in registries.
        return parse_schema(_for_fastavro(json.loads(text)), named, _ignore_default_error=True)
    except json.JSONDecodeError as error:
        raise ValueError(f"invalid JSON: {error}") from None
    except UnknownType as error:
        raise ValueError(f"unknown type {error.name}") from None
    except KeyError as error:
        raise ValueError(f"a type or field lacks the attribute {error}") from None
    except (SchemaParseException, TypeError, AttributeError) as error:
        raise ValueError(f"not an Avro schema: {error}") from None
