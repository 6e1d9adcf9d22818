"""The times at which the destination of an application failed or was held, from the history."""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from onceproof.harness.cluster.network.topology import DATABASE
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans import traits
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record.events import FaultBegins, FaultHealed, FaultTarget, OutputsDisturbed
from onceproof.harness.record.history import Events

_NOTED_S = 0.2
_SAYS = {
    "refused": "{} refused writes",
    "outage": "{} was unavailable",
    "answer-lost": "the connection to {} broke after a write",
    "throttled": "{} answered 429",
    "slow": "{} answered late",
    "items-refused": "{} refused some items inside a response with the status 200",
    "killed": "the database of {} was down",
    "paused": "{} did not respond",
    "held": "the writes to {} were held back",
}


@dataclass(frozen=True, kw_only=True)
class Failure:
    """What a fault did to an output, as `fail-output` names it, or `held`. `reached` is when a write first met it."""

    output: str
    mode: str
    since: float
    until: float
    reached: float

    @property
    def says(self) -> str:
        """The failure in words."""
        return _SAYS[self.mode].format(self.output)

    def met_before(self, at: float) -> bool:
        """Return whether a write can have met it before a time; `reached` is noted a moment after that."""
        return max(self.since, self.reached - _NOTED_S) < at


def failures(plan: Plan, events: Events, pipeline: Pipeline) -> Iterator[Failure]:
    """Yield the failure of each output in each fault."""
    for each in events.of(OutputsDisturbed):
        reached = math.inf if each.reached is None else each.reached
        for name in each.outputs:
            yield Failure(output=name, mode=each.mode, since=each.since, until=each.at, reached=reached)
    planned = {each.id: each.traits for each in plan.faults}
    for target in events.of(FaultTarget):
        begins, healed = events.first(FaultBegins, fault=target.fault), events.first(FaultHealed, fault=target.fault)
        if begins is None or healed is None:
            continue
        does, ends = planned.get(target.fault, traits.NONE), {each.rpartition("->")[2] for each in target.links or ()}
        of_database = target.role == DATABASE or ends == {DATABASE}
        names = [target.role] if does.refuses_writes else pipeline.kept_by(DATABASE) if of_database else ()
        mode = "refused" if does.refuses_writes else "killed" if does.kills else "outage"
        for name in names:
            yield Failure(output=name, mode=mode, since=begins.at, until=healed.at, reached=begins.at)
