"""Say where a run without faults contradicts the description of its application, and what to write instead.

    the program asks for the topic orders, and never for op-1a2b3c4d-7-orders      write names = "fixed" in [app]
    each of the 600 inputs has 2 outputs                                           if this is intended, write each = "2"

A contradiction excuses nothing. Most evidence fits a wrong program as well as a wrong description, so the verdict
stays, and the key is a hint. Only a run that could show nothing of its program is ended (`ends_after_s`).
`contradicting_records` has the rules that need the contents of records.
"""

import json
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from onceproof.harness.base.text import counted
from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.pipelines.pipeline import Endpoint, Pipeline, Sink
from onceproof.harness.record.client_usage import ClientUsage

_SETTLED_S, _LASTING_S = 2.0, 10.0  # clients of one program begin one after the other
_SHARE_MIN = 0.05  # of the inputs; fewer look like a mistake, and not like a design
_ADDRESS = r"(?<![\w.-])(?P<host>[\w.-]{1,253})(?:/[\w.:<>\[\]]{0,60}?)?:(?P<port>\d{2,5})\b"
# How Kafka's clients log a broker that they cannot reach: librdkafka, Java, Python, KafkaJS, franz-go and Sarama.
_UNREACHED = [
    re.compile(each)
    for each in (
        rf"{_ADDRESS}/bootstrap: ",
        rf"Connection to node -\d+ \({_ADDRESS}",
        rf"(?:Bootstrap broker|Couldn't resolve server) {_ADDRESS}",
        rf"(?:node_id=bootstrap-\d+ host=|Unable connect to \"){_ADDRESS}",
        rf"\"logger\":\"kafkajs\".{{0,200}}?\"broker\":\"{_ADDRESS}",
        rf"unable to open connection to broker.{{0,20}}?addr\W+{_ADDRESS}",
        rf"run out of available brokers to talk to: dial tcp {_ADDRESS}",
    )
]


@dataclass(frozen=True, kw_only=True)
class Contradiction:
    """What was `seen`, and the `value` to write for a `key`, which is given with its table: `app.names`.

    `value` is TOML, and `more` is what else has to be written, or could be. If `ends_after_s` is set, the description
    is wrong once this has been so for that long. Otherwise the program may be wrong instead.
    """

    key: str
    value: str
    seen: str
    more: str = ""
    ends_after_s: float | None = None

    @property
    def says(self) -> str:
        """All of it in words."""
        table, _, key = self.key.rpartition(".")
        write = f"write {key} = {self.value} in [{table}]{self.more}"
        return (
            f"{self.seen}; {write}" if self.ends_after_s is not None else f"{self.seen}; if this is intended, {write}"
        )


@dataclass(frozen=True, kw_only=True)
class Seen:
    """A run as it is now.

    `there` has the topics of the cluster, `groups` those that the instances use, and `loaded` is whether inputs have
    been sent.
    """

    app: AppSpec
    pipeline: Pipeline
    usage: ClientUsage
    there: Collection[str]
    groups: Collection[str]
    loaded: bool


def key_of(endpoint: Endpoint, key: str, *, short: bool = False) -> str:
    """Return a key of the table of an input or output. With `short`, the only input has the table `[load]`."""
    name = json.dumps(endpoint.name) if "." in endpoint.name else endpoint.name
    return f"outputs.{name}.{key}" if isinstance(endpoint, Sink) else f"load.{key}" if short else f"inputs.{name}.{key}"


def of_log(app: AppSpec, log: str, ports: Collection[int]) -> Contradiction | None:
    """Return what the log of a program that has not connected says. `ports` are those at which the brokers are."""
    found = (each for pattern in _UNREACHED for each in pattern.finditer(log))
    if (other := next((each for each in found if int(each["port"]) not in ports), None)) is None:
        return None
    seen = f"the program has not connected to the run's brokers, and looks for Kafka at {other['host']}:{other['port']}"
    if other["host"] in ("localhost", "127.0.0.1") and not app.stages and not app.compose:
        more = ", or pass {bootstrap} where the program reads its address"
        return Contradiction(key="app.port", value=other["port"], seen=seen, more=more, ends_after_s=_LASTING_S)
    more = ", with the NAME of the variable from which the program reads its address, or pass it as an argument"
    return Contradiction(key="app.env.NAME", value='"{bootstrap}"', seen=seen, more=more, ends_after_s=_LASTING_S)


def of_requests(seen: Seen, *, short: bool = False) -> list[Contradiction]:
    """Return what the requests so far contradict. `short` is as for `key_of`."""
    return [*_other_topics(seen, short), *_own_assignment(seen), *_other_group(seen)]


def _other_topics(seen: Seen, short: bool) -> Iterator[Contradiction]:
    """A program may use further topics, so one counts only in the place of a described one that it has never named."""
    app, pipeline, usage = seen.app, seen.pipeline, seen.usage
    others = usage.named - set(pipeline.on_cluster)
    others -= {each for each in others if each.startswith("__") or _is_internal(pipeline, each)}
    missing = others - set(seen.there)
    for each in (it for topic, it in pipeline.on_cluster.items() if topic not in usage.named):
        unused = f"and never for {each.location}"
        if each.name in others and each.location == f"{pipeline.prefix}-{each.name}":
            says = f"the program asks for the topic {each.name}, {unused}, which is its name in this run"
            yield Contradiction(key="app.names", value='"fixed"', seen=says, ends_after_s=_SETTLED_S)
            continue
        places = (*each.placeholders, "prefix", *["topic:input"] * (each is pipeline.sources[0]))
        untold = pipeline.prefix in each.location and not any(map(app.names, places))
        if isinstance(each, Sink):
            used = (others & usage.written | missing) - usage.subscribed
            used, sure = used if seen.loaded and _is_needed(seen, each) else frozenset(), untold
        else:
            used = others & usage.subscribed or (missing if not seen.loaded and not usage.subscribed else frozenset())
            reads = usage.seeks_group and (usage.consumes or not seen.groups)  # Connect's own group reads nothing
            idle = reads and bool(used & missing) and not usage.named & set(pipeline.on_cluster)
            used, sure = used if each is pipeline.sources[0] else frozenset(), untold or idle
        if used:
            listed, more = sorted(used), f", or pass {{topic:{each.name}}} where the program reads that name"
            yield Contradiction(
                key="app.env.NAME" if pipeline.workload else key_of(each, "topic", short=short),
                value=json.dumps(f"{{topic:{each.name}}}" if pipeline.workload else _general(pipeline, listed[0])),
                seen=f"the program asks for the topic{'s' * (len(used) > 1)} {', '.join(listed[:5])}, {unused}",
                more=", with the NAME of the variable for that topic" if pipeline.workload else more,
                ends_after_s=_LASTING_S if sure else None,
            )


