"""Match the partitions' markers with the coordinators' decisions, in Spark's tasks (`spark/java/onceproof/markers`).

With transaction version 2, markers are matched by their epochs, and with versions 0 and 1 by their order. In a partial
log, the order can hide an extra or a missing marker. Then timestamps decide, since a marker is written between its
Prepare and its Complete record. They are trusted only if all of this holds, and otherwise the transaction is undecided:

    about nine in ten markers are within 5 ms of that interval, for this producer and partition and also overall
    neither the leader nor the coordinator changed around the marker
    a clock skew of one commit interval would not explain the markers as well

The epochs of coordinators never decrease from marker to marker, unless the new coordinator sends the marker again. A
late duplicate that ends no batch is compared only with the markers of its own producer, as a broker does.

Decisions about topics that were deleted or not copied are ignored. So are those before the first marker of a topic that
was created again. To allow for clock skew, a commit up to 5 s earlier belongs to the new topic if its producer begins
there with the sequence number 0.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass, fields
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.markers.logs import NEVER, PARTITION, TransactionLogs
from onceproof.verifiers.spark.frames import rows

_SHARES_MAX = 16  # each share of a producer's partitions needs a copy of its states
_TASKS_OF_A_SHARE = 4
_IN_TIME_EACH = 10  # markers that speak for the clocks, for each one that speaks against them
_STATE = (
    "(transactional_id, state, partitions, coalesce(version, 0S), coalesce(timeout_ms, 0), "
    "next_state, next_offset, coalesce(next_timestamp_ms, 0L))"
)
_MARKER = "IF(control IS NULL, NULL, (control = 'commit', coalesce(coordinator_epoch, -1), coalesce(leader_epoch, -1)))"
_AGGREGATES = {
    "without_states": "sum(IF(tally.log < 0, tally.before, 0))",
    "decisions": "sum(IF(kind = 'producer', number, 0))",
    "by_clock": "count_if(by_clock)",
    "anomalies": "count_if(kind IN ('torn', 'hung', 'zombie', 'open'))",
    "aborted": "count_if(kind = 'aborted')",
    "coordinator_changes": "max(markers.epoch) - min(markers.epoch)",
    "from_ms": "min(tally.from_ms)",
    "to_ms": "max(tally.to_ms)",
}


@dataclass(frozen=True, kw_only=True)
class Tally:
    """The numbers of a matching.

    `spans`, `decisions`     how many were compared
    `before`, `after`        transactions whose decisions are not known, at the beginning and at the end of the logs
    `without_states`         those of `before` whose producer id has no state at all
    `undecided`              transactions among which the order alone may hide a surplus or a missing marker
    `unaligned`              transactions for which no matching was found in linear time
    `in_time`, `off_time`    markers that speak for the brokers' clocks, and against them
    `anomalies`, `by_clock`  rows that may be findings, and those of them that rest on the clocks
    `aborted`                hung transactions that an operator has aborted
    `coordinator_changes`    how far the coordinator epochs of the markers are apart
    `from_ms`, `to_ms`       the times of the first and the last marker that was compared; 0 if they are not known
    """

    spans: int
    decisions: int
    before: int
    after: int
    without_states: int
    undecided: int
    unaligned: int
    in_time: int
    off_time: int
    anomalies: int
    by_clock: int
    coordinator_changes: int
    from_ms: int
    to_ms: int
    aborted: int = 0

    @property
    def clocks_agree(self) -> bool:
        """Whether the brokers' clocks can be relied on, by all markers."""
        return self.off_time * _IN_TIME_EACH <= self.in_time


def match(
    logs: TransactionLogs,
    *,
    owners: bool = False,
    few: bool = False,
    keep: Callable[[DataFrame], DataFrame] = DataFrame.persist,
) -> DataFrame:
    """Return the rows of `Rules.java`, as `keep` keeps them; those of the kind `owner` only with `owners`.

    Logs with `few` transactions are matched by one task.
    """
    spark = logs.batches.sparkSession
    shares = max(1, min(_SHARES_MAX, int(spark.conf.get("spark.sql.shuffle.partitions") or 1) // _TASKS_OF_A_SHARE))
    own = "producer_epoch AS epoch", "coalesce(timestamp_ms, 0L) AS at"
    states = logs.states.where("producer_id IS NOT NULL").selectExpr(
        *("producer_id", f"explode(sequence(0, {shares - 1})) AS share", "cast(NULL AS string) AS topic"),
        *("log AS partition", "offset", *own, f"{_STATE} AS state", "NULL AS marker", "0 AS sequence"),
    )
    batches = logs.batches.where("transactional OR control IS NOT NULL").selectExpr(
        "producer_id", f"partition % {shares}", *PARTITION, "first", *own, "NULL", _MARKER, "sequence"
    )
    both = states.unionAll(batches)
    ordered = both.coalesce(1) if few else both.repartition("producer_id", "share")  # speed
    ordered = ordered.sortWithinPartitions("producer_id", "share", *PARTITION, "offset")
    extent = json.dumps({**_extent(logs), "shares": shares, "owners": owners})
    jvm: Any = spark._jvm
    return keep(DataFrame(jvm.onceproof.markers.Matcher.match(ordered._jdf, extent), spark))


def tally(matched: DataFrame) -> Tally:
    """Return the numbers of what `match` has returned."""
    sums = {each.name: _AGGREGATES.get(each.name, f"sum(tally.`{each.name}`)") for each in fields(Tally)}
    [row] = rows(matched.selectExpr(*(f"coalesce({value}, 0L) AS `{name}`" for name, value in sums.items())))
    return Tally(**row.asDict())


def marker_times(batches: DataFrame) -> DataFrame:
    """Return the time of the first and of the last marker of each partition that has any."""
    times = "min_by(timestamp_ms, first) AS first_marker_at", "max_by(timestamp_ms, first) AS last_marker_at"
    return batches.where("control IS NOT NULL").groupBy(*PARTITION).agg(*map(F.expr, times))


def _extent(logs: TransactionLogs) -> dict[str, Any]:
    """Return the fields of `Extent.java` that describe the logs."""
    whole = logs.of_run and not any(each.whole_from or each.ends_early for each in logs.partitions.values())
    found = () if whole else rows(marker_times(logs.batches))  # speed: the times say where a log is cut
    times = {(topic, number): (first or 0, last or 0) for topic, number, first, last in found}
    partitions = {
        f"{topic}/{number}": {"topic": topic, "number": number, "cut": log.whole_from > 0, "endsEarly": log.ends_early}
        | dict(zip(("firstMarkerAt", "lastMarkerAt"), times.get((topic, number), (NEVER, 0)), strict=True))
        for (topic, number), log in logs.partitions.items()
    }
    coordinators = {
        number: {"wholeFrom": log.whole_from, "cut": log.whole_from + log.removed > 0, "doneBelow": log.done_below}
        | {"endMs": -1 if log.end_ms is None else log.end_ms}
        for number, log in logs.coordinators.items()
    }
    flags = {"stopped": logs.stopped, "missing": logs.missing, "ofRun": logs.of_run}
    return {"partitions": partitions, "coordinators": coordinators, "committers": list(logs.committers), **flags}
