"""How `init` shows the operations of the samples."""

import textwrap
from collections.abc import Iterable, Iterator
from itertools import groupby

from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.episodes import words
from onceproof.harness.model.applications.dependencies import DATABASE
from onceproof.run.episodes.recording import SampleOperations

_WIDTH = 120
_SHOWN_MAX = 40
_UNBROKEN = "\N{NO-BREAK SPACE}"


def of_step(operations: SampleOperations, step: int, indent: str) -> list[str]:
    """Return the lines under a sample; none if no sample has operations."""
    if step >= len(operations.of_steps):
        return [f"{indent}operations: not recorded, since {operations.why_partial}"] if operations.of_steps else []
    labels = [_labels(recorded) for recorded in operations.of_steps]
    if labels[step] and (first := labels.index(labels[step])) < step:
        return [f"{indent}operations: as for sample {first + 1}"]
    return _wrapped("operations:", labels[step] or ["none"], indent)


def notes(operations: SampleOperations) -> Iterator[str]:
    """Yield what is to be said after the last sample."""
    every = [recorded for of_one_step in (*operations.of_steps, operations.idle) for recorded in of_one_step]
    if operations.idle:
        yield from _wrapped("While idle, it repeats:", list(dict.fromkeys(map(_label, operations.idle))), "")
    if any(recorded.operation.is_write for recorded in every):
        yield "An operation with * can have a lasting effect."
    if operations.lacks_commits:
        yield "It does not commit each offset at once, so these commits are not listed."
    if coarse := sorted({recorded.server for recorded in every if recorded.operation.is_coarse}):
        yield f"The labels for {words.listed(coarse)} are coarser, since its protocol is encrypted or unknown."


def _label(recorded: Recorded) -> str:
    server = "" if recorded.server in ("", DATABASE) else f"{recorded.server}: "
    return f"{server}{recorded.operation.label}{'*' if recorded.operation.is_write else ''}"


def _labels(recorded: Iterable[Recorded]) -> list[str]:
    runs = ((label, len(list(alike))) for label, alike in groupby(map(_label, recorded)))
    return [label if count == 1 else f"{label} ({count:,} times)" for label, count in runs]


def _wrapped(heading: str, labels: list[str], indent: str) -> list[str]:
    shown = labels[:_SHOWN_MAX]
    if len(labels) > _SHOWN_MAX:
        shown.append(f"and {len(labels) - _SHOWN_MAX:,} more")
    text = f"{heading} {', '.join(label.replace(' ', _UNBROKEN) for label in shown)}"
    lines = textwrap.wrap(text, _WIDTH, initial_indent=indent, subsequent_indent=f"{indent}  ", break_on_hyphens=False)
    return [line.replace(_UNBROKEN, " ") for line in lines]
