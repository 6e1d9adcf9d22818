"""Find the offsets at which the live observer and collect read different records."""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import fingerprints, incomplete_partitions, visibility
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import PLACE, Tables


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
