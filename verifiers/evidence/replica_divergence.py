"""Find the batches that are not the same on all replicas of their partition, for a run and for an audit."""

from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence.findings import Sample

SAYS = "batches are not the same on all replicas of their partition"


def different(held: DataFrame) -> DataFrame:
    """Return the batches that not all replicas of their partition hold, with the brokers that do (`held_by`).

    `held` has the compared batches of each replica, and the number of `replicas` of their partition.
    """
    same = ["topic", "partition", "first", "last", "producer_id", "producer_epoch", "sequence", "crc", "intact"]
    return (
        held.withColumn("intact", F.expr("coalesce(intact, true)"))
        .groupBy(*same, "replicas")
        .agg(F.sort_array(F.collect_set("broker")).alias("held_by"))
        .where("size(held_by) != replicas")
    )


def sample(row: Any) -> Sample:
    """Return what a row of `different` says."""
    return {
        "topic": row["topic"],
        "partition": row["partition"],
        "offset": row["first"],
        "crc": row["crc"],
        "intact": row["intact"],
        "held_by": list(row["held_by"]),
    }
