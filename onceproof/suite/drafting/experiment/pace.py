"""Measure how many inputs a second a program can take, so that no load outruns it."""

from typing import NamedTuple

USUAL_PER_S = 250
_CALLS_PER_S_MAX = 40
_BACKLOG_MIN_S = 2.0
_PROMPT_S = 0.5  # a program that needs less for a little work has no timer, so half as much backlog counts


class Work(NamedTuple):
    """So many `inputs` took `sending_s` to send, and their last effect came `draining_s` after that."""

    inputs: int
    sending_s: float
    draining_s: float


def records_per_s(small: Work, large: Work) -> int:
    """Return the rate for a load: half of what the program did, if it fell behind.

    What the `small` amount of work took as well is a delay, as of a periodic flush, and no backlog.
    """
    backlog_s = large.draining_s - small.draining_s
    least_s = _BACKLOG_MIN_S / 2 if small.draining_s < _PROMPT_S else _BACKLOG_MIN_S
    if backlog_s < least_s or large.inputs <= small.inputs:
        return USUAL_PER_S
    done_per_s = (large.inputs - small.inputs) / (large.sending_s + backlog_s)
    return max(1, min(USUAL_PER_S, round(done_per_s / 2)))


def calls_per_s(most: int, load: Work) -> int:
    """Return the rate for a load of calls. A run sends fewer while the program answers slowly."""
    return max(1, min(most, _CALLS_PER_S_MAX, round(load.inputs / load.sending_s)))
