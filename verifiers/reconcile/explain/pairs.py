"""Give each record what is known of its identity and of its neighbours, and measure the clocks of each log.

A timestamp is what a producer says. The order of a log says more: `written_ms` is the highest time that the records up
to this one agree on, so that a late event, or one that is dated ahead, moves nothing.

Without a state, the age of a waiting input is that of its timestamp, less the shortest time that any input took to its
output.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.reconcile.compare.evidence import AHEAD_MS, STABLE, Evidence
from onceproof.verifiers.reconcile.snapshot import (
    ABORTED,
    COMMITTED,
    PLAIN,
    REPORTED,
    TOMBSTONE,
    UNDECODABLE,
    UNSTABLE,
    Comparison,
)
from onceproof.verifiers.spark.frames import rows

INPUT, OUTPUT = f"input AND {STABLE}", f"NOT input AND {STABLE}"
SINGLE = f"{INPUT} AND inputs = 1 AND outputs > 0"  # its output is known
JITTER = "greatest(max(IF(timestamp_ms > 0, written_ms - timestamp_ms, 0L)), 0L)"
KINDS = (PLAIN, TOMBSTONE, UNDECODABLE)
_IN_LOG = "PARTITION BY log ORDER BY offset, place"
KNOWN_LOST = f"(status = {REPORTED} OR was <=> 'undecided:truncated')"  # an earlier increment has said so
_SO_FAR = f"OVER ({_IN_LOG} ROWS UNBOUNDED PRECEDING)"


@dataclass(frozen=True, kw_only=True)
class Measures:
    """What the records of one log show. Times are `written_ms`, and None if there is no such record.

    `jitter_ms` is how far a timestamp is at most behind that time. `unpaired` records have nothing on the other side.
    `cleaned_ms` is the time of the first record that the cleaner has not reached, and `nameless` has the numbers of
    records without an id and of the paired ones among them, for each kind.

    Of inputs only: `latency_ms` is the least time to an output, which has the difference of the two clocks in it, and
    `disorder_ms` how much earlier than that of an earlier input an output was. `first_paired` is the first one with an
    output. `passed` is the last one that had its outputs before the wait, the latest of which is of `passed_ms`, and
    `done` the last one for which that is long ago. `rekeyed` ones have an output with another key, and `aborted_read`
    ones were aborted, and are the only inputs of an output. `latency_max_ms` is the longest time from the timestamp of
    an input to that of its output, and `latency_min_ms` the shortest. So many suspects are `newly_paired`, and
    `last_paired` is the last input with an output.

    Of outputs only: `head_input_ms` is the time of the input of the first one whose input is known.
    """

    records: int
    first_ms: int | None
    last_ms: int | None
    jitter_ms: int
    unpaired: int
    cleaned_ms: int | None
    nameless: list[list[int]]
    latency_ms: int | None
    disorder_ms: int
    first_paired: int | None
    first_paired_ms: int | None
    first_output_ms: int | None
    cleaned_output_ms: int | None
    done: int | None
    singles: int
    rekeyed: int
    aborted_read: int
    passed: int | None
    passed_ms: int | None
    head_input_ms: int | None
    latency_min_ms: int | None
    latency_max_ms: int | None
    last_paired: int | None
    newly_paired: int


def with_time(evidence: Evidence, records: DataFrame) -> DataFrame:
    """Add `written_ms`, which never goes back within a log. Rows of a table have no order, and keep their own time.

    Until the records agree on a time, they have their own, but none later than now or than the first that is agreed.

    The first two outputs of a log have no earlier ones to date them, and may be late events. They are taken to be as
    late as any other record of the log, but were written before the third.
    """
    now_ms = evidence.snapshot.now_ms
    sane = records.selectExpr("*", f"IF(timestamp_ms <= {now_ms + AHEAD_MS}L, greatest(timestamp_ms, 0L), 0L) AS ms")
    later = [f"coalesce(lead(ms, {n}) OVER ({_IN_LOG}), ms)" for n in (1, 2)]
    earlier = [f"coalesce(lag(ms, {n}) OVER ({_IN_LOG}), least(ms, {', '.join(later)}))" for n in (1, 2)]
    median = sane.selectExpr("*", f"sort_array(array(ms, {', '.join([*earlier, *later])}))[2] AS median_ms")
    agreed, own = f"nullif(max(median_ms) {_SO_FAR}, 0L)", f"max(least(timestamp_ms, {now_ms}L)) {_SO_FAR}"
    first_agreed = "min(agreed_ms) OVER (PARTITION BY log)"
    in_order = f"coalesce(agreed_ms, least({own}, {first_agreed}))"
    dated = median.selectExpr("*", f"{agreed} AS agreed_ms")
    dated = dated.selectExpr("*", f"{in_order} AS log_ms", f"lag(ms, 2) OVER ({_IN_LOG}) IS NULL AS at_head")
    third_ms, late_ms = (
        f"{each} OVER (PARTITION BY log)" for each in ("min(IF(at_head, NULL, log_ms))", "max(log_ms - nullif(ms, 0L))")
    )
    of_head = f"greatest(log_ms, least(coalesce({third_ms}, log_ms), log_ms + coalesce({late_ms}, 0L)))"
    written = f"CASE WHEN {evidence.is_row} THEN timestamp_ms WHEN at_head AND NOT input THEN {of_head} ELSE log_ms END"
    return dated.selectExpr(*records.columns, f"{written} AS written_ms")


def with_partners(comparison: Comparison, records: DataFrame, *, reused: bool) -> DataFrame:
    """Add sums over each identity, and to inputs the times of the outputs of their neighbours.

    Unless ids are `reused`, an input with the id of another one is that one again, whatever its content.
    """
    total = "sum" if comparison.shape == "each" else "max"
    sums = {
        "inputs": f"count_if({INPUT})",
        "outputs": f"count_if({OUTPUT})",
        "aborted": f"count_if(status = {ABORTED})",
        "inputs_inside": f"count_if({INPUT} AND inside)",
        "early_outputs": f"count_if({OUTPUT} AND offset < first_end)",
        "unstable_outputs": f"count_if(NOT input AND status = {UNSTABLE})",
        "input_ms": f"min(IF({INPUT}, written_ms, NULL))",
        "all_least": f"{total}(IF({INPUT}, least, 0L))",
        "all_most": f"{total}(IF({INPUT}, most, 0L))",
        "pending": f"sum(IF(status = {UNSTABLE}, most, 0L))",
        "aborted_most": f"sum(IF(status = {ABORTED}, most, 0L))",
        "output_ms": f"min(IF({OUTPUT}, written_ms, NULL))",
        "output_timestamp_ms": f"min(IF({OUTPUT}, timestamp_ms, NULL))",
        "output_place": f"min(IF({OUTPUT}, place, NULL))",
        "input_place": f"min(IF({INPUT}, place, NULL))",
        "aborted_place": f"min(IF(status = {ABORTED}, place, NULL))",
        "least_key": "min(grouping)",
        "greatest_key": "max(grouping)",
        "least_digest": f"min(IF({INPUT}, digest, NULL))",
        "greatest_digest": f"max(IF({INPUT}, digest, NULL))",
    }
    summed = records.selectExpr("*", *(f"{sql} OVER (PARTITION BY identity) AS {name}" for name, sql in sums.items()))
    passed, passed_ms = "early_outputs >= greatest(all_least, 1)", "output_ms"
    if comparison.shape != "each":  # the output of an id shows only that one of its inputs was processed
        passed += " AND inputs = 1"
    if comparison.shape == "last-per-key":  # unless no other one has its content
        same = "OVER (PARTITION BY identity, digest)"
        passed += f" OR count_if({INPUT}) {same} = 1 AND bool_or({OUTPUT} AND offset < first_end) {same}"
        passed_ms = f"coalesce(min(IF({OUTPUT}, written_ms, NULL)) {same}, output_ms)"
    known = f"IF({SINGLE}, output_ms, NULL)"
    return summed.selectExpr(
        "*",
        f"IF({INPUT} AND ({passed}), coalesce(greatest(written_ms, {passed_ms}), 0L), NULL) AS passed_ms",
        "least_key != greatest_key AS rekeyed",
        f"least_digest != greatest_digest AND {reused} AS contents_differ",
        f"max({known}) {_SO_FAR} AS earlier_output_ms",
        f"lead({known}) IGNORE NULLS OVER ({_IN_LOG}) AS later_output_ms",
        f"count_if(IF({STABLE}, outputs > 0 OR least > 0, outputs > all_most)) {_SO_FAR} AS nth",
    ).drop("least_key", "greatest_key", "least_digest", "greatest_digest")


def measures(evidence: Evidence, comparison: Comparison, records: DataFrame) -> Mapping[int, Measures]:
    """Return the measures of each log that has records, by the column `log`."""
    paired, behind = f"{STABLE} AND IF(input, outputs, inputs) > 0", "offset >= cleaned_below"
    nameless = (
        f"array(count_if({each}), count_if({each} AND {paired}))"
        for each in (f"id IS NULL AND {STABLE} AND kind = {kind} AND NOT recorded <=> 'pending'" for kind in KINDS)
    )
    columns = {
        "records": f"count_if({STABLE})",
        "first_ms": f"min(IF({STABLE}, written_ms, NULL))",
        "last_ms": f"max(IF({STABLE}, written_ms, NULL))",
        "jitter_ms": JITTER,
        "unpaired": f"count_if({STABLE} AND IF(input, outputs < all_least, outputs > all_most))",
        "cleaned_ms": f"min(IF({behind}, written_ms, NULL))",
        "nameless": f"array({', '.join(nameless)})",
        "latency_ms": f"min(IF({SINGLE}, output_ms - written_ms, NULL))",
        "disorder_ms": f"greatest(max(IF({SINGLE}, earlier_output_ms - output_ms, NULL)), 0L)",
        "first_paired": f"min(IF({paired}, offset, NULL))",
        "first_paired_ms": f"min(IF({paired}, written_ms, NULL))",
        "first_output_ms": f"min(IF({SINGLE}, output_ms, NULL))",
        "cleaned_output_ms": f"min(IF({SINGLE} AND {behind}, output_ms, NULL))",
        "done": f"max(IF(passed_ms < {evidence.passed_before_ms(comparison)}L, offset, NULL))",
        "passed": "max(IF(passed_ms IS NULL, NULL, offset))",
        "passed_ms": "max(passed_ms)",
        "head_input_ms": f"min_by(input_ms, IF({OUTPUT} AND inputs = 1, offset, NULL))",
        "latency_min_ms": f"min(IF({SINGLE}, output_timestamp_ms - timestamp_ms, NULL))",
        "latency_max_ms": f"max(IF({SINGLE}, output_timestamp_ms - timestamp_ms, NULL))",
        "last_paired": f"max(IF({paired}, offset, NULL))",
        "newly_paired": f"count_if({paired} AND suspect AND status = {COMMITTED})",
        "singles": f"count_if({SINGLE})",
        "rekeyed": f"count_if({SINGLE} AND rekeyed)",
        "aborted_read": f"count_if(status = {ABORTED} AND outputs > 0 AND inputs = 0 AND pending = 0)",
    }
    found = rows(records.groupBy("log").agg(*(F.expr(f"{sql} AS {name}") for name, sql in columns.items())))
    return {row["log"]: Measures(**{name: row[name] for name in columns}) for row in found}
