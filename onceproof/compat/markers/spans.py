"""Give the spans of a run's logs, each with the decision of the transaction coordinator that it belongs to.

A span is what one producer id wrote into one partition between two of its markers (`decisions`). The spans are those of
the leaders of the judged partitions, and of the groups' partitions of __consumer_offsets.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.compat.markers import decisions, matching, rules
from onceproof.compat.markers.decisions import Lane, Span
from onceproof.harness.record.tables import STATES
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import columns, small

OFFSETS = "__consumer_offsets"


@dataclass(frozen=True, kw_only=True)
class Log:
    """The matched lanes of a run, and the numbers of all decisions and spans. `regular` is None: `lanes` has all."""

    lanes: list[Lane]
    decisions: int
    spans: int = 0
    regular: DataFrame | None = None


def states(tables: Tables) -> Iterator[dict[str, Any]]:
    """Yield the rows of the table `states`, in the order of the coordinators' logs."""
    path = tables.folder / "tables" / "states.parquet"
    return chain.from_iterable(map(decisions.rows, STATES.check([path])))


@cached
def matched(tables: Tables) -> Log:
    """Return the spans of the run, matched with the coordinators' decisions."""
    cut = {each.name for each in tables.snapshot.partitions if each.start}
    read = {each.name for each in tables.snapshot.logs}
    partial = tables.gone_from(rules.COORDINATORS) > 0
    decided = decisions.decisions(states(tables))
    found = _by_lane(_spans(tables, small(tables.spark, zip(decided), "producer_id bigint")))
    known = {
        producer: [each.within(read) for each in sorted(mine, key=lambda each: each.offset)]
        for producer, mine in decided.items()
    }
    lanes = list(matching.lanes(found, known, partial=partial, cut=cut))
    return Log(lanes=lanes, decisions=sum(map(len, known.values())), spans=sum(map(len, found.values())))


def _spans(tables: Tables, known: DataFrame) -> DataFrame:
    """Return the spans of the run: topic, partition, and the fields of a `Span`.

    In a partition of __consumer_offsets, other groups' transactions are left out: those of producers that are neither
    `known` to the coordinators as writers of the judged topics nor committed offsets for a group of the pipeline.
    """
    whose = tables.commits.select("producer_id").unionAll(known).distinct().withColumn("ours", F.lit(True))
    found = _of_batches(tables.leader_batches(tables.snapshot.logs))
    ours = found.join(F.broadcast(whose), "producer_id", "left").where(f"ours OR topic != '{OFFSETS}'")
    return ours.select(*found.columns)


def of_logs(batches: DataFrame) -> dict[tuple[str, int], list[Span]]:
    """Return ("topic/partition", producer id) → spans, in any order; `batches` are of one replica of each partition."""
    return _by_lane(_of_batches(batches))


def _of_batches(batches: DataFrame) -> DataFrame:
    lane = ["topic", "partition", "producer_id"]
    ended = batches.where("transactional OR control IS NOT NULL").selectExpr(
        *lane,
        "coalesce(marker, IF(control IS NULL, NULL, first)) AS marker",
        "IF(control IS NULL, first, NULL) AS first",
        "IF(control IS NULL, producer_epoch, NULL) AS data_epoch",
        "control",
        "IF(control IS NULL, NULL, producer_epoch) AS epoch",
        "coordinator_epoch",
    )
    made = ended.groupBy(*lane, "marker").agg(
        F.min("first").alias("first"),
        F.count("first").alias("batches"),
        F.min("data_epoch").alias("lowest"),
        F.max("data_epoch").alias("highest"),
        F.max("control").alias("control"),
        F.max("epoch").alias("epoch"),
        F.max("coordinator_epoch").alias("coordinator_epoch"),
    )
    return made.selectExpr(
        *lane,
        "coalesce(first, marker) AS first",
        "batches",
        "coalesce(lowest, -1) AS lowest",
        "coalesce(highest, -1) AS highest",
        "marker",
        "coalesce(control = 'commit', false) AS commit",
        "coalesce(epoch, -1) AS epoch",
        "coalesce(coordinator_epoch, -1) AS coordinator_epoch",
    )


def _by_lane(spans: DataFrame) -> dict[tuple[str, int], list[Span]]:
    found: dict[tuple[str, int], list[Span]] = defaultdict(list)
    for topic, partition, producer_id, *of_span in zip(*columns(spans), strict=True):
        mine = found[f"{topic}/{partition}", producer_id]
        mine.append(Span(mine[0].producer_id if mine else producer_id, *of_span))  # speed: they share the number
    return found
