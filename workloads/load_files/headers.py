"""The headers of an envelope, in the shapes that tools export.

["type", "order"]                        kcat
{"type": "order"}, {"type": ["order"]}   kcat as a map, where an array has the values of a repeated name
[{"key": "type", "value": "order"}]      Spark and others; also with "name" for "key"
[["type", "order"]]                      Python's clients
"""

from onceproof.workloads.load_files import fields
from onceproof.workloads.load_files.fields import DECODER, Field, Json

_ALLOWED = '[{"key": NAME, "value": VALUE}, …], [NAME, VALUE, …], [[NAME, VALUE], …] or {NAME: VALUE, …}'


def parsed(field: Field, *, binary: bool) -> tuple[tuple[str, bytes | None], ...]:
    """Return names and values in order. Text is read as JSON, as CSV has it. Raises ValueError for another shape."""
    if field is None or field == "":
        return ()
    pairs = _pairs(_json(field) if isinstance(field, str) else field)
    if pairs is None or not all(isinstance(name, str) for name, _ in pairs):
        raise ValueError(f"headers {fields.shortened(fields.as_text(field))}; allowed: {_ALLOWED}")
    return tuple(
        (fields.as_text(fields.as_bytes(name)), fields.as_bytes(value, binary=binary)) for name, value in pairs
    )


def _json(text: str) -> Field:
    try:
        return [] if DECODER.decode(text) is None else Json(text.strip())
    except ValueError:
        return None


def _pairs(field: Field) -> list[tuple[Field, Field]] | None:
    if (members := fields.members(field)) is not None:
        return [(name, value) for name, values in members for value in _values(values)]
    if (elements := fields.elements(field)) is None:
        return None
    if elements and isinstance(elements[0], str):
        return None if len(elements) % 2 else list(zip(elements[::2], elements[1::2], strict=True))
    return [_pair(each) for each in elements]


def _values(field: Field) -> list[Field]:
    elements = fields.elements(field)
    return [field] if elements is None else elements


def _pair(field: Field) -> tuple[Field, Field]:
    """Return name and value of one header; no name if it has another shape."""
    if (elements := fields.elements(field)) and len(elements) == 2:
        return elements[0], elements[1]
    named = dict(fields.members(field) or ())
    value = named.pop("value", None)  # Spark's JSON leaves a null out
    return named.get("key", named.get("name")) if len(named) == 1 else None, value
