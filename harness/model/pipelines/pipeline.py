"""A pipeline: what a run reads, what it writes, who does so, and what is right.

    sources ─► stages ─► sinks              and one expectation

A built-in workload and the description of an application both compile to it (`compiler`). It is data, and all that a
verdict needs to know of either. A run folder has it as pipeline.json.

Each source and sink has a `name`, by which scenarios and tables know it, and a `location`: its name on the cluster or
in its store. An input is (topic, partition, offset). Tables and events give topic and partition as one integer, the
*partition index*: the partitions of the sources, counted through in their order. With one source it is the partition.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, Literal

from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.applications.selector import NO_OTHER_FIELDS, PAYLOAD, Selector
from onceproof.harness.model.stores.store_traits import KAFKA_LOG, SQL, StoreTraits
from onceproof.harness.model.workload import CONTENT, Aggregate, Claim, Wiring
from onceproof.harness.model.workload import Guarantee as Guarantee

PREFIX = "{prefix}"  # in the names of a pipeline that belongs to no run yet
Level = Literal[0, 1, 2]
Compare = Literal["each", "final-per-key", "steps"]
_JOINS = re.compile(r"\b(join|exists|in\s*\(\s*select)\b", re.IGNORECASE)


@dataclass(frozen=True, kw_only=True)
class Endpoint:
    """A topic, or a place in another store. What differs between stores is asked of `traits`.

    `kind` is the name of the store, and `params` has its keys, of which `url` is that of a server, if there is one.
    `config` has the settings of a topic, and `key` and `value` say how its records are encoded. `first_index` is the
    partition index of its partition 0, if a stage reads it.
    """

    name: str
    location: str
    kind: str = "topic"
    params: Mapping[str, Any] = field(default_factory=dict)
    traits: StoreTraits = KAFKA_LOG
    url: str = ""
    partitions: int = 1
    first_index: int = 0
    config: Mapping[str, str] = field(default_factory=dict)
    key: Codec = field(default_factory=Codec)
    value: Codec = field(default_factory=Codec)

    @property
    def placeholders(self) -> tuple[str, ...]:
        """The placeholders, without braces, by which an application is told where it is; its store's own is first."""
        return tuple(dict.fromkeys(f"{word}:{self.name}" for word in (self.traits.placeholder, "store")))


@dataclass(frozen=True, kw_only=True)
class Source(Endpoint):
    """What the run fills with inputs.

    `load`          what makes them: `json`, a function or a file; empty for onceproof's own payloads
    `first_number`  the number of its first input (`numbering`)
    `id`            what identifies an input; None if its number does
    `tracked`       whether committed offsets show how far it was processed
    `preloaded`     whether it is filled before the application starts
    """

    load: str = ""
    first_number: int = 0
    id: Selector | None = None
    tracked: bool = True
    preloaded: bool = False

    @property
    def view(self) -> str:
        """The name of its view in a model."""
        return view_of(self.name)


def view_of(name: str) -> str:
    """Return the name of an input's view in a model."""
    return name.replace(".", "_").replace("-", "_")


