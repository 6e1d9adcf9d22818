"""Read what the transaction coordinators decided, from the segments of __transaction_state.

The coordinator of a transactional id appends a record for each change of its state. A record with the state
PrepareCommit or PrepareAbort is the decision about a transaction: markers with its producer epoch follow in each of its
partitions (KIP-98; with transaction version 2 that epoch is one above the epoch of the data, KIP-890).
"""

from collections.abc import Collection, Sequence

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.errors import UndecodableRecord
from onceproof.verifiers.collect import segments
from onceproof.verifiers.spark.frames import rows

_CRC = "concat(topic, '/', partition, ' on ', broker, ': the batch at offset ', first, ' does not have its CRC')"


def of_topics(
    spark: SparkSession, replicas: Sequence[segments.Replica], topics: Collection[str], producers: Collection[int]
) -> DataFrame:
    """Return the table `states` of the transactional ids that ever had a partition of one of these topics.

    Those with one of the producer ids `producers`, which committed offsets of a run's groups, belong to it as well: a
    transaction need not have outputs. `replicas` has one for each partition of __transaction_state. Raises ValueError
    when a batch is damaged, and UndecodableRecord, which is one, when a record has an unknown type or version.
    """
    log = segments.log_rows(spark, segments.options(replicas))
    named = F.exists("partitions", lambda place: F.substring_index(place, "/", 1).isin(list(topics)))
    found = log.where(
        named | F.col("state_producer_id").isin(list(producers)) | F.expr("NOT intact OR damage IS NOT NULL")
    )
    problems = f"IF(intact, NULL, {_CRC})", "IF(rest IS NULL, concat(segment, ': ', damage), NULL)"
    ids = set()
    for name, damaged, undecodable in rows(found.selectExpr("transactional_id", *problems).distinct()):
        if damaged or undecodable:
            raise ValueError(damaged) if damaged else UndecodableRecord(undecodable)
        ids.add(name)
    return segments.states(log).where(F.col("transactional_id").isin(list(ids - {None})))
