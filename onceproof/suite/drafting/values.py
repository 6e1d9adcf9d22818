"""Compare the decoded values of a trial as the verifier will, and select them in a model's query."""

import math
import re
import time
from collections.abc import Iterable, Sequence
from decimal import Decimal
from typing import Any

from onceproof.suite.drafting.written import Item, Output, Sent
from onceproof.workloads import sample_load

_PLAIN_PATH = re.compile(r"(json|key): \$((?:\.\w+)+)", re.ASCII)
_DAY_S = 86_400


def is_number(value: object) -> bool:
    """Return whether a value is a number, and no boolean."""
    return type(value) in (int, float, Decimal)


def number(value: object) -> Any:
    """Return a number, also one that is spelled in text as amounts of money are; None for anything else."""
    if isinstance(value, str):
        return Decimal(value) if re.fullmatch(r"-?\d{1,20}(\.\d{1,10})?", value, re.ASCII) else None
    return value if is_number(value) else None


def same(one: Any, other: Any) -> bool:
    """Return whether two values are present and equal. A sum of doubles may be rounded."""
    if is_number(one) and is_number(other):
        return bool(one == other or (type(one) is not int and math.isclose(one, other, rel_tol=1e-12)))
    return one is not None and type(one) is type(other) and one == other


def selectors(items: Iterable[Item]) -> list[str]:
    """Return the selectors that have a value in any of the items, without headers."""
    return [name for name in dict.fromkeys(it for each in items for it in each.fields) if not name.startswith("header")]


def is_incidental(output: Output, column: str, items: Sequence[Item]) -> bool:
    """Return whether a column has times, drawn ids or the database's numbers, which differ from run to run."""
    found = [each.fields[column] for each in items if column in each.fields]

    def is_drawn(value: object) -> bool:
        text = str(value)
        return bool(sample_load.UUID_TEXT.fullmatch(text) and sample_load.MADE_UUID not in text)

    def is_time(value: Any) -> bool:
        is_now = is_number(value) and any(abs(float(value) / 1000**it - time.time()) < _DAY_S for it in range(4))
        return is_now or sample_load.later(value, 0) is not None

    distinct = len(set(map(str, found))) == len(found)
    return column in output.numbered or all(map(is_time, found)) or (distinct and all(map(is_drawn, found)))


def expression(sent: Sent, field: str) -> str:
    """Return the SQL for a field of an input, with its type; empty if not all inputs have it with one type."""
    kinds = {type(each.fields.get(field)) for each in sent.items}
    kind = "double" if kinds <= {int, float, Decimal} and kinds != {int} else ""
    kind = kind or ({int: "bigint", str: "string", bool: "boolean"}.get(kinds.pop(), "") if len(kinds) == 1 else "")
    path = _PLAIN_PATH.fullmatch(field)
    if not kind or not (path or field in ("key", "value")):
        return ""
    if not path:
        return field
    part = "value" if path[1] == "json" else "key"
    if getattr(sent.samples, part).format in ("avro", "protobuf"):
        return part + "".join(f".`{each}`" if each[0].isdigit() else f".{each}" for each in path[2].split(".")[1:])
    text = f"get_json_object({part}, '${path[2]}')"
    return text if kind == "string" else f"cast({text} AS {kind})"


def literal(value: object) -> str:
    """Return a value as SQL."""
    if isinstance(value, str):
        return "'" + "".join(map(_sql_character, value)) + "'"
    return str(value).lower()


def _sql_character(character: str) -> str:
    if character.isalnum() or character in " ._-:/@":
        return character
    code = ord(character)
    return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


def column_name(selector: str, taken: Iterable[str]) -> str:
    """Return a new name for the model's column of an output's field. If it is the field's own, it needs no selector."""
    name = re.sub(r"\W+", "_", selector.partition("$")[2] or selector, flags=re.ASCII).strip("_")[:60]
    reserved = {*(each.lower() for each in taken), "number", "topic", *({"key", "value"} - {selector})}
    while name.lower() in reserved or not re.match(r"[A-Za-z]", name):
        name = f"its_{name}"
    return name


def needs_selector(name: str, selector: str) -> bool:
    """Return whether `columns` must say where an output has a column of the model."""
    return selector != (name if name in ("key", "value") else f"json: $.{name}")
