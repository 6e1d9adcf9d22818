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

How many outputs an input has is compared by `exactly-once`, if an output names its input. `model_groups` says which
outputs are left out.

A final state is compared at the end, and wherever the load has rested (`moments`). A key is wrong only if no point that
the application may have reached gives its output (`progress_range`), and the finding names the inputs with which a
replay of the model gives the wrong rows (`wrong_rows`). A key that is not decided at the end is a reason (`unknown`).
So are inputs above the committed offset, inputs whose offset is not known, and those that a share group has archived.
"""

from collections.abc import Iterator
from functools import partial, reduce
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.verifiers.collect import selection
from onceproof.verifiers.evidence import (
    causes,
    contents,
    model_groups,
    model_rows,
    moments,
    reference_runs,
    steps,
    suspects,
    wrong_rows,
)
from onceproof.verifiers.evidence.check import (
    LOG,
    MODEL,
    Check,
    Finding,
    Judged,
    Limit,
    Reason,
    ReasonKind,
    Sample,
    Tables,
    counted,
    finding,
    place,
    rows,
    source,
    told,
)
from onceproof.verifiers.evidence.tables import PLACE
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import is_empty

CLAIM = "the outputs can be decoded, and are what the model gives for the inputs"
_UNDECODABLE = "outputs are not in the format of their topic"
_EACH = "outputs differ from every output that the model gives for their input"
_REPEATED = "inputs lack one of the outputs that the model gives for them, and have another one more than once"
_AGAIN = "outputs belong to keys that should be written once, but were written several times"
_LONGER = "remove window from [model], so that the run advances event time, or send a load that closes more windows"
_DECLARE = "if the application emits windows when they close, set window = { size_s = …, grace_s = … } in [model]"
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
    if not model_groups.inputs_are_known(tables):
        return Judged(compared={}, findings=findings)
    by_key = model_groups.by_key(tables)
    for name, (groups, left_out) in by_key.items():
        if left_out is not None:
            limits += _of_open_windows(tables, name, left_out.open.count())
            reasons += _of_doubtful_windows(tables, name, left_out.doubtful.count(), compared=not is_empty(groups))
        if (repeated := _written_again(tables, tables.pipeline.sink(name))) is not None and expectation.once:
            findings += finding(
                tables, "duplicate", _AGAIN, repeated, lambda row: {**place(tables, row), "key": row["key"]}
            )
        elif repeated is not None:
            says = (
                f"keys of {name} were written several times, always with the same value; if each key must be written "
                "only once"
            )
            limits.append(Limit(kind="blind-spot", classes=["duplicate"], says=f"{says}, set once = true in [model]"))
    if expectation.of_state:
        at_end = [each for each in moments.of_run(tables) if each.rested is None]
        keys = sum(len(each.state.keys) for each in at_end)
        findings += wrong_rows.of_run(tables)
        reasons += [reason for each in at_end for reason in _undecided(each)]
    else:
        keys = sum(each.groups.select("key").distinct().count() for each in by_key.values())
        findings += _of_keys(tables)
    return Judged(compared={"keys": keys, **counted}, findings=findings, reasons=reasons + _left(tables), limits=limits)


def _of_keys(tables: Tables) -> list[Finding]:
    """Return the finding of steps, and of a reference run, which have the inputs below the committed offset."""
    by_key = model_groups.by_key(tables).items()
    wrong = [model_groups.different(tables, tables.pipeline.sink(name), each.groups) for name, each in by_key]
    if not wrong:
        return []
    frame, sample = reduce(DataFrame.unionAll, wrong), partial(wrong_rows.sample, tables)
    return finding(tables, wrong_rows.CLASS, wrong_rows.SAYS, frame, sample, order=wrong_rows.ORDER)


def _undecided(end: moments.Moment) -> Iterator[Reason]:
    sink = end.state.compared.sink
    if end.lacks_keys:
        remedy = f'say where the key is, as in columns = {{ key = "json: $.id" }} in [outputs.{sink.name}]'
        says = f"no output of {sink.name} has the model's key; {remedy}"
        yield Reason(kind="indeterminate", code="outputs-without-keys", says=says)
    elif end.undecided:
        those = counted(len(end.undecided), f"key|keys of {sink.name} differs|differ from the model")
        says = f"{those}, but nothing shows that the application had processed the last inputs"
        remedy = (
            'if it writes later, set by = "quiet: 120s" in [done]; if each row has the id of its last input, set '
            "`input` to that field"
        )
        yield Reason(kind="stalled", code="keys-behind", says=f"{says}; {remedy}")


def _written_again(tables: Tables, sink: Sink) -> DataFrame | None:
    """Return the outputs of keys that have several, if each is to have one, or if windows seem to be written so."""
    expectation = tables.pipeline.expectation
    windowed = expectation.compare == "final-per-key" and (expectation.by_event_time or expectation.window_ms)
    if (
        not (expectation.once or (windowed and tables.pipeline.guarantee == "exactly-once"))
        or not sink.traits.changelog
    ):
        return None
    outputs = model_groups.keyed(tables, sink).where("record.value IS NOT NULL")
    counts = outputs.groupBy("key").agg(F.count("*").alias("count"), F.count_distinct("record.value").alias("values"))
    several = tables.unless_empty(counts.where("count > 1"))
    if several is None or not (expectation.once or is_empty(several.where("values > 1"))):
        return None
    return steps.join(outputs, several.select("key"), "left_semi", on=["key"]).select(*PLACE, "key")


def _of_open_windows(tables: Tables, name: str, count: int) -> list[Limit]:
    """Without `window`, only the inputs that have advanced event time are in open windows, and nobody misses these."""
    says = counted(count, f"key|keys of {name} is|are of a window that was still open, and has|have no output")
    missed = tables.pipeline.expectation.window_ms or tables.pipeline.emits_later
    return [Limit(says=says)] if count and missed else []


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


def _undecodable(tables: Tables) -> list[Finding]:
    def sample(row: Any) -> Sample:
        return {**place(tables, row), "number": row["number"], "problem": row["problem"], "bytes": row["bytes"]}

    return finding(tables, "corrupted", _UNDECODABLE, contents.undecodable(tables), sample)


def _each(tables: Tables) -> list[Finding]:
    """Return the finding of outputs that are none of those of their input, where each of these counts once."""
    found = (model_groups.different(tables, it, model_groups.of_sink(tables, it)) for it in model_groups.sinks(tables))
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


def _limits(tables: Tables) -> Iterator[Limit]:
    """Yield what the model cannot have shown."""
    expectation = tables.pipeline.expectation
    classes: tuple[str, ...] = ("corrupted",) if expectation.compare == "each" else ("corrupted", "wrong-aggregate")
    classes += () if tables.pipeline.identified else ("lost", "duplicate", "phantom", "reset-skip", "reset-reprocess")
    for name, reference in reference_runs.of_sinks(tables).items():
        ignored = sorted({*reference.varying, *expectation.ignore})
        differ = f"{', '.join(reference.varying)} differed between them" if reference.varying else "they were the same"
        says = (
            f"the model of {name} is the output of two runs without faults, so a mistake that the application makes "
            f"in both is not found; {differ}"
        )
        yield Limit(
            kind="blind-spot",
            classes=classes * bool(ignored and not _compares_values(tables, name, ignored)),
            says=says + (f"; not compared: {', '.join(ignored)}" * bool(ignored)),
        )
    compared = model_groups.comparisons(tables).values()
    for each in (it for it in compared if expectation.of_state and "number" in set(it.schema.names) - set(it.names)):
        yield Limit(
            kind="blind-spot",
            says=f"the model's column `number` is not compared, since no output of {each.sink.name} has a field of "
            "that name",
        )
    if names := list(dict.fromkeys(name for each in compared for name in each.names)):
        mine = model_rows.rows(tables)
        [(total, *filled)] = rows(mine.agg(F.count("*"), *(F.count(mine[f"`{name}`"]) for name in names)))
        if total and (empty := [name for name, count in zip(names, filled, strict=True) if not count]):
            yield Limit(
                kind="blind-spot",
                classes=classes,
                says=f"the model's column {', '.join(empty)} is always NULL, so it proves nothing about the outputs",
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
            says = f"{those} a different number of outputs on {name} in each reference run"
            yield Reason(
                kind="indeterminate", code="not-deterministic", says=f"{says}, so the application is not deterministic"
            )


def _left(tables: Tables) -> list[Reason]:
    """Return reasons if inputs are at or above the committed offset, or if it is not known whether they are."""
    placed = tables.with_progress(tables.expected_inputs)
    if tables.pipeline.expectation.of_state:  # without offsets, the keys say whether something is still to come
        placed = placed.where(tables.of_source("partition", lambda each: each.tracked) | F.expr("offset IS NULL"))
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


def _output(tables: Tables, row: Any) -> Sample:
    at = {"input": source(tables, row["source_partition"], row["source_offset"])}
    return {**place(tables, row), "number": row["number"], **wrong_rows.values(row), "header": told(row, tables), **at}


def _input(tables: Tables, row: Any) -> Sample:
    missing = {"missing_from": tables.topic(row["topic"]), "model": row["expected"]}
    return {**tables.input_place(row["partition"], row["offset"]), "number": row["number"], **missing}


CHECK = Check(name="model", claim=CLAIM, run=_judge, needs=(LOG, MODEL))
