"""Whether a correct program could still make up for missing effects, so that a run must wait for them.

orders has the row, invoices lacks it        a job can find such orders each minute
both lack it                                 nothing is left from which to make it
orders has the row, a topic lacks its event  that row looks like any other, unless a waiver hides the difference
"""

from collections.abc import Set

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises


def are_possible(found: Outcome, promises: Promises, *, tables: Set[str], others: Set[str]) -> bool:
    """Return whether the program may know what is missing. Episodes reach these `tables`, and `others` besides."""
    if promises.hides_work or not all(_is_about(waiver, others) for waiver in promises.waivers):
        return True
    of_totals = {total.output for total in found.shared}
    of_episodes = grouped((copy.episode, difference.output) for copy, difference in found.damages)
    damaged = [of_totals.union(outputs) for outputs in of_episodes.values()] or [of_totals]
    return any(tables & outputs and tables - outputs for outputs in damaged)


def _is_about(waiver: str, outputs: Set[str]) -> bool:
    return any(waiver.startswith((f"{output}.", f"{output} ")) for output in outputs)