@dataclass(frozen=True, kw_only=True)
class Sink(Endpoint):
    """What the stages write.

    `compared`       whether its records are compared with the expectation; the log of a topic is judged in any case
    `input`          where an output has the id of its input; None if that is not known
    `sources`        the names of the sources whose inputs have outputs here
    `least`, `most`  how many outputs such an input has, unless a model says so
    `instead_of`     the sink in whose place an input may have its outputs here
    `ordered`        whether the outputs of an input partition are in its order, in each partition
    `columns`        where an output has the columns of the model that are not where `column` assumes them
    """

    compared: bool = True
    input: Selector | None = None
    sources: tuple[str, ...] = ()
    least: int = 1
    most: int = 1
    instead_of: str = ""
    ordered: bool = True
    columns: Mapping[str, Selector] = field(default_factory=dict)

    def column(self, name: str) -> Selector:
        """Return where an output has a column of the model."""
        own = {"key": Selector(kind="key"), "value": Selector(kind="value")}
        return self.columns.get(name) or own.get(name) or Selector(kind="value", text=f"$.{name}")

    def own_columns(self, names: Sequence[str]) -> list[str]:
        """Return these columns of a model, without those whose field `columns` gives to another one of them.

        With `columns = { its_title = "json: $.title" }`, the column `title` is for the other outputs.
        """
        taken = {self.columns[name] for name in names if name in self.columns}
        return [name for name in names if name in self.columns or self.column(name) not in taken]

    @property
    def header(self) -> str:
        """The name of the header that is read; empty if there is none."""
        return next((each.text for each in (self.input, *self.columns.values()) if each and each.kind == "header"), "")

    @property
    def encoded(self) -> bool:
        """Whether a codec is declared that can refuse a record."""
        return any(codec.format not in ("raw", "bytes") for codec in (self.key, self.value))


@dataclass(frozen=True, kw_only=True)
class Stage:
    """A read-process-write step: a group, and the names of the sources and sinks that it reads.

    In `transactional_id`, `{instance}` is the number of a worker. `share` is whether the group is a share group, and
    `group_config` has the settings that the run gives it. It `serves` the sources that are requests. With episodes,
    `writes` has the sinks that it is known to write. `other_groups` has the group of each topic in `reads` that it
    does not read in `group`, as a program with a group for each listener does.
    """

    name: str
    group: str
    reads: tuple[str, ...]
    transactional_id: str
    share: bool = False
    group_config: Mapping[str, str] = field(default_factory=dict)
    serves: tuple[str, ...] = ()
    writes: tuple[str, ...] = ()
    other_groups: Mapping[str, str] = field(default_factory=dict)

    def group_of(self, name: str) -> str:
        """Return the group in which it reads a source or sink."""
        return self.other_groups.get(name, self.group)

    @property
    def by_group(self) -> list["Stage"]:
        """For each of its groups, the stage with only what that group reads."""
        groups = dict.fromkeys([self.group, *self.other_groups.values()])
        reads = {group: tuple(name for name in self.reads if self.group_of(name) == group) for group in groups}
        return [replace(self, group=group, reads=names, other_groups={}) for group, names in reads.items()]

    @property
    def takes_input(self) -> bool:
        """Whether it reads a source or a sink, or serves requests. The relay of an outbox does neither."""
        return bool(self.reads or self.serves)


@dataclass(frozen=True, kw_only=True)
class Service:
    """One of several parts of a pipeline that are judged apart, with the names of its stages and of its sinks.

    `outputs` is its `Expectation.outputs`.
    """

    name: str
    stages: tuple[str, ...]
    sinks: tuple[str, ...]
    outputs: str = ""
    guarantee: Guarantee
    claim: Claim


@dataclass(frozen=True, kw_only=True)
class Expectation:
    """What is right.

    `outputs`    Spark SQL that returns a row for each output that the inputs must or may have, as `Workload.expected`
    `identity`   Spark SQL for the digest of an output, which that row has too; empty if no digest is compared
    `placed`     whether that row says in which partition the output must be
    `aggregate`  the expected totals, whose state is in the sink `changelog`
    `model`      Spark SQL over the views of the sources: what the outputs contain
    `reference`  whether runs without faults take the place of that model; `ignore` has paths that they do not compare
    `compare`    what is compared with the model: the outputs of each input, the last one of each key, or all of a key
    `counted`    whether the model also says how many outputs an input has, in the place of the sinks
    `tolerance`  by how much numbers that are no integers may differ
    `window_ms`  the size of the model's windows of event time, and `grace_ms` how long they stay open; 0 if not told
    `once`       whether a key has a single output
    `deleted`    the column of the model that is true in the row of a key which must have no output; empty if none is
    `episodes`   whether the load consists of copies of samples, which must all have the same effects
    """

    outputs: str
    identity: str = CONTENT
    placed: bool = True
    aggregate: Aggregate | None = None
    changelog: str = ""
    model: str = ""
    reference: bool = False
    ignore: tuple[str, ...] = ()
    compare: Compare = "each"
    counted: bool = False
    tolerance: float = 0.0
    window_ms: int = 0
    grace_ms: int = 0
    once: bool = False
    deleted: str = ""
    episodes: bool = False

    @property
    def of_state(self) -> bool:
        """Whether a query gives the final state of each key, so that it can be asked about other inputs too."""
        return self.compare == "final-per-key" and bool(self.model)

    @property
    def windowed(self) -> bool:
        """Whether a key may have no output because its window is open."""
        return self.by_event_time or bool(self.window_ms)

    @property
    def by_event_time(self) -> bool:
        """Whether outputs are compared by key with a model that reads the timestamps of the inputs."""
        return self.compare != "each" and "timestamp" in self.model.lower()

    @property
    def modelled(self) -> bool:
        """Whether the fields of outputs are compared, with a model or with a reference run."""
        return bool(self.model) or self.reference


