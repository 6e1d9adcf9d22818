"""Say which replica is wrong about a key or a batch of the table `differences`, and how.

    aborted-read         it serves records of a transaction that was aborted
    lost                 it hides the last value of a key, although that was committed
    returned-key         it serves a key that a tombstone has deleted
    hung-transaction     it has a transaction open that has ended, so that its last stable offset stays behind
    replica-divergence   the replicas serve different values, and what would tell the right one is gone

A replica can miss a marker, and cannot invent one. So of the markers that end a batch, the first one is right. If the
other replicas no longer have the batch, its coordinator may still have the decision.

Before transaction version 2, that decision is found by its timestamp. If a returned record was transactional and no
tombstone remains, `returned-key` requires that most replicas lack the key.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from onceproof.harness.base.grouping import grouped
from onceproof.harness.record.results import Cause, Finding, Reason
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.served.differences import ITEM, RANGE
from onceproof.verifiers.spark.frames import rows, small

_SAYS = {
    "aborted-read": "a replica serves records of aborted transactions to read_committed consumers",
    "lost": "a replica hides committed records from read_committed consumers",
    "returned-key": "a replica serves keys that were deleted",
    "hung-transaction": "a replica keeps transactions open that have ended, so its last stable offset does not advance",
    "replica-divergence": "replicas serve different last values of keys; the logs no longer show which one is right",
}
_MISSED = {
    "aborted-read": "abort marker",
    "lost": "commit marker",
    "returned-key": "tombstone",
    "hung-transaction": "marker",
}
CLEANED_MARKER = Cause(
    name="cleaned-marker",
    says="A replica lacks a transaction marker that the other replicas had before they were compacted.",
    advice="This is a bug of Kafka. Remove the replica from that broker and let it be replicated again. Keep "
    "delete.retention.ms above the longest outage of a broker, and empty the log directory of a broker that "
    "was down for longer.",
)
CLEANED_TOMBSTONE = replace(
    CLEANED_MARKER,
    name="cleaned-tombstone",
    says="A deleted key has returned, because one replica missed the tombstone that removed it from the others.",
)
_UNDECIDED = {
    "lagging": "one replica ends before offsets that another one has cleaned. If it has missed tombstones or markers "
    "there, it will serve wrong data once it is in sync; audit again then",
    "torn": "segments may have been replaced while they were copied; audit with --stopped or --bootstrap to rule "
    "that out",
}
_OF_ITEM = f"OVER (PARTITION BY {', '.join(ITEM)})"
_CLOCKS_MS = 5_000  # by which the clocks of a producer and a coordinator may differ
_SAMPLE = ("producer_id", "marker", "tombstone_at", "decided_at", "served")


@dataclass(frozen=True, kw_only=True)
class Doubt:
    """Why a difference in the range of a partition that ends at `high` may prove nothing.

    `cleaned_behind`  whether a replica lacks offsets behind the range, where a tombstone or a marker may have been
    `copied_from`     the offset from which no segment can be missing in the copies
    """

    place: tuple[str, int]
    high: int
    cleaned_behind: bool = False
    copied_from: int = 0


def judge(
    differences: DataFrame, *, samples_max: int, states: DataFrame | None = None, doubts: Iterable[Doubt] = ()
) -> tuple[list[Finding], list[Reason]]:
    """Return what the differences show. `states` are those of __transaction_state behind which none is missing."""
    listed = [(*each.place, each.high, int(each.cleaned_behind), each.copied_from) for each in doubts]
    columns = "topic string, partition int, high bigint, cleaned_behind int, copied_from bigint"
    doubted = differences.join(F.broadcast(small(differences.sparkSession, listed, columns)), RANGE, "left")
    wrong = _classified(_with_decisions(doubted, states))
    # A partition may have several ranges, and the keys of a batch may differ as well as the batch.
    place = "topic, partition, broker"
    nth = f"row_number() OVER (PARTITION BY {place}, kind, at ORDER BY undecided IS NOT NULL, high)"
    of_batch = f"max(kind = 'batch') OVER (PARTITION BY {place}, batch)"
    first_open = f"min(at) OVER (PARTITION BY {place}, producer_id, cls)"
    once = wrong.selectExpr(
        "*",
        f"{nth} = 1 AND (kind = 'batch' OR NOT {of_batch}) AND (cls != 'hung-transaction' OR at = {first_open}) AS own",
    ).where("own")
    group = "OVER (PARTITION BY coalesce(undecided, cls)"
    first = once.selectExpr(
        "*",
        f"row_number() {group} ORDER BY topic, partition, at, broker) AS nth",
        f"sum(IF(kind = 'batch' AND cls = 'aborted-read', records, 1)) {group}) AS count",
    ).where(f"nth <= {samples_max}")
    found = grouped((row["undecided"] or row["cls"], row) for row in sorted(rows(first), key=lambda each: each["nth"]))
    findings = [_finding(cls, found[cls]) for cls in _SAYS if cls in found]
    return findings, [_reason(why, found[name]) for name, why in _UNDECIDED.items() if name in found]


def _with_decisions(differences: DataFrame, states: DataFrame | None) -> DataFrame:
    """Add the `decision` about the transaction of each batch, and its place `decided_at`, where they are known.

    With transaction version 2 the epoch tells it. Otherwise it is the first decision after the batch's timestamp, if
    the states reach back to that time and the transaction cannot have timed out before.
    """
    if states is None:
        return differences.selectExpr("*", "cast(NULL AS string) AS decision", "cast(NULL AS string) AS decided_at")
    since = "min(timestamp_ms) OVER (PARTITION BY producer_id) AS since_ms"
    decisions = (
        states.selectExpr("*", since, "coalesce(version >= 2, false) AS by_epoch")
        .where("startswith(state, 'Prepare')")
        .selectExpr(
            "explode(partitions) AS place",
            "producer_id",
            "producer_epoch - int(by_epoch) AS epoch",
            f"IF(by_epoch, {(1 << 63) - 1}L, timestamp_ms) AS at_ms",
            f"(state, by_epoch, greatest(since_ms, timestamp_ms - timeout_ms - {_CLOCKS_MS}) AS from_ms, "
            f"concat('{COORDINATORS}/', log, ' offset ', offset) AS at) AS next",
        )
    )
    asked = differences.selectExpr(
        "*", "concat(topic, '/', partition) AS place", "int(producer_epoch) AS epoch", "timestamp_ms AS at_ms"
    )
    later = "PARTITION BY place, producer_id, epoch ORDER BY at_ms DESC, next IS NULL ROWS UNBOUNDED PRECEDING"
    both = asked.unionByName(decisions, allowMissingColumns=True).withColumn(
        "next", F.expr(f"last(next, true) OVER ({later})")
    )
    known = "next.by_epoch OR timestamp_ms > 0 AND timestamp_ms >= next.from_ms"
    return both.where("kind IS NOT NULL").selectExpr(
        "* EXCEPT (next)", f"IF({known}, next.state, NULL) AS decision", f"IF({known}, next.at, NULL) AS decided_at"
    )


def _classified(differences: DataFrame) -> DataFrame:
    """Return the rows of the replicas that are wrong, with `cls`, the offset `at` of the record, and `undecided`."""
    serves = "kind = 'key' AND served <=> offset"
    of_item = {
        "true_marker": "min(marker)",
        "true_fate": "min_by(fate, marker)",
        "holders": f"count_if({serves})",
        "replicas": "count(*)",
        "deletes": f"max({serves} AND tombstone)",
        "in_transaction": "max(transactional)",
        "sure": f"max({serves} AND certain)",
        "nothing_missed": f"max({serves} AND NOT incomplete)",
        "hidden": "max(fate <=> 'aborted')",
        "older_value": "max(coalesce(served < offset, false))",
    }
    known = differences.selectExpr("*", *(f"{value} {_OF_ITEM} AS {name}" for name, value in of_item.items()))
    aborted = "NOT sure AND decision <=> 'PrepareAbort'"
    committed = "(sure OR decision <=> 'PrepareCommit')"
    # A later tombstone would have removed older values too, and a replica without gaps has not missed one.
    never_deleted = "(older_value OR nothing_missed AND NOT cleaned_behind <=> 1)"
    # Otherwise the replicas without the key may have hidden it, if they have missed its commit marker.
    deleted = "(NOT in_transaction OR 2 * holders < replicas)"
    cls = f"""CASE
        WHEN kind = 'batch' THEN CASE
            WHEN fate = 'open' THEN 'hung-transaction'
            WHEN fate = 'visible' AND true_fate = 'aborted' AND records > 0 THEN 'aborted-read' END
        WHEN holders = replicas THEN 'replica-divergence'
        WHEN true_fate <=> 'aborted' OR {aborted} THEN IF({serves}, 'aborted-read', NULL)
        WHEN hidden THEN IF({serves}, NULL, 'lost')
        WHEN {committed} AND deletes THEN IF(served < offset AND NOT tombstone, 'returned-key', NULL)
        WHEN {committed} AND {never_deleted} THEN IF({serves}, NULL, 'lost')
        WHEN {committed} AND {deleted} THEN IF({serves}, 'returned-key', NULL)
        WHEN {serves} THEN 'replica-divergence' END"""
    by_absence = "IF(kind = 'batch', true_marker IS NULL, NOT (deletes OR hidden OR older_value))"
    undecided = (
        f"CASE WHEN offset < copied_from THEN 'torn' WHEN cleaned_behind = 1 AND {by_absence} THEN 'lagging' END"
    )
    return (
        known.selectExpr("*", f"{cls} AS cls", f"{undecided} AS undecided")
        .where("cls IS NOT NULL")
        .withColumns(
            {
                "at": F.expr("IF(cls = 'returned-key', served, offset)"),
                "tombstone_at": F.expr("IF(cls = 'returned-key' AND deletes, offset, NULL)"),
                "served": F.expr("IF(cls = 'lost' AND NOT tombstone, served, NULL)"),
                "marker": F.expr(f"IF(cls IN ('returned-key', 'replica-divergence') OR {aborted}, NULL, true_marker)"),
                "decided_at": F.expr(f"IF(cls = 'aborted-read' AND {aborted}, decided_at, NULL)"),
                "producer_id": F.expr("IF(in_transaction AND cls != 'returned-key', producer_id, NULL)"),
            }
        )
    )


def _finding(cls: str, found: list[Row]) -> Finding:
    samples = [
        {"topic": row["topic"], "partition": row["partition"], "offset": row["at"], "replica": row["broker"]}
        | {name: row[name] for name in _SAMPLE if row[name] is not None}
        | ({"records": row["records"]} if (row["kind"], cls) == ("batch", "aborted-read") else {})
        for row in found
    ]
    # A replica may lack a record for other reasons than a marker, unless it still has it as an aborted one.
    cause = _cause(cls, samples[0]) if cls in _MISSED and (cls != "lost" or found[0]["hidden"]) else None
    return Finding(cls=cls, count=found[0]["count"], says=_SAYS[cls], samples=samples, cause=cause)


def _cause(cls: str, sample: Mapping[str, Any]) -> Cause:
    at = sample.get("tombstone_at", sample.get("marker"))
    which = (
        f"the {_MISSED[cls]} at offset {at}"
        if at is not None
        else f"the {_MISSED[cls]} behind offset {sample['offset']}"
    )
    return replace(
        CLEANED_TOMBSTONE if cls == "returned-key" else CLEANED_MARKER,
        says=f"The replica of {sample['topic']}/{sample['partition']} on {sample['replica']} lacks {which}. That "
        "happens when a follower is behind for longer than delete.retention.ms: the cleaner removes it from the leader "
        "before the follower has fetched it.",
    )


def _reason(why: str, found: list[Row]) -> Reason:
    places = [f"{row['topic']}/{row['partition']} offset {row['at']} on {row['broker']}" for row in found]
    count = found[0]["count"]
    says = f"replicas differ on {count:,} record{'s' * (count != 1)} ({first_of(places)}), but {why}"
    return unknown(says, "replica-difference-undecided", ((row["topic"], row["partition"]) for row in found))
