"""What `onceproof reconcile` compares: inputs and outputs that exist, described by the tables of a scenario.

    [inputs.orders]                     the topic has the name of its table, unless `topic` says another
    value_format = { name = "avro", registry = true }

    [outputs.enriched]
    input = "json: $.id"                an input has its id in the same place, unless its table has an `id`

    [app]
    group = "billing"

So the description of an application can be used as it is. Its keys that say how to run it are left alone.
"""

import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from pydantic import ConfigDict, Field, ValidationError

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import compiler, databases, problems
from onceproof.harness.model.descriptors import inline_descriptors
from onceproof.harness.model.endpoints import EndpointSpec, Name, Selects
from onceproof.harness.model.inputs import LoadSpec
from onceproof.harness.model.numbering import SOURCES_MAX
from onceproof.harness.model.outputs import ModelSpec, OutputSpec
from onceproof.harness.model.pipeline import Expectation, Guarantee, Sink, Source
from onceproof.harness.model.scenario import Scenario
from onceproof.harness.model.selector import Selector
from onceproof.harness.model.spec import Strict

Shape = Literal["each", "one-per-id", "last-per-key"]
EXPLODE = re.compile(r"\s*explode(_outer)?\s*\(", re.IGNORECASE)


class _Input(LoadSpec):
    header_id: Selects = Field(default="", exclude=True)  # a run's inputs have no id in a header
    content: Selects = ""


class _Output(OutputSpec):
    shape: Shape = "each"
    content: Selects = ""
    time: Selects = ""


class _App(Strict):
    model_config = ConfigDict(extra="ignore", frozen=True, strict=True)
    group: str = ""
    guarantee: Guarantee = "exactly-once"
    schema_registry: str = ""


class _File(Strict):
    inputs: dict[Name, _Input] = Field(min_length=1, max_length=SOURCES_MAX)
    outputs: dict[Name, _Output] = Field(min_length=1, max_length=10)
    model: ModelSpec | None = None
    app: _App = _App()


@dataclass(frozen=True, kw_only=True)
class Reconciliation:
    """Sources and sinks by their real names, and what is right. `group` is empty if no committed offsets are used.

    `shapes` has those that are given, by the names of sinks. `contents` and `times` say where records have these,
    by the names of their tables, such as `outputs.invoices`.
    """

    sources: tuple[Source, ...]
    sinks: tuple[Sink, ...]
    expectation: Expectation
    group: str
    guarantee: Guarantee
    schema_registry: str
    shapes: Mapping[str, Shape] = field(default_factory=dict, hash=False)
    contents: Mapping[str, Selector] = field(default_factory=dict, hash=False)
    times: Mapping[str, Selector] = field(default_factory=dict, hash=False)

    @property
    def id_is_payload(self) -> bool:
        """Whether an id may be a whole value."""
        ids = (*(each.id for each in self.sources), *(each.input for each in self.sinks))
        return any(each and (each.kind == "sql" or each == Selector(kind="value")) for each in ids)

    def digest(self, *, hashed: bool) -> str:
        """Return a digest of all that the ids in a state depend on; `hashed` says that payloads are kept out of it."""

        def at(selector: Selector | None) -> object:
            return selector and (selector.kind, selector.text)

        def where(sink: Sink) -> object:
            """A provided store has no location but its keys. Those of a server may have a password that changes."""
            return (sink.location, sink.kind, sorted(sink.params.items())) if sink.traits.provided else sink.location

        sources = [(each.location, at(each.id)) for each in self.sources]
        sinks = [(where(each), at(each.input), each.sources, each.instead_of) for each in self.sinks]
        contents = sorted((name, at(each)) for name, each in self.contents.items())
        told = (
            sources,
            sinks,
            sorted(each for each in self.shapes.items() if each[1] != "each"),
            contents,
            hashed and self.id_is_payload,
        )
        return hashlib.sha256(repr(told).encode()).hexdigest()

    @property
    def alternatives(self) -> list[tuple[Sink, ...]]:
        """The sinks, of which those are together on exactly one of which an input has its outputs."""
        firsts = (each for each in self.sinks if not each.instead_of)
        return [(first, *(each for each in self.sinks if each.instead_of == first.name)) for first in firsts]

    @property
    def by_key(self) -> bool:
        """Whether the last output of each key is compared, and not the outputs of each input."""
        return self.expectation.compare != "each"


def selects_many(selector: Selector) -> bool:
    """Return whether a selector gives a record any number of ids: `json: $.items[*].id`, `sql: explode(…)`."""
    if selector.kind == "sql":
        return bool(EXPLODE.match(selector.text))
    return selector.kind != "header" and "[*]" in selector.text


def parse(raw: Mapping[str, Any], *, where: str) -> Reconciliation:
    """Validate the tables of a file or of the options; `where` names them. Raises BadInput with the key."""
    tables = {key: value for key, value in raw.items() if key in _File.model_fields or key not in Scenario.model_fields}
    if "inputs" not in tables and "load" in raw:
        tables["inputs"] = {"input": raw["load"]}
    if isinstance(tables.get("inputs"), dict):
        tables["inputs"] = {name: _with_header_id(each) for name, each in tables["inputs"].items()}
    try:
        file = _File.model_validate(tables)
        if problem := _problem(file):
            raise BadInput(problem)
        return _compiled(file)
    except ValidationError as error:
        raise BadInput(f"{where}: {problems.first(error, _File)}".replace("header_id", "id")) from None
    except BadInput as error:
        raise BadInput(f"{where}: {error}") from None


