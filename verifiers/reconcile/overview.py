"""Account for a comparison in one pass, if each input has an id of its own, and its outputs unless it is in flight.

That is the rule in a healthy pipeline. Anything else needs the older records, a wait, and a row for each record.
"""

from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.reconcile.evidence import AHEAD_MS, Account, Evidence, Tally
from onceproof.verifiers.reconcile.places import log_of, offset_of
from onceproof.verifiers.reconcile.snapshot import ABORTED, CARRIED, UNSTABLE, Comparison
from onceproof.verifiers.spark.frames import rows

# An input that the group has not committed waits for an output even if it may have none.
NEEDED = "IF(offset >= committed AND most > 0, greatest(least, 1L), least)"
_PENDING = 1 << 30  # so many outputs are needed for an input that may yet be aborted
_SKEW_MS = 1_800_000  # the outputs of an input are not dated further before it
_BY_ID = (
    "count(needed) AS inputs",
    "count_if(needed IS NULL) AS outputs",
    "sum(needed) AS needed",
    "sum(most) AS most",
    "min(IF(needed IS NULL, NULL, place)) AS place",
    "min(IF(needed IS NULL, NULL, timestamp_ms)) AS ms",
    "count_if(needed IS NULL AND inside) AS outputs_inside",
    "max(IF(needed IS NULL, int(recent), 2 * int(inside))) AS concerned",
)
_INSIDE, _OFFSET = "concerned = 2", offset_of("place")
_STATES = {"matched": f"{_INSIDE} AND outputs >= needed", "in-flight": f"{_INSIDE} AND outputs < needed"}
_OF_A_STATE = {
    "count": "count_if({})",
    "first": f"min(IF({{}}, {_OFFSET}, NULL))",
    "last": f"max(IF({{}}, {_OFFSET}, NULL))",
    "first_ms": "min(IF({}, ms, NULL))",
    "last_ms": "max(IF({}, ms, NULL))",
}


def account(evidence: Evidence, comparison: Comparison) -> Account | None:
    """Return the account of a comparison; None unless all of its records are matched or in flight."""
    snapshot, records = evidence.snapshot, evidence.records(comparison)
    if snapshot.model == "final-per-key":
        return _by_key(evidence, comparison, records)
    if comparison.shape == "last-per-key":
        return None
    sums = {row["log"]: row.asDict() for row in rows(_sums(evidence, comparison, records))}
    unstable = _unstable_outputs(evidence, comparison, records)
    ran, recent_ms = (
        comparison.ran or any(each["done"] is not None for each in sums.values()),
        snapshot.now_ms - snapshot.max_lag_ms,
    )
    if (
        not ran
        or any(each["irregular"] for each in sums.values())
        or any((each.first_ms or 0) < recent_ms for each in unstable)
    ):
        return None
    tallies = [
        Tally(input=False, row=row, count=sum(each[name] or 0 for each in sums.values()))
        for row, name in (("matched", "matched_outputs"), ("in-flight", "pending_outputs"))
    ]
    for log in evidence.logs(comparison, inputs=True):
        found = sums.get(log.log)
        if found is None:
            continue
        matched, waiting = (_tally(log.log, row, found) for row in _STATES)
        processed = evidence.processed(comparison, log, found["done"])
        first_ms, last_ms = waiting.first_ms or 0, waiting.last_ms or 0
        if waiting.count and (
            waiting.first < processed or first_ms < recent_ms or last_ms > snapshot.now_ms + AHEAD_MS
        ):
            return None
        tallies += [matched, waiting]
    return Account(comparison=comparison, tallies=[each for each in (*tallies, *unstable) if each.count])


def _sums(evidence: Evidence, comparison: Comparison, records: DataFrame) -> DataFrame:
    """Return a row for each log of inputs, and one without a log for the outputs that have no input."""
    slim = records.where(f"IF(input, status != {ABORTED}, status != {UNSTABLE})").selectExpr(
        "id || ' ' || digest AS id" if comparison.by_content else "id",
        "place",
        "timestamp_ms",
        f"IF(input, IF(status = {UNSTABLE}, {_PENDING}, int({NEEDED})), NULL) AS needed",
        "int(most) AS most",
        "inside",
        f"offset >= window_from AND status != {CARRIED} AS recent",
    )
    # speed: before the exchange each id is there once, and a partial aggregate would only fill the memory and be sorted
    ids = slim.repartition("id").groupBy("id").agg(*map(F.expr, _BY_ID))
    read_from_ms = evidence.snapshot.read_from_ms
    too_old = f" OR ms < {read_from_ms + _SKEW_MS}L" if read_from_ms else ""
    counted = f"IF({_INSIDE}, outputs, outputs_inside)"
    columns = [
        f"count_if(concerned > 0 AND (id IS NULL OR inputs != 1 OR outputs > most{too_old})) AS irregular",
        f"max(IF(inputs = 1 AND outputs >= greatest(needed, 1), {_OFFSET}, NULL)) AS done",
        f"sum(IF(needed < {_PENDING}, {counted}, 0)) AS matched_outputs",
        f"sum(IF(needed < {_PENDING}, 0, {counted})) AS pending_outputs",
        *(
            f"{sql.format(state)} AS `{row} {name}`"
            for row, state in _STATES.items()
            for name, sql in _OF_A_STATE.items()
        ),
    ]
    return ids.groupBy(F.expr(log_of("place")).alias("log")).agg(*map(F.expr, columns))


def _tally(log: int, row: str, sums: dict[str, Any]) -> Tally:
    found = {name: sums[f"{row} {name}"] for name in _OF_A_STATE}
    return Tally(input=True, log=log, row=row, oldest_ms=found["first_ms"], **found)


def _unstable_outputs(evidence: Evidence, comparison: Comparison, records: DataFrame) -> list[Tally]:
    if all(each.high <= each.end for each in evidence.logs(comparison, inputs=False)):
        return []
    behind = records.where(f"NOT input AND status = {UNSTABLE}")
    return tallies(behind.selectExpr("*", "'in-flight' AS row", "timestamp_ms AS written_ms"))


def _by_key(evidence: Evidence, comparison: Comparison, records: DataFrame) -> Account:
    """Return the account of records that a model compares by their keys."""
    old = f"timestamp_ms < {evidence.snapshot.now_ms - evidence.snapshot.max_lag_ms}L"
    waits = f"status = {UNSTABLE} OR offset >= committed"
    row = f"IF({waits}, IF(input AND {old}, 'stalled', 'in-flight'), 'compared-by-key') AS row"
    found = records.where(f"status != {ABORTED}").selectExpr("*", row, "timestamp_ms AS written_ms")
    return Account(comparison=comparison, tallies=tallies(found))


def tallies(records: DataFrame) -> list[Tally]:
    """Count the records that are `inside` by their `row`, in which a colon may be followed by why."""
    columns = (
        "count(*) AS count",
        "min(offset) AS first",
        "max(offset) AS last",
        "min(timestamp_ms) AS first_ms",
        "max(timestamp_ms) AS last_ms",
        "min(written_ms) AS oldest_ms",
    )
    found = []
    for each in rows(records.where("inside").groupBy("input", "log", "row").agg(*map(F.expr, columns))):
        row, _, why = each["row"].partition(":")
        found.append(Tally(**each.asDict() | {"log": max(each["log"], ~each["log"]), "row": row, "why": why}))
    return sorted(found, key=lambda each: (not each.input, each.log, each.row, each.why))
