"""The findings of a reconciliation, and the records that each of them is about."""

from collections import Counter
from collections.abc import Sequence
from functools import reduce
from typing import Any

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import SAMPLES_MAX, Finding
from onceproof.verifiers.reconcile.compare.evidence import Account, Evidence
from onceproof.verifiers.reconcile.explain.explanations import REMOVED
from onceproof.verifiers.reconcile.increments.ledger import ROW
from onceproof.verifiers.reconcile.read import row_files
from onceproof.verifiers.reconcile.snapshot import DELETE, DIFFERENCES, TOMBSTONE
from onceproof.verifiers.spark.frames import rows

_SAYS = {
    "aborted-read": "outputs come from inputs whose transactions were aborted",
    "corrupted": "outputs differ from what the model gives for their input",
    "duplicate": "outputs come from inputs that have too many outputs",
    "lost": "inputs were processed and lack an output",
    "wrong-aggregate": "outputs of a key are not what the model gives for it, or are missing",
}
_GONE = "inputs had outputs earlier, but these are gone"
_ROWS = {"aborted-read": "aborted-input", "duplicate": "duplicate", "lost": "lost"}
_OF_MODEL = {"each": "corrupted", "final-per-key": "wrong-aggregate"}
_ORDER = ("topic", "partition", "offset")
_ID_MAX = 300


def records(evidence: Evidence, accounts: Sequence[Account]) -> dict[str, DataFrame]:
    """Return the lost inputs, and the outputs of the other classes that have any, by class."""
    snapshot, found = evidence.snapshot, {}
    for cls, row in _ROWS.items():
        parts = [
            each.records.where(f"reported AND {ROW} = '{row}' AND input = {cls == 'lost'}").withColumns(
                {
                    "missing_from": F.lit(snapshot.outputs.names[each.comparison.sinks[0]]),
                    "number": F.lit(each.comparison.number),
                }
            )
            for each in accounts
            if each.records is not None and any(tally.row == row for tally in each.tallies)
        ]
        if parts:
            side = snapshot.inputs if cls == "lost" else snapshot.outputs
            found[cls] = side.layout.located(reduce(DataFrame.unionAll, parts))
    if snapshot.model and not (differing := _differing(evidence, accounts)).isEmpty():
        found[_OF_MODEL[snapshot.model]] = differing
    return dict(sorted(found.items()))


def _differing(evidence: Evidence, accounts: Sequence[Account]) -> DataFrame:
    """Return the outputs that differ from the model, without those that an earlier increment has reported."""
    found = evidence.table("differences.parquet", DIFFERENCES)
    if not evidence.snapshot.increment:
        return found
    new = (
        it.records.where("NOT input AND inside AND row = 'corrupted'").select("place") for it in accounts if it.records
    )
    return found.join(evidence.snapshot.outputs.layout.located(reduce(DataFrame.unionAll, new)), [*_ORDER], "left_semi")


def finding(evidence: Evidence, cls: str, wrong: DataFrame) -> Finding:
    """Return the finding about these records."""
    samples = [_sample(evidence, cls, row) for row in rows(wrong.orderBy(*_ORDER, "id").limit(SAMPLES_MAX))]
    if cls == "lost":
        [(count, removed)] = rows(wrong.selectExpr("count(*)", f"count_if(row = '{REMOVED}')"))
        partly = f"{_SAYS[cls]}; {removed:,} of them had one earlier, but it is gone" if removed else _SAYS[cls]
        return Finding(cls=cls, count=count, says=_GONE if removed == count else partly, samples=samples, inputs=count)
    if cls not in ("duplicate", "aborted-read"):
        return Finding(cls=cls, count=wrong.count(), says=_SAYS[cls], samples=samples)
    by_input = wrong.groupBy("number", "of_input", "id").agg(
        F.count("*").alias("count"), F.max("surplus").alias("surplus")
    )
    [(count, inputs, surplus)] = rows(by_input.agg(F.sum("count"), F.count("*"), F.sum("surplus")))
    surplus = surplus if cls == "duplicate" else None
    return Finding(cls=cls, count=count, says=_SAYS[cls], samples=samples, inputs=inputs, surplus=surplus)


def totals(findings: Sequence[Finding]) -> dict[str, int]:
    """Return the number of lost inputs and of wrong outputs, commits and files, by class."""
    return dict(sum((Counter({each.cls: each.surplus or each.count}) for each in findings), Counter[str]()))


def _sample(evidence: Evidence, cls: str, row: Row) -> dict[str, Any]:
    found = row.asDict()
    sample = {name: found[name] for name in _ORDER} | {"id": (found["id"] or "")[:_ID_MAX]}
    if timestamp := iso(found.get("timestamp_ms")):
        sample["timestamp"] = timestamp
    if cls == "lost":
        other = (
            "a record, which the input deletes"
            if found["kind"] in (TOMBSTONE, DELETE)
            else "a different last value for this id"
        )
        sample["missing_from"] = found["missing_from"]
        if snapshot := row_files.where(evidence.folder, found["missing_from"]):
            sample["read_at"] = snapshot
        return sample | ({"which_has": other} if found["differs"] else {})
    offset = found["offset"]
    if offset is not None and offset >= 0 and (where := row_files.where(evidence.folder, found["topic"], offset)):
        sample["where"] = where
    if "of_input" in found:
        return sample | {"input": evidence.snapshot.inputs.layout.in_words(found["of_input"])}
    return sample | {name: found[name] for name in ("model", "output", "differs_in")}
