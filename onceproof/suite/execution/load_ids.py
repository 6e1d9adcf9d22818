"""Refuse an `id` that no input has, without Spark.

A value that is neither JSON nor Avro is not decided here, nor is SQL; a run says so of these.
"""

import io
import json
from collections.abc import Iterator, Mapping
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import avro_schemas, schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.judge.contradicting_records import written
from onceproof.harness.model.applications import fields
from onceproof.harness.model.pipelines.pipeline import Source
from onceproof.verifiers.spark import value_paths
from onceproof.workloads import load

_LOOKED_AT_MAX = 10_000


def problem(source: Source, settings: Mapping[str, Any]) -> str:
    """Return `key: problem; remedy`, or nothing. `settings` are the source's (`load_settings`)."""
    at = source.id
    if at is not None and at.kind == "header":
        return _header_problem(at.text, settings)
    if at is None or at.kind not in ("key", "value"):
        return ""
    try:
        paths = value_paths.parse_nested(at.text)
    except BadInput as error:
        return f"{settings['where']}.id: {error}"
    looked_at = 0
    others: dict[str, str] = {}
    for record in _first_records(settings):
        if (data := getattr(record, at.kind)) is not None:
            try:
                if not paths or None in paths[-1]:
                    return ""
                document = _decoded(getattr(source, at.kind), data)
                if _has(document, paths):
                    return ""
            except (ValueError, EOFError, LookupError, ArithmeticError, RecursionError):
                return ""
            others = others or fields.of(json.dumps(document, default=str))
        looked_at += 1
    word = "json" if at.kind == "value" else "key"
    nearest = fields.nearest(written(at), (f"{word}: {each}" for each in others))
    allowed = f"; allowed: a field of the inputs: {', '.join(list(others)[:12])}" * bool(others)
    remedy = f"did you mean {json.dumps(nearest)}?{allowed}" if nearest else "write where the inputs have their ids"
    return f"{settings['where']}.id: none of the first {looked_at:,} inputs has {written(at):.200}; {remedy}"


def _header_problem(name: str, settings: Mapping[str, Any]) -> str:
    looked_at = 0
    others: set[str] = set()
    for record in _first_records(settings):
        if load.id_header(settings, record) is not None:
            return ""
        others.update(other for other, _ in record.headers if other != name)
        looked_at += 1
    return (
        f"{settings['where']}.id: none of the first {looked_at:,} inputs has header: {name}; allowed: a header of the "
        f"inputs: {', '.join(sorted(others)):.200}"
    )


def _first_records(settings: Mapping[str, Any]) -> Iterator[load.Record]:
    made = load.load(settings)
    for number in range(min(settings["records"] or _LOOKED_AT_MAX, _LOOKED_AT_MAX)):
        try:
            yield made.record(number)
        except IndexError:
            return


def _decoded(codec: Codec, data: bytes) -> Any:
    """Return a key or a value as JSON has it. Raises ValueError if that is not known."""
    if codec.registry:
        data = data[schema_ids.LENGTHS[data[0]] :]
    if codec.format == "avro":
        from fastavro import schemaless_reader

        return schemaless_reader(io.BytesIO(data), avro_schemas.parse(codec.schema).root)
    if codec.format not in ("raw", "text", "json"):
        raise ValueError(codec.format)
    return json.loads(data)


def _has(document: Any, paths: list[list[value_paths.Step]]) -> bool:
    found = _select(document, paths[0])
    for steps in paths[1:]:
        found = _select(json.loads(found) if isinstance(found, str) else found, steps)
    return found is not None


def _select(document: Any, steps: list[value_paths.Step]) -> Any:
    for step in steps:
        if isinstance(step, int):
            document = next(iter(document[step:]), None) if isinstance(document, list) else None
        else:
            document = document.get(step) if isinstance(document, dict) else None
    return document
