"""What a finding says about the requests of an episode, and about the program in which its damage began."""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Any

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.model.pipelines.pipeline import Pipeline


def outcome_of(copy: Copy, step: int) -> str:
    """Return what a caller knows of a step."""
    if step < copy.length - 1 or not copy.ending:
        return "acknowledged"
    if copy.ending == "rejected":
        return f"rejected with {copy.status}" if copy.status else "not delivered"
    return f"answered with {copy.status}" if copy.status else "no response"


def facts(
    standard: Standard, tables: Collection[str], copy: Copy, difference: Difference, differing: Collection[str]
) -> dict[str, Any]:
    """Return what the causes need to know of the request that a difference belongs to.

    `stored` has the tables that hold its effects as they should, and `outbox` one of them that has its record too.
    """
    step = next(iter(difference.steps), copy.length - 1)
    rows = [effect for effect in (*standard.added_by(step), *standard.removed_by(step)) if effect.output in tables]
    rows = [row for row in rows if row.output not in (LINKS, *standard.responses, *standard.reads, *differing)]
    holding = (row.output for row in rows if any(_holds(row, record) for record in difference.missing))
    return {
        "step": step + 1,
        "outcome": outcome_of(copy, step),
        "retried": copy.retried,
        "is_topic": difference.output not in tables,
        "stored": sorted({row.output for row in rows}),
        "outbox": next(holding, next(iter(standard.emptied), "")),
    }


def is_handed_on(pipeline: Pipeline, arrived: Collection[str], output: str) -> bool:
    """Return whether a request's records have reached a consumer that may be the one to write this output.

    `arrived` has the outputs in which the request has left all that it should.
    """
    consumers = [stage for stage in pipeline.stages if not stage.serves and set(stage.reads).intersection(arrived)]
    writers = [stage for stage in pipeline.stages if output in stage.writes]
    return any(stage in consumers for stage in writers) if writers else bool(consumers)


def _holds(row: Effect, record: Effect) -> bool:
    """Return whether one column of a row has the whole value of a record."""
    value = {path.removeprefix("value"): text for path, text in record.cells.items() if path.startswith("value")}
    columns = {path.partition(".")[0] for path in row.cells}
    return len(value) > 1 and any(
        all(row.cells.get(column + path) == value[path] for path in value) for column in columns
    )


def has_left_nothing(standard: Standard, copy: Copy, step: int, differences: Sequence[Difference]) -> bool:
    """Return whether an episode lacks all that a step leaves, also in the outputs that are waived."""
    missing = Counter(effect for difference in differences for effect in difference.missing)
    written = Counter(standard.stored(standard.added_by(step))) & Counter(standard.beginnings[copy.length])
    return bool(written) and written <= missing


def first_program(pipeline: Pipeline, differences: Sequence[Difference], *, has_left_nothing: bool = False) -> str:
    """Return the only program that has written something else, although all that it reads is as in the standard.

    On a loop, each program may read something that differs. If nothing was written, it began where the request came in.
    """
    differing = {difference.output for difference in differences}
    affected = [stage for stage in pipeline.stages if differing.intersection(stage.writes)]
    first = [stage for stage in affected if differing.isdisjoint(stage.reads)]
    first = first or [stage for stage in affected if has_left_nothing and stage.serves] or affected
    return first[0].name if len(first) == 1 and len(pipeline.stages) > 1 else ""
