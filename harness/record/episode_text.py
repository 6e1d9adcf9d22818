"""The first episode of a finding as lines of text: its steps, its faults, and its effects beside the expected ones."""

import textwrap
from collections.abc import Iterator, Sequence
from itertools import zip_longest

from onceproof.harness.record.results import Finding

_STEPS_MAX = 12
_STEP_WIDTH = 100
_COLUMN_WIDTH = 50


def lines(finding: Finding) -> list[str]:
    """Return the lines; none for a finding that is not about episodes."""
    sample = next(iter(finding.samples), {})
    if not isinstance(episode := sample.get("episode"), dict):
        return []
    steps = episode["steps"]
    head = f"{sample['where'].capitalize()}, with the ids of the samples. " if steps else ""
    table = _columns([["output", "expected", "found"], *episode["effects"]])
    listed = _steps(steps, with_outcomes="request" in sample)
    return [head + episode["faults"], *(f"  {line}" for line in (*listed, *table))]


def _steps(steps: Sequence[Sequence[str]], *, with_outcomes: bool) -> Iterator[str]:
    first_marked = next((index for index, step in enumerate(steps) if step[-1]), 0)
    first = max(0, min(first_marked - 2, len(steps) - _STEPS_MAX))
    for number, sample, place, remark in steps[first : first + _STEPS_MAX]:
        text = sample if len(sample) <= _STEP_WIDTH else f"{sample[: _STEP_WIDTH - 1]}…"
        if with_outcomes and place:
            text += f" ({place})"
        yield f"{number:>2}  {text}" + (f"  <- {remark}" if remark else "")
    if len(steps) > _STEPS_MAX:
        yield "    (the report has all steps)"


def _columns(rows: Sequence[Sequence[str]]) -> Iterator[str]:
    widths = [min(_COLUMN_WIDTH, max(map(len, column))) for column in zip(*rows, strict=True)]
    for row in rows:
        wrapped = (textwrap.wrap(cell, _COLUMN_WIDTH, break_on_hyphens=False) for cell in row)
        for cells in zip_longest(*wrapped, fillvalue=""):
            yield " | ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True)).rstrip()
