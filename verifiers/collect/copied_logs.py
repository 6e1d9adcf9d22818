"""Fetch the logs of a run from an existing cluster, into the folders in which `logs` reads them."""

import shutil
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS, PartitionSnapshot, Unserved
from onceproof.verifiers.collect import fetched, internal_topics, offset_snapshot
from onceproof.verifiers.collect.internal_topics import Internals
from onceproof.verifiers.collect.source import BrokerLogs, RunSource
from onceproof.verifiers.collect.withheld import Withheld

_FOLLOWER_S = 15  # a follower learns the high watermark with its next fetch


def fetch_all(
    spark: SparkSession,
    pipeline: Pipeline,
    source: RunSource,
    own: Sequence[PartitionSnapshot],
    internals: Internals,
    kept: Withheld,
) -> tuple[list[PartitionSnapshot], list[PartitionSnapshot], Internals]:
    """Fetch the run's `own` partitions from each replica in sync, and what is new in the internal ones.

    Return the own partitions, the internal ones that are evidence, and what is known of `internals` now. If the proof
    is by the client protocol, or followers do not serve consumers, each partition has its leader alone as `isr`.
    """
    assert source.logs is not None
    copies, own, found = Copies(spark, source.connection, source.logs, kept.unserved), kept.readable(own), []
    copies.of_leaders(own)
    if not (why := internals.narrower):
        try:
            copies.of_leaders(found := offset_snapshot.take(source.admin, list(internals.partitions)))
            why = internal_topics.foreign(spark, pipeline, source, internals, own, found)
        except (HarnessError, ValueError):
            if not internals.doubtful:
                raise
            why = f"the cluster has no {COORDINATORS}, and its {OFFSETS} cannot be read as Kafka's"
    if not why and copies.of_followers(own):
        return own, found, internals
    if not why and not internals.doubtful:
        return leaders_alone(own), found, internals
    why = why or f"the cluster has no {COORDINATORS}, and its followers serve no consumer"
    return leaders_alone(own), [], internal_topics.without(why)


class Copies:
    """The copies of one run's logs, each up to its high watermark or to the offset that is `unserved`."""

    def __init__(
        self, spark: SparkSession, connection: Connection, logs: BrokerLogs, unserved: Iterable[Unserved] = ()
    ) -> None:
        self._spark, self._connection, self._logs = spark, connection, logs
        self._ends: Mapping[tuple[str, int], int] = {each.place: each.offset for each in unserved}
        shutil.rmtree(logs.folder / "data", ignore_errors=True)

    def of_leaders(self, partitions: Iterable[PartitionSnapshot]) -> None:
        """Fetch what is new in these partitions from their leaders. Raises HarnessError when one refuses."""
        fetched.copy(self._spark, self._connection, dict(self._wanted(each, each.leader) for each in partitions))

    def of_followers(self, partitions: Iterable[PartitionSnapshot]) -> bool:
        """Fetch them from the other replicas in sync, and return whether these serve consumers (KIP-392)."""
        wanted = dict(self._wanted(each, it) for each in partitions for it in each.isr if it != each.leader)
        try:
            fetched.copy(self._spark, self._connection, wanted, deadline_s=_FOLLOWER_S)
        except HarnessError:
            for folder in wanted.values():
                shutil.rmtree(folder)
            return False
        return True

    def _wanted(self, each: PartitionSnapshot, broker: str | None) -> tuple[fetched.Range, Path]:
        if broker is None:
            raise HarnessError(f"the logs could not be fetched: {each.name} has no leader")
        start = max(each.start, self._logs.starts.get(each.place, 0))
        end, replica = self._ends.get(each.place, each.high_watermark), int(broker.removeprefix("broker"))
        offsets = fetched.Range(topic=each.topic, partition=each.partition, start=start, end=end, replica=replica)
        return offsets, self._logs.replica(each, broker).folder


def leaders_alone(partitions: Sequence[PartitionSnapshot]) -> list[PartitionSnapshot]:
    """Return the partitions, each with its leader alone as `isr`."""
    return [replace(each, isr=[str(each.leader)]) for each in partitions]
