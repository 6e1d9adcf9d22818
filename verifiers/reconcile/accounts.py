"""Put every record of a comparison into one row of the balance.

identities                          which inputs and outputs belong together
pairs                               how many of each an identity has, and when they were written
retention, compaction, beginning    what explains that one is missing
shapes                              which records lack a partner, or have one too many
rows                                the row of each
"""

from collections.abc import Mapping

from pyspark.sql import DataFrame

from onceproof.verifiers.reconcile import beginning, compaction, identities, overview, pairs, retention, rows, shapes
from onceproof.verifiers.reconcile.evidence import NEVER, Account, Evidence
from onceproof.verifiers.reconcile.pairs import Measures
from onceproof.verifiers.reconcile.retention import Boundary
from onceproof.verifiers.reconcile.snapshot import CARRIED, COMMITTED, WRITTEN_OFF, Comparison

_PROCESSED = f"status IN ({CARRIED}, {WRITTEN_OFF}) OR status = {COMMITTED} AND offset < processed_below"


def of(evidence: Evidence) -> list[Account]:
    """Return the account of each comparison. An increment needs a row for each record, to carry some of them on."""
    for each in evidence.snapshot.comparisons:
        if each.number not in evidence.accounts:
            regular = None if evidence.snapshot.increment else overview.account(evidence, each)
            evidence.accounts[each.number] = regular or by_record(evidence, each)
    return [evidence.accounts[each.number] for each in evidence.snapshot.comparisons]


def by_record(evidence: Evidence, comparison: Comparison) -> Account:
    """Return the account of a comparison, with a row for each record."""
    records = evidence.records(comparison)
    ids = identities.examine(evidence, comparison, records)
    records = identities.with_identity(evidence, comparison, pairs.with_time(evidence, records), ids)
    records = pairs.with_partners(comparison, records).localCheckpoint()
    measures = pairs.measures(comparison, records)
    done = {log: each.done for log, each in measures.items()}
    inputs = evidence.logs(comparison, inputs=True)
    processed = {each.log: evidence.processed(comparison, each, done.get(each.log)) for each in inputs}
    skipped, older = beginning.skipped(evidence, comparison, measures)
    outputs_cut, inputs_cut = (_explains(evidence, comparison, measures, inputs=each) for each in (False, True))
    spared = retention.spared_from(evidence, comparison, records) if outputs_cut else {}
    by_log = {
        log: (processed.get(log), min(0, each.latency_ms or 0), each.disorder_ms, spared.get(log), skipped.get(log))
        for log, each in measures.items()
    }
    names = "processed_below", "skew_ms", "disorder_ms", "spared_from", "skipped_below"
    records = records.join(evidence.by_log(by_log, *names), "log").selectExpr(
        "*",
        f"input AND ({_PROCESSED}) AS processed",
        "IF(input, greatest(written_ms + skew_ms, earlier_output_ms - disorder_ms), written_ms) AS partner_ms",
        "coalesce(offset > spared_from, false) AS spared",
    )
    of_outputs = retention.of_outputs(evidence, comparison, records, measures) if outputs_cut else Boundary()
    of_inputs = retention.of_inputs(evidence, comparison, records, measures) if inputs_cut else Boundary()
    may_skip = bool(evidence.snapshot.began_ms) or not of_outputs.ran
    records = _with_expired(records, of_outputs, of_inputs).selectExpr(
        "*", f"coalesce(offset < skipped_below AND {older} AND {may_skip}, false) AS skipped"
    )
    records = compaction.with_cleaned(evidence, comparison, records, measures)
    ran = comparison.ran or any(each.first_paired is not None for each in measures.values())
    records = rows.labelled(
        evidence, comparison, shapes.paired(evidence, comparison, records, ids), ids, measures, ran=ran
    )
    records = records.localCheckpoint()
    return Account(
        comparison=comparison,
        tallies=overview.tallies(records),
        records=records,
        processed=processed,
        ran=ran,
        vague_ids=ids.vague,
    )


def _explains(evidence: Evidence, comparison: Comparison, of: Mapping[int, Measures], *, inputs: bool) -> bool:
    """Return whether retention has cut one side, and a record of the other one lacks a partner."""
    cut = any(each.removed for each in evidence.logs(comparison, inputs=inputs))
    return cut and any(each.unpaired for log, each in of.items() if (log < 0) == inputs)


def _with_expired(records: DataFrame, of_outputs: Boundary, of_inputs: Boundary) -> DataFrame:
    """Add `expired`: whether retention has removed a record's partner, if it has none; null if it may have."""

    def until(name: str) -> str:
        return f"IF(input, {getattr(of_outputs, name)}L, {getattr(of_inputs, name)}L)"

    due = f"IF(spared, {NEVER}L + 1, coalesce(partner_ms, {NEVER}L + 1))"
    expired = f"CASE WHEN {due} <= {until('expired_ms')} THEN true WHEN {due} > {until('undecided_ms')} THEN false END"
    return records.selectExpr("*", f"{expired} AS expired")
