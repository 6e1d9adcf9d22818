"""Match the lanes of a run with many transactions in Spark, as far as they are regular; `matching` gets the others.

A lane is regular if its spans and its decisions are the same, one for one, and no rule (`rules`) has anything to say:

    decisions   commit 7            commit 8                        abort 9
    log         [0..9] commit 7     [11..20] commit 8   commit 8    abort 9       a repeated marker is left out

Both are counted from the end, since the first spans of a partition may have been deleted. A regular lane has only this
one matching, so `matching` would find the same. Nothing is a finding here: what is in doubt is not regular.
"""

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.compat.markers.decisions import OFFSET_BITS, OPEN, PREPARED, Decision
from onceproof.harness.record.tables import STATES
from onceproof.verifiers.evidence.tables import Tables, over_earlier
from onceproof.verifiers.spark.frames import columns, rows, small

_LANE = ["place", "producer_id"]
_OF_LANE = "PARTITION BY place, producer_id"
_DECISION = ("transactional_id", "producer_id", "epoch", "commit", "version", "log", "offset", "done")
_DATA_EPOCH = "(decided_epoch - IF(version >= 2, 1, 0))"
_FITS = (
    "done AND commit = decided_commit AND epoch = decided_epoch "
    f"AND (batches = 0 OR NOT commit OR lowest = {_DATA_EPOCH} AND highest = {_DATA_EPOCH})"
)


@dataclass(frozen=True, kw_only=True)
class Divided:
    """The `spans` and the decisions of the lanes that are not regular, and the `owners` of the spans of the others.

    Each decision names one partition. The counts are of all lanes. `owners` is as `spans.owners`.
    """

    spans: DataFrame
    decided: dict[int, list[Decision]]
    owners: DataFrame
    span_count: int
    decision_count: int


def decisions(tables: Tables) -> DataFrame:
    """Return what `decisions.decisions` returns, with `partitions` as an array."""
    following = "lead(state) OVER (PARTITION BY transactional_id ORDER BY log, offset) AS following"
    states = tables.spark.read.schema(STATES.spark).parquet(tables.at("tables/states.parquet"))
    prepared = states.selectExpr("*", following).where(F.col("state").isin(*PREPARED))
    return prepared.select(
        *("transactional_id", "producer_id", "log", "offset", "partitions"),
        F.col("producer_epoch").alias("epoch"),
        F.col("state").isin([state for state, commits in PREPARED.items() if commits]).alias("commit"),
        F.expr("coalesce(version, 0) AS version"),
        F.coalesce(~F.col("following").isin(*OPEN), F.lit(False)).alias("done"),
    ).persist()


def divide(
    tables: Tables, spans: DataFrame, decided: DataFrame, read: Collection[str], cut: Collection[str]
) -> Divided:
    """Divide the lanes of the partitions that were `read`, of which those in `cut` do not begin at offset 0.

    `spans` has topic, partition and the fields of a `Span`, and `decided` is what `decisions` returns.
    """
    places = F.broadcast(small(tables.spark, [(each, int(each in cut)) for each in read], "place string, cut int"))
    named = decided.selectExpr(*_DECISION, "explode(array_distinct(partitions)) AS place").join(places, "place")
    placed = spans.selectExpr("*", "concat(topic, '/', partition) AS place")
    alike = f"lag((commit, epoch)) OVER ({_OF_LANE} ORDER BY marker) = (commit, epoch)"
    marked = placed.selectExpr("*", f"batches = 0 AND coalesce({alike}, false) AS repeated").persist()
    both = _paired(marked.where("NOT repeated"), named).persist()
    unfit = both.where(f"NOT coalesce(IF(first IS NULL, done AND cut = 1, marker IS NOT NULL AND {_FITS}), false)")
    ambiguous = marked.where("repeated").join(places.where("cut = 1"), "place")
    lanes = both.groupBy(*_LANE).agg(F.min("log").alias("log"), F.max("log").alias("last_log"))
    doubted = lanes.join(_older_coordinators(marked, lanes), "place", "left_semi")
    irregular = unfit.select(*_LANE).unionAll(ambiguous.select(*_LANE)).unionAll(doubted.select(*_LANE)).distinct()
    others = F.broadcast(small(tables.spark, rows(irregular), "place string, producer_id bigint"))
    owners = both.where(f"lowest = highest AND highest = {_DATA_EPOCH}").join(others, _LANE, "left_anti")
    tx = f"shiftleft(cast(log AS bigint), {OFFSET_BITS}) + offset AS tx"
    return Divided(
        spans=marked.join(others, _LANE, "left_semi").select(*spans.columns),
        decided=_by_producer(named.join(others, _LANE, "left_semi")),
        owners=owners.selectExpr("topic", "partition", "producer_id", "marker", tx),
        span_count=marked.count(),
        decision_count=decided.count(),
    )


def _paired(spans: DataFrame, named: DataFrame) -> DataFrame:
    """Return each span with the decision that is as far from the end of its lane; either may be missing."""
    nth = f"row_number() OVER ({_OF_LANE} ORDER BY {{}} DESC) AS nth"
    own = "commit AS decided_commit", "epoch AS decided_epoch", "version", "log", "offset", "done", "cut"
    told = named.selectExpr(*_LANE, *own, nth.format("offset"))
    return spans.selectExpr("*", nth.format("marker")).join(told, [*_LANE, "nth"], "full")


def _older_coordinators(spans: DataFrame, lanes: DataFrame) -> DataFrame:
    """Return the partitions in which the epoch of a coordinator goes back, or whose coordinators are not clear."""
    markers = spans.where("marker IS NOT NULL").join(lanes, _LANE)
    before = f"max(coordinator_epoch) {over_earlier(('place', 'log'), 'marker')} AS before"
    return markers.selectExpr("*", before).where("coordinator_epoch < before OR log != last_log").select("place")


def _by_producer(named: DataFrame) -> dict[int, list[Decision]]:
    found: dict[int, list[Decision]] = defaultdict(list)
    for place, *values in zip(*columns(named.select("place", *_DECISION)), strict=True):
        decision = Decision(partitions=frozenset([place]), **dict(zip(_DECISION, values, strict=True)))
        found[decision.producer_id].append(decision)
    return found
