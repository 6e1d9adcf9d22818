"""Decide by time whether retention has removed the partner of a record that has none.

`partner_ms` is a time on the outputs' clock: that before which the output of an input cannot have been written, and
that at which an output was. Each log that retention has cut *begins* at such a time, and has lost nothing later.

A log may begin late merely because it is sparse. So a partner has *expired* only if it is older than `retention.ms`, or
if partners are missing all the way up to there, as many as a partition would hold. Between that time and the last
beginning, it is *undecided*.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.reconcile import places
from onceproof.verifiers.reconcile.evidence import NEVER, Evidence
from onceproof.verifiers.reconcile.pairs import INPUT, OUTPUT, Measures
from onceproof.verifiers.reconcile.places import log_of
from onceproof.verifiers.reconcile.snapshot import Comparison, Log
from onceproof.verifiers.spark.frames import rows

_EDGES = 64
_PER_PARTITION = 20  # so many records for each partition are looked at together
_SHARE = 4  # a partition holds at least this part of its even share
_GAPS = 3  # what is gone had at most so many times the share of offsets without a record
_ALIGNED = 100  # so many outputs in one partition show that an input partition has all of them there


@dataclass(frozen=True, kw_only=True)
class Boundary:
    """Up to `expired_ms` a missing partner has expired, and up to `undecided_ms` it may have.

    `ran` says that outputs have expired by their age, so that the pipeline began before any later input.
    """

    expired_ms: int = -NEVER
    undecided_ms: int = -NEVER
    ran: bool = False


@dataclass(frozen=True, kw_only=True)
class _Step:
    """The records whose partners are due after the step before and up to `until_ms`, and how many lack them."""

    until_ms: int
    records: int
    missing: int


def explains(evidence: Evidence, comparison: Comparison, of: Mapping[int, Measures], *, inputs: bool) -> bool:
    """Return whether retention has cut one side, and a record of the other one lacks a partner."""
    cut = any(each.removed for each in evidence.logs(comparison, inputs=inputs))
    return cut and any(each.unpaired for log, each in of.items() if (log < 0) == inputs)


def old_ends(
    evidence: Evidence, comparison: Comparison, records: DataFrame, of: Mapping[int, Measures]
) -> dict[int, int]:
    """Return an offset of each log up to which the boundaries ask about all records, also about the matched ones."""
    cut = (each for each in (True, False) if explains(evidence, comparison, of, inputs=each))
    if not (last_ms := {each: max(_begins(evidence, comparison, of, inputs=each).values()) for each in cut}):
        return {}
    sides = " OR ".join(f"input != {inputs}" for inputs in last_ms)
    later = f"NOT {evidence.is_row} AND partner_ms > IF(input, {last_ms.get(False, 0)}L, {last_ms.get(True, 0)}L)"
    first = F.expr(f"coalesce(min(IF({later}, offset, NULL)), {NEVER}L)")
    return {
        row[0]: row[1] for row in rows(records.where(f"({sides}) AND partner_ms IS NOT NULL").groupBy("log").agg(first))
    }


def of_outputs(evidence: Evidence, comparison: Comparison, records: DataFrame, of: Mapping[int, Measures]) -> Boundary:
    """Return the boundary for inputs without their outputs. `records` have `processed`, `partner_ms` and `spared`."""
    logs, now_ms = evidence.logs(comparison, inputs=False), evidence.snapshot.now_ms
    begins = _begins(evidence, comparison, of, inputs=False)
    due = records.where(f"{INPUT} AND processed AND least > 0 AND NOT spared")
    steps = _steps(due, "outputs = 0", begins, now_ms, _oldest(of, inputs=True))
    last_ms, aged_ms = max(begins.values()), _aged(begins, now_ms)
    dense_ms = _dense(steps, begins, len(logs), _covered_from(logs, of))
    least, most = _removed(logs, of, inputs=False)
    gone = _removed(evidence.logs(comparison, inputs=True), of, inputs=True)
    orphans = sum(each.unpaired for log, each in of.items() if log < 0)
    counts = comparison.shape == "each" and not comparison.arrays  # an input that lacks its output stands for one

    def missing(until_ms: int, after_ms: int = -NEVER) -> int:
        return sum(each.missing for each in steps if after_ms < each.until_ms <= until_ms)

    def adds_up(until_ms: int) -> bool:
        """Return whether the outputs that are gone are as many as the inputs without one up to a time."""
        return (
            counts and missing(until_ms) + gone[0] - orphans <= most and missing(until_ms) + gone[1] - orphans >= least
        )

    if counts and not gone[1] and missing(last_ms) == least == most:
        return Boundary(expired_ms=last_ms)
    if all(each.retention_ms is not None for each in begins):
        # What is younger than the retention was lost, unless somebody may have deleted it.
        if missing(dense_ms, aged_ms) and adds_up(dense_ms) != adds_up(aged_ms):
            return Boundary(expired_ms=dense_ms) if adds_up(dense_ms) else Boundary(expired_ms=aged_ms, ran=True)
        by_age = counts and missing(aged_ms) >= most
        return Boundary(expired_ms=aged_ms, undecided_ms=-NEVER if by_age else dense_ms, ran=by_age)
    expired_ms = max(dense_ms, aged_ms)
    if counts and missing(expired_ms) > most:  # not all of them have expired
        return Boundary(undecided_ms=last_ms)
    room = sum(each.removed for each, begin_ms in begins.items() if begin_ms > expired_ms)
    return Boundary(
        expired_ms=expired_ms, undecided_ms=-NEVER if counts and missing(last_ms, expired_ms) > room else last_ms
    )


def of_inputs(evidence: Evidence, comparison: Comparison, records: DataFrame, of: Mapping[int, Measures]) -> Boundary:
    """Return the boundary for outputs without their input."""
    logs, now_ms = evidence.logs(comparison, inputs=True), evidence.snapshot.now_ms
    begins = _begins(evidence, comparison, of, inputs=True)
    outputs = records.where(f"{OUTPUT} AND id IS NOT NULL")
    steps = _steps(outputs, "outputs > all_most", begins, now_ms, _oldest(of, inputs=False))
    last_ms, (least, most) = max(begins.values()), _removed(logs, of, inputs=True)
    whole = not any(each.removed for each in evidence.logs(comparison, inputs=False))
    if whole and sum(each.missing for each in steps) == least == most:
        return Boundary(expired_ms=last_ms)
    return Boundary(expired_ms=max(_dense(steps, begins, len(logs)), _aged(begins, now_ms)), undecided_ms=last_ms)


def spared_from(evidence: Evidence, comparison: Comparison, paired: DataFrame) -> dict[int, int]:
    """Return offsets of logs of inputs behind which no output has expired, whatever the clocks say.

    If outputs are in the order of their inputs, a partition that has the output of one has those of all later ones.
    `paired` has the log, the offset and the `output_place` of each input whose output is known.
    """
    cut = {each.log for each in evidence.logs(comparison, inputs=False) if each.removed}
    pairs = paired.selectExpr("*", f"{log_of('output_place')} AS target")
    previous = "lag(output_place) OVER (PARTITION BY log, target ORDER BY offset)"
    routes = pairs.selectExpr("*", f"{previous} > output_place AS overtook").groupBy("log", "target")
    found = routes.agg(F.min("offset").alias("first"), F.count("*").alias("count"), F.bool_or("overtook").alias("any"))
    is_cut = F.col("target").isin(sorted(cut))
    by_log = found.groupBy("log").agg(
        F.max(F.when(is_cut, F.col("first"))), F.count_if(is_cut), F.count("*"), F.sum("count"), F.bool_or("any")
    )
    return {
        log: first
        for log, first, reached, targets, count, overtook in rows(by_log)
        if first is not None
        and not overtook
        and (reached == len(cut) or (targets == 1 and count >= _ALIGNED and len(comparison.sinks) == 1))
    }


def _begins(evidence: Evidence, comparison: Comparison, of: Mapping[int, Measures], *, inputs: bool) -> dict[Log, int]:
    """Return when each log of a side begins that is cut. A log of inputs begins with the first output of its own."""

    def begins_ms(log: Measures | None) -> int:
        if log is None or log.first_ms is None:
            return NEVER
        if not inputs:
            return log.first_ms + log.jitter_ms
        return (log.first_ms if log.first_output_ms is None else log.first_output_ms) + log.disorder_ms + log.jitter_ms

    cut = (each for each in evidence.logs(comparison, inputs=inputs) if each.removed)
    return {each: begins_ms(of.get(each.log if inputs else ~each.log)) for each in cut}


def _oldest(of: Mapping[int, Measures], *, inputs: bool) -> int:
    return min((each.first_ms for log, each in of.items() if (log >= 0) == inputs and each.first_ms), default=0)


def _aged(begins: Mapping[Log, int], now_ms: int) -> int:
    """Return the latest time of which the settings say that retention removes its records."""
    known = (min(begin, now_ms - each.retention_ms) for each, begin in begins.items() if each.retention_ms is not None)
    return max(known, default=-NEVER)


def _steps(records: DataFrame, missing: str, begins: Mapping[Log, int], now_ms: int, oldest_ms: int) -> list[_Step]:
    firsts = sorted(set(begins.values()))
    span_ms = max(0, min(firsts[-1], now_ms) - oldest_ms)
    even = (oldest_ms + span_ms * n // _EDGES for n in range(1, _EDGES))
    edges = {*firsts[:: -(-len(firsts) // _EDGES)], *even, _aged(begins, now_ms), firsts[-1]}
    ordered = sorted(each for each in edges if -NEVER < each <= firsts[-1])
    step = "CASE " + " ".join(f"WHEN partner_ms <= {each}L THEN {each}L" for each in ordered) + " END AS step"
    counted = records.where(f"partner_ms <= {firsts[-1]}L").groupBy(F.expr(step))
    found = {row[0]: row for row in rows(counted.agg(F.count("*"), F.expr(f"count_if({missing})")))}
    return [
        _Step(until_ms=each, records=counts[1], missing=counts[2])
        for each in ordered
        for counts in [found.get(each, (each, 0, 0))]
    ]


def _removed(logs: Sequence[Log], of: Mapping[int, Measures], *, inputs: bool) -> tuple[int, int]:
    """Return the least and the greatest number of records that are gone; other offsets had markers or were aborted."""
    offsets, removed = sum(max(0, each.end - each.start) for each in logs), sum(each.removed for each in logs)
    records = sum(each.records for log, each in of.items() if (log >= 0) == inputs)
    return round(removed * max(0.0, 1 - _GAPS * max(0, offsets - records) / max(1, offsets))), removed


def _covered_from(logs: Sequence[Log], of: Mapping[int, Measures]) -> int:
    """Return from when on a partition of a topic that is cut has all its outputs, unless it is sparse."""
    cut = {places.endpoint(each.log) for each in logs if each.removed}
    kept = [of[~each.log] for each in logs if places.endpoint(each.log) in cut and ~each.log in of]
    filled = (it for it in kept if it.records * _SHARE * len(kept) >= sum(each.records for each in kept))
    return min((each.first_ms + each.jitter_ms for each in filled if each.first_ms is not None), default=NEVER)


def _dense(steps: Sequence[_Step], begins: Mapping[Log, int], partitions: int, covered_ms: int = NEVER) -> int:
    """Return the last beginning of a log up to which partners are missing throughout.

    From `covered_ms` on, retention does not explain that all of them are missing.
    """
    firsts, found, records, missing, silent = set(begins.values()), -NEVER, 0, 0, 0
    for before, step in pairwise([_Step(until_ms=-NEVER, records=0, missing=0), *steps]):
        records, missing = records + step.records, missing + step.missing
        silent = silent + step.records if before.until_ms >= covered_ms and step.missing == step.records else 0
        enough = missing * _SHARE * partitions >= records
        if silent >= _PER_PARTITION * partitions:
            break
        if enough and step.until_ms in firsts and (step.until_ms < NEVER or missing):
            found, records, missing = step.until_ms, 0, 0
        elif records >= _PER_PARTITION * partitions:
            if not enough:
                break
            records = missing = 0
    return found
