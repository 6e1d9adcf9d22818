"""Give what the logs of the transaction coordinators say: their states, and a row for each transactional id.

Compaction leaves the last state of each transactional id. So only the records behind the last missing offset of a
partition of __transaction_state are *whole*, and only their decisions are matched.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.base import coordinators
from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import Reason
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.markers.logs import NEVER, CoordinatorLog, TransactionLogs, with_next
from onceproof.verifiers.spark.frames import rows, small

IDS_MAX = 10_000
_LATE_MS = 300_000  # a coordinator takes ten seconds to abort; the rest is for clocks
_OPEN = ("Ongoing", "PrepareCommit", "PrepareAbort")


def states(copies: LogCopies, replicas: Mapping[int, tuple[str, Log]]) -> DataFrame:
    """Return the states in the `replicas` that are judged, which has broker and log by the number of the partition."""
    if copies.own:
        return with_next(copies.state_rows).persist()
    brokers = [(number, broker) for number, (broker, _) in replicas.items()]
    judged = F.broadcast(small(copies.state_rows.sparkSession, brokers, "log int, broker string"))
    return with_next(copies.state_rows.join(judged, ["log", "broker"])).persist()


def whole(records: DataFrame, replicas: Mapping[int, tuple[str, Log]]) -> DataFrame:
    """Return those of the `states` behind which none is missing."""
    starts = [(number, log.whole_from) for number, (_, log) in replicas.items()]
    return records.join(F.broadcast(small(records.sparkSession, starts, "log int, start bigint")), "log").where(
        "offset >= start"
    )


def logs(copies: LogCopies, replicas: Mapping[int, tuple[str, Log]]) -> dict[int, CoordinatorLog]:
    """Return how far these replicas reach."""
    below = copies.done_below or {}
    return {number: CoordinatorLog(removed=count) for number, count in copies.removed.items()} | {
        number: CoordinatorLog(
            whole_from=log.whole_from, end_ms=log.last_ms if log.batches else None, done_below=below.get(number, NEVER)
        )
        for number, (_, log) in replicas.items()
    }


def missing(ids: Sequence[Mapping[str, Any]], numbers: Sequence[int]) -> bool:
    """Return whether __transaction_state may have further partitions than those with these sorted numbers.

    If the last ones are in no copy, their number is not known, and ids are in others than it would follow.
    """
    misplaced = any(coordinators.partition(each["transactional_id"], len(numbers) or 1) != each["log"] for each in ids)
    return misplaced or not numbers or list(numbers) != list(range(len(numbers)))


def overdue(judged: TransactionLogs) -> Iterator[Reason]:
    """Yield a reason if a coordinator has left transactions open for longer than their time-outs."""
    ends = {number: log.end_ms or 0 for number, log in judged.coordinators.items()}
    own_end = f"map({', '.join(f'{number}, {end}L' for number, end in ends.items()) or '0, 0L'})[log]"
    now = f"{max((judged.now_ms, *ends.values()))}L" if judged.stopped else own_end
    due = f"timestamp_ms > 0 AND timestamp_ms + timeout_ms + {_LATE_MS} < {now}"
    late = judged.states.where(f"next_state IS NULL AND state IN {_OPEN} AND {due}")
    found = late.selectExpr("explode(partitions)", "transactional_id", "state", "timestamp_ms")
    places = {f"{topic}/{partition}": (topic, partition) for topic, partition in judged.partitions}
    shown = [each for each in rows(found.orderBy("timestamp_ms").limit(IDS_MAX)) if each[0] in places]
    if names := [f"{name} in {place} ({state} since {iso(since_ms)})" for place, name, state, since_ms in shown]:
        says = f"coordinators have not ended transactions that are past their time-outs: {first_of(names)}"
        yield unknown(says, "open-transaction", (places[each[0]] for each in shown))


def ids(records: DataFrame) -> list[dict[str, Any]]:
    """Return a row for each transactional id, or for the `IDS_MAX` latest ones, with its `log`."""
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