@dataclass(frozen=True, kw_only=True)
class Pipeline:
    """The pipeline of a run.

    `workload` is the key `workload.name` of its scenario. The first of `sources` sets the pace of the load. `schedule`
    has the number of each worker's stage, and repeats itself for further workers. `archived` is whether an input
    that a share group has archived needs its outputs, if that is said. `deployable` has the stages with a next version.

    If it is `divided` into services, `guarantee` and `claim` are what holds for all of them. The pipeline of one
    (`of_service`) has its `service_name`, its `workers`, and the stages of the others as `neighbours`.
    """

    __pydantic_config__ = NO_OTHER_FIELDS
    name: str
    about: str
    workload: str = ""
    prefix: str = PREFIX
    sources: tuple[Source, ...]
    sinks: tuple[Sink, ...]
    stages: tuple[Stage, ...]
    schedule: tuple[int, ...] = (0,)
    expectation: Expectation
    guarantee: Guarantee = "exactly-once"
    claim: Claim = field(default_factory=Claim)
    wiring: Wiring = field(default_factory=Wiring)
    archived: Literal["allowed", "lost"] | None = "allowed"
    deployable: tuple[str, ...] = ()
    divided: tuple[Service, ...] = ()
    service_name: str = ""
    workers: tuple[int, ...] = ()
    neighbours: tuple[Stage, ...] = ()

    def of_run(self, prefix: str) -> "Pipeline":
        """Return the pipeline with the names of a run, all of whose generated names begin with `prefix`."""

        def located(each: Any) -> Any:
            own = prefix if each.traits.log else prefix.replace("-", "_")
            return replace(each, location=each.location.replace(PREFIX, own))

        def named(stage: Stage) -> Stage:
            group, name = (text.replace(PREFIX, prefix) for text in (stage.group, stage.transactional_id))
            return replace(stage, group=group, transactional_id=name)

        sources, sinks = tuple(map(located, self.sources)), tuple(map(located, self.sinks))
        return replace(self, prefix=prefix, sources=sources, sinks=sinks, stages=tuple(map(named, self.stages)))

    # Sources and sinks

    @cached_property
    def endpoints(self) -> Mapping[str, Endpoint]:
        """The sources, and then the sinks, by name."""
        return {each.name: each for each in (*self.sources, *self.sinks)}

    @cached_property
    def on_cluster(self) -> Mapping[str, Endpoint]:
        """The topics among them, by their names on the cluster."""
        return {each.location: each for each in self.endpoints.values() if each.traits.log}

    def sink(self, name: str) -> Sink:
        """Return a sink by its name."""
        return next(each for each in self.sinks if each.name == name)

    def location(self, name: str) -> str:
        """Return the location of a source or sink; of any other name, such as `__consumer_offsets`, that name."""
        return self.endpoints[name].location if name in self.endpoints else name

    def name_of(self, topic: str) -> str:
        """Return the name of a source or sink by its location; for any other topic, its name on the cluster."""
        return self._names.get(topic, topic)

    @cached_property
    def _names(self) -> Mapping[str, str]:
        return {each.location: each.name for each in (*self.endpoints.values(), *self.on_cluster.values())}

    def partitions(self, *names: str) -> list[tuple[str, int]]:
        """Return the partitions on the cluster of those of these sources and sinks that are topics."""
        topics = (each for each in self.on_cluster.values() if each.name in names)
        return [(each.location, number) for each in topics for number in range(each.partitions)]

    @property
    def input_topics(self) -> tuple[str, ...]:
        """The names of the sources that are topics."""
        return tuple(each.name for each in self.sources if each.traits.log)

    @property
    def takes_calls(self) -> bool:
        """Whether some of its inputs are calls, which wait for an answer."""
        return any(source.traits.called for source in self.sources)

    @property
    def takes_requests(self) -> bool:
        """Whether some of these are HTTP requests."""
        return any(stage.serves for stage in self.stages)

    @property
    def takes_only_sql(self) -> bool:
        """Whether its only input consists of SQL transactions."""
        return [source.kind for source in self.sources] == [SQL]

    @property
    def has_lags(self) -> bool:
        """Whether committed offsets show if work is left: in the inputs, or between the programs of a system."""
        return self.claim.records_progress or (self.expectation.episodes and self.has_loops_or_chains)

    @property
    def has_loops_or_chains(self) -> bool:
        """Whether a stage reads a topic that a stage writes."""
        return any(name in self.topics for name in self.read_topics)

    @property
    def topics(self) -> tuple[str, ...]:
        """The names of the sinks that are topics."""
        return tuple(each.name for each in self.sinks if each.traits.log)

    @property
    def outside_kafka(self) -> tuple[str, ...]:
        """The names of the sinks that are no topics. Their outputs are rows, which are in no log."""
        return tuple(each.name for each in self.sinks if not each.traits.log)

    @property
    def read_after_stop(self) -> bool:
        """Whether one of its sinks can be read only once the instances have stopped."""
        return any(each.traits.read_after_stop for each in self.sinks)

    def kept_by(self, node: str) -> tuple[str, ...]:
        """Return the names of the sinks that are on the cluster's node with this role, if the run has that node."""
        return tuple(each.name for each in self.sinks if each.traits.node == node)

    @property
    def compared(self) -> tuple[str, ...]:
        """The names of the sinks whose records or rows are compared with the expectation."""
        return tuple(each.name for each in self.sinks if each.compared)

    @property
    def judged(self) -> tuple[str, ...]:
        """The topics among them."""
        return tuple(name for name in self.compared if name in self.topics)

    def alternatives(self, name: str) -> tuple[str, ...]:
        """Return the sinks, this one among them, on exactly one of which an input has its outputs."""
        first = self.sink(name).instead_of or name
        return tuple(each.name for each in self.sinks if first in (each.name, each.instead_of))

    def source_at(self, index: int) -> tuple[Source, int]:
        """Return the source and its partition for a partition index."""
        source = next((each for each in reversed(self.sources) if each.first_index <= index), self.sources[0])
        return source, index - source.first_index

    # Stages

    def stage_of(self, worker: int) -> Stage:
        """Return the stage to which a worker belongs."""
        return self.stages[self.schedule[worker % len(self.schedule)]]

    def transactional_id_of(self, worker: int) -> str:
        """Return the transactional id of a worker."""
        return self.stage_of(worker).transactional_id.replace("{instance}", str(worker))

    def reads(self, stage: Stage) -> dict[str, int]:
        """Return the topics on the cluster that a stage reads, each with the partition index of its partition 0."""
        return {self.endpoints[name].location: self.endpoints[name].first_index for name in stage.reads}

    def reads_input(self, worker: int) -> bool:
        """Return whether a worker reads a source, and not only what other stages write."""
        return any(each.name in self.stage_of(worker).reads for each in self.sources)

    def group_reading(self, name: str) -> str:
        """Return the group that reads a source or sink; empty if none does."""
        return next((stage.group_of(name) for stage in self.stages if name in stage.reads), "")

    @cached_property
    def consumers(self) -> list[Stage]:
        """The stages, of which one with several groups comes once for each."""
        return [consumer for stage in self.stages for consumer in stage.by_group]

    @property
    def read_topics(self) -> tuple[str, ...]:
        """The names of the topics that groups read."""
        return tuple(name for stage in self.stages for name in stage.reads)

    @property
    def traced(self) -> tuple[Sink, ...]:
        """The sinks between two stages whose records the provenance headers of the outputs name."""
        return tuple(each for each in self.sinks if not each.compared and each.input == PAYLOAD)

    # Services

    def of_service(self, service: Service) -> "Pipeline":
        """Return the pipeline of a service. Its workers and the partitions of its sources keep their numbers."""
        stages = tuple(each for each in self.stages if each.name in service.stages)
        numbers = {each.name: nth for nth, each in enumerate(stages)}
        scheduled = [self.stages[each].name for each in self.schedule]
        read = {name for each in stages for name in each.reads} if service.claim.records_progress else ()
        return replace(
            self,
            sources=tuple(replace(each, tracked=each.tracked and each.name in read) for each in self.sources),
            sinks=tuple(each for each in self.sinks if each.name in service.sinks),
            stages=stages,
            schedule=tuple(numbers.get(name, 0) for name in scheduled),
            expectation=replace(self.expectation, outputs=service.outputs),
            guarantee=service.guarantee,
            claim=service.claim,
            divided=(),
            service_name=service.name,
            workers=tuple(worker for worker, name in enumerate(scheduled) if name in numbers),
            neighbours=tuple(each for each in self.stages if each.name not in numbers),
        )

    @cached_property
    def parts(self) -> tuple["Pipeline", ...]:
        """The pipelines of its services, or itself alone."""
        return tuple(map(self.of_service, self.divided)) or (self,)

    def of_stage(self, stage: Stage) -> "Pipeline":
        """Return the first of `parts` that has a stage."""
        return next(part for part in self.parts if any(each.name == stage.name for each in part.stages))

    def of_worker(self, worker: int) -> "Pipeline":
        """Return the first of `parts` that has a worker."""
        return self.of_stage(self.stage_of(worker))

    @property
    def share_stages(self) -> tuple[Stage, ...]:
        """The stages whose groups are share groups."""
        return tuple(each for each in self.stages if each.share)

    # What can be judged

    @property
    def identified(self) -> bool:
        """Whether every output that is compared names its input."""
        return all(each.input for each in self.sinks if each.compared)

    @property
    def emits_later(self) -> bool:
        """Whether the output of an input may wait for later inputs: in a join of two streams, or in a window."""
        expectation, streams = self.expectation, sum(not each.preloaded for each in self.sources)
        joins = streams > 1 and _JOINS.search(expectation.model) is not None
        return joins or (expectation.compare == "each" and bool(expectation.window_ms))

    @property
    def level(self) -> Level:
        """The level of proof: 2 if contents are compared, 1 if outputs name their inputs, otherwise 0."""
        if self.expectation.identity or self.expectation.modelled or self.expectation.episodes:
            return 2
        return 1 if self.identified else 0

    @property
    def sends_positions(self) -> bool:
        """Whether it claims that the offsets of the records it read are in the transaction of its outputs."""
        return self.claim.transactional and self.claim.position == "in-transaction"

    @property
    def commits_in_transactions(self) -> bool:
        """Whether it claims that every offset is committed in a transaction, of whichever outputs."""
        return self.claim.transactional and self.claim.position in ("in-transaction", "transactional")

    @property
    def in_database(self) -> bool:
        """Whether the workers keep their offsets in a database, with the outputs."""
        return self.claim.position == "database"
