"""Compare the ledger with the input topic: acknowledged inputs that are lost, and records that the ledger lacks."""

from itertools import chain

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import fingerprints, incomplete_partitions
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables

_LOST = ("number", "partition", "offset", "found")


@cached
def lost(tables: Tables) -> DataFrame | None:
    """Return acknowledged inputs that are not at their offset; None if there are none.

    Columns: number, partition, offset (null if no offset was returned and the input was not found), found (the number
    of the record at that offset, if any).
    """
    if not tables.full:
        return None
    if not tables.unplaced and fingerprints.same(tables, "ledger", "inputs"):  # speed: what follows finds none
        return None
    log = tables.inputs.select("partition", "offset", F.col("number").alias("found"), F.col("digest").alias("there"))
    holes = F.broadcast(incomplete_partitions.of_inputs(tables))
    both = fingerprints.held(tables).join(log, ["partition", "offset"], "left").join(holes, "partition", "left")
    wrong = both.where("there != digest OR there IS NULL AND hole IS NULL").select(*_LOST)
    whole = tables.input_starts.where("start = 0").join(holes, "partition", "left_anti")
    nowhere = (
        tables.ledger.where("offset IS NULL AND acknowledged")
        .join(F.broadcast(whole), "partition", "left_semi")
        .join(tables.first_of_unplaced, ["number", "digest"], "left_anti")
        .withColumn("found", F.lit(None).cast("bigint"))
    )
    return tables.unless_empty(wrong.unionAll(nowhere.select(*_LOST)))


@cached
def records_not_in_ledger(tables: Tables) -> DataFrame | None:
    """Return records of the input topic that the ledger does not have, not even as `info`; None if there are none.

    They include further copies of an input that the log holds more than once. They count as inputs, so the outputs
    that the pipeline makes from them are not phantoms.
    """
    if not tables.full:
        return None
    if fingerprints.same(tables, "ledger", "inputs"):  # speed: what follows finds none
        return None
    known = tables.ledger.select("partition", "offset", "digest")
    found = tables.first_of_unplaced.select("at.partition", "at.offset", "digest")
    return tables.unless_empty(
        tables.inputs.join(known.unionAll(found), ["partition", "offset", "digest"], "left_anti")
    )


def named_unread(tables: Tables, outputs: DataFrame) -> DataFrame:
    """Add a column `unread` to outputs: whether the header names an input that nobody knows.

    It is one at an offset of the input topic that the ledger does not have; only ledger mode leaves it unread. Such an
    input may be a further copy of one that the ledger has, or of another producer (`records_not_in_ledger`).
    """
    if tables.full:
        return outputs.withColumn("unread", F.lit(False))
    place = ["source_partition", "source_offset"]
    placed = tables.expected_inputs.select(
        F.col("partition").alias("source_partition"), F.col("offset").alias("source_offset"), F.lit(True).alias("known")
    )
    known = placed.join(outputs.select(*place).distinct(), place, "left_semi")  # speed
    ends = F.create_map(*(F.lit(each) for each in chain.from_iterable(tables.input_ends.items())))
    there = F.col("source_offset") < F.coalesce(ends[F.col("source_partition")], F.lit(0))
    return outputs.join(known, place, "left").withColumn(
        "unread", F.coalesce(there & F.col("known").isNull(), F.lit(False))
    )
