"""What `onceproof reconcile` compares: inputs and outputs that exist, described by the tables of a scenario.

    [inputs.orders]                     the topic has the name of its table, unless `topic` says another
    value_format = { name = "avro", registry = true }

    [outputs.enriched]
    input = "json: $.id"                an input has its id in the same place, unless its table has an `id`

    [app]
    group = "billing"

So the description of an application can be used as it is. Its keys that say how to run it are left alone.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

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
from onceproof.harness.model.spec import Strict


class _Input(LoadSpec):
    header_id: Selects = Field(default="", exclude=True)  # a run's inputs have no id in a header


class _App(Strict):
    model_config = ConfigDict(extra="ignore", frozen=True, strict=True)
    group: str = ""
    guarantee: Guarantee = "exactly-once"
    schema_registry: str = ""


class _File(Strict):
    inputs: dict[Name, _Input] = Field(min_length=1, max_length=SOURCES_MAX)
    outputs: dict[Name, OutputSpec] = Field(min_length=1, max_length=10)
    model: ModelSpec | None = None
    app: _App = _App()


@dataclass(frozen=True, kw_only=True)
class Reconciliation:
    """Sources and sinks by their real names, and what is right. `group` is empty if no committed offsets are used."""

    sources: tuple[Source, ...]
    sinks: tuple[Sink, ...]
    expectation: Expectation
    group: str
    guarantee: Guarantee
    schema_registry: str

    @property
    def alternatives(self) -> list[tuple[Sink, ...]]:
        """The sinks, of which those are together on exactly one of which an input has its outputs."""
        firsts = (each for each in self.sinks if not each.instead_of)
        return [(first, *(each for each in self.sinks if each.instead_of == first.name)) for first in firsts]

    @property
    def by_key(self) -> bool:
        """Whether the last output of each key is compared, and not the outputs of each input."""
        return self.expectation.compare != "each"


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
    for name in (name for name, each in file.inputs.items() if each.kind != "topic"):
        return f"inputs.{name}: allowed here: a topic"
    for name, each in outputs.items():
        if problem := each.problem():
            return f"outputs.{name}.{problem}"
        if not each.input and (model is None or model.compare == "each"):
            return (
                f"outputs.{name}.input: missing; allowed: where an output has the id of its input, such as json: $.id"
            )
        if unknown := sorted(set(each.from_inputs) - set(file.inputs)):
            return f"outputs.{name}.from_inputs: {unknown[0]}; allowed: {', '.join(file.inputs)}"
        if each.instead_of and (each.instead_of not in outputs or outputs[each.instead_of].instead_of):
            return f"outputs.{name}.instead_of: {each.instead_of:.80}; allowed: another output without instead_of"
        if each.jdbc == databases.OF_THE_RUN:
            return f"outputs.{name}.jdbc: allowed here: the URL of a database that exists"
    return ""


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
    )


def _endpoint(key: str, name: str, spec: EndpointSpec, group: str) -> dict[str, Any]:
    location = spec.topic.replace("{group}", group) or name
    if "{" in location:
        raise BadInput(f"{key}.topic: {location}; allowed here: the name of a topic that exists")
    databases.address(spec.jdbc)
    kind = "table" if spec.jdbc else "topic"
    return {"name": name, "location": location, "kind": kind, "url": spec.jdbc, **compiler.codecs(key, spec)}
