"""Fetch the logs of a run from an existing cluster, into the folders in which `logs` reads them."""

import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pyspark.sql import SparkSession

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import topology
from onceproof.harness.context.context import FaultContext
from onceproof.verifiers.collect import fetched

_FOLLOWER_S = 15  # a follower learns the high watermark with its next fetch


def fetch(
    spark: SparkSession, context: FaultContext, own: Sequence[dict[str, Any]], internal: Sequence[Mapping[str, Any]]
) -> None:
    """Fetch pinned partitions: the run's `own` from each replica in sync, and what is new in the others.

    If followers do not serve consumers (KIP-392), each of `own` keeps its leader alone as `isr`.
    """
    shutil.rmtree(context.cluster.folder / "data", ignore_errors=True)
    connection = context.cluster.connection(topology.OBSERVER_LANE)
    fetched.copy(spark, connection, dict(_wanted(context, each, each["leader"]) for each in (*own, *internal)))
    followers = dict(_wanted(context, each, at) for each in own for at in each["isr"] if at != each["leader"])
    try:
        fetched.copy(spark, connection, followers, deadline_s=_FOLLOWER_S)
    except HarnessError:
        for folder in followers.values():
            shutil.rmtree(folder)
        for each in own:
            each["isr"] = [each["leader"]]


def _wanted(context: FaultContext, pinned: Mapping[str, Any], broker: str) -> tuple[fetched.Range, Path]:
    topic, partition = pinned["topic"], pinned["partition"]
    start = max(pinned["start"], context.created.log_starts.get((topic, partition), 0))
    replica = int(broker.removeprefix("broker"))
    range_ = fetched.Range(topic=topic, partition=partition, start=start, end=pinned["high_watermark"], replica=replica)
    return range_, context.cluster.log_dirs()[broker] / f"{topic}-{partition}"
