"""The tables that are read from the brokers' logs: batches, committed offsets, and states of transactional ids."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import cache, partial
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.cluster.storage.tiers import Tiers
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.snapshot import (
    AS_WRITTEN,
    COORDINATORS,
    OFFSETS,
    InternalSnapshot,
    PartitionSnapshot,
    TieredPartition,
    Unserved,
)
from onceproof.harness.record.tables import AT_REST, COMMITS, DROPPED, write_rows
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.collect import (
    commits,
    copied_logs,
    internal,
    internal_topics,
    offset_snapshot,
    owners,
    restored_logs,
    segments,
    states,
    transaction_indexes,
    withheld,
)
from onceproof.verifiers.collect.internal_topics import Internals
from onceproof.verifiers.collect.parquet import write
from onceproof.verifiers.collect.segments import Replica
from onceproof.verifiers.collect.source import BrokerLogs, RunSource
from onceproof.verifiers.collect.withheld import Withheld

Step = tuple[str, Callable[[], int]]  # the name of a table, and what writes it and returns the number of its rows


@dataclass(frozen=True, kw_only=True)
class LogTables:
    """What writes the tables, and the partitions as they are read.

    Of an aged cluster, `compacted` has the partitions of the table `at_rest`, and `stored` is as in `RunSource`.
    """

    steps: list[Step]
    partitions: Sequence[PartitionSnapshot]
    internal: Sequence[InternalSnapshot] | None = None
    compacted: Sequence[PartitionSnapshot] | None = None
    stored: Sequence[Replica] = ()
    indexed: Sequence[IndexedRange] | None = None
    internals: Internals = field(default_factory=Internals)
    unserved: Sequence[Unserved] = ()


def prepare(
    spark: SparkSession,
    pipeline: Pipeline,
    source: RunSource,
    partitions: Sequence[PartitionSnapshot],
    folder: Path,
    *,
    full: bool,
) -> LogTables:
    """Return what reads the logs of these partitions into a run folder; no step if the logs cannot be read.

    The CRC of a batch is checked, except where nobody reads the topic (the input, unless the proof is `full`) and on
    the leaders of the topics that Kafka's own consumer reads, since it checks the CRC itself.
    """
    if (logs := source.logs) is None:
        return LogTables(steps=[], partitions=partitions)
    internals, kept, tables = internal_topics.probe(pipeline, source), Withheld(), folder / "tables"
    if logs.fetched:
        kept = withheld.ask(spark, source.connection, partitions)
        write_rows(kept.dropped, DROPPED, tables / "dropped.parquet")
        partitions, found, internals = copied_logs.fetch_all(spark, pipeline, source, partitions, internals, kept)
    else:
        found = offset_snapshot.take(source.admin, list(internals.partitions))
    offsets, coordinators = ([each for each in found if each.topic == topic] for topic in (OFFSETS, COORDINATORS))
    aged = LogTables(steps=[], partitions=partitions)
    if logs.aged:
        aged = _of_aged(spark, source, logs, partitions, found, tables)
    indexed = None if logs.fetched else _write_indexes(logs, [*partitions, *offsets], tables)
    if logs.aged:
        logs, partitions = restored_logs.restored(logs), aged.partitions

    def checked(each: PartitionSnapshot, broker: str) -> bool:
        name = pipeline.name_of(each.topic)
        if not full and name in pipeline.input_topics:
            return False
        return name not in (*pipeline.input_topics, *pipeline.judged) or broker != each.leader

    @_once
    def commits_of() -> int:
        groups: dict[str, set[str]] = {}
        for stage in pipeline.consumers:
            groups.setdefault(stage.group, set()).update(pipeline.reads(stage))
        rows = (
            row
            for each in offsets
            for row in commits.read(logs.replica(each).folder, each.partition, groups, release=logs.release)
            if row["offset"] >= logs.starts.get(each.place, 0)
        )
        owned = owners.of_commits(source.tracker, rows) if source.tracker else rows
        return write_rows(owned, COMMITS, tables / "commits.parquet")

    def states_of() -> int:
        commits_of()
        replicas, topics = (
            [logs.replica(each) for each in coordinators],
            {*pipeline.on_cluster, *source.created_topics()},
        )
        frame = states.of_topics(spark, replicas, topics, commits.producers(folder))
        return write(
            frame.where(_since(logs, coordinators, "log = {partition} AND offset < {start}")), tables / "states.parquet"
        )

    replicas = [
        replace(logs.replica(each, broker), crcs=checked(each, broker))
        for broker in sorted(logs.directories)
        for each in (*partitions, *offsets)
    ]
    earlier = f"topic = '{OFFSETS}' AND partition = {{partition}} AND first < {{start}}"
    batches = segments.read(spark, replicas).where(_since(logs, offsets, earlier))
    if internals.narrower:
        batches = kept.with_fates(batches, partitions)
    return LogTables(
        steps=[
            ("batches", partial(write, batches, tables / "batches.parquet")),
            ("commits", commits_of),
            ("states", states_of),
            *aged.steps,
        ],
        partitions=partitions,
        internal=[_with_compaction(logs, each, shared=source.shared) for each in found],
        compacted=aged.compacted,
        stored=aged.stored,
        indexed=indexed,
        internals=internals,
        unserved=kept.unserved,
    )


def _write_indexes(logs: BrokerLogs, partitions: Sequence[PartitionSnapshot], tables: Path) -> list[IndexedRange]:
    at_rest = _at_rest(logs) if logs.aged else logs
    replicas = [at_rest.replica(each, broker) for each in partitions for broker in each.isr]
    own = (replace(each, start=max(each.start, logs.starts.get(each.place, 0))) for each in partitions)
    return transaction_indexes.write(replicas, own, tables)


def _at_rest(logs: BrokerLogs) -> BrokerLogs:
    return replace(logs, directories={name: restored_logs.at_rest(each) for name, each in logs.directories.items()})


def _of_aged(
    spark: SparkSession,
    source: RunSource,
    logs: BrokerLogs,
    own: Sequence[PartitionSnapshot],
    internal: Sequence[PartitionSnapshot],
    tables: Path,
) -> LogTables:
    """Restore the logs, and return what writes `at_rest`, also of compacted topics that an application has created."""
    declared = {each.topic for each in own}
    topics = {
        each
        for each in declared | source.created_topics()
        if "compact" in source.admin.topic_setting(each, "cleanup.policy")
    }
    described = source.admin.describe(topics - declared)
    others = offset_snapshot.take(source.admin, [place for each in described.values() for place in each.partitions])
    compacted = [*(each for each in own if each.topic in topics), *others, *internal]
    restored_logs.restore(logs, [*own, *others, *internal], {each.topic for each in compacted})
    whole, at_rest = restored_logs.restored(logs), _at_rest(logs)
    replicas = [at_rest.replica(each, broker) for each in compacted for broker in each.isr]
    replicas += [replace(whole.replica(each), broker=AS_WRITTEN) for each in compacted]
    frame = segments.with_contents(spark, segments.options(replicas)).where("first IS NOT NULL")
    return LogTables(
        steps=[("at_rest", partial(write, frame.select(*AT_REST.columns), tables / "at_rest.parquet"))],
        partitions=[replace(each, start=0) if each.topic in logs.cut else each for each in own],
        compacted=compacted,
        stored=stored(logs, own, compacted),
    )


def stored(
    logs: BrokerLogs | None, own: Sequence[PartitionSnapshot], compacted: Sequence[PartitionSnapshot] | None
) -> list[Replica]:
    """Return the restored replicas that stand for the `own` partitions that ageing has cut or compacted."""
    if logs is None or compacted is None:
        return []
    topics = {*logs.cut, *(each.topic for each in compacted)}
    return [restored_logs.restored(logs).replica(each) for each in own if each.topic in topics]


def tiered(logs: BrokerLogs | None, own: Sequence[PartitionSnapshot]) -> list[TieredPartition] | None:
    """Return those of the `own` partitions that have remote storage; None if none has."""
    if logs is None or not logs.tiered:
        return None
    files = partial(Tiers, folder=logs.folder, directories=logs.directories)
    return [
        TieredPartition(
            topic=each.topic,
            partition=each.partition,
            start=each.start,
            shadowed=files(topic=each.topic, partition=each.partition).shadowed(),
        )
        for each in own
        if each.topic in logs.tiered
    ]


def _since(logs: BrokerLogs, partitions: Sequence[PartitionSnapshot], earlier: str) -> str:
    """Return Spark SQL for the rows since the run began; `earlier` is that for the others in one partition."""
    starts = ((each.partition, logs.starts.get(each.place, 0)) for each in partitions)
    conditions = [f"NOT ({earlier.format(partition=number, start=start)})" for number, start in starts if start]
    return " AND ".join(conditions) or "true"


def _with_compaction(logs: BrokerLogs, each: PartitionSnapshot, *, shared: bool) -> InternalSnapshot:
    found = InternalSnapshot(
        **asdict(each), compacted=internal.compacted(logs.replica(each).folder, release=logs.release)
    )
    if logs.fetched:  # only what is gone since the run began counts
        found = replace(found, start=0, compacted=max(0, found.compacted - logs.starts.get(each.place, 0)))
    return replace(found, end=each.high_watermark) if shared else found  # the transactions of others may be open


def _once(step: Callable[[], int]) -> Callable[[], int]:
    """Return a step that is executed once, although a step in another thread calls it to wait for its table."""
    lock, remembered = threading.Lock(), cache(step)

    def locked() -> int:
        with lock:
            return remembered()

    return locked
