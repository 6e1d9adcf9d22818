"""Send the samples that nothing orders in both orders, to see whether these end alike.

It is the last part of the experiment, since a program may never get past a sample that comes too early.
"""

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from operator import ne

from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.pair_ends import Swap
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.applications.effects import Pair
from onceproof.harness.record.events import PairedEpisodeEnded
from onceproof.run.episodes.rig import Look, Rig
from onceproof.run.sweep import pairs
from onceproof.suite.drafting.experiment.conduct import Load
from onceproof.workloads.episodes.placement import Route

_BUDGET_S = 15.0  # after which no further pair begins
_QUIET_S = 0.2
_STEP_S = 3.0  # a program may hold a sample until its predecessor has come
_STUCK_S = 20.0


@dataclass(frozen=True, kw_only=True)
class Swaps:
    """The `paired` episodes of a `load`. The program may have `stopped_at` a pair, and some may be `untried`."""

    load: Load
    paired: Sequence[PairedEpisodeEnded]
    stopped_at: Pair | None = None
    untried: Sequence[Pair] = ()

    def differing(self, promises: Promises) -> Sequence[Swap]:
        """Return the pairs whose orders have ended differently."""
        return self.load.judge(promises, paired=self.paired)[1].swaps if self.paired else ()


def unordered_pairs(load: Load, order: StepOrder) -> list[Pair]:
    """Return the pairs to try. A caller keeps its own requests in order."""
    steps = load.renaming.steps
    return [pair for pair in pairs.to_swap(load.renaming, order, {}) if not all(steps[step].call for step in pair)]


def send(rig: Rig, load: Load, order: StepOrder, settle_s: float) -> Swaps:
    """Send one such pair after the other, until the time is up or the program has stopped. Raises HarnessError."""
    deadline = time.monotonic() + _BUDGET_S
    numbers = count(max(copy.episode for copy in rig.copies) + 2)  # the copy that was recorded may not have ended
    waiting = unordered_pairs(load, order)
    paired: list[PairedEpisodeEnded] = []
    last = load.last
    stopped_at = None
    while waiting and time.monotonic() < deadline and not stopped_at:
        pair = waiting.pop(0)
        before, after = order.around(pair, is_whole=False)
        routes = {next(numbers): Route([*before, *steps, *after]) for steps in (pair, pair[::-1])}
        try:
            last = _send_both(rig, load, routes, settle_s)
        except (WorkloadError, DeadlineError):
            stopped_at = pair
            continue
        keys = {"pair": list(pair), "fault": "", "how": "serial"}
        paired += (rig.paired_episode(load.renaming, number, route.order, **keys) for number, route in routes.items())
    if not stopped_at:
        last = rig.settle(settle_s)
    copies = [Copy(episode=event.episode, length=len(event.order), mode="paired") for event in paired]
    return Swaps(load=replace(load, copies=copies, last=last), paired=paired, stopped_at=stopped_at, untried=waiting)


def _send_both(rig: Rig, load: Load, routes: Mapping[int, Route], settle_s: float) -> Look:
    """Send two episodes side by side, with one step at a time. Raises WorkloadError and DeadlineError."""
    copies = [Copy(episode=number, length=len(route.order), mode="paired") for number, route in routes.items()]
    send_within = rig.begin(load.renaming, copies, routes)
    look = rig.settle(0, at_most_s=0)
    for steps in range(1, copies[0].length + 1):
        send_within(dict.fromkeys(routes, steps))
        look = rig.settle(_QUIET_S, is_complete=partial(ne, look), patience_s=settle_s, at_most_s=_STEP_S + settle_s)
    return rig.settle(0, needs_commits=True, deadline_s=_STUCK_S)
