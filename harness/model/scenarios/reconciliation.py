"""What `onceproof reconcile` compares: inputs and outputs that exist, described by the tables of a scenario.

    [inputs.orders]                     the topic has the name of its table, unless `topic` says another
    value_format = { name = "avro", registry = true }

    [outputs.enriched]
    input = "json: $.id"                an input has its id in the same place, unless its table has an `id`

    [app]
    group = "billing"                   or a list; `checkpoint` names a folder of Spark in its place

So the description of an application can be used as it is. Its keys that say how to run it are left alone.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.applications.descriptors import inline_descriptors
from onceproof.harness.model.applications.endpoints import EndpointSpec, Name, Selects
from onceproof.harness.model.applications.inputs import LoadSpec
from onceproof.harness.model.applications.outputs import ModelSpec, OutputSpec
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.applications.topic_patterns import compiled
from onceproof.harness.model.pipelines import compiler
from onceproof.harness.model.pipelines.pipeline import Expectation, Guarantee, Sink, Source
from onceproof.harness.model.scenarios import problems
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import Strict
from onceproof.harness.model.stores import databases

Shape = Literal["each", "one-per-id", "last-per-key"]
EXPLODE = re.compile(r"\s*explode(_outer)?\s*\(", re.IGNORECASE)
INPUTS_MAX = 1_000
_LOGINS = ("access_key", "secret_key", "session_token", "token", "credential", "oauth_server", "scope", "signing_name")


def _pattern(text: str) -> str:
    compiled(text)
    return text


Pattern = Annotated[str, Field(max_length=1_000), AfterValidator(_pattern)]
_LISTED = BeforeValidator(lambda given: [given][: bool(given)] if isinstance(given, str) else given)
Word = Annotated[str, Field(min_length=1, max_length=1_000)]


class _Input(LoadSpec):
    header_id: Selects = Field(default="", exclude=True)  # a released name of `id`
    content: Selects = ""
    pattern: Pattern = ""


class _Output(OutputSpec):
    from_inputs: Annotated[tuple[Name, ...], Field(strict=False, max_length=INPUTS_MAX)] = ()
    shape: Shape = "each"
    content: Selects = ""
    time: Selects = ""
    offsets: Annotated[str, Field(max_length=1_000)] = ""


class _App(Strict):
    group: Annotated[list[Word], Field(max_length=100), _LISTED] = Field(default=[])
    checkpoint: Annotated[str, Field(max_length=4_000)] = ""
    retry_topics: Annotated[list[Pattern], Field(max_length=100), _LISTED] = Field(default=[])
    unrelated_topics: Annotated[list[Pattern], Field(max_length=100), _LISTED] = Field(default=[])
    guarantee: Guarantee = "exactly-once"
    schema_registry: str = ""


class _File(Strict):
    inputs: dict[Name, _Input] = Field(min_length=1, max_length=INPUTS_MAX)
    outputs: dict[Name, _Output] = Field(min_length=1, max_length=10)
    model: ModelSpec | None = None
    app: _App = _App()


@dataclass(frozen=True, kw_only=True)
class Reconciliation:
    """Sources and sinks by their real names, and what is right. `group` is empty if no committed offsets are used.

    `shapes` has those that are given, by the names of sinks. `contents` and `times` say where records have these,
    by the names of their tables, such as `outputs.invoices`. The location of a source among `patterns` is one, until it
    is `expanded`. Positions are also those of `other_groups`, of a `checkpoint`, and those that sinks keep under the
    names in `offsets`. `internal` names the outputs that are compared with nothing. `last_values` is a model by key
    that is used `for_increments`.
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
    patterns: tuple[str, ...] = ()
    other_groups: tuple[str, ...] = ()
    checkpoint: str = ""
    offsets: Mapping[str, str] = field(default_factory=dict, hash=False)
    retry_topics: tuple[str, ...] = ()
    unrelated_topics: tuple[str, ...] = ()
    internal: tuple[str, ...] = ()
    last_values: Expectation | None = None

    @property
    def groups(self) -> tuple[str, ...]:
        """All groups."""
        return (self.group, *self.other_groups) if self.group else ()

    @property
    def positions(self) -> str:
        """What has recorded the progress of the pipeline, in words; empty if nothing has."""
        stores = (f"the offsets of {each.location}" for each in self.sinks if each.name in self.offsets)
        groups = (f"the group {each}" for each in self.groups)
        return " or ".join([*groups, *[f"the checkpoint {self.checkpoint}"] * bool(self.checkpoint), *stores])

    def matching(self, topics: Iterable[str]) -> list[str]:
        """Return those topics that a pattern makes inputs. Raises BadInput for a pattern without any."""
        taken = {each.location for each in self.sources if each.name not in self.patterns}
        retries = list(map(compiled, self.retry_topics))
        names = [each for each in topics if not (each.startswith("__") or any(it.fullmatch(each) for it in retries))]
        found = set[str]()
        for each in (each for each in self.sources if each.name in self.patterns):
            if not (own := set(filter(compiled(each.location).fullmatch, names))):
                raise BadInput(
                    f"pattern {each.location:.200}: no topic matches; allowed: a regular expression that matches the "
                    "name of a topic"
                )
            found |= own
        return sorted(found - taken)

    def expanded(self, topics: Sequence[str]) -> "Reconciliation":
        """Return it with these topics, in their order, in the place of its patterns. Raises BadInput for too many."""
        patterns = [each for each in self.sources if each.name in self.patterns]
        of = {topic: next(it for it in patterns if compiled(it.location).fullmatch(topic)) for topic in topics}
        named = {topic: f"{each.name}/{topic}" for topic, each in of.items()}
        sources = [each for each in self.sources if each.name not in self.patterns]
        sources += [replace(each, name=named[topic], location=topic) for topic, each in of.items()]
        if len(sources) > INPUTS_MAX:
            raise BadInput(f"reconcile: there are {len(sources):,} input topics; allowed: at most {INPUTS_MAX:,}")

        def of_sink(sink: Sink) -> Sink:
            own = [each.location for each in patterns if each.name in sink.sources]
            same = (it.name for it in sources if any(compiled(pattern).fullmatch(it.location) for pattern in own))
            return replace(sink, sources=tuple(dict.fromkeys((*sink.sources, *same))))

        contents = {f"inputs.{named[topic]}": self.contents.get(f"inputs.{it.name}") for topic, it in of.items()}
        contents = {name: each for name, each in {**self.contents, **contents}.items() if each}
        return replace(self, sources=tuple(sources), sinks=tuple(map(of_sink, self.sinks)), contents=contents)  # type: ignore[arg-type]

    def for_increments(self) -> "Reconciliation":
        """Return it with the shape `last-per-key` in the place of a model by key. Raises BadInput if that cannot be."""
        if not self.by_key:
            return self
        if len(self.sources) > 1 or len(self.sinks) > 1 or not self.sinks[0].input:
            allowed = (
                "one input, and one output whose `input` says where it has the key (which field of an output "
                "record holds the key of its input)"
            )
            raise BadInput(f"model.compare: {self.expectation.compare}; allowed with --state: {allowed}")
        shapes: dict[str, Shape] = {self.sinks[0].name: "last-per-key"}
        sinks = (replace(self.sinks[0], least=1, most=1),)
        return replace(
            self, sinks=sinks, expectation=Expectation(outputs=""), shapes=shapes, last_values=self.expectation
        )

    @property
    def id_is_payload(self) -> bool:
        """Whether an id may be a whole value."""
        ids = (*(each.id for each in self.sources), *(each.input for each in self.sinks))
        return any(each and (each.kind == "sql" or each == Selector(kind="value")) for each in ids)

    def digest(self, *, hashed: bool, logins: bool = False) -> str:
        """Return a digest of all that the ids in a state depend on; `hashed` says that payloads are kept out of it.

        Up to version 3 of the state, it also had the `logins` of stores.
        """

        def at(selector: Selector | None) -> object:
            return selector and (selector.kind, selector.text)

        def where(sink: Sink) -> object:
            """A provided store has no location but its keys. Those of a server may have a password that changes."""
            keys = (it for it in sink.params.items() if logins or not (it[0] in _LOGINS or it == ("branch", "main")))
            return (sink.location, sink.kind, sorted(keys)) if sink.traits.provided else sink.location

        sources = [(each.location, at(each.id)) for each in self.sources]
        sinks = [(where(each), at(each.input), each.sources, each.instead_of) for each in self.sinks]
        contents = sorted((name, at(each)) for name, each in self.contents.items())
        told = (
            sources,
            sinks,
            sorted(each for each in self.shapes.items() if each[1] != "each"),
            contents,
            hashed and self.id_is_payload,
            *([self.last_values.model, self.last_values.deleted] if self.last_values else ()),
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
    if isinstance(tables.get("app"), dict):
        of_runs = {each.alias or name for name, each in AppSpec.model_fields.items()} - set(_App.model_fields)
        tables["app"] = {key: each for key, each in tables["app"].items() if key not in of_runs}
    try:
        file = _File.model_validate(tables)
        if problem := _problem(file):
            raise BadInput(problem)
        return _compiled(file)
    except ValidationError as error:
        raise BadInput(f"{where}: {problems.first(error, _File)}") from None
    except BadInput as error:
        raise BadInput(f"{where}: {error}") from None


def _problem(file: _File) -> str:
    model, outputs = file.model, {name: each for name, each in file.outputs.items() if not each.internal}
    if model and (model.reference or model.compare == "steps"):
        return "model: allowed here: sql, with compare each or final-per-key"
    if model and model.window and model.compare == "each":
        return 'model.window: allowed here only with compare = "final-per-key"'
    if not outputs:
        return "outputs: all outputs are marked internal; allowed: at least one that is not"
    optional = {each.instead_of or name for name, each in outputs.items() if not each.least}
    required = {each.instead_of or name for name, each in outputs.items()} - optional
    if not (required or model) and file.app.guarantee == "at-least-once":
        says = "with at-least-once, a range from 0 allows any number of outputs"
        return f"outputs.{min(optional)}.each: {says}; allowed: a model, or exactly-once"
    for name in (name for name, each in file.inputs.items() if not each.traits.log):
        return f"inputs.{name}: this input is not a topic; allowed here: a topic"
    for name in (name for name, each in file.inputs.items() if each.pattern and (each.topic or model)):
        return f"inputs.{name}.pattern: allowed only without `topic` and without a model"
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
        return (
            "shape: a model says what the outputs must be; allowed with a model: each, without `content` and without "
            "an array of ids"
        )
    if output.shape != "each" and output.each != "1" and (output.shape, output.each) != ("one-per-id", "0..1"):
        return f"each: {output.each}; allowed with the shape {output.shape}: 1"
    if output.time and output.traits.log:
        return "time: allowed only for a table, since a record in a topic has its own timestamp"
    if output.offsets and output.traits.log:
        return (
            "offsets: allowed only for a table that stores them; for a topic, onceproof reads the offsets of the "
            "consumer group"
        )
    if output.instead_of and output.shape not in ("each", first.shape):
        return f"shape: {output.shape}; allowed: the same shape as {output.instead_of}"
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
            raise BadInput(
                f"{name}.content: header: {each.text}; allowed: anything but a header, since the id is already read "
                "from a header"
            )
    return found


def _compiled(file: _File) -> Reconciliation:
    first = min(file.inputs, key=lambda name: file.inputs[name].preload)
    group, *other_groups = dict.fromkeys(file.app.group) or [""]
    sinks = tuple(
        compiler.sink(each, each.from_inputs or (first,), _endpoint(f"outputs.{name}", name, each, group))
        for name, each in file.outputs.items()
        if not each.internal
    )
    sources = []
    for name, each in sorted(file.inputs.items(), key=lambda each: each[1].preload):
        theirs = next((sink.input for sink in sinks if name in sink.sources), None)
        own = compiler.selector_of(each.id or each.header_id) if each.id or each.header_id else theirs
        endpoint = _endpoint(f"inputs.{name}", name, each, group) | ({"location": each.pattern} if each.pattern else {})
        sources.append(
            Source(**endpoint, load=each.value, id=own, tracked=each.offsets == "group", preloaded=each.preload)
        )
    expectation = Expectation(outputs="")
    if file.model is not None:
        sql, compare = inline_descriptors(file.model.sql or "", Path()), file.model.compare
        expectation = Expectation(
            outputs="", model=sql, compare=compare, tolerance=file.model.tolerance, deleted=file.model.deleted
        )
    if expectation.compare != "each" and not (group or file.app.checkpoint):
        raise BadInput(
            f"model.compare: {expectation.compare}; allowed only with a consumer group, whose offsets show which "
            "inputs were processed; name the group of your application"
        )
    if file.app.retry_topics and not group:
        raise BadInput(
            "app.retry_topics: allowed only with the consumer groups that read these topics, whose offsets show what "
            "still waits there; name the groups of your application"
        )
    registry = databases.address(file.app.schema_registry)
    if not registry and any(each.key.registry or each.value.registry for each in (*sources, *sinks)):
        raise BadInput(
            "app.schema_registry: missing, but a format needs the Schema Registry; allowed: its URL, here or in "
            "--schema-registry"
        )
    return Reconciliation(
        sources=tuple(sources),
        sinks=sinks,
        expectation=expectation,
        group=group,
        other_groups=tuple(other_groups),
        checkpoint=databases.address(file.app.checkpoint),
        offsets={name: each.offsets for name, each in file.outputs.items() if each.offsets},
        patterns=tuple(name for name, each in file.inputs.items() if each.pattern),
        retry_topics=tuple(file.app.retry_topics),
        unrelated_topics=tuple(file.app.unrelated_topics),
        internal=tuple(name for name, each in file.outputs.items() if each.internal),
        guarantee=file.app.guarantee,
        schema_registry=registry,
        shapes={name: each.shape for name, each in file.outputs.items() if "shape" in each.model_fields_set},
        contents=_contents(file, tuple(sources), sinks),
        times={f"outputs.{name}": compiler.selector_of(each.time) for name, each in file.outputs.items() if each.time},
    )


def _endpoint(key: str, name: str, spec: EndpointSpec, group: str) -> dict[str, Any]:
    location = spec.topic.replace("{group}", group) or name
    if "{" in location:
        raise BadInput(
            f"{key}.topic: {location} has a placeholder that only a run fills in; allowed here: the name of a topic "
            "that exists"
        )
    databases.address(json.dumps(spec.params))
    return {"name": name, "location": location, **compiler.in_store(spec), **compiler.codecs(key, spec)}
