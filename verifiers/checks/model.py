"""Check that an application's outputs are in their format, and are what its model gives.

    corrupted          an output cannot be decoded, or is none of those that the model gives for its input
                       (compare = "each")
    wrong-aggregate    the last output of a key is not the model's (final-per-key), or one of its outputs is not the
                       model's at that place (steps)
    lost               at least once: an input has enough outputs, but repeats one in the place of another

    SELECT key, sum(amount) AS total FROM inputs GROUP BY key           k7 310
      totals/3 offset 41: {"key":"k7","total":310.0}, the last one of k7                  right
      totals/3 offset 41: {"key":"k7","total":352}, the last one of k7                    wrong-aggregate

Values are compared by the types of the model's columns (`spark/values.py`). In `steps`, the rows that one input gives
for one key may be in any order among themselves.

How many outputs an input has is compared by `exactly-once`, if an output names its input. An output that another
finding explains is left out, and so are all outputs of its key. By key, nothing is compared where inputs are lost, or
where the input topic has records that the load did not send; the verdict is not valid then.

By key, the model is compared for the inputs below the committed offset. If there are others when the run ends, or
inputs whose offset is not known, it is not known what the outputs should be, and that is a reason (`unknown`). So
are inputs that a share group has archived. A key without an output is no finding if its window may be open (`windows`).
"""

from collections.abc import Iterator
from functools import partial, reduce
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from onceproof.harness.base.text import counted
from onceproof.harness.model.pipeline import Sink
from onceproof.harness.record.results import Finding, Limit, Reason, ReasonKind
from onceproof.verifiers.collect import selection
from onceproof.verifiers.evidence import (
    causes,
    contents,
    incomplete_partitions,
    input_ledger,
    model_rows,
    reference_runs,
    steps,
    suspects,
    windows,
)
from onceproof.verifiers.evidence.check import LOG, MODEL, Check, Judged
from onceproof.verifiers.evidence.findings import Sample, finding, place, source, told
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import is_empty, rows

CLAIM = "the outputs can be decoded, and are what the model gives for the inputs"
_UNDECODABLE = "outputs are not in the format of their topic"
_EACH = "outputs are none of those that the model gives for their input"
_REPEATED = "inputs lack one of the outputs that the model gives for them, and have another one more than once"
_BY_KEY = "outputs of a key are not what the model gives for it, or are missing"
_AGAIN = "outputs belong to keys that were to be written once, and have several"
_LONGER = "without window in [model] the run advances event time; or give it a load that closes more windows"
_DECLARE = "if the application emits windows when they close, say window = { size_s = …, grace_s = … } in [model]"
_LEFT: tuple[tuple[ReasonKind, str, str], ...] = (
    ("stalled", "unprocessed-inputs", "is|are at or above the committed offset"),
    ("indeterminate", "inputs-without-offset", "has|have no known offset"),
    ("indeterminate", "archived-inputs", "was|were rejected or exhausted"),
)


def _judge(tables: Tables) -> Judged:
    expectation, counted, findings = tables.pipeline.expectation, tables.sizes("outputs"), _undecodable(tables)
    if not expectation.modelled:
        return Judged(compared=counted, findings=findings)
    limits, reasons = list(_limits(tables)), list(_unstable(tables))
    if expectation.compare == "each":
        return Judged(compared=counted, findings=findings + _each(tables), reasons=reasons, limits=limits)
    if input_ledger.lost(tables) is not None or input_ledger.records_not_in_ledger(tables) is not None:
        return Judged(compared={}, findings=findings)
    holes = {topic for topic, _ in incomplete_partitions.incomplete(tables)} | set(tables.unreadable)
    groups = {each.name: tables.gathered(_groups(tables, each)) for each in _sinks(tables) if each.name not in holes}
    for name, each in groups.items():
        if (left_out := windows.missing(tables, tables.pipeline.sink(name), each)) is not None:
            groups[name] = steps.join(each, left_out.open.unionAll(left_out.doubtful), "left_anti", on=["key"])
            limits += _of_open_windows(tables, name, left_out.open.count())
            reasons += _of_doubtful_windows(
                tables, name, left_out.doubtful.count(), compared=not is_empty(groups[name])
            )
    for sink in (each for each in _sinks(tables) if each.name in groups):
        if (repeated := _written_again(tables, sink)) is not None and expectation.once:
            findings += finding(
                tables, "duplicate", _AGAIN, repeated, lambda row: {**place(tables, row), "key": row["key"]}
            )
        elif repeated is not None:
            says = f"keys of {sink.name} have one value several times, and none has two; if each is to be written once"
            limits.append(Limit(classes=["duplicate"], says=f"{says}, say once = true in [model]"))
    counted = {"keys": sum(each.select("key").distinct().count() for each in groups.values()), **counted}
    if groups:
        wrong = reduce(
            DataFrame.unionAll, (_different(tables, tables.pipeline.sink(name), each) for name, each in groups.items())
        )
        order = ("topic", "key", "partition", "offset")
        findings += finding(tables, "wrong-aggregate", _BY_KEY, wrong, partial(_of_key, tables), order=order)
    return Judged(compared=counted, findings=findings, reasons=reasons + _left(tables), limits=limits)