def _general(pipeline: Pipeline, name: str) -> str:
    return name.replace(pipeline.prefix, "{prefix}")


def _is_internal(pipeline: Pipeline, topic: str) -> bool:
    return topic.endswith(("-changelog", "-repartition")) or any(f"__{it.group}--" in topic for it in pipeline.stages)


def _is_needed(seen: Seen, sink: Sink) -> bool:
    """Return whether a run is not valid without a record on this sink."""
    pipeline = seen.pipeline
    if not sink.compared or sink.instead_of:
        return False
    if not pipeline.outside_kafka and not any(pipeline.location(each) in seen.usage.named for each in pipeline.topics):
        return True
    counts = pipeline.identified and not pipeline.expectation.counted and pipeline.expectation.compare == "each"
    return counts and sink.least > 0 and len(pipeline.alternatives(sink.name)) == 1


def _own_assignment(seen: Seen) -> Iterator[Contradiction]:
    """A member fetches nothing before it joins. Its program may read a table before, so it must be every input."""
    app, pipeline, usage = seen.app, seen.pipeline, seen.usage
    if seen.loaded or usage.consumes or app.stages or app.ready != "group" or pipeline.workload:
        return
    inputs = [each for each in pipeline.sources if each.name in pipeline.read_topics and not each.preloaded]
    if inputs and all(each.location in usage.named for each in inputs):
        reads = {each.location for each in inputs} <= {topic for _, topic in usage.fetching}
        does = f"{'reads' if reads else 'has asked for'} {', '.join(each.name for each in inputs)}"
        yield Contradiction(
            key="app.assignment",
            value='"fixed"',
            seen=f"the program {does} without joining a consumer group",
            more=', with ready = "log: REGEX" for a line that it prints when it has started',
            ends_after_s=_LASTING_S if reads else None,
        )


def _other_group(seen: Seen) -> Iterator[Contradiction]:
    """A run learns the groups by itself, unless several of them read one topic, or none assigns it."""
    pipeline = seen.pipeline
    if len(pipeline.stages) > 1 or len(seen.groups) < 2 or not pipeline.claim.commits_offsets:
        return
    [stage] = pipeline.stages
    used = {group for group, topic in seen.usage.committed if topic in pipeline.reads(stage)}
    if len(used) == 1 and used.isdisjoint(consumer.group for consumer in pipeline.consumers):
        [group] = used
        untold = pipeline.prefix in stage.group and not (seen.app.names("group") or seen.app.names("prefix"))
        yield Contradiction(
            key="app.group",
            value=json.dumps(_general(pipeline, group)),
            seen=f"the program commits its offsets in the group {group}, and not in {stage.group}",
            ends_after_s=_LASTING_S if untold else None,
        )


def of_no_offsets(seen: Seen) -> Contradiction | None:
    """Return the hint for a program that writes, and has committed no offset. It may still do so: Connect is slow."""
    pipeline = seen.pipeline
    wrote = any(pipeline.location(each) in seen.usage.written for each in pipeline.topics) or not pipeline.topics
    if not (seen.loaded and wrote and pipeline.claim.commits_offsets) or seen.usage.committed or pipeline.workload:
        return None
    return Contradiction(key="app.position", value='"none"', seen="the program has committed no offset so far")


def of_transactions(pipeline: Pipeline, *, used: bool) -> Contradiction | None:
    """Return the hint for a program that has `used` transactions for its outputs, or has had none at all."""
    if used == pipeline.claim.transactional or not pipeline.topics:
        return None
    if used:
        seen = "the program writes its outputs in transactions, but no fault is aimed at them"
        return Contradiction(key="app.transactional", value="true", seen=seen)
    more = ', and guarantee = "at-least-once" if it may repeat outputs' * (pipeline.guarantee == "exactly-once")
    return Contradiction(key="app.transactional", value="false", seen="the program uses no transactions", more=more)


def of_counts(sink: Sink, inputs_with: Mapping[int, int]) -> Contradiction | None:
    """Return the hint for an undisturbed run. `inputs_with` says how many inputs have each number of outputs."""
    inputs, least, most = sum(inputs_with.values()), min(inputs_with, default=0), max(inputs_with, default=0)
    outside = sum(count for each, count in inputs_with.items() if not sink.least <= each <= sink.most)
    if not most or outside < _SHARE_MIN * inputs:
        return None
    key, had = key_of(sink, "each"), counted(most, "output")
    if least == most:
        return Contradiction(key=key, value=f'"{most}"', seen=f"without any fault, every input has {had}")
    return Contradiction(
        key=key,
        value=f'"{least}..{most}"',
        seen=f"without any fault, inputs have from {least} to {had}",
        more=", which hides mistakes within that range, or better a [model] that says which outputs an input has",
    )
