"""The tables that are read from the brokers' logs: batches, committed offsets, and states of transactional ids."""

import threading
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import Any

import pyarrow.parquet as pq
from pyspark.sql import SparkSession

from onceproof.harness.cluster.described import Partition
from onceproof.harness.context.context import FaultContext
from onceproof.harness.record.tables import COMMITS, STATES
from onceproof.verifiers.collect import commits, copied_logs, internal, owners, segments, states
from onceproof.verifiers.collect.parquet import write, write_rows
from onceproof.verifiers.collect.pinned import pin
from onceproof.verifiers.collect.segments import Replica

_OFFSETS, _STATES = "__consumer_offsets", "__transaction_state"
Step = tuple[str, Callable[[], int]]  # the name of a table, and what writes it and returns the number of its rows


def readable(context: FaultContext) -> bool:
    """Return whether the logs of the brokers of this system can be read."""
    return "log-access" in context.cluster.system.capabilities


def steps(
    spark: SparkSession, context: FaultContext, partitions: list[Partition], facts: dict[str, Any], tables: Path
) -> list[Step]:
    """Return the steps that read the logs, and add `internal` to the facts.

    The CRC of a batch is checked, except where nobody reads the topic (the input in ledger mode) and on the leaders of
    the topics that Kafka's own consumer reads, since it checks the CRC itself. What the internal topics had before an
    application's run is left out: an earlier run may have had the same names.
    """
    admin, logs, names = context.cluster.patient_admin, context.cluster.log_dirs(), context.names
    offsets, coordinators = _internal(context)
    facts["internal"], shared = pin(admin, [*offsets, *coordinators]), context.cluster.creations is not None
    if shared:
        copied_logs.fetch(spark, context, facts["partitions"], facts["internal"])
    leaders = {(each["leader"], (each["topic"], each["partition"])) for each in facts["partitions"]}
    pipeline, starts = names.pipeline, context.created.log_starts

    def headers_only(broker: str, partition: Partition) -> bool:
        name = pipeline.name_of(partition[0])
        if facts["mode"] == "ledger" and name in pipeline.input_topics:
            return True
        return name in (*pipeline.input_topics, *pipeline.judged) and (broker, partition) in leaders

    replicas = [
        Replica(
            topic=topic,
            partition=number,
            broker=broker,
            folder=folder / f"{topic}-{number}",
            crcs=not headers_only(broker, (topic, number)),
        )
        for broker, folder in sorted(logs.items())
        for topic, number in (*partitions, *offsets)
    ]
    read, release = {}, context.plan.scenario.newest_release
    for each in facts["internal"]:
        place = each["topic"], each["partition"]
        read[place] = logs[each["leader"] or each["replicas"][0]] / f"{place[0]}-{place[1]}"
        each["compacted"] = internal.compacted(read[place], release=release)
        if shared:  # only what is gone since the run began counts, and others' transactions may be open
            each |= {
                "start": 0,
                "end": each["high_watermark"],
                "compacted": max(0, each["compacted"] - starts.get(place, 0)),
            }

    @_once
    def commits_of() -> int:
        groups = {stage.group: pipeline.reads(stage) for stage in pipeline.stages}
        every = (row for place in offsets for row in commits.read(read[place], place[1], groups, release=release))
        rows = (row for row in every if row["offset"] >= starts.get((_OFFSETS, row["log"]), 0))
        tracker = context.workers.tracker
        return write_rows(owners.of_commits(tracker, rows) if tracker else rows, COMMITS, tables / "commits.parquet")

    def states_of() -> int:
        commits_of()
        committed = pq.read_table(tables / "commits.parquet", columns=["producer_id"])["producer_id"].unique()
        folders = {place[1]: read[place] for place in coordinators}
        topics = {*pipeline.on_cluster, *context.created.topics(admin)}
        mine = states.of_run(folders, topics.__contains__, set(committed.to_pylist()), release=release)
        rows = (row for row in mine if row["offset"] >= starts.get((_STATES, row["log"]), 0))
        return write_rows(rows, STATES, tables / "states.parquet")

    batches = segments.read(spark, replicas)
    for topic, number in (place for place in offsets if starts.get(place)):
        batches = batches.where(f"NOT (topic = '{topic}' AND partition = {number} AND first < {starts[topic, number]})")
    return [
        ("batches", partial(write, batches, tables / "batches.parquet")),
        ("commits", commits_of),
        ("states", states_of),
    ]


def _internal(context: FaultContext) -> tuple[list[Partition], list[Partition]]:
    """Return the groups' partitions of __consumer_offsets, and all of __transaction_state, if both can be read."""
    admin = context.cluster.patient_admin
    described = admin.describe([_OFFSETS, _STATES])
    offsets, coordinators = described[_OFFSETS], described[_STATES]
    readable = offsets.readable and (coordinators.readable or not coordinators.exists)
    if context.cluster.creations is not None and not readable:
        return [], []
    return sorted({admin.offsets_partition(group) for group in context.names.groups}), list(coordinators.partitions)


def _once(step: Callable[[], int]) -> Callable[[], int]:
    """Return a step that is executed once, although a step in another thread calls it to wait for its table."""
    lock, remembered = threading.Lock(), cache(step)

    def locked() -> int:
        with lock:
            return remembered()

    return locked
