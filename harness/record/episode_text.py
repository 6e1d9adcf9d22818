"""The first episode of a finding as lines of text: its steps, its faults, and its effects beside the expected ones."""

import re
import textwrap
from collections.abc import Iterator, Sequence
from itertools import zip_longest

from onceproof.harness.record.results import Finding

HEADS = ("output", "expected", "found")
_HEAD_LINE = re.compile(r"(output +)\| (expected +)\| found")
_INDENT = "  "
_STEPS_MAX = 12
_STEP_WIDTH = 100
_COLUMN_WIDTH = 50


def lines(finding: Finding) -> list[str]:
    """Return the lines; none for a finding that is not about episodes."""
    sample = next(iter(finding.samples), {})
    if not isinstance(episode := sample.get("episode"), dict):
        return []
    steps = episode["steps"]
    head = f"An example is {sample['where']}, a copy of these samples with other ids. " if steps else ""
    table = _columns([HEADS, *episode["effects"]])
    listed = _steps(steps, with_outcomes="request" in sample)
    return [head + episode["faults"], *(_INDENT + line for line in (*listed, *table))]


def is_indented(line: str) -> bool:
    """Return whether a line is a step or a part of the table, and so no sentence."""
    return line.startswith(_INDENT)


def split_table(indented: Sequence[str]) -> tuple[list[str], list[list[str]]]:
    """Return the lines before the table, and its rows. A campaign keeps only the lines.

    A cell that was wrapped has its line breaks. If the cells are not certain, all lines stay lines.
    """
    plain = [line.removeprefix(_INDENT) for line in indented]
    for index, line in enumerate(plain):
        if (head := _HEAD_LINE.fullmatch(line)) and (rows := _rows_below(head, plain[index + 1 :])):
            return plain[:index], rows
    return plain, []


def _rows_below(head: re.Match[str], body: Sequence[str]) -> list[list[str]]:
    """Cut the lines where their head has bars, since a cell may have bars too. Hiding a secret may have moved them."""
    first_bar = head.end(1)
    second_bar = head.end(2)
    may_wrap_names = first_bar > _COLUMN_WIDTH
    if may_wrap_names or not all(line.startswith("|", bar) for line in body for bar in (first_bar, second_bar)):
        return []
    rows: list[list[str]] = []
    for line in body:
        cells = [line[:first_bar].strip(), line[first_bar + 1 : second_bar].strip(), line[second_bar + 1 :].strip()]
        if cells[0] or not rows:
            rows.append(cells)
        else:
            rows[-1] = [f"{above}\n{cell}".strip() for above, cell in zip(rows[-1], cells, strict=True)]
    return rows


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