def _written_again(tables: Tables, sink: Sink) -> DataFrame | None:
    """Return the outputs of keys that have several, if each is to have one, or if windows seem to be written so."""
    expectation = tables.pipeline.expectation
    windowed = expectation.compare == "final-per-key" and (expectation.by_event_time or expectation.window_ms)
    if (
        not (expectation.once or (windowed and tables.pipeline.guarantee == "exactly-once"))
        or not sink.traits.changelog
    ):
        return None
    outputs = _keyed(tables, sink).where("record.value IS NOT NULL")
    counts = outputs.groupBy("key").agg(F.count("*").alias("count"), F.count_distinct("record.value").alias("values"))
    several = tables.unless_empty(counts.where("count > 1"))
    if several is None or not (expectation.once or is_empty(several.where("values > 1"))):
        return None
    return steps.join(outputs, several.select("key"), "left_semi", on=["key"]).select(*PLACE, "key")


def _keyed(tables: Tables, sink: Sink) -> DataFrame:
    by_model = tables.pipeline.expectation.compare != "each" and sink.name not in reference_runs.of_sinks(tables)
    key_type = model_rows.rows(tables).schema["key"].dataType if by_model else None
    return steps.keyed(tables, sink, columns=_columns(tables).names, key_type=key_type)


def _of_open_windows(tables: Tables, name: str, count: int) -> list[Limit]:
    """Without `window`, only the inputs that have advanced event time are in open windows, and nobody misses these."""
    says = counted(count, f"key|keys of {name} is|are of a window that was still open, and has|have no output")
    return [Limit(says=says)] if count and tables.pipeline.expectation.window_ms else []


def _of_doubtful_windows(tables: Tables, name: str, count: int, *, compared: bool) -> list[Reason]:
    declared = tables.pipeline.expectation.window_ms
    remedy = _LONGER if declared else _DECLARE
    if count:
        says = counted(
            count, f"key|keys of {name} has|have no output, but its|their window may still be open; {remedy}"
        )
        return [Reason(kind="indeterminate", code="windows-may-be-open", says=says)]
    says = f"no window of {name} has closed; {remedy}"
    return [] if compared else [Reason(kind="vacuous", code="no-window-closed", says=says)]


def _sinks(tables: Tables) -> list[Sink]:
    return [each for each in tables.pipeline.sinks if each.compared]


def _undecodable(tables: Tables) -> list[Finding]:
    wrong = contents.undecodable(tables)
    if wrong is None:
        return []

    def sample(row: Any) -> Sample:
        return {**place(tables, row), "number": row["number"], "problem": row["problem"], "bytes": row["bytes"]}

    return finding(tables, "corrupted", _UNDECODABLE, wrong, sample)


def _each(tables: Tables) -> list[Finding]:
    """Return the finding of outputs that are none of those of their input, where each of these counts once."""
    found = (_different(tables, sink, _groups(tables, sink)) for sink in _sinks(tables))
    wrong = tables.gathered(reduce(DataFrame.unionAll, found).drop("key"))
    outputs = tables.outputs.join(wrong.drop("step"), PLACE)
    findings = finding(tables, "corrupted", _EACH, outputs, partial(_output, tables))
    if tables.pipeline.guarantee == "at-least-once":
        absent = wrong.where(F.col("offset").isNull() & ~F.col("topic").isin(tables.unreadable))
        missing = absent.selectExpr("topic", "step AS number", "expected")
        suspected = suspects.suspects(tables)
        if suspected is not None:  # those with too few outputs are lost already
            missing = missing.join(suspected.where("missing").select(*causes.KEY), causes.KEY, "left_anti")
        inputs = missing.join(tables.expected_inputs, "number")
        findings += finding(tables, "lost", _REPEATED, inputs, partial(_input, tables))
    return findings


