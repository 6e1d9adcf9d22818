"""Ask the leaders of an existing cluster what they keep from a read_committed consumer (`CommittedView.java`).

Their `.txnindex` files cannot be read, and a broker that is not Apache Kafka may have none. But a consumer goes by the
aborted transactions that a Fetch response lists, so these say what it can see.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.connection import Connection
from onceproof.harness.record.snapshot import PartitionSnapshot, Unserved
from onceproof.harness.record.tables import DROPPED
from onceproof.verifiers.collect import fetched
from onceproof.verifiers.spark.frames import small

_DEADLINE_S = 45


@dataclass(frozen=True)
class Withheld:
    """The rows of the table `dropped`, and the partitions that cannot be read to their ends."""

    dropped: Sequence[dict[str, Any]] = ()
    unserved: Sequence[Unserved] = ()

    def readable(self, partitions: Sequence[PartitionSnapshot]) -> list[PartitionSnapshot]:
        """Return the partitions, each with the `end` up to which it can be read."""
        ends = {each.place: each.offset for each in self.unserved}
        return [replace(each, end=ends.get(each.place, each.end)) for each in partitions]

    def with_fates(self, batches: DataFrame, partitions: Sequence[PartitionSnapshot]) -> DataFrame:
        """Return the batches, of which those without a marker below the LSO are aborted or visible, as they are served.

        Only Apache Kafka promises a marker for each transaction.
        """
        spark, lane = batches.sparkSession, ["topic", "partition"]
        ends = small(spark, [(*each.place, each.end) for each in partitions], "topic string, partition int, end bigint")
        places = [(each["topic"], each["partition"], each["first"], each["aborted_from"]) for each in self.dropped]
        dropped = small(spark, places, "topic string, partition int, first bigint, aborted_from bigint")
        both = batches.join(F.broadcast(ends), lane, "left").join(F.broadcast(dropped), [*lane, "first"], "left")
        fate = F.expr("IF(fate = 'open' AND last < end, IF(aborted_from IS NULL, 'visible', 'aborted'), fate)")
        return both.withColumn("fate", fate).select(*batches.columns)


def ask(spark: SparkSession, connection: Connection, partitions: Sequence[PartitionSnapshot]) -> Withheld:
    """Return what the leaders withhold of these partitions. Raises HarnessError when one does not answer."""
    ranges = (fetched.Range(topic=it.topic, partition=it.partition, start=it.start, end=it.end) for it in partitions)
    jvm: Any = spark._jvm
    told = fetched.ask(
        jvm.onceproof.CommittedView.withheld,
        connection,
        (each.line for each in ranges),
        failure="the logs could not be fetched",
        deadline_s=_DEADLINE_S,
    )
    dropped, unserved = [], []
    for kind, topic, partition, offset, *rest in (line.split("\t") for line in told.splitlines()):
        if kind == "dropped":
            dropped.append(dict(zip(DROPPED.columns, (topic, *map(int, (partition, offset, *rest))), strict=True)))
        else:
            unserved.append(Unserved(topic=topic, partition=int(partition), offset=int(offset), answer=rest[0]))
    return Withheld(dropped, unserved)
