"""Find the keys and the transactional batches on which the replicas of a partition do not agree.

As in Kafka, a batch ends as the next marker of its producer id in the same replica says.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.record.tables import DIFFERENCES
from onceproof.verifiers.spark.frames import rows, small

REPLICA = ["topic", "partition", "broker"]
RANGE = ["topic", "partition", "high"]
ITEM = [*RANGE, "kind", "offset"]
_OF_BATCH = ["batch", "producer_id", "producer_epoch", "timestamp_ms"]


@dataclass(frozen=True, kw_only=True)
class Range:
    """Offsets of a partition, the end not included, in which these replicas are compared."""

    place: tuple[str, int]
    start: int
    end: int
    brokers: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class Comparison:
    """The table `differences`, whether it has a row, and the number of keys that were compared.

    The replicas differ on `overwritten` further keys, of which one has a newer record behind the range.
    """

    differences: DataFrame
    differ: bool
    keys: int
    overwritten: int


def ranges_frame(spark: SparkSession, ranges: Iterable[Range]) -> DataFrame:
    """Return a row for each replica of each range: topic, partition, broker, start, high, replicas."""
    found = [(*each.place, name, each.start, each.end, len(each.brokers)) for each in ranges for name in each.brokers]
    return F.broadcast(
        small(spark, found, "topic string, partition int, broker string, start bigint, high bigint, replicas int")
    )


def compare(log: DataFrame, ranges: Sequence[Range]) -> Comparison:
    """Compare replicas, given as rows of `LogSource.java` with `contents`, which are read more than once.

    A partition may have several ranges, which differ in their ends.
    """
    replicas = ranges_frame(log.sparkSession, ranges)
    ended = _with_markers(log.where("first IS NOT NULL")).join(replicas, REPLICA).where("last >= start")
    settled = "first < high AND (NOT transactional OR coalesce(marker < high, false))"
    inside = ended.selectExpr("*", "first AS batch", f"{settled} AS settled")
    batches = inside.where("control IS NULL")
    keys = _keys(batches).persist()
    # Each key counts once, however many ranges its partition has.
    counted = keys.groupBy(*RANGE).agg(F.count("*").alias("keys"), F.count_if("overwritten").alias("overwritten"))
    counts = rows(counted.groupBy("topic", "partition").agg(F.max("keys"), F.max("overwritten")))
    by_key = keys.where("top IS NOT NULL").selectExpr(*RANGE, "'key' AS kind", "top.*", "served").drop("digest")
    in_flight = inside.where("control IS NOT NULL AND first >= high").select(*RANGE, "producer_id")
    items = by_key.unionByName(_batches(batches, in_flight), allowMissingColumns=True).persist()
    return Comparison(
        differences=_with_evidence(items, batches, replicas),
        differ=not items.isEmpty(),
        keys=sum(row[2] for row in counts),
        overwritten=sum(row[3] for row in counts),
    )


def _with_markers(batches: DataFrame) -> DataFrame:
    """Add `marker` and `fate` as in the table `batches`, and `missing`: the offsets from here on without a record."""
    replica = ", ".join(REPLICA)
    from_here = "ORDER BY first DESC ROWS UNBOUNDED PRECEDING"
    of_replica = f"OVER (PARTITION BY {replica} {from_here})"
    missing = f"max(last) {of_replica} + 1 - first - sum(records) {of_replica}"
    # The cleaner may leave a control batch without its record, which ends no transaction.
    marker = "IF(control IN ('commit', 'abort'), (first, control, missing), NULL)"
    return (
        batches.selectExpr("*", f"{missing} AS missing")
        .selectExpr("*", f"last({marker}, true) OVER (PARTITION BY {replica}, producer_id {from_here}) AS ending")
        .selectExpr(
            "* EXCEPT (ending)",
            "IF(transactional, ending.first, NULL) AS marker",
            "CASE WHEN NOT transactional OR ending.control = 'commit' THEN 'visible' "
            "WHEN ending.control = 'abort' THEN 'aborted' ELSE 'open' END AS fate",
            "NOT transactional OR coalesce(ending.missing = missing, false) AS certain",
        )
    )


def _keys(batches: DataFrame) -> DataFrame:
    """Return a row for each key of each range. If the replicas differ, `top` is the newest record that one serves."""
    records = (
        batches.where("fate != 'aborted'")
        .selectExpr(*RANGE, "broker", "start", "replicas", "settled", *_OF_BATCH, "inline(contents)")
        .where("key IS NOT NULL AND offset >= start")
    )
    last = f"max(IF(settled, (offset, digest, {', '.join(_OF_BATCH)}), NULL)) AS last"
    of_replicas = records.groupBy(*RANGE, "replicas", "key", "broker").agg(
        F.expr(last), F.expr("max(IF(settled, NULL, offset)) AS later")
    )
    value = "IF(last.digest IS NULL, NULL, (last.offset, last.digest))"
    of_keys = of_replicas.groupBy(*RANGE, "replicas", "key").agg(
        F.expr("max(last) AS top"),
        F.expr("coalesce(max(later) > max(last.offset), false) AS newer"),
        F.expr(f"count({value}) NOT IN (0, max(replicas)) OR size(collect_set({value})) > 1 AS differs"),
        F.expr("map_from_entries(collect_list((broker, (last.offset, last.digest)))) AS served"),
    )
    only_differing = (f"IF(differs AND NOT newer, {name}, NULL) AS {name}" for name in ("top", "served"))
    return of_keys.where("top IS NOT NULL").selectExpr(*RANGE, "differs AND newer AS overwritten", *only_differing)


def _batches(batches: DataFrame, in_flight: DataFrame) -> DataFrame:
    """Return the transactional batches that end differently, or that are open here and were cleaned away there."""
    fate = "IF(settled, fate, 'open')"
    alike = (
        batches.where("transactional AND first < high")
        .groupBy(*RANGE, "replicas", "batch", "producer_id", "producer_epoch")
        .agg(
            F.expr("max(timestamp_ms) AS timestamp_ms"),
            F.expr(f"collect_set({fate}) AS fates"),
            F.expr(f"max(IF({fate} = 'visible', records, 0)) AS visible"),
            F.expr("count(*) AS holders"),
        )
    )
    unlike = alike.where("size(fates) > 1 AND (visible > 0 OR array_contains(fates, 'open'))")
    left_open = alike.where("fates = array('open') AND holders < replicas")
    found = unlike.unionByName(left_open.join(in_flight, [*RANGE, "producer_id"], "left_anti"))
    return found.selectExpr(*RANGE, "'batch' AS kind", "batch AS offset", *_OF_BATCH)


def _with_evidence(items: DataFrame, batches: DataFrame, replicas: DataFrame) -> DataFrame:
    """Return the table `differences`: each key or batch with what each replica of its range has of it."""
    held = batches.selectExpr(
        *(*RANGE, "broker", "batch", "transactional", "records", "certain", "missing > 0 AS incomplete"),
        *("IF(settled, fate, 'open') AS fate", "IF(settled, marker, NULL) AS marker"),
    )
    each = items.join(replicas, RANGE).join(held, [*RANGE, "broker", "batch"], "left")
    last = "try_element_at(served, broker)"
    return each.withColumns(
        {
            "tombstone": F.expr(f"{last}.offset IS NOT NULL AND {last}.digest IS NULL"),
            "served": F.expr(f"{last}.offset"),
        }
    ).select(*DIFFERENCES.columns)
