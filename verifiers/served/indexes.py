"""Compare the transaction index of each replica with the markers in its own segments.

    aborted-read    a batch ends in an abort marker, and a Fetch of it is not told so
    lost            a batch ends in a commit marker, and the index has it as aborted

    broker2 output/0:   40..49 producer 7   50 abort of 7        .txnindex: no entry of producer 7 from 40 to 50

Consumers go by the index, and so does the cleaner. A follower serves from its index once it leads, or with KIP-392.
"""

from collections.abc import Sequence
from dataclasses import astuple, replace

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from onceproof.harness.base.grouping import grouped
from onceproof.harness.record.results import Cause, Finding, Reason
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.served.differences import REPLICA
from onceproof.verifiers.spark.frames import rows, small

_PRODUCER = [*REPLICA, "producer_id"]
_RANGE = (
    "topic string, partition int, broker string, start bigint, end bigint, settled_start bigint, settled_end bigint"
)
_SERVES = "a replica serves records of aborted transactions to read_committed consumers"
WRONG_INDEX = Cause(
    name="wrong-transaction-index",
    says="The `.txnindex` of a replica disagrees with its markers, so the replica serves aborted records or hides "
    "committed ones.",
    advice="Keep that replica from becoming the leader. Stop its broker, and remove the partition's .index and "
    ".txnindex files; the broker rebuilds them from the segments when it starts.",
)
SHADOWED_ABORT = replace(
    WRONG_INDEX,
    name="shadowed-abort",
    says="An entry in a replica's `.txnindex` ends the broker's search for aborted transactions too early, so the "
    "replica serves aborted records.",
)
# The class, its description, the cause, and what the index does.
_WRONG = {
    "missing": ("aborted-read", _SERVES, WRONG_INDEX, "has no entry for the transaction"),
    "surplus": (
        "lost",
        "a replica hides committed records from read_committed consumers",
        WRONG_INDEX,
        "has an entry that covers the committed transaction",
    ),
    "shadowed": (
        "aborted-read",
        f"{_SERVES} whose Fetch response ends within them",
        SHADOWED_ABORT,
        "has an entry whose last stable offset is too high, so the broker stops its search before the transaction",
    ),
}
_UNDECIDED = {
    "undecided": "a .txnindex and its markers disagree ({places}), but the broker may have been writing, or will "
    "rebuild it; to decide, audit a copy made after a clean shutdown with --stopped",
    "stray": "a .txnindex has entries that end at no abort marker of their producer ({places}). Depending on where it "
    "begins to fetch, a consumer then skips committed records; have the broker rebuild the index",
}


def judge(
    batches: DataFrame, entries: DataFrame, ranges: Sequence[IndexedRange], *, samples_max: int
) -> tuple[list[Finding], list[Reason]]:
    """Return what the table `transaction_index` says differently from the batches, and what cannot be told."""
    if not ranges:
        return [], []
    group = "OVER (PARTITION BY wrong"
    first = (
        _differences(batches, entries, ranges)
        .selectExpr(
            "*",
            f"row_number() {group} ORDER BY topic, partition, first, broker) AS nth",
            f"sum(records) {group}) AS count",
        )
        .where(f"nth <= {samples_max}")
    )
    found = grouped((row["wrong"], row) for row in sorted(rows(first), key=lambda each: each["nth"]))
    findings = [_finding(each, found[each]) for each in _WRONG if each in found]
    return findings, [_reason(says, found[each]) for each, says in _UNDECIDED.items() if each in found]


def _differences(batches: DataFrame, entries: DataFrame, ranges: Sequence[IndexedRange]) -> DataFrame:
    """Return the batches with records on which marker and index disagree, the stray entries, and what is `wrong`."""
    bounds = F.broadcast(small(batches.sparkSession, list(map(astuple, ranges)), _RANGE))
    log = batches.where("IF(control IS NULL, transactional, control IN ('commit', 'abort'))").select(
        *_PRODUCER, "first", "last", "records", "control"
    )
    aborting = log.where("control = 'abort'").select(*_PRODUCER).union(entries.select(*_PRODUCER))
    log = log.join(aborting, _PRODUCER, "left_semi")  # speed
    listed = entries.selectExpr(*_PRODUCER, "marker AS last", "first AS listed_from", "found_from")
    later = f"OVER (PARTITION BY {', '.join(_PRODUCER)} ORDER BY last DESC, first ROWS UNBOUNDED PRECEDING)"
    both = log.unionByName(listed, allowMissingColumns=True).selectExpr(
        "*",
        f"last(control, true) {later} AS outcome",
        f"min(IF(control IS NULL, NULL, first)) {later} AS marker",
        f"coalesce(min(listed_from) {later} <= last, false) AS listed",
        f"coalesce(min(found_from) {later} <= last, false) AS found",
    )
    ends = log.where("control = 'abort'").selectExpr(*_PRODUCER, "first AS marker")
    stray = entries.join(ends, [*_PRODUCER, "marker"], "left_anti").join(bounds, REPLICA)
    stray = stray.where("marker >= greatest(start, settled_start) AND marker < least(end, settled_end)")
    wrong = """CASE
        WHEN first < settled_start OR marker >= settled_end THEN 'undecided'
        WHEN outcome = 'commit' THEN 'surplus' WHEN listed THEN 'shadowed' ELSE 'missing' END"""
    return (
        both.where("control IS NULL AND records > 0 AND IF(outcome = 'commit', listed, NOT found)")
        .join(bounds, REPLICA)
        .where("last >= start AND marker < end")
        .withColumn("wrong", F.expr(wrong))
        .unionByName(stray.selectExpr(*_PRODUCER, "marker AS first", "'stray' AS wrong"), allowMissingColumns=True)
    )


def _finding(wrong: str, found: Sequence[Row]) -> Finding:
    (cls, says, cause, does), one = _WRONG[wrong], found[0]
    samples = [
        {"topic": row["topic"], "partition": row["partition"], "offset": row["first"], "replica": row["broker"]}
        | {name: row[name] for name in ("records", "producer_id", "marker")}
        for row in found
    ]
    why = (
        f"The .txnindex of {one['topic']}/{one['partition']} on {one['broker']} {does} of producer "
        f"{one['producer_id']} whose marker is at offset {one['marker']}."
    )
    why += " Kafka writes such an entry when a follower catches up; it is not a client's mistake." * (
        wrong == "shadowed"
    )
    return Finding(cls=cls, count=one["count"], says=says, samples=samples, cause=replace(cause, says=why))


def _reason(says: str, found: Sequence[Row]) -> Reason:
    places = [f"{row['topic']}/{row['partition']} offset {row['first']} on {row['broker']}" for row in found]
    says = says.format(places=first_of(places))
    return unknown(says, "transaction-index-undecided", ((row["topic"], row["partition"]) for row in found))
