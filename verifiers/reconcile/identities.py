"""Decide which inputs and outputs belong together: those with the same `identity`.

That is the id. If several inputs have one id, their contents tell them apart: those that a selector names, or else the
values, if the pipeline is seen to copy them. A record without an id is known by its key and value, as a dead letter is.
"""

from dataclasses import dataclass

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.reconcile import places
from onceproof.verifiers.reconcile.evidence import STABLE, Evidence
from onceproof.verifiers.reconcile.snapshot import ABORTED, NO_CONTENT, UNSTABLE, Comparison
from onceproof.verifiers.spark.frames import rows

OF_ID = "coalesce(id, '\\u0000' || digest)"
_WITH_CONTENT = f"{OF_ID} || '\\u0000' || digest"
_REUSED = 100  # if one in so many ids has several inputs, an id does not identify an input
_COPIED = 0.9  # the share of outputs that have the value of an input, in a pipeline that copies


@dataclass(frozen=True, kw_only=True)
class Ids:
    """How a comparison's ids are used.

    `repeated` ids have several inputs, and `vague` ones among them have different contents. With `reused`, inputs that
    are gone may have had the ids of others. `told_apart` says that contents are compared, and `contents` that an input
    has one. If nobody has said what is right, and no id that repeats has two outputs, they may be `deduplicated`.
    A reused id has `moved` if it is in several partitions. `return_ms` is the longest time between inputs with one id.
    """

    repeated: int
    vague: int
    reused: bool
    told_apart: bool
    contents: bool
    deduplicated: bool
    moved_inputs: bool
    moved_outputs: bool
    return_ms: int


UNIQUE = Ids(
    repeated=0,
    vague=0,
    reused=False,
    told_apart=False,
    contents=True,
    deduplicated=False,
    moved_inputs=False,
    moved_outputs=False,
    return_ms=0,
)
"""What `examine` finds if no id repeats, no content is named, and nothing is compacted."""


def examine(evidence: Evidence, comparison: Comparison, records: DataFrame) -> Ids:
    """Return how the ids of these records are used."""
    by_content = records.where(f"id IS NOT NULL AND {STABLE}").groupBy("id", "digest")
    extremes = {
        f"{name}_{which}": f"{which}({sql})"
        for name, sql in (
            ("input", "IF(input, log, NULL)"),
            ("output", "IF(input, NULL, log)"),
            ("ms", "IF(input, timestamp_ms, NULL)"),
        )
        for which in ("min", "max")
    }
    counts = "count_if(input) AS inputs", "count_if(NOT input) AS outputs"
    by_id = by_content.agg(*map(F.expr, (*counts, *(f"{sql} AS {name}" for name, sql in extremes.items())))).groupBy(
        "id"
    )
    ids = by_id.agg(
        F.expr("sum(inputs) AS inputs"),
        F.expr("sum(outputs) AS outputs"),
        F.expr("least(sum(inputs), sum(outputs)) AS pairs"),
        F.expr("sum(least(inputs, outputs)) AS equal"),
        F.expr("count_if(inputs > 0) AS digests"),
        F.expr(f"bool_or(inputs > 0 AND digest != {NO_CONTENT}) AS content"),
        *(F.expr(f"max({name}_max) - min({name}_min) AS {name}_span") for name in ("input", "output", "ms")),
    )
    sums = (f"coalesce(sum(IF(inputs > {n}, {name}, 0)), 0)" for n in (0, 1) for name in ("1", "pairs", "equal"))
    others = "count_if(digests > 1)", "count_if(content) > 0 OR count_if(inputs > 0) = 0"
    spans = (f"coalesce(max({name}_span), 0)" for name in ("input", "output", "ms"))
    [found] = rows(ids.selectExpr(*sums, *others, "max(IF(inputs > 1, outputs, NULL))", *spans))
    count, pairs, equal, repeated, repeated_pairs, repeated_equal, vague, contents, most_outputs, *spread = found
    cleaned = [each.log for each in evidence.logs(comparison, inputs=True) if each.cleaned_below]
    reused = repeated * _REUSED > count or any(
        places.endpoint(log) in evidence.snapshot.inputs.keyed for log in cleaned
    )
    pairs, equal = (pairs, equal) if reused else (repeated_pairs, repeated_equal)
    told_apart = comparison.by_content or (comparison.shape == "each" and equal >= _COPIED * pairs > 0)
    vague = vague if comparison.shape == "each" and not told_apart else 0
    compacted = any(each.cleaned_below for each in evidence.logs(comparison, inputs=False))
    once = most_outputs == comparison.most == 1 and not (comparison.shape_given or comparison.by_content or compacted)
    return Ids(
        repeated=repeated,
        vague=vague,
        reused=reused,
        told_apart=told_apart,
        contents=contents,
        deduplicated=once,
        moved_inputs=reused and spread[0] > 0,
        moved_outputs=reused and spread[1] > 0,
        return_ms=spread[2],
    )


def with_identity(evidence: Evidence, comparison: Comparison, records: DataFrame, ids: Ids) -> DataFrame:
    """Add `identity`, and `other_ms`: the latest timestamp of an output with this id whose content no input has.

    `shares` says that ids may be deduplicated, and that this one has an output.
    """
    of_id, of_content = f"OVER (PARTITION BY {OF_ID})", f"OVER (PARTITION BY {OF_ID}, digest)"
    shares = f"id IS NOT NULL AND bool_or(NOT input) {of_id}" if ids.deduplicated else "false"
    records = records.selectExpr("*", f"{shares} AS shares")
    if comparison.shape == "last-per-key" or not ids.told_apart or comparison.by_content:
        identity = _WITH_CONTENT if comparison.by_content and comparison.shape != "last-per-key" else OF_ID
        return records.selectExpr("*", "bigint(NULL) AS other_ms", f"{identity} AS identity")
    counted = records.selectExpr(
        "*",
        f"count_if(input AND status != {ABORTED}) {of_id} > 1 OR {ids.reused} AS repeats",
        f"bool_or(input) {of_content} AS in_inputs",
        f"bool_or(NOT input AND status != {UNSTABLE}) {of_content} AS in_outputs",
    )
    # An output that was changed may be of any input that has none. If inputs are gone, it may be of one of those.
    gone = any(each.thinned for each in evidence.logs(comparison, inputs=True))
    return counted.selectExpr(
        *records.columns,
        f"max(IF(repeats AND NOT in_inputs AND {gone}, coalesce(timestamp_ms, 1L << 62), NULL)) {of_id} AS other_ms",
        f"IF(repeats AND ({gone} OR in_inputs AND in_outputs), {_WITH_CONTENT}, {OF_ID}) AS identity",
    )
