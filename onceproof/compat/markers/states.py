"""What the logs of the transaction coordinators say, as frames: decisions, and what is known of each producer id.

Compaction leaves the last state of each transactional id. So only the records behind the last missing offset of a
partition of __transaction_state are *whole*, and only their decisions are matched.
"""

from collections.abc import Collection, Container, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.compat.markers.decisions import OPEN
from onceproof.compat.markers.rules import COORDINATORS
from onceproof.harness.record.results import Reason
from onceproof.verifiers.audit import coordinators
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import LogCopies as Copies
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.markers.logs import NEVER, DataLog, TransactionLogs, with_next
from onceproof.verifiers.spark.frames import rows, small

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
    ids = coordinators.ids(records)
    return States(
        records=records,
        decisions=_decisions(records),
        ongoing=_by_partition(records.where(f"next_state IS NULL AND state IN {OPEN}"), "producer_id"),
        producers=_producers(records),
        logs={number: log for number, (_, log) in mine.items()},
        ids=[{key: value for key, value in each.items() if key != "log"} for each in ids],
        missing=not copies.own and coordinators.missing(ids, sorted(mine)),
    )


def overdue(copies: Copies, known: States, judged: Container[Place]) -> Iterator[Reason]:
    """Yield a reason if a coordinator has left transactions open for longer than their time-outs."""
    return coordinators.overdue(
        logs_of(copies, known, copies.batches, {place: Log() for place in _named(known) if place in judged}, ())
    )


def logs_of(
    copies: Copies, states: States, batches: DataFrame, logs: Mapping[Place, Log], settled: Collection[Place]
) -> TransactionLogs:
    """Return the same logs as the matcher takes them."""
    return TransactionLogs(
        batches=batches,
        states=with_next(states.records.drop("next_state")),
        partitions={
            place: DataLog(whole_from=log.whole_from, ends_early=place not in settled) for place, log in logs.items()
        },
        coordinators=coordinators.logs(copies, {number: ("", log) for number, log in states.logs.items()}),
        stopped=copies.stopped,
        missing=states.missing,
        of_run=copies.own,
        bootstrap=copies.bootstrap,
        now_ms=copies.now_ms,
    )


def _named(states: States) -> list[Place]:
    return [(topic, partition) for topic, partition in rows(states.ongoing.select("topic", "partition").distinct())]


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
