"""Give what the logs of the transaction coordinators say, as frames: decisions, and what is known of each producer id.

Compaction leaves the last state of each transactional id. So only the records behind the last missing offset of a
partition of __transaction_state are *whole*, and only their decisions are matched.
"""

from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.base import coordinators
from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import Reason
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import Copies
from onceproof.verifiers.audit.logs import Log, first_of, unknown
from onceproof.verifiers.evidence.decisions import OPEN
from onceproof.verifiers.evidence.rules import COORDINATORS
from onceproof.verifiers.spark.frames import rows, small

NEVER = (1 << 63) - 1
IDS_MAX = 10_000
_LATE_MS = 300_000  # a coordinator takes ten seconds to abort; the rest is for clocks
_FOLLOWING = "OVER (PARTITION BY log, transactional_id ORDER BY offset)"
_TOPIC_AND_PARTITION = "substring_index(place, '/', 1) AS topic", "int(substring_index(place, '/', -1)) AS partition"


@dataclass(frozen=True, kw_only=True)
class States:
    """The states of all transactional ids.

    `decisions`  topic, partition, producer_id, offset, epoch, at, commit, version, done, done_at
    `ongoing`    topic, partition, producer_id of the transactions that are open at the end
    `producers`  producer_id, log, partial, known_epoch, known_from, last_epoch, last_at, timeout_ms, states_end
    `logs`       the partitions of __transaction_state that were read, by number
    `ids`        a row for each transactional id; for the `IDS_MAX` latest ones if there are more
    `missing`    whether partitions of __transaction_state may be missing
    """

    records: DataFrame
    decisions: DataFrame
    ongoing: DataFrame
    producers: DataFrame
    logs: Mapping[int, Log]
    ids: list[dict[str, Any]]
    missing: bool

    def names(self, producers: set[int]) -> dict[int, str]:
        """Return the transactional id of each of these producer ids that has one."""
        mine = self.records.where(F.col("producer_id").isin(producers)).select("producer_id", "transactional_id")
        return {row["producer_id"]: row["transactional_id"] for row in rows(mine.distinct())} if producers else {}


def read(copies: Copies, best: Mapping[Place, tuple[str, Log]]) -> States:
    """Return the states in the replicas that are judged; `best` has broker and log of each intact partition."""
    mine = {number: each for (topic, number), each in best.items() if topic == COORDINATORS}
    if copies.own:
        known = copies.state_rows.selectExpr("*", "0L AS whole_from", f"{NEVER}L AS done_below", "0L AS states_end")
    else:
        below = copies.done_below or {}
        facts = [(n, broker, log.whole_from, below.get(n, NEVER), log.last_ms) for n, (broker, log) in mine.items()]
        columns = "log int, broker string, whole_from bigint, done_below bigint, states_end bigint"
        known = copies.state_rows.join(
            F.broadcast(small(copies.state_rows.sparkSession, facts, columns)), ["log", "broker"]
        )
    records = known.selectExpr(
        "* EXCEPT (broker, done_below)",
        f"lead(state) {_FOLLOWING} AS next_state",
        f"coalesce(lead(timestamp_ms) {_FOLLOWING}, {NEVER}L) AS done_at",
        f"coalesce(lead(state) {_FOLLOWING} NOT IN {OPEN} AND lead(offset) {_FOLLOWING} < done_below, false) AS done",
    ).persist()
    ids = _ids(records)
    # If the last partitions are in no copy, their number is not known, and ids are in others than it would follow.
    misplaced = any(coordinators.partition(each["transactional_id"], len(mine) or 1) != each["log"] for each in ids)
    return States(
        records=records,
        decisions=_decisions(records),
        ongoing=_by_partition(records.where(f"next_state IS NULL AND state IN {OPEN}"), "producer_id"),
        producers=_producers(records),
        logs={number: log for number, (_, log) in mine.items()},
        ids=[{key: value for key, value in each.items() if key != "log"} for each in ids],
        missing=not copies.own and (misplaced or not mine or sorted(mine) != list(range(len(mine)))),
    )


def overdue(copies: Copies, known: States, judged: Container[Place]) -> Iterator[Reason]:
    """Yield a reason if a coordinator has left transactions open for longer than their time-outs."""
    newest_ms = max((copies.now_ms, *(log.last_ms for log in known.logs.values())))
    now = f"{newest_ms}L" if copies.stopped else "states_end"
    due = f"timestamp_ms > 0 AND timestamp_ms + timeout_ms + {_LATE_MS} < {now}"
    late = known.records.where(f"next_state IS NULL AND state IN {OPEN} AND {due}")
    found = rows(
        _by_partition(late, "transactional_id", "state", "timestamp_ms").orderBy("timestamp_ms").limit(IDS_MAX)
    )
    names = [
        f"{name} in {topic}/{partition} ({state} since {iso(since_ms)})"
        for topic, partition, name, state, since_ms in found
        if (topic, partition) in judged
    ]
    if names:
        yield unknown(f"coordinators have not ended transactions that are past their time-outs: {first_of(names)}")


def _by_partition(records: DataFrame, *columns: str) -> DataFrame:
    return records.selectExpr("*", "explode(partitions) AS place").selectExpr(*_TOPIC_AND_PARTITION, *columns)


def _decisions(records: DataFrame) -> DataFrame:
    return _by_partition(
        records.where("offset >= whole_from AND state IN ('PrepareCommit', 'PrepareAbort')"),
        "producer_id",
        "offset",
        "producer_epoch AS epoch",
        "coalesce(timestamp_ms, 0L) AS at",
        "state = 'PrepareCommit' AS commit",
        "coalesce(version, 0S) AS version",
        "done",
        "done_at",
    )


def _producers(records: DataFrame) -> DataFrame:
    whole = "offset >= whole_from"
    columns = (
        "min(log) AS log",
        f"bool_and(whole_from > 0) AND NOT bool_or({whole} AND state = 'Empty' AND producer_epoch = 0) AS partial",
        f"min(IF({whole}, int(producer_epoch), NULL)) AS known_epoch",
        f"min(IF({whole}, timestamp_ms, NULL)) AS known_from",
        "max(int(producer_epoch)) AS last_epoch",
        "max(timestamp_ms) AS last_at",
        "max(timeout_ms) AS timeout_ms",
        "min(states_end) AS states_end",
    )
    return records.where("producer_id IS NOT NULL").groupBy("producer_id").agg(*map(F.expr, columns))


def _ids(records: DataFrame) -> list[dict[str, Any]]:
    """Return a row for each transactional id: producer ids, last epoch, commits, aborts, last state."""
    columns = (
        "sort_array(collect_set(producer_id)) AS producer_ids",
        "max(IF(next_state IS NULL, producer_epoch, NULL)) AS epoch",
        "count_if(state = 'PrepareCommit') AS commits",
        "count_if(state = 'PrepareAbort') AS aborts",
        "max(IF(next_state IS NULL, state, NULL)) AS state",
        "coalesce(max(version), 0) AS transaction_version",
        "max(timestamp_ms) AS latest",
    )
    made = records.groupBy("log", "transactional_id").agg(*map(F.expr, columns))
    latest = made.orderBy(F.desc("latest"), "transactional_id").limit(IDS_MAX).drop("latest")
    return sorted((row.asDict() for row in rows(latest)), key=lambda each: each["transactional_id"])
