"""Tell `comparison` what each shape of pipeline expects, and which of equal inputs is to get an output first.

    each            every input has its own outputs
    one-per-id      all inputs with an id have one output together: deduplication, upserts
    last-per-key    the last output with an id has the content of the last input: CDC, compacted topics

`paired` adds these columns:

    lacks    an input whose output is not there
    extra    of an output, how many outputs of its identity are beyond those of its inputs, up to this one; else 0
    differs  an input whose id has a last output, but another one
"""

from pyspark.sql import DataFrame

from onceproof.verifiers.evidence.comparison import unmatched
from onceproof.verifiers.reconcile.evidence import NEEDED, Evidence
from onceproof.verifiers.reconcile.identities import Ids
from onceproof.verifiers.reconcile.pairs import INPUT, OUTPUT
from onceproof.verifiers.reconcile.snapshot import CARRIED, TOMBSTONE, Comparison

_OF_IDENTITY = "OVER (PARTITION BY identity)"
_EXCUSED = "(coalesce(expired, true) OR coalesce(cleaned, true))"


def paired(evidence: Evidence, comparison: Comparison, records: DataFrame, ids: Ids) -> DataFrame:
    """Add the columns above."""
    if comparison.shape == "last-per-key":
        return _last_values(evidence, records)
    # Nothing tells which of the inputs of an identity an output is of. Those that have no excuse get it first.
    excuse = (
        f"IF(input, IF(processed, int({_EXCUSED} OR skipped), 2), int({_EXCUSED} AND {ids.repeated > 0 or ids.reused}))"
    )
    order = f"status != {CARRIED}, {excuse}, IF({_EXCUSED} AND input, -written_ms, written_ms), place"
    if shared := comparison.shape == "one-per-id":  # its output was written for the first input
        first = {
            name: f"min_by({name}, struct(NOT input, written_ms)) {_OF_IDENTITY}" for name in ("expired", "skipped")
        }
        records = records.selectExpr(
            *(f"IF(input, {first[n]}, {n}) AS {n}" if n in first else n for n in records.columns)
        )
    asked = records.selectExpr(
        "*", f"IF({INPUT}, {NEEDED}, NULL) AS needs", f"IF({INPUT}, most, NULL) AS allows", f"int({OUTPUT}) AS gives"
    )
    found = unmatched(asked, ["identity"], order, shared=shared)
    return found.selectExpr(*records.columns, "lacks", "extra", "false AS differs")


def _last_values(evidence: Evidence, records: DataFrame) -> DataFrame:
    """The last output may be that of the last processed input, or of any later one."""
    order, content = "struct(written_ms, place)", f"IF(kind = {TOMBSTONE}, NULL, digest)"
    lasts = records.selectExpr(
        "*",
        f"max(IF({OUTPUT}, struct({order}, {content} AS content), NULL)) {_OF_IDENTITY} AS last_output",
        f"max(IF({INPUT} AND processed, {order}, NULL)) {_OF_IDENTITY} AS last_processed",
    )
    due = f"input AND coalesce({order} >= last_processed, true)"
    reached = lasts.selectExpr(
        "*", f"max(IF({due} AND {content} <=> last_output.content, {order}, NULL)) {_OF_IDENTITY} AS reached"
    )
    lacks = f"{INPUT} AND {due} AND least > 0 AND coalesce({order} > reached, true)"
    nth = (
        f"count_if({OUTPUT}) OVER (PARTITION BY identity ORDER BY status != {CARRIED}, place ROWS UNBOUNDED PRECEDING)"
    )
    further = f"IF({evidence.is_row}, {nth} - 1, 0L)"
    orphan = "inputs = 0 AND last_output.content IS NOT NULL"
    return reached.selectExpr(
        *records.columns,
        f"{lacks} AS lacks",
        f"CASE WHEN NOT ({OUTPUT}) THEN 0L WHEN {orphan} THEN 1L ELSE {further} END AS extra",
        f"{lacks} AND outputs > 0 AS differs",
    )
