"""Fetch the logs of a run from an existing cluster, into the folders in which `logs` reads them."""

import shutil
from collections.abc import Mapping, Sequence
from typing import Any

from pyspark.sql import SparkSession

from onceproof.harness.cluster import topology
from onceproof.harness.context.context import FaultContext
from onceproof.verifiers.collect import fetched


def fetch(
    spark: SparkSession, context: FaultContext, own: Sequence[Mapping[str, Any]], internal: Sequence[Mapping[str, Any]]
) -> None:
    """Fetch pinned partitions: the run's `own` from each replica in sync, and what is new in the others."""
    folders, wanted = context.cluster.log_dirs(), {}
    shutil.rmtree(context.cluster.folder / "data", ignore_errors=True)
    for each in (*own, *internal):
        topic, partition = each["topic"], each["partition"]
        start = max(each["start"], context.created.log_starts.get((topic, partition), 0))
        for broker in each["isr"] if each in own else [each["leader"]]:
            replica = int(broker.removeprefix("broker"))
            range_ = fetched.Range(
                topic=topic, partition=partition, start=start, end=each["high_watermark"], replica=replica
            )
            wanted[range_] = folders[broker] / f"{topic}-{partition}"
    fetched.copy(spark, context.cluster.connection(topology.OBSERVER_LANE), wanted)
