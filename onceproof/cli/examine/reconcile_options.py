"""Turn the options of `onceproof reconcile` into a description, and into the name of its pipeline."""

import argparse
import hashlib
import re
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import data_without_passwords
from onceproof.harness.model.applications import selector, topic_patterns

_SELECTORS = ("id", "output_id", "content", "output_content", "output_time")
_OF_STORES = ("output_jdbc", "output_store", "output_key", "output_offsets")
_OF_OPTIONS = ("input", "output", *_SELECTORS, "each", "shape", "format", "output_format", *_OF_STORES)
_OF_APP = {
    **{name: name for name in ("group", "checkpoint", "guarantee", "schema_registry")},
    "retry": "retry_topics",
    "unrelated": "unrelated_topics",
}
_NAMING = ("bootstrap", "output_bootstrap", "group", "checkpoint", *_OF_OPTIONS)


def tables(options: argparse.Namespace) -> dict[str, Any]:
    """Return the tables of the file, or those that the options stand for, with the options' keys of `[app]`."""
    from onceproof.harness.model.scenarios import scenario

    given = [f"--{name.replace('_', '-')}" for name in _OF_OPTIONS if getattr(options, name)]
    if options.file is not None and given:
        raise BadInput(
            f"reconcile: {given[0]}: cannot be combined with {options.file}, which describes the pipeline itself"
        )
    if options.file is None and not (options.input and options.output):
        raise BadInput("reconcile: expected a file, or --input, --output and --id")
    found = _of_options(options) if options.file is None else scenario.tables(options.file)
    app = {key: getattr(options, name) for name, key in _OF_APP.items() if getattr(options, name)}
    return found | ({"app": found.get("app", {}) | app} if isinstance(found.get("app", {}), dict) else {})


def name(options: argparse.Namespace) -> str:
    """Return `--name`, or else one that differs between pipelines which share an output."""
    if options.name:
        return str(options.name)
    told = [str(options.file and options.file.absolute()), *(getattr(options, each) for each in _NAMING)]
    digest = hashlib.sha256(repr(data_without_passwords(told)).encode()).hexdigest()[:8]
    return f"{options.file.stem if options.file else (options.input or ['pipeline'])[0]}-{digest}"


def notes(options: argparse.Namespace) -> list[str]:
    """Return a note on each option that has no effect."""
    of_store, formats = options.output_jdbc or options.output_store, {options.format, options.output_format}
    unused = {
        "--horizon has no effect without --state": options.horizon and not (options.state or options.every),
        "--fail-on-open has no effect without --state": options.fail_on_open and not (options.state or options.every),
        "--output-format has no effect on a table, whose rows are read as JSON": options.output_format and of_store,
        "--schema-registry has no effect unless --format is avro, protobuf or json": options.schema_registry
        and options.file is None
        and formats.isdisjoint(("avro", "protobuf", "json")),
    }
    return [says for says, applies in unused.items() if applies]


def _store(options: argparse.Namespace) -> dict[str, Any]:
    """Return the keys of an output that name its store; none for a topic."""
    keys = [each.partition("=") for each in options.output_key or ()]
    if keys and not options.output_store:
        raise BadInput("reconcile: --output-key: allowed only with --output-store")
    if any(not equals or key == "name" for key, equals, _ in keys):
        raise BadInput(
            "reconcile: --output-key: a value has no `=`, or sets `name`, which --output-store already sets; "
            "allowed: KEY=TEXT, with a setting of the store, such as path=/lake/orders"
        )
    store = options.output_store and {"name": options.output_store, **{key: text for key, _, text in keys}}
    return {key: each for key, each in {"jdbc": options.output_jdbc, "store": store}.items() if each}


def _of_options(options: argparse.Namespace) -> dict[str, Any]:
    def form(name: str | None) -> dict[str, Any]:
        return {"value_format": {"name": name, "registry": name in ("avro", "protobuf")}} if name else {}

    for each in (each for each in _SELECTORS if getattr(options, each) is not None):
        try:
            selector.parse(getattr(options, each))
        except ValueError as error:
            raise BadInput(f"reconcile: --{each.replace('_', '-')}: {error}") from None
    id_ = options.id or "key"  # without it, the topics are only sampled
    keys = {"id": id_, "content": options.content or "", **form(options.format)}
    inputs = {name: keys | own for name, own in map(_input, range(len(options.input)), dict.fromkeys(options.input))}
    output = {"input": options.output_id or id_, "each": options.each or "1", "from_inputs": list(inputs)}
    output |= _store(options) or form(options.output_format or options.format)
    further = {key: getattr(options, f"output_{key}") for key in ("content", "time", "offsets")}
    output |= {key: text for key, text in {"shape": options.shape, **further}.items() if text}
    return {"inputs": inputs, "outputs": dict.fromkeys(options.output, output)}


def _input(number: int, text: str) -> tuple[str, dict[str, str]]:
    """Return the name of an input's table, and the keys that say which topics it has."""
    if not topic_patterns.is_pattern(text):
        return (text, {}) if re.fullmatch(r"[A-Za-z0-9].{0,199}", text) else (f"input.{number}", {"topic": text})
    try:
        topic_patterns.compiled(text)
    except ValueError as error:
        raise BadInput(f"reconcile: --input: {text!r:.80}: {error}") from None
    return f"pattern.{number}", {"pattern": text}
