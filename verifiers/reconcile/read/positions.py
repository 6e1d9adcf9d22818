"""Ask how far a pipeline has come: its groups, its checkpoint, and the stores that keep its offsets.

Where several have an offset of a partition, the lowest counts, since an output may be owed by any of them.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Protocol

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context import stores
from onceproof.harness.context.lakes.storage import Storage
from onceproof.harness.context.store import Positioned, Readable
from onceproof.harness.context.table_scan import TableScan
from onceproof.harness.model.applications.topic_patterns import compiled
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.model.scenarios.reconciliation import Reconciliation
from onceproof.harness.model.stores.store_servers import S3Keys
from onceproof.verifiers.collect import store_rows
from onceproof.verifiers.reconcile.read import checkpoints
from onceproof.verifiers.reconcile.read.topics import NoOffsets, Offsets, Topics
from onceproof.verifiers.spark.frames import rows


@dataclass(frozen=True, kw_only=True)
class Positions:
    """Inputs below `committed` are processed. `began` is where the pipeline began; None if it has not recorded that."""

    committed: Offsets
    began: Offsets | None = None


class Memory(Protocol):
    """What a state remembers of the positions."""

    def knows(self, source: str) -> bool:
        """Return whether a source of positions has had some before."""

    def completed(self, source: str, found: Offsets, inputs: Topics) -> Offsets:
        """Return the positions of a source that count."""

    def saw_query(self, query_id: str) -> None:
        """Take the id of the query that a checkpoint belongs to."""


def of(
    wanted: Reconciliation, inputs: Topics, spark: SparkSession | None, memory: Memory | None = None
) -> Positions | None:
    """Return the positions; None if nothing records any. Without Spark, those of stores are left out.

    Raises BadInput when one of them has no offset of any input, unless the `memory` knows it.
    """
    if not wanted.positions:
        return None
    retries, found, began = _retry_topics(wanted, inputs).partitions, list[Offsets](), None

    def of_inputs(what: str, offsets: Offsets) -> Offsets:
        if offsets.keys().isdisjoint(inputs.partitions):
            has = ", ".join(sorted({topic for topic, _ in offsets}))[:200] or "no topic"
            raise NoOffsets(f"{what}: it has offsets of {has}; allowed: those of {inputs.partitions[0][0]}")
        return offsets

    def of_checkpoint() -> Offsets:
        nonlocal began
        committed, began = checkpoints.read(_storage(wanted), wanted.checkpoint)
        if memory:
            memory.saw_query(checkpoints.query_id(_storage(wanted), wanted.checkpoint))
        return of_inputs(f"checkpoint {wanted.checkpoint}", committed)

    def add(source: str, read: Callable[[], Offsets]) -> None:
        try:
            offsets = read()
        except NoOffsets:
            if not (memory and memory.knows(source)):
                raise
            offsets = {}
        found.append(memory.completed(source, offsets, inputs) if memory else offsets)

    def of_store(running: SparkSession, sink: Sink) -> Offsets:
        what, offsets = f"outputs.{sink.name}.offsets", _of_store(running, sink, wanted.offsets[sink.name])
        topics = [each.location for each in wanted.sources if each.name in sink.sources and each.tracked]
        if len(topics) > 1 and offsets and not any(topic for topic, _ in offsets):
            raise BadInput(
                f"{what}: the stored offsets name no topic, but this output has several input topics; allowed: an "
                "output that has only one input"
            )
        unnamed = topics[0] if len(topics) == 1 else ""
        return of_inputs(what, {(topic or unnamed, number): at for (topic, number), at in offsets.items()})

    for group in wanted.groups:
        add(f"the group {group}", partial(inputs.committed, group, retries))
    if wanted.checkpoint:
        add(f"the checkpoint {wanted.checkpoint}", of_checkpoint)
    for sink in (each for each in wanted.sinks if each.name in wanted.offsets):
        if spark is not None:
            add(f"the offsets of {sink.location}", partial(of_store, spark, sink))
    return Positions(committed=checkpoints.least(map(dict, found)), began=began)


def detours(wanted: Reconciliation, inputs: Topics) -> tuple[Topics, Offsets, list[str]]:
    """Return the retry topics and the other topics of the groups, with the offsets from which records wait in them.

    The last value names those that may not be read.
    """
    committed = checkpoints.least(map(inputs.admin.committed, wanted.groups))
    unrelated = list(map(compiled, wanted.unrelated_topics))
    names = {topic for topic, _ in (*committed, *_retry_topics(wanted, inputs).partitions)}
    names -= {each.location for each in (*wanted.sources, *wanted.sinks)}
    names = {name for name in names if not any(each.fullmatch(name) for each in unrelated)}
    found = {name: each for name, each in sorted(inputs.admin.describe(names).items()) if each.exists}
    topics = Topics(
        inputs.connection, inputs.admin, [at for it in found.values() if it.readable for at in it.partitions]
    )
    starts = {place: max(start, committed.get(place, 0)) for place, start in topics.starts().items()}
    return topics, starts, [name for name, each in found.items() if not each.readable]


def _retry_topics(wanted: Reconciliation, inputs: Topics) -> Topics:
    names, existing = set[str](), inputs.admin.topics() if wanted.retry_topics else set()
    for each in wanted.retry_topics:
        if not (own := set(filter(compiled(each).fullmatch, existing))):
            raise BadInput(f"retry topic {each:.200}: no such topic; allowed: a topic, or a pattern that matches one")
        names |= own
    return Topics.of(inputs.connection, inputs.admin, sorted(names))


def _storage(wanted: Reconciliation) -> Storage:
    """A checkpoint on S3 is read with the keys of an output that is there."""
    if "://" not in wanted.checkpoint:
        return Storage()
    keys = ({key: it.params[key] for key in S3Keys.model_fields if key in it.params} for it in wanted.sinks)
    if not wanted.checkpoint.startswith(("s3://", "s3a://")) or not (given := next(filter(None, keys), None)):
        allowed = "a folder of this machine, or s3://BUCKET/PREFIX if an output has the keys for that server"
        raise BadInput(f"checkpoint {wanted.checkpoint:.200}: allowed: {allowed}")
    return Storage(S3Keys.model_validate(given).access())


def _of_store(spark: SparkSession, sink: Sink, name: str) -> dict[Partition, int]:
    with store_rows.named(sink.name):
        if isinstance(opened := stores.opened(sink), Positioned):
            return dict(opened.offsets(name))
        if not sink.url:  # on a server, another name is another table
            raise BadInput(
                f"outputs.{sink.name}.offsets: this kind of output has no table of offsets to read; allowed only for "
                "a Delta, Iceberg or database table"
            )
        params = {key: each for key, each in sink.params.items() if key not in ("table", "query")}
        try:
            found = [json.loads(each) for each in _values(spark, replace(sink, location=name, params=params))]
            lowered = [{column.lower(): value for column, value in each.items()} for each in found]
            return checkpoints.least({(it["topic"], int(it["partition"])): int(it["offset"])} for it in lowered)
        except (KeyError, TypeError, ValueError):
            allowed = "a table or view with the columns topic, partition and offset"
            raise BadInput(f"outputs.{sink.name}.offsets: {name:.200}: allowed: {allowed}") from None


def _values(spark: SparkSession, table: Sink) -> Iterator[bytes]:
    opened = stores.opened(table)
    assert isinstance(opened, Readable)
    found = opened.read(spark)
    assert not isinstance(found, TableScan)
    return (
        bytes(each.value or b"") for each in (rows(found.select("value")) if isinstance(found, DataFrame) else found)
    )
