"""Fetch the logs of a run from an existing cluster, into the folders in which `logs` reads them."""

import shutil
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.verifiers.collect import fetched
from onceproof.verifiers.collect.source import BrokerLogs

_FOLLOWER_S = 15  # a follower learns the high watermark with its next fetch


def copy(
    spark: SparkSession,
    connection: Connection,
    logs: BrokerLogs,
    own: Sequence[PartitionSnapshot],
    internal: Sequence[PartitionSnapshot],
) -> Sequence[PartitionSnapshot]:
    """Fetch the run's `own` partitions from each replica in sync, and what is new in the `internal` ones.

    Return `own`; if followers do not serve consumers (KIP-392), each with its leader alone as `isr`.
    """

    def wanted(each: PartitionSnapshot, broker: str | None) -> tuple[fetched.Range, Path]:
        if broker is None:
            raise HarnessError(f"the logs could not be fetched: {each.name} has no leader")
        start, replica = max(each.start, logs.starts.get(each.place, 0)), int(broker.removeprefix("broker"))
        offsets = fetched.Range(topic=each.topic, partition=each.partition, start=start, end=each.high_watermark)
        return replace(offsets, replica=replica), logs.directories[broker] / f"{each.topic}-{each.partition}"

    shutil.rmtree(logs.folder / "data", ignore_errors=True)
    fetched.copy(spark, connection, dict(wanted(each, each.leader) for each in (*own, *internal)))
    followers = dict(wanted(each, broker) for each in own for broker in each.isr if broker != each.leader)
    try:
        fetched.copy(spark, connection, followers, deadline_s=_FOLLOWER_S)
    except HarnessError:
        for folder in followers.values():
            shutil.rmtree(folder)
        return [replace(each, isr=[str(each.leader)]) for each in own]
    return own
