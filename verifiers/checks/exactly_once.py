"""Check that every input has exactly the outputs that it should have.

    lost             an acknowledged input below the committed offset has no output
    duplicate        an input has more outputs than it should have, or has outputs on two sinks that are alternatives
    phantom          an output belongs to no input
    corrupted        an output differs from what its input gives, or its header contradicts its payload
    reset-skip       as lost, for an input between the committed offset at a delete-records and the low watermark that
                     the brokers returned
    reset-reprocess  as duplicate, for an input between that low watermark and the committed offset, in a partition in
                     which a consumer was reset to an earlier offset

The number in an output's payload identifies its input; header, key and partition must agree with it. Outputs that do
not fit their input in every respect are suspects (`suspects`), and this check examines only the suspects.
`comparison` says which of their outputs are missing or surplus, and the check gives each its class.

One cause has one class. An output whose payload is broken is `corrupted`, and the input that its header names is not
reported as `lost` as well:

    input 41 → output "0000000000x1 …" with header 3,41     corrupted (not phantom, and 41 is not lost)
    input 41 → two outputs                                  duplicate
    input 41 → one output, header 3,40                      corrupted
    an output with an unknown number, whose header names no
    input that lacks an output                              phantom

A finding by presence (`duplicate`, `phantom`, `corrupted`) is always reported. A finding by absence (`lost`,
`reset-skip`) is reported only if the partitions of the input and of the output are complete. An input that the ledger
calls `info` may have its outputs or none if it is not in the log; if it has some of them and not all, that is a reason
(`unknown`). If it is in the log, it is an input like any other.
An acknowledged input must have its output even if its offset was not returned and it is no longer in the log. If that
output is missing, the run is `unknown`, since it cannot be decided whether the input is below the committed offset.

A sink of files or of a lake table may commit an offset long before the rows. So there an input is `lost` only if the
sink has passed it: a later input of its partition has a row. Otherwise the run is `unknown`.

An input that the application still kept for a retry when it was stopped is not `lost`, but a reason (`kept_inputs`).

Inputs that share an id need the outputs of one (`repeated_ids`). An output may wait for its window (`late_outputs`).

A tombstone or poison record that a fault has added needs no output, and may have some (`odd_outputs`). Those that are
known to be of it, and are more than it may have, are `duplicate`.

Ledger mode does not read the input topic. If an output names an offset there that the ledger does not have, it may come
from a further copy of an input, or from a record of another producer, so it is a reason (`unknown`) and no finding:

    ledger: number 41 at offset 40        outputs of 41 that name offsets 40 and 90     unknown
                                          two outputs of 41 that name offset 90         duplicate
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial, reduce
from typing import Any

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.applications import origins
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.record.events import PositionReset
from onceproof.verifiers.evidence import (
    blind_spots,
    causes,
    comparison,
    incomplete_partitions,
    input_ledger,
    kept_inputs,
    late_outputs,
    odd_outputs,
    repeated_ids,
    suspects,
    unacknowledged_inputs,
)
from onceproof.verifiers.evidence.causes import KEY
from onceproof.verifiers.evidence.check import (
    IDENTITY,
    LOG,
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
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION
from onceproof.verifiers.spark.frames import small

CLAIM = "every input below the committed offset has exactly the outputs that it should have, and no other output exists"
_SAYS = {
    "lost": "{lost}",
    "reset-skip": "inputs were skipped because the log start moved beyond the committed offset",
    "duplicate": "outputs belong to inputs that have more outputs than they should have",
    "reset-reprocess": "outputs belong to inputs that were processed again after records had been deleted and a "
    "consumer had been reset to an earlier offset",
    "phantom": "outputs belong to no input of the run",
    "corrupted": "outputs differ from what their input should give, are in the wrong partition, or have a header "
    "that contradicts their payload",
}
_RECORDED = {
    "lost": "inputs below the committed offset lack an output that they should have",
    "pending": "at or above the committed offset",
}
_ACKNOWLEDGED = {
    "lost": "inputs lack an output, although their share group will never deliver them again",
    "pending": "that the share group may still deliver",
}
_INFERRED = {
    "lost": "inputs lack an output, although later inputs of their partition have theirs",
    "pending": "at the end of a partition",
}
# By class: the kind of its reason, its code, and what it says.
_UNSURE: Mapping[str, tuple[ReasonKind, str, str]] = {
    "waiting": ("stalled", "unprocessed-inputs", "input|inputs {pending} has|have no output"),
    "staged": (
        "stalled",
        "rows-not-visible",
        "input|inputs below the committed offset has|have no visible row, and neither has a later one of the same "
        "partition; the sink may commit it|them later",
    ),
    "unsure": (
        "indeterminate",
        "inputs-undecided",
        "input|inputs has|have no output, but a partition is incomplete or the input's offset is not known",
    ),
    "unreadable": ("indeterminate", "damaged-files", "input|inputs has|have no row, unless it is in a damaged file"),
    "unread": (
        "indeterminate",
        "input-not-read",
        "output|outputs names|name offsets of the input topic at which onceproof sent no record, and ledger mode "
        "does not read that topic",
    ),
}
_OPEN = "input|inputs has|have no output yet, since its|their window was still open when the load ended"
_MAY_BE_OPEN = (
    "input|inputs has|have no output, but its|their window may still be open, since no newer row without a partner "
    "is there either; "
)
_DECLARE = "set window = { size_s = …, grace_s = … } in [model], and send a load that is longer than that"
_DECLARED = "check whether the application writes such rows at all, or send a load that is longer than its window"
_COPIED = Reason(
    kind="indeterminate",
    code="repeated-ids",
    says="several inputs share their ids, and most of them have an output each, so onceproof cannot tell whether "
    "these outputs are duplicates; say in a [model] whether they should be there: use "
    "`SELECT number, … FROM inputs` if each input needs an output, or `SELECT min(number) AS number, … GROUP BY` the "
    "id if repeats must be removed",
)
_PAYLOAD = [*KEY, "digest"]
_NAMED = [*_PAYLOAD, "source_partition", "source_offset"]
_OF_OUTPUT = (*PLACE, "number", "source_partition", "source_offset", *TRANSACTION)
_NAMES_IT = "exists(inputs, i -> source_partition <=> i.partition AND (i.offset IS NULL OR source_offset <=> i.offset))"
_BY_ABSENCE = ("lost", "reset-skip")
_BY_SURPLUS = ("duplicate", "reset-reprocess")
_TOTALS = (
    "count(*) AS n",
    "count(DISTINCT number) AS inputs",
    "sum(surplus) AS surplus",
    "collect_set(input.partition) AS sources",
)


def _judge(tables: Tables) -> Judged:
    compared, suspected = tables.sizes("inputs", "outputs"), suspects.suspects(tables)
    reasons, limits, on_both = unacknowledged_inputs.reasons(tables), list(_limits(tables)), _on_both(tables)
    on_both += _of_odd_records(tables)
    reasons += [
        Reason(
            kind="indeterminate",
            code="outputs-without-ids",
            says=f"outputs.{name}.input is NULL in all {count:,} outputs, so none was compared; make this key name "
            "the place where an output has the id of its input",
        )
        for name, count in blind_spots.sinks_without_ids(tables).items()
    ]
    if (late := late_outputs.missing(tables)) is not None:
        limits += [Limit(says=counted(late.open, _OPEN))] * bool(late.open)
        says = counted(late.doubtful, _MAY_BE_OPEN) + (_DECLARED if tables.pipeline.expectation.window_ms else _DECLARE)
        reasons += [Reason(kind="indeterminate", code="windows-may-be-open", says=says)] * bool(late.doubtful)
    if repeated_ids.are_copied(tables):
        return Judged(compared=compared, findings=on_both, reasons=[*reasons, _COPIED], limits=limits)
    if suspected is None:
        return Judged(compared=compared, findings=on_both, reasons=reasons, limits=limits)
    examined = tables.gathered(_examined(tables, suspected))
    there = examined.where("gives = 1")
    missing = (
        examined.where("lacks").select(*KEY, "input", "lacks", "progress", "short").dropDuplicates([*KEY, "input"])
    )
    absent, present = _absent(tables, missing, there), _present(tables, missing, there)
    found = tables.gathered(absent.unionByName(present, allowMissingColumns=True))
    totals = {row["cls"]: row for row in rows(found.groupBy("cls").agg(*map(F.expr, _TOTALS)))}
    counts = {cls: row["n"] for cls, row in totals.items()}
    reasons += [
        Reason(
            kind=kind,
            code=code,
            says=counted(counts[cls], _worded(tables, says)),
            partitions=_partitions(tables, totals[cls]["sources"]),
        )
        for cls, (kind, code, says) in _UNSURE.items()
        if cls in counts
    ]
    if "kept" in totals:
        reasons.append(_of_kept(tables, totals["kept"]))
    findings: list[Finding] = []
    for cls, says in _SAYS.items():
        sample = partial(_input if cls in _BY_ABSENCE else _output, tables)
        of_class = finding(
            tables,
            cls,
            _worded(tables, says) + (_of_other_inputs(tables, found) if cls == "phantom" and cls in counts else ""),
            found.where(F.col("cls") == cls),
            sample,
            order=("input.partition", "input.offset", "topic", "partition", "offset"),
            count=counts.get(cls, 0),
        )
        findings += [_with_totals(each, totals[cls]) for each in of_class]
    return Judged(compared=compared, findings=findings + on_both, reasons=reasons, limits=limits)


def _of_kept(tables: Tables, totals: Any) -> Reason:
    those = counted(totals["inputs"], "input|inputs lacks|lack an output that the application may still write")
    remedy = 'in [done], set a time such as by = "quiet: 30s" that is longer than the application waits to retry'
    says = f"{those}: {kept_inputs.evidence(tables)}; {remedy}"
    partitions = _partitions(tables, totals["sources"])
    return Reason(kind="stalled", code="inputs-kept", says=says, partitions=partitions, inputs=totals["inputs"])


def _partitions(tables: Tables, indexes: Iterable[int]) -> list[tuple[str, int]]:
    return [(source.location, partition) for source, partition in map(tables.pipeline.source_at, sorted(indexes))]


def _with_totals(found: Finding, totals: Any) -> Finding:
    """Return a finding with the number of its inputs, and with that of its surplus outputs if it is about those."""
    inputs = None if found.cls == "phantom" else totals["inputs"]
    return replace(found, inputs=inputs, surplus=round(totals["surplus"]) if found.cls in _BY_SURPLUS else None)


def _on_both(tables: Tables) -> list[Finding]:
    """Return the finding of outputs whose input has outputs on an alternative of their sink as well."""
    pipeline = tables.pipeline
    if pipeline.expectation.counted:  # the model names the sink
        return []
    findings = []
    for first in sorted({each.instead_of for each in pipeline.sinks} - {""}):
        there = causes.standing(tables).where(F.col("topic").isin(*pipeline.alternatives(first)))
        twice = there.groupBy("number").agg(F.expr("count(DISTINCT topic) AS n")).where("n > 1").select("number")
        if (copies := input_ledger.records_not_in_ledger(tables)) is not None:  # each copy may have gone elsewhere
            twice = twice.join(copies, "number", "left_anti")
        wrong = there.join(twice, "number").withColumn(
            "input", F.expr("struct(source_partition AS partition, source_offset AS offset)")
        )
        says = (
            f"outputs belong to inputs that have outputs on more than one of {', '.join(pipeline.alternatives(first))}"
        )
        findings += finding(tables, "duplicate", says, wrong, partial(_output, tables), order=("number", "topic"))
    return findings


def _of_odd_records(tables: Tables) -> list[Finding]:
    """Return the finding of outputs that a tombstone or poison record has more often than any input may."""
    if (found := odd_outputs.of_odd_records(tables)) is None:
        return []
    wrong = tables.outputs.join(found.where("repeated = 1"), PLACE, "left_semi").withColumn("input", F.lit(None))
    says = "outputs belong to tombstones or poison records that have more outputs than they may have"
    return finding(tables, "duplicate", says, wrong, partial(_output, tables))


def _of_other_inputs(tables: Tables, found: DataFrame) -> str:
    """Return the key to write if phantoms are outputs of an input that their sink is not compared with.

    A number says of which input it is. An id that is not known may be of any other input that has ids.
    """
    pipeline = tables.pipeline
    if len(pipeline.sources) == 1:
        return ""
    phantoms = found.where("cls = 'phantom'").selectExpr("topic", f"number div {STRIDE}L AS nth").distinct()
    seen = {(row["topic"], row["nth"]) for row in rows(phantoms)}
    hints = []
    for sink in pipeline.sinks:
        others = [each for each in pipeline.sources if each.name not in sink.sources]
        if named := [each.name for each in others if (sink.name, each.first_number // STRIDE) in seen]:
            hints.append(f"; some have numbers of {', '.join(named)}: {origins.key_to_write(sink, named)}")
        elif (sink.name, None) in seen and (named := [each.name for each in others if each.id]):
            hints.append(f"; if they come from {', '.join(named)}, {origins.key_to_write(sink, named)}")
    return "".join(hints)


def _limits(tables: Tables) -> Iterator[Limit]:
    """Yield what the description of an application could not have exposed."""
    pipeline = tables.pipeline
    by_count = pipeline.expectation.counted or pipeline.expectation.compare == "final-per-key"
    for sink in (each for each in pipeline.sinks if each.compared and each.least < each.most and not by_count):
        classes = ["lost", "reset-skip", *(["duplicate", "reset-reprocess"] if sink.most > 1 else [])]
        hides = "a lost or a repeated output" if sink.most > 1 else "a lost output"
        yield Limit(
            kind="blind-spot",
            classes=classes,
            says=f"outputs.{sink.name}.each is {sink.least}..{sink.most}, so the number of outputs for an input may "
            f"vary, and {hides} may go unnoticed",
        )
    every = ["lost", "duplicate", "phantom", "corrupted", "reset-skip", "reset-reprocess", "reordered"]
    for name, numbers in blind_spots.inputs_without_id(tables).items():
        yield Limit(
            kind="blind-spot",
            classes=every,
            says=f"the id of {counted(numbers.count(), 'input')} of {name} is NULL; such inputs are not compared",
        )
    if sinks := blind_spots.sinks_without_ids(tables):
        yield Limit(
            kind="blind-spot",
            classes=every,
            says=f"no output of {', '.join(sinks)} has an id, so its outputs cannot be matched with their inputs",
        )
    answered = {name for each in pipeline.sinks if each.compared for name in each.sources}
    for each in pipeline.sources:
        used = pipeline.expectation.reference or each.view.lower() in pipeline.expectation.model.lower()
        of_others = bool(pipeline.service_name) and each.name not in pipeline.read_topics
        if not (each.name in answered or each.preloaded or used or of_others):
            yield Limit(
                kind="blind-spot",
                classes=every,
                says=f"no output has {each.name} in from_inputs, and no model reads it, so a loss of its records "
                "would not be noticed",
            )
    if tables.plan.scenario.app is None or pipeline.expectation.of_state:
        return
    pending = tables.with_progress(tables.expected_inputs).where("progress = 'pending'")
    if not pipeline.claim.records_progress:  # what needs no output cannot be lost
        due = suspects.expected(tables).where(F.expr("input.least > 0") | F.lit(not pipeline.expectation.counted))
        pending = pending.join(due.select("number"), "number", "left_semi")
    if behind := sorted(row["partition"] for row in rows(pending.select("partition").distinct())):
        names = ", ".join(f"{each.name}/{partition}" for each, partition in map(pipeline.source_at, behind))
        yield Limit(
            kind="blind-spot",
            classes=["lost", "reset-skip"],
            says=f"nothing shows that the last inputs of {names} were processed, so a loss among them would not be "
            "noticed",
        )


def _worded(tables: Tables, says: str) -> str:
    """Fill in the words for lost and for pending inputs, which depend on how progress is known."""
    claim = tables.pipeline.claim
    return says.format(**_ACKNOWLEDGED if claim.acknowledges else _RECORDED if claim.records_progress else _INFERRED)


def _examined(tables: Tables, suspected: DataFrame) -> DataFrame:
    """Return the suspects' expected and actual outputs, compared by topic, number and digest (`comparison.unmatched`).

    input       the last input that may have such an output, and its `progress`; failing that, the last of its number
    inputs      the places of all that may have one
    intact      whether there is any
    misplaced   whether its partition has more of these outputs than it may have, although others do not
    short       the partitions that have fewer than they must have
    unread      whether its header names an input that nobody knows (`input_ledger.named_unread`)
    copies      the number of equal outputs that are known to be of these inputs, or else of that unknown one
    """
    same = F.expr("o.topic = s.topic AND o.number <=> s.number")
    there = input_ledger.named_unread(
        tables, causes.standing(tables).alias("o").join(suspected.alias("s"), same, "semi")
    )
    due = suspects.expected(tables).join(suspected.select(*KEY), KEY, "left_semi")
    both = suspects.to_compare(tables, due, there.select(*_OF_OUTPUT, "digest", "unread")).repartition(*KEY)
    of_number, of_payload, of_lane, of_place = (
        f"OVER (PARTITION BY {', '.join(each)})" for each in (KEY, _PAYLOAD, [*_PAYLOAD, "lane"], _NAMED)
    )
    counted = comparison.unmatched(both, _PAYLOAD, "input").selectExpr(
        "*",
        f"max(IF(progress <=> 'rejected' OR gives = 1, NULL, struct(input, progress))) {of_payload} AS last",
        f"collect_set(IF(gives = 1, NULL, struct(input.partition, input.offset))) {of_payload} AS inputs",
        f"count_if(unread) {of_payload} AS all_unread",
        *(f"coalesce(sum({name}) {of_lane}, 0L) AS lane_{name}" for name in ("needs", "allows", "gives")),
        f"sum(gives) {of_place} AS of_place",
        f"max(input) {of_number} AS of_number",
    )
    return counted.selectExpr(
        *_OF_OUTPUT,
        *("gives", "lacks", "allowed", "surplus", "inputs", "unread", "last.progress"),
        "coalesce(last.input, of_number) AS input",
        "allowed > 0 AS intact",
        "lane_allows = 0 OR surplus = 0 AND lane_gives > lane_allows AS misplaced",
        f"collect_set(IF(lane_gives < lane_needs, lane, NULL)) {of_payload} AS short",
        "IF(unread, of_place, found - all_unread) AS copies",
    )


def _absent(tables: Tables, missing: DataFrame, there: DataFrame) -> DataFrame:
    """Return the findings by absence: cls, topic, number, input."""
    missing = causes.without_excused(tables, missing)
    broken = there.where("NOT intact")
    claimed = broken.select("topic", F.col("source_partition").alias("p"), F.col("source_offset").alias("o")).distinct()
    of_missing = F.expr("m.topic = c.topic AND m.input.partition = c.p AND m.input.offset = c.o")
    missing = missing.alias("m").join(claimed.alias("c"), of_missing, "left_anti")
    pipeline = tables.pipeline
    holes = [  # an output may be in what is missing of an alternative of its sink
        (name, partition)
        for topic, partition in incomplete_partitions.incomplete(tables)
        if topic in pipeline.topics
        for name in pipeline.alternatives(topic)
    ]
    to = (
        small(tables.spark, holes, "topic string, partition int")
        .groupBy("topic")
        .agg(F.collect_set("partition").alias("holes"))
    )
    read = incomplete_partitions.of_inputs(tables).selectExpr("partition AS from_partition", "hole AS from_hole")
    placed = missing.join(F.broadcast(to), "topic", "left").join(
        F.broadcast(read), F.expr("input.partition = from_partition"), "left"
    )
    placed = kept_inputs.mark(tables, _with_passed(tables, placed))
    overlap = "arrays_overlap(short, holes)" if tables.pipeline.expectation.placed else "holes IS NOT NULL"
    cls = (
        F.when(F.expr("input.offset IS NULL"), "unsure")
        .when(F.col("topic").isin(tables.unreadable), "unreadable")
        .when(F.col("kept"), "kept")
        .when(F.expr(comparison.WAITING), "waiting")
        .when(F.expr(f"{overlap} OR from_hole"), "unsure")
        .when(_within(_skipped(tables)), "reset-skip")
        .when(F.expr(comparison.LOST), F.when(F.col("passed"), "lost").otherwise("staged"))
    )
    return placed.select(cls.alias("cls"), *KEY, "input")


def _with_passed(tables: Tables, missing: DataFrame) -> DataFrame:
    """Add `passed`: false if an output is staged, and has no row of this input or a later one of its partition."""
    staged = [each.name for each in tables.pipeline.sinks if each.traits.staged]
    if not staged or not tables.pipeline.claim.records_progress:  # inferred progress says the same
        return missing.withColumn("passed", F.lit(True))
    visible = tables.outputs.where(F.col("topic").isin(staged)).select(*KEY)
    last = (
        visible.join(tables.expected_inputs.select("number", "partition", "offset"), "number")
        .groupBy(F.col("topic").alias("last_topic"), F.col("partition").alias("last_partition"))
        .agg(F.max("offset").alias("last_offset"))
    )
    found = missing.join(F.broadcast(last), F.expr("topic = last_topic AND input.partition = last_partition"), "left")
    return found.withColumn("passed", ~F.col("topic").isin(staged) | F.expr("input.offset <= last_offset"))


def _present(tables: Tables, missing: DataFrame, there: DataFrame) -> DataFrame:
    """Return the findings by presence: cls, the output's row, and the input that it belongs to.

    `surplus` is each copy's share of the copies that are too many.
    """
    of_missing = missing.select(
        "topic",
        F.col("input.partition").alias("source_partition"),
        F.col("input.offset").alias("source_offset"),
        F.lit(True).alias("of_missing"),
    ).distinct()
    claims = ["topic", "source_partition", "source_offset"]
    too_many = F.when(_within(_reprocessed(tables)), "reset-reprocess").otherwise("duplicate")
    cls = (
        F.when(F.expr("input IS NULL AND of_missing IS NULL"), F.when(F.expr("unread"), "unread").otherwise("phantom"))
        .when(F.expr("NOT intact AND unread AND input.offset IS NOT NULL"), "unread")
        .when(F.expr("NOT intact"), "corrupted")
        .when(F.expr("surplus > 0 AND copies > allowed"), too_many)
        .when(F.expr(f"unread AND (surplus > 0 OR NOT {_NAMES_IT})"), "unread")
        .when(F.expr(f"misplaced OR NOT {_NAMES_IT}"), "corrupted")
    )
    judged = there.join(of_missing, claims, "left").select(
        cls.alias("cls"), *_OF_OUTPUT, "input", F.expr("1 - try_divide(allowed, copies) AS surplus")
    )
    return judged.where("cls IS NOT NULL")  # speed: if inputs have two outputs on one topic, every output is a suspect


def _skipped(tables: Tables) -> list[tuple[int, int, int]]:
    """Return the inputs that a delete beyond the committed offset may have removed before they were read.

    Each is an input partition, the first offset, and the offset after the last. The range is empty if the latter is
    not the higher one. A consumer may have read beyond the committed offset before the delete, so the range begins
    after the last input in it that has an output: one that is missing before it was read, and is lost.
    """
    skipped = []
    for mark in tables.deletes:
        first = mark.position
        if first < mark.low_watermark:  # speed: no input is in an empty range
            there = F.col("source_offset").between(first, mark.low_watermark - 1)
            read = tables.outputs.where(there & (F.col("source_partition") == mark.partition))
            [last] = rows(read.agg(F.max("source_offset").alias("last")))
            first = first if last["last"] is None else last["last"] + 1
        skipped.append((mark.partition, first, mark.low_watermark))
    return skipped


def _reprocessed(tables: Tables) -> list[tuple[int, int, int]]:
    """Return the inputs that may have been read again after a delete, in partitions in which a consumer went back."""
    found: dict[int, int] = {}
    for each in tables.events.of(PositionReset):
        if each.found < each.expected and tables.reads_input(each):
            found[each.partition] = min(each.found, found.get(each.partition, each.found))
    return [
        (mark.partition, max(mark.low_watermark, found[mark.partition]), mark.position)
        for mark in tables.deletes
        if mark.partition in found
    ]


def _within(spans: list[tuple[int, int, int]]) -> Column:
    """Return whether a row's input is in one of these ranges."""
    terms = [
        F.expr(f"input.partition = {partition} AND input.offset >= {first} AND input.offset < {after}")
        for partition, first, after in spans
    ]
    return reduce(Column.__or__, terms, F.lit(False))


def _input(tables: Tables, row: Any) -> Sample:
    """Return the sample of a finding by absence, at the place of the input."""
    return {
        **tables.input_place(row["input"]["partition"], row["input"]["offset"]),
        "number": row["number"],
        "missing_from": tables.topic(row["topic"]),
    }


def _output(tables: Tables, row: Any) -> Sample:
    """Return the sample of a finding by presence, at the place of the output."""
    its = row["input"]
    return {
        **place(tables, row),
        "number": row["number"],
        "header": told(row, tables),
        "input": None if its is None else source(tables, its["partition"], its["offset"]),
    }


CHECK = Check(name="exactly-once", claim=CLAIM, run=_judge, needs=(LOG, IDENTITY))
