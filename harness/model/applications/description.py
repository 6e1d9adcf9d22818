"""The tables of a scenario that describe an application, and whether they fit together."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.applications.inputs import LoadSpec
from onceproof.harness.model.applications.outputs import ModelSpec, OutputSpec
from onceproof.harness.model.applications.progress import DoneSpec
from onceproof.harness.model.pipelines import service_parts
from onceproof.harness.model.pipelines.numbering import NUMBER
from onceproof.harness.model.pipelines.pipeline import Guarantee, view_of
from onceproof.harness.model.workload import Claim


@dataclass(frozen=True, kw_only=True)
class Description:
    """`[app]`, `[load]` or `[inputs]`, `[outputs]`, `[model]` and `[done]`."""

    app: AppSpec
    load: LoadSpec
    inputs: Mapping[str, LoadSpec] = field(default_factory=dict)
    outputs: Mapping[str, OutputSpec]
    model: ModelSpec | None
    done: DoneSpec = field(default_factory=DoneSpec)

    @property
    def loads(self) -> dict[str, LoadSpec]:
        """The inputs by name; those that are preloaded come last."""
        return dict(sorted((self.inputs or {"input": self.load}).items(), key=lambda each: each[1].preload))

    def key_of(self, name: str) -> str:
        """Return the key of an input's or output's table, for messages."""
        return f"outputs.{name}" if name in self.outputs else f"inputs.{name}" if self.inputs else "load"

    def tracked(self, name: str) -> bool:
        """Return whether the application commits offsets of an input."""
        load = self.loads[name]
        return load.traits.log and load.offsets == "group" and any(e.position != "none" for e in self.app.programs)

    def origins(self, name: str) -> tuple[str, ...]:
        """Return the inputs whose records have outputs on an output."""
        if self.has_episodes:
            return tuple(self.loads)
        return self.outputs[name].from_inputs or (next(iter(self.loads)),)

    @property
    def claim(self) -> Claim:
        """What the application promises. The offsets of the first of several stages are not in the last one's."""
        claim = service_parts.common_claim([each.claim for each in self.app.programs])
        if not any(map(self.tracked, self.loads)):
            return Claim(transactional=claim.transactional, position="none")
        return Claim(position="transactional") if claim == Claim() and len(self.app.stages) > 1 else claim

    @property
    def guarantee(self) -> Guarantee:
        """What all of its programs promise, for all of their outputs."""
        of_outputs = [output.guarantee for output in self.outputs.values() if output.guarantee]
        return service_parts.weakest([*(program.guarantee for program in self.app.programs), *of_outputs])

    @property
    def has_episodes(self) -> bool:
        """Whether its load and its model are copies of samples."""
        return any(load.samples for load in self.loads.values())

    @property
    def compared(self) -> dict[str, OutputSpec]:
        """The outputs that are not internal."""
        return {name: each for name, each in self.outputs.items() if not each.internal}

    @property
    def awaited(self) -> DoneSpec:
        """What shows that every input is processed: `done`, or without offsets the best that the outputs offer."""
        if self.done.by != "group" or self._records_progress:
            return self.done
        return DoneSpec(by="sentinel" if self._shows_its_end else "quiet: 10s")

    @property
    def _records_progress(self) -> bool:
        return self.tracked(next(iter(self.loads))) and all(each.position != "none" for each in self.app.programs)

    @property
    def _models_state(self) -> bool:
        return self.model is not None and self.model.sql is not None and self.model.compare == "final-per-key"

    @property
    def _shows_its_end(self) -> bool:
        """Whether it is known which outputs the last inputs must have."""
        counted = self.model is not None and self.model.sql is not None and self.model.compare == "each"
        return self._models_state or all(each.input and (each.least or counted) for each in self.compared.values())

    def problem(self) -> str:
        """Return what does not fit together, as `key: problem`; empty if everything does."""
        rules = (
            self._of_inputs,
            self._of_episodes,
            self._of_outputs,
            self._of_ids,
            self._of_model,
            self._of_stages,
            self._of_progress,
        )
        return next((problem for rule in rules for problem in rule()), "")

    def _of_inputs(self) -> Iterator[str]:
        if self.inputs and self.load != LoadSpec():
            yield (
                "load: cannot be combined with [inputs.NAME] tables; allowed: the same keys inside one of those tables"
            )
        for name in self.loads.keys() & self.outputs.keys():
            yield f"outputs.{name}: an input has the same name; allowed: different names"
        views = Counter(view_of(name).lower() for name in self.loads)
        if max(views.values()) > 1 or "inputs" in list(views)[1:]:
            yield (
                "inputs: two inputs would get the same view name in the model's SQL; allowed: names that differ in "
                "their letters or digits"
            )
        yield from (f"{self.key_of(name)}.{wrong}" for name, each in self.loads.items() if (wrong := each.problem()))
        name, first = next(iter(self.loads.items()))
        if first.preload:
            yield (
                f"{self.key_of(name)}.preload: allowed only if there is another input, which is sent while the faults "
                "happen"
            )
        if first.records_per_s:
            yield (
                f"{self.key_of(name)}.records_per_s: allowed only for further inputs; set the rate of the first input "
                "in [workload]"
            )

    def _of_episodes(self) -> Iterator[str]:
        if not self.has_episodes:
            for name, output in self.outputs.items():
                for key in (key for key in ("guarantee", "latest", "mirrors") if getattr(output, key)):
                    yield f"outputs.{name}.{key}: allowed only if the inputs have `samples`"
            return
        for name, load in self.loads.items():
            if not (load.samples or load.preload):
                yield f"{self.key_of(name)}.samples: missing; allowed: `samples` in every input that is not preloaded"
        if self.model is not None:
            yield "model: cannot be combined with `samples`, whose episodes are the model; allowed: `value` instead"
        yield from self._of_requests()
        if self.done.by == "sentinel":
            yield "done.by: sentinel; allowed with `samples`: group, or a time such as `quiet: 10s`"
        for name, output in self.outputs.items():
            if output.selectors or output.partition != "any" or output.most != 1:
                yield (
                    f"outputs.{name}: input, columns, partition and each cannot be combined with `samples`, since "
                    'episodes compare every field; allowed: each = "0..1"'
                )
            if output.latest and not output.traits.observed:
                yield f"outputs.{name}.latest: allowed only for a topic, not for a {output.traits.noun}"
            if output.mirrors and (output.guarantee or self.app.guarantee) == "at-most-once":
                yield f"outputs.{name}.mirrors: cannot be combined with at-most-once; allowed: another guarantee"
            if output.traits.read_after_stop:
                yield f"outputs.{name}: it is read only at the end; allowed with `samples`: one that is read at once"

    def _of_requests(self) -> Iterator[str]:
        for name in (name for name, load in self.loads.items() if load.http):
            serving = [stage for stage, spec in self.app.stages.items() if name in spec.reads]
            if self.app.stages and len(serving) != 1:
                yield f"app.stages: {len(serving)} stages read {name}; allowed for requests: exactly one"

    def _of_outputs(self) -> Iterator[str]:
        if not self.compared:
            yield "outputs: all outputs are marked internal; allowed: at least one that is not"
        for name, each in self.outputs.items():
            if wrong := each.problem():
                yield f"outputs.{name}.{wrong}"
            if len(each.headers) > 1:
                yield f"outputs.{name}: headers {', '.join(sorted(each.headers))}; allowed: one header for each topic"
            if not each.traits.log and "order" in each.model_fields_set and each.order != "none":
                yield (
                    f"outputs.{name}.order: cannot be combined with {each.store_key}, since rows have no order and no "
                    "partition"
                )
            for unknown in sorted(set(each.from_inputs) - set(self.loads)):
                yield f"outputs.{name}.from_inputs: {unknown}; allowed: {', '.join(self.loads)}"
            if "{group}" in each.topic and len(self.app.stages) > 1:
                yield (
                    f"outputs.{name}.topic: {{group}} is ambiguous with several stages; allowed: the name of the group"
                )
            allowed = [other for other, its in self.compared.items() if other != name and not its.instead_of]
            if each.instead_of and each.instead_of not in allowed:
                yield f"outputs.{name}.instead_of: {each.instead_of:.80}; allowed: {', '.join(allowed) or 'no output'}"
            if each.instead_of and self.origins(name) != self.origins(each.instead_of):
                yield (
                    f"outputs.{name}.from_inputs: it differs from that of {each.instead_of}; allowed: the same inputs "
                    "for both"
                )
        if len({each.partition for each in self.compared.values()}) > 1:
            yield "outputs: the output topics differ in `partition`; allowed: the same value for all"

    def _of_ids(self) -> Iterator[str]:
        without = [name for name, each in self.compared.items() if not each.input]
        if without and len(without) < len(self.compared):
            yield f"outputs.{without[0]}.input: missing; allowed: `input` in every [outputs.NAME] table, or in none"
        for name in (name for name, each in self.loads.items() if each.id and without):
            yield (
                f"{self.key_of(name)}.id: no output says where it has this id; allowed: only with `input` in "
                "[outputs.NAME]"
            )
        for name in () if self.has_episodes else self.compared:
            if len({bool(self.loads[origin].id) for origin in self.origins(name)}) > 1:
                yield (
                    f"outputs.{name}.from_inputs: only some of these inputs have an `id`; allowed: an `id` in all of "
                    "them, or in none"
                )
            loads, told = [self.loads[origin] for origin in self.origins(name)], self.outputs[name].input
            numbered = all(each.value == "json" for each in loads) or told.partition(":")[2].strip() == NUMBER
            if len(loads) > 1 and not loads[0].id and not numbered:  # each counts its own inputs from 0
                yield (
                    f"outputs.{name}.input: the output comes from several inputs that have no `id`; allowed: header: "
                    f"{NUMBER}"
                )

    def _of_model(self) -> Iterator[str]:
        if self.model is None:
            return
        name, first = next(iter(self.compared.items()))
        if self.model.compare == "each" and not first.input:
            by_key = 'or compare = "final-per-key"'
            yield f"outputs.{name}.input: missing; a model that is compared with each output needs it, {by_key}"
        rows = (each.store_key for each in self.outputs.values() if not each.traits.log)
        for key in rows if self.model.compare == "steps" else ():
            yield (
                f"model.compare: steps needs ordered outputs, and rows have no order; allowed with {key}: each, "
                "final-per-key"
            )
        for guarantee in (each.guarantee for each in self.app.programs):
            allowed = {"at-least-once": "each, final-per-key", "at-most-once": "each"}.get(guarantee, "")
            if allowed and self.model.compare not in allowed:
                yield f"model.compare: {self.model.compare}; allowed with {guarantee}: {allowed}"
        if self.model.window and first.input and self.model.compare != "each":
            yield (
                f"model.window: cannot be combined with outputs.{name}.input, since the output of a window has many "
                "inputs"
            )
        tracked = all(self.tracked(origin) for each in self.compared for origin in self.origins(each))
        placed = tracked and all(each.position != "none" for each in self.app.programs)
        if not (first.input or placed or self.model.window or self._models_state):
            says = "a final-per-key query, a model with `window`, or any model if every output sets `input`"
            yield f"app.position: none cannot be combined with this model; allowed: {says}"

    def _of_stages(self) -> Iterator[str]:
        topics = (name for name, each in self.outputs.items() if each.traits.log)
        several = service_parts.are_several(self.app) and not self.has_episodes
        readable = [
            *(name for name, load in self.loads.items() if load.http),
            *(name for name, it in self.loads.items() if self.tracked(name) or (several and it.traits.log)),
            *topics,
        ]
        read = Counter(name for stage in self.app.stages.values() for name in stage.reads)
        for name, stage in self.app.stages.items():
            for wrong in (each for each in stage.reads if each not in readable or stage.reads.count(each) > 1):
                yield f"app.stages.{name}.reads: {wrong}; allowed: any of {', '.join(readable)}, each at most once"
        for name in (name for name in self.loads if self.app.stages and self.tracked(name) and name not in read):
            yield f"app.stages: no stage reads {name}; allowed: that name in `reads` of a stage"
        origins = {name: self.origins(name) for name in self.outputs}
        yield from service_parts.problems(self.app, self.outputs, origins, are_divided=several)

    def _of_progress(self) -> Iterator[str]:
        if self.app.assignment == "fixed" and self.app.ready == "group":
            yield (
                'app.ready: "group" cannot be combined with app.assignment = "fixed"; allowed: reading, log: REGEX, '
                "tcp: PORT"
            )
        unknown = not self._records_progress
        if unknown and self.done.by == "group" and "by" in self.done.model_fields_set:
            yield (
                'done.by: "group" cannot be combined with app.position = "none"; allowed: sentinel, quiet: 10s, or '
                "no [done] table"
            )
        unseen = next((name for name, each in self.outputs.items() if each.traits.read_after_stop), "")
        late = f"{unseen} is read only when the instances have stopped"
        if unseen and self.done.by != "group":
            yield f"done.by: {self.done.by}; allowed: group, since {late}"
        if unseen and unknown:
            yield f"app.position: none; allowed: any other position, since {late}"
        if self.done.by == "sentinel" and not self._shows_its_end:
            says = "if the model is a query, or if every output sets `input` and every input has an output"
            yield f"done.by: sentinel; allowed only {says}"
        shows_readiness = any(load.traits.log or load.traits.called for load in self.loads.values())
        if self.app.ready in ("group", "reading") and not shows_readiness:
            allowed = "log: REGEX, tcp: PORT, replication: SLOTS"
            yield f"app.ready: {self.app.ready}; allowed if no input is a topic: {allowed}"
