"""The functions of `verifiers.collect` that take a `FaultContext`, and the snapshot as dictionaries."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, cast

from pyspark.sql import DataFrame, SparkSession

from onceproof.compat.snapshot import partition_of
from onceproof.harness.base.connection import Connection
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import Isolation, Partition
from onceproof.harness.context import jdbc
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.stores.databases import OF_THE_RUN
from onceproof.harness.record.results import Mode
from onceproof.harness.record.snapshot import PartitionSnapshot, split
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.run.source import source_of
from onceproof.stores.table import rows as table_rows
from onceproof.verifiers.collect import collect as collector
from onceproof.verifiers.collect import (
    copied_logs,
    final_offsets,
    logs,
    offset_snapshot,
    owners,
    records,
    schemas,
    segments,
    store_rows,
)
from onceproof.verifiers.collect.source import BrokerLogs
from onceproof.verifiers.spark.frames import rows

Entries = list[dict[str, Any]]


def collect(
    context: FaultContext,
    folder: Path,
    *,
    mode: str = "full",
    master: str = "local[*]",
    say: Callable[[str], None] | None = None,
) -> None:
    """Call `collect.write_tables`."""
    pipeline = context.names.pipeline
    collector.write_tables(
        pipeline, source_of(context, folder), folder, mode=cast("Mode", mode), master=master, say=say
    )


def collect_hidden(context: FaultContext, folder: Path, *, master: str = "local[*]") -> None:
    """Call `collect.write_hidden`."""
    collector.write_hidden(context.names.pipeline, source_of(context, folder), folder, master=master)


def collect_schemas(context: FaultContext, folder: Path, master: str) -> Path | None:
    """Call `schemas.store`."""
    return schemas.store(context.names.pipeline, context.workers.processes.schema_registry, folder, master)


def pin(admin: Admin, partitions: list[Partition]) -> Entries:
    """Return `offset_snapshot.take` as dictionaries."""
    return list(map(asdict, offset_snapshot.take(admin, partitions)))


def copy(
    spark: SparkSession,
    connection: Connection,
    logs: BrokerLogs,
    own: Sequence[PartitionSnapshot],
    internal: Sequence[PartitionSnapshot],
) -> Sequence[PartitionSnapshot]:
    """Fetch the partitions with `copied_logs.Copies`, and return `own` with the replicas that were fetched."""
    copies = copied_logs.Copies(spark, connection, logs)
    copies.of_leaders([*own, *internal])
    return own if copies.of_followers(own) else copied_logs.leaders_alone(own)


def fetch(
    spark: SparkSession, context: FaultContext, own: Sequence[dict[str, Any]], internal: Sequence[Mapping[str, Any]]
) -> None:
    """Call `copy`, and note in `own` which replicas were fetched."""
    run = source_of(context, Path())
    assert run.logs is not None
    copied = copy(spark, run.connection, run.logs, [*map(partition_of, own)], [*map(partition_of, internal)])
    for entry, each in zip(own, copied, strict=True):
        entry["isr"] = list(each.isr)


def standing(
    spark: SparkSession,  # noqa: ARG001
    context: FaultContext,
    folder: Path,
    partitions: list[Partition],
) -> dict[str, Any]:
    """Return the offsets of `final_offsets.progress`, and `open_transactions` as dictionaries."""
    pipeline, run = context.names.pipeline, source_of(context, folder)
    positions = list(map(asdict, split(final_offsets.progress(pipeline, run))[0]))
    still_open = final_offsets.open_transactions(pipeline, run, partitions)
    return {"positions": positions, "open_transactions": None if still_open is None else list(map(asdict, still_open))}


def readable(context: FaultContext) -> bool:
    """Return whether the logs of the brokers of this system can be read."""
    return source_of(context, Path()).logs is not None


def steps(
    spark: SparkSession, context: FaultContext, partitions: list[Partition], facts: dict[str, Any], tables: Path
) -> list[logs.Step]:
    """Return the steps of `logs.prepare`, and add `internal` to the facts."""
    entries = [each for each in facts["partitions"] if (each["topic"], each["partition"]) in partitions]
    run, own = source_of(context, tables.parent), [*map(partition_of, entries)]
    found = logs.prepare(spark, context.names.pipeline, run, own, tables.parent, full=facts["mode"] == "full")
    for entry, each in zip(entries, found.partitions, strict=True):
        entry["isr"] = list(each.isr)
    facts["internal"] = list(map(asdict, found.internal or ()))
    return found.steps


def ranges(narrator: TransactionTracker, batches: Path, pinned: Entries) -> dict[str, list[tuple[int, int, int, int]]]:
    """Call `owners.senders` for each topic."""
    partitions = list(map(partition_of, pinned))
    topics = dict.fromkeys(each.topic for each in partitions)
    return {topic: found for topic in topics if (found := list(owners.senders(narrator, batches, partitions, topic)))}


def read_inputs(spark: SparkSession, bootstrap: str | Connection, context: FaultContext, pinned: Entries) -> DataFrame:
    """Call `records.inputs`."""
    return records.inputs(spark, Connection.of(bootstrap), context.names.pipeline, [*map(partition_of, pinned)])


def read_outputs(
    spark: SparkSession,
    bootstrap: str | Connection,
    context: FaultContext,
    pinned: Entries,
    isolation: Isolation,
    ledger: Path,
) -> dict[str, DataFrame]:
    """Call `records.outputs`."""
    run = replace(source_of(context, ledger.parent), connection=Connection.of(bootstrap))
    return records.outputs(spark, context.names.pipeline, run, [*map(partition_of, pinned)], isolation, ledger)


def positions(spark: SparkSession, context: FaultContext, folder: Path) -> dict[int, int]:
    """Return the positions that workers keep in a database: input partition → offset."""
    run = source_of(context, folder)
    return read_positions(spark, run.database, run.positions_table)


def read_positions(spark: SparkSession, url: str, table: str) -> dict[int, int]:
    """Return the positions that workers keep in the table `table`: input partition → offset."""
    found = jdbc.load(spark, url, jdbc.find(spark, url, table).sql)
    return dict(map(tuple, rows(found.selectExpr("partition", "cast(next AS bigint)"))))


def stored(context: FaultContext, folder: Path) -> dict[str, tuple[str, str]]:
    """Return the tables of databases that an application writes: the name of the sink → JDBC URL, name of the table."""
    source, sinks = source_of(context, folder), (each for each in context.names.pipeline.sinks if each.url)
    return {each.name: (source.database if each.url == OF_THE_RUN else each.url, each.location) for each in sinks}


def read_table(spark: SparkSession, url: str, table: str) -> DataFrame:
    """Return the rows of a database's table with the columns of `store_rows.read`."""
    return store_rows.of_frame(table_rows.read(spark, url, table))


def read_with_ends(spark: SparkSession, replicas: Iterable[segments.Replica]) -> DataFrame:
    """Return the batches of these replicas, with the further columns `segment` and `rest`, which are null.

    In addition, there is a row for each segment that ends in bytes that are no complete batch: topic, partition,
    broker, the path of the segment, and the number of these bytes. All other columns are null.
    """
    listed = list(replicas)
    ends = segments.log_rows(spark, segments.options(listed)).where("rest IS NOT NULL")
    ends = ends.select("topic", "partition", "broker", "segment", "rest")
    return segments.read(spark, listed).unionByName(ends, allowMissingColumns=True)
