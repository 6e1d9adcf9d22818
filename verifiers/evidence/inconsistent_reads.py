"""Find the offsets at which the live observer and collect read different records."""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import fingerprints, incomplete_partitions, served_records, visibility
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.spark.frames import small


@cached
def inconsistent(tables: Tables) -> DataFrame | None:
    """Return the places at which the two readers differ; None if there are none, or if there was no observer.

    Columns: topic, partition, offset, number and digest (of the observer), number_at_rest and digest_at_rest (of
    collect; null if the record is missing).
    """
    if tables.observed is None:
        return None
    if fingerprints.same(tables, "observed", "at rest"):  # speed: what follows finds nothing then
        return None
    at_rest = tables.outputs.select(
        *PLACE, F.col("number").alias("number_at_rest"), F.expr(fingerprints.ALL_OF_IT).alias("digest_at_rest")
    )
    lane = ["topic", "partition"]
    differ = tables.observed.join(at_rest, PLACE, "left").where("digest_at_rest IS NULL OR digest != digest_at_rest")
    differ = differ.join(F.broadcast(incomplete_partitions.frame(tables)), lane, "left")
    differ = differ.where("digest_at_rest IS NOT NULL OR hole IS NULL")
    hidden = visibility.aborted(tables)
    if hidden is not None:
        differ = differ.join(hidden, PLACE, "left_anti")
    return tables.unless_empty(differ.drop("hole", "at").dropDuplicates())


def skipped(tables: Tables) -> DataFrame | None:
    """Return the outputs that the observer did not get, although it got later ones; None if there are none.

    Of a compacted partition, these are only those that every replica still has at rest. Retention does not wait for the
    observer either.
    """
    if tables.observed is None or "auto.offset.reset" in tables.plan.scenario.client_config:
        return None
    if fingerprints.same(tables, "observed", "at rest"):  # speed: what follows finds nothing then
        return None
    lane = ["topic", "partition"]
    reached = tables.observed.groupBy(*lane).agg(F.max("offset").alias("reached"))
    passed = tables.outputs.select(*PLACE, "number").join(F.broadcast(reached), lane).where("offset < reached")
    unseen = passed.join(tables.observed.select(*PLACE), PLACE, "left_anti")
    unseen = unseen.join(F.broadcast(incomplete_partitions.frame(tables)), lane, "left_anti")
    if (hidden := visibility.aborted(tables)) is not None:
        unseen = unseen.join(hidden, PLACE, "left_anti")
    if tables.snapshot.compacted:
        unseen = unseen.join(served_records.cleaned(tables), PLACE, "left_anti")
    if tables.snapshot.expired:
        ends = [(tables.role(each.topic), each.partition, each.end) for each in tables.snapshot.expired]
        expired = F.broadcast(small(tables.spark, ends, "topic string, partition int, retained bigint"))
        unseen = unseen.join(expired, lane, "left").where("offset >= coalesce(retained, 0)")
    return tables.unless_empty(unseen)
