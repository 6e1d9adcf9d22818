"""Cause a series of rebalances: workers leave their group one after the other and join it again.

    [[faults]]
    name = "rebalances"
    at_s = 3
    lasts_s = 8
    every_s = 1.5                    # default: time between two workers that leave

Each worker in turn finishes its current transaction and exits, which makes it leave the group. It is then restarted and
joins the group again. The number of workers that leave is `lasts_s` divided by `every_s`, but at least three. A static
member (`static_member` in `[workload]`, KIP-345) keeps its partitions while it is away. A static member is killed
instead of stopped, because closing its consumer cleanly would give up its membership.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import plan
from onceproof.harness.context.fault import (
    Case,
    Chance,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import Assigned, Exited, Started, WorkerSentAway

_LEAVES_MIN = 3
_ASSIGNED_S, _STOPPED_S = 20.0, 60.0


class RebalancesSpec(FaultSpec):
    """The keys of `rebalances`.

    - `every_s`: the time in seconds from one worker leaving to the next.
    - `lasts_s`: the time in seconds during which workers leave. At least three leave, however short this time is.
    """

    every_s: Annotated[float, Key(ge=0.5, le=60)] = 1.5


class Rebalances:
    """Workers leave their group and join it again."""

    name: ClassVar = "rebalances"
    about: ClassVar = "Makes workers leave their group and join it again, one after the other."
    params: ClassVar = RebalancesSpec

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a series, if a group assigns the partitions."""
        skipped = "no group assigns partitions to it" * (not observed.assigned)
        does = "The instances left their group and joined it again, one after the other."
        yield plan("rebalances", 190, {"at_s": 3, "lasts_s": 6}, skipped=skipped, quick={"lasts_s": 4.5}, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[RebalancesSpec]) -> Undo:
        """Let the workers leave, one every `every_s`; returns after the last one."""
        spec, work = fault.spec, context.plan.scenario.workload
        readers = [worker for worker in range(work.workers) if context.names.pipeline.stage_of(worker).reads]
        for turn in range(max(_LEAVES_MIN, int(spec.lasts_s / spec.every_s))):
            worker = readers[turn % len(readers)] if readers else turn % work.workers
            if context.plan.scenario.app is not None:
                _await_successor(context, worker)
                _await_assigned(context, worker)
            context.note(
                WorkerSentAway(
                    fault=fault.id,
                    role=f"worker-{worker}",
                    incarnation=context.workers.incarnations.number(worker),
                )
            )
            if work.static_member:
                context.workers.kill(worker)
                context.workers.incarnations.release(worker)
            else:
                context.workers.incarnations.leave(worker)
            context.aborted.wait(spec.every_s)
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[RebalancesSpec], _undo: Undo) -> None:
        """Return at once, since `inject` returns only after the last worker has left."""

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that let workers leave for 4 to 7 seconds, after which no fault of the period hits a worker.

        None if one does already, if no group assigns the partitions, and for a chain, whose second service reports no
        assignments.
        """
        if chance.hit_workers or not chance.grouped or len(chance.workload.stages) > 1:
            return None
        chance.workers.clear()
        return {"lasts_s": chance.seconds(4, 7)}

    def missing(self, fault: PlannedFault[RebalancesSpec], events: Events) -> str | None:
        """Return a message unless at least three members of the group were asked to leave and all of them ended."""
        away = {(each.role, each.incarnation) for each in events.of(WorkerSentAway, fault=fault.id)}
        members = {each.process for each in events.of(Assigned)}
        ended = {each.process for each in events.of(Exited)}
        if len(away & members) < _LEAVES_MIN or away - ended:
            return f"{len(away & members)} members were asked to leave; still running: {sorted(away - ended)}"
        return None


def _await_successor(context: FaultContext, worker: int) -> None:
    """Wait until an instance that was sent away has been started again. An application may take long to stop."""
    source = f"worker-{worker}"
    away = max((each.incarnation for each in context.history.events().of(WorkerSentAway, role=source)), default=0)
    with suppress(DeadlineError):  # `missing` then says that it still runs
        context.wait("a restart", Started, lambda each: each.process == (source, away + 1), deadline_s=_STOPPED_S)


def _await_assigned(context: FaultContext, worker: int) -> None:
    """Wait until an instance of an application has partitions, for 20 seconds more than its session at most.

    It may have to wait until the session of its last incarnation has ended, if that did not leave its group.
    """
    incarnation = f"worker-{worker}", context.workers.incarnations.number(worker)
    with suppress(DeadlineError):
        deadline_s = _ASSIGNED_S + context.workers.session_timeout_s
        context.wait("an assignment", Assigned, lambda each: each.process == incarnation, deadline_s=deadline_s)


FAULT = Rebalances()