def _columns(tables: Tables) -> StructType:
    """Return the columns of the model that are compared; none with a reference run."""
    if tables.pipeline.expectation.reference:
        return StructType()
    schema = model_rows.rows(tables).schema
    return StructType([schema[name] for name in model_rows.compared(tables.pipeline.expectation.compare, schema.names)])


def _groups(tables: Tables, sink: Sink) -> DataFrame:
    """Return the groups of a sink (`steps`) that are compared: key, step, and the arrays `expected` and `actual`."""
    expectation = tables.pipeline.expectation
    reference = reference_runs.of_sinks(tables).get(sink.name)
    by_key = expectation.compare != "each"
    outputs = _keyed(tables, sink)
    if not by_key:  # a weaker guarantee makes suspects that are no findings
        whose = suspects.fitting(tables) if tables.pipeline.guarantee == "exactly-once" else causes.standing(tables)
        if whose is not tables.outputs:  # speed
            outputs = outputs.join(whose.select(*PLACE), PLACE, "left_semi")
    actual = steps.stepped(tables, sink, windows.without_expiries(tables, sink, outputs))
    if reference is None:
        expected, actual = _of_model(tables, sink, actual)
    else:
        expected = reference.groups
    both = steps.join(steps.grouped(actual, "actual"), expected, "full" if by_key else "inner")
    if by_key and reference is not None and reference.unstable is not None:
        both = steps.join(both, reference.unstable.select("key"), "left_anti", on=["key"])
    explained = causes.outputs(tables)
    if by_key and explained is not None:
        keys = outputs.join(explained.select(*PLACE), PLACE, "left_semi").select("key").distinct()
        both = steps.join(both, keys, "left_anti", on=["key"])
    return both


def _of_model(tables: Tables, sink: Sink, actual: DataFrame) -> tuple[DataFrame, DataFrame]:
    """Return the groups of the model's rows for a sink, and the outputs with the steps of these groups.

    In `steps`, the outputs at the places of the rows that one input gives for a key are one group.
    """
    compare, mine = tables.pipeline.expectation.compare, model_rows.rows(tables)
    key = (
        F.lit(None).cast("string")
        if compare == "each"
        else values.key_of_model(F.col("key"), mine.schema["key"].dataType)
    )
    step = F.lit(0) if compare == "final-per-key" else F.col("number")
    row = values.model_row(mine.schema, _columns(tables).names)
    expected = mine.where(F.col("topic") == sink.name).select(
        key.alias("key"), step.cast("bigint").alias("step"), row.alias("row")
    )
    if compare == "steps":
        places = expected.selectExpr(
            "key", "cast(row_number() OVER (PARTITION BY key ORDER BY step) AS bigint) AS nth", "step"
        )
        actual = steps.join(actual.withColumnRenamed("step", "nth"), places, "left", on=["key", "nth"]).drop("nth")
    return expected.groupBy(*steps.GROUP).agg(F.collect_list("row").alias("expected")), actual


def _different(tables: Tables, sink: Sink, groups: DataFrame) -> DataFrame:
    """Return what has no match in its group: `PLACE` (null if it is missing), key, step, expected, actual, fields."""
    pipeline, expectation = tables.pipeline, tables.pipeline.expectation
    repeats = (
        pipeline.guarantee != "exactly-once"
        if expectation.compare == "each"
        else (
            expectation.compare == "final-per-key" and (sink.traits.changelog or pipeline.guarantee == "at-least-once")
        )
    )
    options: dict[str, Any] = {"tolerance": expectation.tolerance, "repeats": repeats}
    options |= selection.decoders(sink, contents.schemas(tables))
    arrays, reference = (F.col("expected"), F.col("actual")), reference_runs.of_sinks(tables).get(sink.name)
    if reference is None:
        columns = _columns(tables)
        locators = {name: contents.locator(sink, name) for name in columns.names}
        differences = values.differences(*arrays, schema=columns, locators=locators, **options)
    else:
        differences = values.reference_differences(*arrays, ignore=[*reference.varying, *expectation.ignore], **options)
    each = groups.select(*steps.GROUP, "actual", F.explode(differences).alias("d"))
    at = (f"get(actual, d.index).{name} AS {name}" for name in ("partition", "offset"))
    return each.selectExpr(*at, *steps.GROUP, "d.expected", "d.actual", "d.fields").withColumn(
        "topic", F.lit(sink.name)
    )


