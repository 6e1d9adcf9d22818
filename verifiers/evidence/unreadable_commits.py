"""Find the records of acknowledged commits that the brokers keep from readers, in incomplete partitions.

That our reader has not returned a record proves nothing there. So each range also has the broker's own word for it:

    aborted     an abort marker ends its batch
    dropped     a Fetch response lists its batch as part of an aborted transaction, although no abort marker ends it
    truncated   it is at or above the high watermark
    unserved    it is behind an offset for which the leader kept answering without a batch
    unstable    it is at or above the LSO, although the coordinators have confirmed that all transactions have ended

An LSO that waits for a transaction which a coordinator knows may still move. One for which a broker reports an open
transaction, or whose coordinators' log was read, is for the checks `transactions` and `coordinator`.
"""

from dataclasses import replace

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import Cause
from onceproof.harness.record.snapshot import COORDINATORS, PartitionSnapshot
from onceproof.harness.record.tables import DROPPED
from onceproof.verifiers.evidence import incomplete_partitions, visibility
from onceproof.verifiers.evidence.findings import Sample
from onceproof.verifiers.evidence.tables import TRANSACTION, Tables
from onceproof.verifiers.spark.frames import small

_FILE = "tables/dropped.parquet"
_LANE = ["topic", "partition"]
WITHOUT_MARKER = Cause(
    name="abort-without-marker",
    says="A Fetch response lists an aborted transaction that has no abort marker. So consumers also drop the next "
    "records of that producer, although their commit was acknowledged.",
    advice="This is a bug of the broker, so report it to its makers. A broker must append an abort marker to each "
    "partition of a transaction that it aborts, even when it recovers from a crash.",
)


def cause(tables: Tables, sample: Sample) -> Cause | None:
    """Return why a consumer drops the range of a sample; None if it is unreadable for another reason.

    It drops a producer's transactional batches from the listed offset up to that producer's next abort marker (KIP-98).
    """
    if sample["unreadable"] != "dropped":
        return None
    says = (
        f"The broker answers a read_committed Fetch of {tables.role(sample['topic'])}/{sample['partition']} from "
        f"offset {sample['fetched_from']} with an aborted transaction of producer {sample['producer_id']} from offset "
        f"{sample['aborted_from']}. No abort marker of that producer lies between it and offset {sample['offset']}, so "
        f"consumers also drop the records there, whose commit was acknowledged to worker-{sample['worker']}. "
        "A consumer that fetches from a later offset may still get them."
    )
    return replace(WITHOUT_MARKER, says=says)


def ranges(tables: Tables, succeeded: DataFrame) -> DataFrame | None:
    """Return such ranges of the transactions that have `succeeded`; None if there are none.

    Columns: those of `TRANSACTION`, topic, partition, offset (the first one), last, records, why; and, where they are
    known, producer_id, aborted_from and fetched_from.
    """
    places = [each for each, _, _ in incomplete_partitions.problems(tables)]
    if not places:  # speed: what follows finds nothing then
        return None
    ends = small(
        tables.spark,
        [(tables.role(it.topic), it.partition, it.end, it.high_watermark, _behind(tables, it)) for it in places],
        "topic string, partition int, end bigint, high bigint, behind string",
    )
    parts = visibility.all_parts(tables).join(succeeded, TRANSACTION, "left_semi").join(F.broadcast(ends), _LANE)
    parts = tables.gathered(parts)
    beyond = parts.selectExpr("*", "IF(behind IS NULL, high, end) AS limit").where("last >= limit")
    beyond = beyond.selectExpr(
        *TRANSACTION,
        *_LANE,
        "greatest(first, limit) AS offset",
        "last",
        "least(records, last - greatest(first, limit) + 1) AS records",
        "IF(first >= high OR behind IS NULL, 'truncated', behind) AS why",
    )
    return tables.unless_empty(_hidden(tables, parts).unionByName(beyond, allowMissingColumns=True))


def _behind(tables: Tables, each: PartitionSnapshot) -> str | None:
    """Return why readers will never get what is between the `end` and the high watermark; None if they still may."""
    if any(it.place == each.place for it in tables.snapshot.unserved or ()):
        return "unserved"
    reported = any((it.topic, it.partition) == each.place for it in tables.snapshot.open_transactions or ())
    return "unstable" if tables.transactions_ended and not reported and not tables.has_read(COORDINATORS) else None


def _hidden(tables: Tables, parts: DataFrame) -> DataFrame:
    """Return the batches of the parts that are aborted or dropped, and of which the reader has returned nothing.

    Other producers may have batches within a part. Its own is that of the batch at its first offset.
    """
    marked = "fate = 'aborted' AND marker IS NOT NULL AS marked"
    data = tables.log.where("control IS NULL").selectExpr(*_LANE, "first AS low", "last AS up", "producer_id", marked)
    begins = parts.join(data.drop("marked"), _LANE).where("first BETWEEN low AND up").drop("low", "up")
    own = begins.join(data, [*_LANE, "producer_id"]).where(
        "low BETWEEN first AND last AND (behind IS NULL OR low < end)"
    )
    dropped = small(tables.spark, [], DROPPED.spark)
    if (tables.folder / _FILE).exists():
        dropped = tables.parquet(_FILE, DROPPED.spark).withColumn("topic", tables.role_of(F.col("topic")))
    told = own.join(dropped.drop("last").withColumnRenamed("first", "low"), [*_LANE, "producer_id", "low"], "left")
    hidden = told.where("marked OR aborted_from IS NOT NULL").selectExpr(
        *(*TRANSACTION, *_LANE, "low AS offset", "up AS last", "up - low + 1 AS records"),
        *("IF(marked, 'aborted', 'dropped') AS why", "producer_id", "aborted_from", "fetched_from"),
    )
    within = F.expr("o.topic = h.topic AND o.partition = h.partition AND o.offset BETWEEN h.offset AND h.last")
    return hidden.alias("h").join(tables.outputs.alias("o"), within, "left_anti")
