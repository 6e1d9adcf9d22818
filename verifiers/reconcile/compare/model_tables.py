"""Compare the contents that Spark has kept with a model, and write what the judge needs of it. No file gets them."""

import shutil
from collections.abc import Sequence
from functools import reduce
from pathlib import Path

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.base.text import counted
from onceproof.harness.model.scenarios.reconciliation import Reconciliation
from onceproof.harness.record.results import Reason
from onceproof.verifiers.collect.parquet import write
from onceproof.verifiers.reconcile.compare import input_models, models
from onceproof.verifiers.reconcile.compare.evidence import NEVER, Evidence
from onceproof.verifiers.reconcile.compare.places import log_of, offset_of
from onceproof.verifiers.reconcile.read.reading import Reading
from onceproof.verifiers.reconcile.snapshot import OF_HISTORY, WITH_PAST, Log
from onceproof.verifiers.spark.frames import kept

_INPUTS_MAX = 100  # of one id, whose outputs are all compared with each other


def recall(reading: Reading, evidence: Evidence) -> None:
    """Read the open inputs of a state again whose outputs have come now, to compare these with the model."""
    carried = evidence.table("inputs", WITH_PAST).where(f"opened_ms != {OF_HISTORY} AND cut IS NULL")
    reading.inputs.recall(kept(carried.join(reading.outputs.frame(), "id", "left_semi").select("place")))


def write_expected(wanted: Reconciliation, reading: Reading, tables: Path, *, by_row: bool = False) -> None:
    """Write how many outputs the model gives for each input. With `by_row`, others must not change that."""
    model = models.rows(wanted, reading.inputs)
    if by_row:
        input_models.require_by_row(model)
    parts = (
        model.where(F.col("topic").isin([each.name for each in sinks]))
        .groupBy(F.col("number").cast("bigint").alias("place"))
        .agg(F.lit(number).alias("comparison"), F.count("*").alias("outputs"))
        for number, sinks in enumerate(wanted.alternatives)
    )
    shutil.rmtree(tables / "expected.parquet", ignore_errors=True)
    write(reduce(DataFrame.unionAll, parts), tables / "expected.parquet")


def write_differences(
    wanted: Reconciliation, reading: Reading, evidence: Evidence, *, payloads: bool
) -> tuple[int, list[Reason]]:
    """Write the outputs that differ from the model; return the number of compared keys, and what was not compared."""
    keys, parts, unsure = _by_key(wanted, reading, evidence) if wanted.by_key else _by_input(wanted, reading, evidence)
    shown = ("model", "output") if payloads else ("string(NULL) AS model", "string(NULL) AS output")
    columns = ("topic", "int(partition) AS partition", "bigint(offset) AS offset", "id", *shown, "differs_in")
    target = evidence.folder / "tables" / "differences.parquet"
    shutil.rmtree(target, ignore_errors=True)
    if parts:
        write(reduce(DataFrame.unionAll, parts).selectExpr(*columns), target)
    else:
        target.mkdir()
    return keys, [Reason(kind="indeterminate", code="model-not-compared", says=each) for each in unsure]


def uncompared(wanted: Reconciliation, reading: Reading) -> list[str]:
    """Return a note if the model returns a column that is not compared."""
    if reading.last_values and (names := ", ".join(reading.last_values.uncompared)):
        return [
            f"with --state only text, integers, decimals and booleans are compared, so the model's {names} cannot be"
        ]
    unused = wanted.by_key and "number" in models.rows(wanted, reading.inputs).columns
    return ["the model's column number is not compared; give it another name if the outputs have it"] * unused


def _gone(logs: Sequence[Log]) -> bool:
    return any(each.thinned for each in logs)


def _by_input(wanted: Reconciliation, reading: Reading, evidence: Evidence) -> tuple[int, list[DataFrame], list[str]]:
    model, parts, unsure = models.rows(wanted, reading.inputs), [], []
    most = 1 if _gone(evidence.snapshot.inputs.logs) else _INPUTS_MAX
    snapshot = evidence.snapshot
    firsts = reading.inputs.bounds(
        {it.log: it.window_from * bool(snapshot.since_ms) for it in snapshot.inputs.logs}, "first"
    )
    within = f"{offset_of('place')} >= first AND timestamp_ms < {snapshot.until_ms or NEVER}L"
    for sinks in wanted.alternatives:
        inputs = reading.inputs.frame(*(each for each in wanted.sources if each.name in sinks[0].sources))
        inputs = inputs.withColumn("log", F.expr(log_of("place"))).join(firsts, "log")
        of_id = "OVER (PARTITION BY id)"
        inside = inputs.where("id IS NOT NULL").selectExpr(
            "place",
            "id",
            f"count(*) {of_id} AS inputs",
            f"bool_or({within}) {of_id} AS inside",
        )
        inside = kept(inside.where("inside"))
        parts += [
            models.corrupted(wanted, model, inside.where(f"inputs <= {most}"), reading.outputs, each) for each in sinks
        ]
        if (left := inside.where(f"inputs > {most}").count()) and "undecided" not in evidence.snapshot.accept:
            says = f"the outputs of {counted(left, 'input')} were not compared with the model, since their ids repeat"
            unsure.append(f"{says}; --accept undecided ignores this, which can hide a wrong output")
    return 0, parts, unsure


def _by_key(wanted: Reconciliation, reading: Reading, evidence: Evidence) -> tuple[int, list[DataFrame], list[str]]:
    snapshot, committed = evidence.snapshot, reading.committed or {}
    if any(each.removed for each in snapshot.inputs.logs):
        return (
            0,
            [],
            [
                "inputs have expired, so the model cannot be computed; --shape last-per-key does not need the "
                "expired ones"
            ],
        )
    if _gone(snapshot.inputs.logs) and not models.needs_last_values_only(wanted, reading.inputs):
        return 0, [], ["the inputs are compacted, and the model depends on more than the last value of each key"]
    if reading.kept:
        return 0, [], [f"outputs may still come: {reading.kept}; see --wait"]
    keys, parts, unsure = 0, list[DataFrame](), []
    for comparison, sink in ((each, wanted.sinks[n]) for each in snapshot.comparisons for n in each.sinks):
        count, wrong = models.wrong_keys(wanted, reading.inputs, reading.outputs, sink, committed, whole=True)
        if any(each.removed for each in evidence.logs(comparison, inputs=False)):
            missing, wrong = wrong.where("output IS NULL").count(), wrong.where("output IS NOT NULL")
            if missing and "expired" not in snapshot.accept:
                says = (
                    f"{sink.location} has no output for {counted(missing, 'key')}, and retention has removed some of "
                    "its records"
                )
                unsure.append(f"{says}; --accept expired ignores this, which can hide a loss")
        keys, parts = keys + count, [*parts, wrong]
    return keys, parts, unsure if keys else ["every key has inputs in flight"]
