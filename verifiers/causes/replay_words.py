"""The words for what a replay of the model has shown of wrong rows (`Finding.ranges`)."""

from collections.abc import Sequence

from onceproof.harness.base.text import counted
from onceproof.harness.record.results import Finding, Happened, InputRange
from onceproof.verifiers.causes.run import Run, inputs

_SAYS: dict[Happened, str] = {
    "forgotten": "State was lost at a restart: the model gives {rows} if it forgets {inputs}.",
    "overwritten": "An older value overwrote a newer one: the model gives {rows} without the newest inputs of their "
    "keys, {inputs}.",
    "dropped": "Inputs were dropped: the model gives {rows} without {inputs}.",
    "unwritten": "Outputs were not written: {rows} lack {inputs}, which the later outputs of other keys include.",
    "repeated": "Inputs were applied twice: the model gives {rows} if it repeats {inputs}.",
}
_ALSO: dict[Happened, str] = {
    "forgotten": "forgets {inputs}",
    "overwritten": "leaves out the newest inputs of some keys, {inputs}",
    "dropped": "leaves out {inputs}",
    "unwritten": "leaves out the outputs of {inputs}",
    "repeated": "repeats {inputs}",
}
_AMBIGUOUS = " Other inputs would give these rows too."
_RANGES_SHOWN = 3


def _by_kind(finding: Finding) -> list[list[InputRange]]:
    """Return the ranges of each kind that a finding has, the kind with the most inputs first."""
    kinds = ([it for it in finding.ranges if it.happened == kind] for kind in _SAYS)
    return sorted(filter(None, kinds), key=lambda some: -sum(each.inputs for each in some))


def main_ranges(finding: Finding) -> list[InputRange]:
    """Return the ranges of the kind that has the most inputs."""
    return next(iter(_by_kind(finding)), [])


def says(run: Run, finding: Finding) -> str:
    """Return what the replay behind a finding's ranges has shown. It gives the rows only with all of them."""
    (main, *others), whole = _by_kind(finding), finding.reproduced == finding.count
    rows = "these rows" if whole else f"{finding.reproduced:,} of the {finding.count:,} rows"
    text = _SAYS[main[0].happened].format(rows=rows, inputs=_those(run, main))
    if also := [_ALSO[each[0].happened].format(inputs=_those(run, each)) for each in others]:
        text += f" That replay of the model also {' and '.join(also)}."
    return text + _AMBIGUOUS * any(it.ambiguous for it in finding.ranges)


def _those(run: Run, ranges: Sequence[InputRange]) -> str:
    return f"{inputs(sum(each.inputs for each in ranges))} ({_listed(run, ranges)})"


def _listed(run: Run, ranges: Sequence[InputRange]) -> str:
    """Return the first ranges of a finding in words."""
    shown = (
        f"{f'offsets {it.first} to' if it.first < it.last else 'offset'} {it.last} of "
        + run.partition(run.facts.input_index(it.topic, it.partition) or 0)
        for it in ranges[:_RANGES_SHOWN]
    )
    more = len(ranges) - _RANGES_SHOWN
    return ", ".join(shown) + (f" and {counted(more, 'further range')}" if more > 0 else "")