def _with_header_id(table: Any) -> Any:
    in_header = isinstance(table, dict) and str(table.get("id")).startswith("header")
    return {**table, "id": "", "header_id": table["id"]} if in_header else table


def _problem(file: _File) -> str:
    model, outputs = file.model, {name: each for name, each in file.outputs.items() if not each.internal}
    if model and (model.reference or model.compare == "steps"):
        return "model: allowed here: sql, with compare each or final-per-key"
    if not outputs:
        return "outputs: all are internal; allowed: at least one that is not"
    for name in (name for name, each in file.inputs.items() if not each.traits.log):
        return f"inputs.{name}: allowed here: a topic"
    for name, each in outputs.items():
        if problem := each.problem(run=False):
            return f"outputs.{name}.{problem}"
        if not each.input and (model is None or model.compare == "each"):
            return (
                f"outputs.{name}.input: missing; allowed: where an output has the id of its input, such as json: $.id"
            )
        if unknown := sorted(set(each.from_inputs) - set(file.inputs)):
            return f"outputs.{name}.from_inputs: {unknown[0]}; allowed: {', '.join(file.inputs)}"
        if each.instead_of and (each.instead_of not in outputs or outputs[each.instead_of].instead_of):
            return f"outputs.{name}.instead_of: {each.instead_of:.80}; allowed: another output without instead_of"
        if problem := _shape_problem(file, each):
            return f"outputs.{name}.{problem}"
    return ""


def _shape_problem(file: _File, output: _Output) -> str:
    first = file.outputs[output.instead_of] if output.instead_of else output
    ids = [compiler.selector_of(each) for each in (output.input, *(it.id for it in file.inputs.values())) if each]
    if file.model and (output.shape != "each" or output.content or any(map(selects_many, ids))):
        return "shape: allowed with a model: each, without content and without an array of ids"
    if output.shape != "each" and output.each != "1" and (output.shape, output.each) != ("one-per-id", "0..1"):
        return f"each: {output.each}; allowed with the shape {output.shape}: 1"
    if output.time and output.traits.log:
        return "time: allowed for a table, since a record has its timestamp"
    if output.instead_of and output.shape not in ("each", first.shape):
        return f"shape: {output.shape}; allowed: that of {output.instead_of}"
    return ""


def _contents(file: _File, sources: tuple[Source, ...], sinks: tuple[Sink, ...]) -> dict[str, Selector]:
    """Return where records have their content: in the same place on both sides, unless they say another."""
    found = {}
    for sink in sinks:
        own = file.outputs[sink.name].content or (sink.instead_of and file.outputs[sink.instead_of].content)
        if text := own or next(filter(None, (file.inputs[name].content for name in sink.sources)), ""):
            found[f"outputs.{sink.name}"] = compiler.selector_of(text)
            for name in sink.sources:
                found.setdefault(f"inputs.{name}", compiler.selector_of(file.inputs[name].content or text))
    ids = {f"inputs.{each.name}": each.id for each in sources} | {f"outputs.{each.name}": each.input for each in sinks}
    for name, each in found.items():
        if each.kind == "header" and (other := ids[name]) and other.kind == "header" and other != each:
            raise BadInput(f"{name}.content: header: {each.text}; allowed: no header, since the id is in one")
    return found


def _compiled(file: _File) -> Reconciliation:
    first = min(file.inputs, key=lambda name: file.inputs[name].preload)
    sinks = tuple(
        compiler.sink(each, each.from_inputs or (first,), _endpoint(f"outputs.{name}", name, each, file.app.group))
        for name, each in file.outputs.items()
        if not each.internal
    )
    sources = []
    for name, each in sorted(file.inputs.items(), key=lambda each: each[1].preload):
        theirs = next((sink.input for sink in sinks if name in sink.sources), None)
        own = compiler.selector_of(each.id or each.header_id) if each.id or each.header_id else theirs
        endpoint = _endpoint(f"inputs.{name}", name, each, file.app.group)
        sources.append(Source(**endpoint, load=each.value, id=own, tracked=each.offsets == "group"))
    expectation = Expectation(outputs="")
    if file.model is not None:
        sql, compare = inline_descriptors(file.model.sql or "", Path()), file.model.compare
        expectation = Expectation(outputs="", model=sql, compare=compare, tolerance=file.model.tolerance)
    if expectation.compare != "each" and not file.app.group:
        raise BadInput(f"model.compare: {expectation.compare}; allowed with a group, which says what is processed")
    registry = databases.address(file.app.schema_registry)
    if not registry and any(each.key.registry or each.value.registry for each in (*sources, *sinks)):
        raise BadInput(
            "app.schema_registry: missing; allowed with a format of the registry: its URL, or --schema-registry"
        )
    return Reconciliation(
        sources=tuple(sources),
        sinks=sinks,
        expectation=expectation,
        group=file.app.group,
        guarantee=file.app.guarantee,
        schema_registry=registry,
        shapes={name: each.shape for name, each in file.outputs.items() if "shape" in each.model_fields_set},
        contents=_contents(file, tuple(sources), sinks),
        times={f"outputs.{name}": compiler.selector_of(each.time) for name, each in file.outputs.items() if each.time},
    )


def _endpoint(key: str, name: str, spec: EndpointSpec, group: str) -> dict[str, Any]:
    location = spec.topic.replace("{group}", group) or name
    if "{" in location:
        raise BadInput(f"{key}.topic: {location}; allowed here: the name of a topic that exists")
    databases.address(json.dumps(spec.params))
    return {"name": name, "location": location, **compiler.in_store(spec), **compiler.codecs(key, spec)}