def _limits(tables: Tables) -> Iterator[Limit]:
    """Yield what the model cannot have shown."""
    expectation = tables.pipeline.expectation
    classes: tuple[str, ...] = ("corrupted",) if expectation.compare == "each" else ("corrupted", "wrong-aggregate")
    classes += () if tables.pipeline.identified else ("lost", "duplicate", "phantom", "reset-skip", "reset-reprocess")
    for name, reference in reference_runs.of_sinks(tables).items():
        ignored = sorted({*reference.varying, *expectation.ignore})
        differ = f"{', '.join(reference.varying)} differed between them" if reference.varying else "they were the same"
        says = (
            f"the model of {name} is two runs without faults, so a mistake that it makes in both is not found; {differ}"
        )
        yield Limit(
            classes=classes * bool(ignored and not _compares_values(tables, name, ignored)),
            says=says + (f"; not compared: {', '.join(ignored)}" * bool(ignored)),
        )
    if names := _columns(tables).names:
        mine = model_rows.rows(tables)
        [(total, *filled)] = rows(mine.agg(F.count("*"), *(F.count(mine[f"`{name}`"]) for name in names)))
        if total and (empty := [name for name, count in zip(names, filled, strict=True) if not count]):
            yield Limit(
                classes=classes, says=f"the model's column {', '.join(empty)} is always NULL, and compares nothing"
            )


def _compares_values(tables: Tables, name: str, ignored: list[str]) -> bool:
    """Return whether the values of a sink's reference differ in anything that is compared."""
    reference, sink = reference_runs.of_sinks(tables)[name], tables.pipeline.sink(name)
    keyless = reference.groups.select(F.explode("expected").alias("record")).select(
        F.array(F.col("record").withField("key", F.lit(None).cast("binary"))).alias("records")
    )
    first = keyless.limit(1).withColumnRenamed("records", "first")
    decoders = selection.decoders(sink, contents.schemas(tables))
    differences = values.reference_differences(
        F.col("first"), F.col("records"), ignore=ignored, key=decoders["key"], value=decoders["value"]
    )
    return not keyless.crossJoin(F.broadcast(first)).where(F.size(differences) > 0).isEmpty()


def _unstable(tables: Tables) -> Iterator[Reason]:
    what = "input|inputs" if tables.pipeline.expectation.compare == "each" else "key|keys or step|steps"
    for name, reference in reference_runs.of_sinks(tables).items():
        if reference.unstable is not None:
            those = counted(reference.unstable.count(), f"{what} has|have")
            says = f"{those} another number of outputs on {name} in each reference run"
            yield Reason(
                kind="indeterminate", code="not-deterministic", says=f"{says}, so the application is not deterministic"
            )


def _left(tables: Tables) -> list[Reason]:
    """Return reasons if inputs are at or above the committed offset, or if it is not known whether they are."""
    placed = tables.with_progress(tables.expected_inputs)
    # In ledger mode, an input that was not acknowledged may be in the log.
    nowhere = "offset IS NULL" + (" AND least = 1" if tables.full else "")
    counts = (
        F.expr("count_if(progress = 'pending')"),
        F.expr(f"count_if({nowhere})"),
        F.expr("count_if(progress = 'rejected')"),
    )
    [row] = rows(placed.agg(*counts))
    return [
        Reason(
            kind=kind,
            code=code,
            says=counted(count, f"input|inputs {says}, so it is not known whether the outputs must have it|them"),
        )
        for count, (kind, code, says) in zip(row, _LEFT, strict=True)
        if count
    ]


def _values(row: Any) -> Sample:
    """Return the model's values beside the output's, and the fields in which they differ."""
    return {"model": row["expected"], "output": row["actual"], "differs_in": row["fields"]}


def _output(tables: Tables, row: Any) -> Sample:
    at = {"input": source(tables, row["source_partition"], row["source_offset"])}
    return {**place(tables, row), "number": row["number"], **_values(row), "header": told(row, tables), **at}


def _input(tables: Tables, row: Any) -> Sample:
    missing = {"missing_from": tables.topic(row["topic"]), "model": row["expected"]}
    return {**tables.input_place(row["partition"], row["offset"]), "number": row["number"], **missing}


def _of_key(tables: Tables, row: Any) -> Sample:
    """Return the sample of a key. A key without an output has no place in the log: its partition and offset are -1."""
    known = row["offset"] is not None
    at = place(tables, row) if known else {"topic": tables.topic(row["topic"]), "partition": -1, "offset": -1}
    return {**at, "key": row["key"], **_values(row)}


CHECK = Check(name="model", claim=CLAIM, run=_judge, needs=(LOG, MODEL))
