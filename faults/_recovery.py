"""What the faults of an exploration share: they hit workers at their next chance, and end when all have recovered.

So many of them can follow each other in one run, each with `after`. `harness/context/recovery.py` says what a recovery
is.
"""

import time
from collections.abc import Callable, Iterable
from functools import partial, wraps
from typing import Annotated, Any, ClassVar

from onceproof.faults.requests._requests import wire
from onceproof.harness.base.waits import awaiting
from onceproof.harness.context import recovery
from onceproof.harness.context.fault import Events, FaultContext, FaultSpec, Key, PlannedFault, topology
from onceproof.harness.context.recovery import RecoveryWatch
from onceproof.harness.record.events import Assigned, Exited, FaultOutcome, Outcome

_MARGIN_S, _OPTIONAL_MARGIN_S = 15.0, 4.0
_MARGIN_OF_ALL_S = 60.0
_IN_FLIGHT_S = 5.0  # for commits of what was written before
_TAKEOVER_S = 10.0


class RecoverySpec(FaultSpec):
    """The keys of a fault that waits for the recovery of the workers.

    - `target`: the worker that the fault hits, `worker-0` (default) to `worker-3`.
    - `recover`: whether the fault ends only when all workers have committed again (the default). The deadline for
      that is the sum of their session time-out, their transaction time-out, two intervals between commits, and a margin
      of 15 s. With `optional`, the margin is 4 s instead. Workers that miss the deadline count as hung and are
      restarted. If `recover` is false, a fault that follows this one with `after` begins while they still recover.
    """

    awaits_recovery: ClassVar[bool] = True
    target: Annotated[str, Key(pattern=r"^worker-[0-3]$")] = "worker-0"
    recover: bool = True

    @property
    def worker(self) -> int:
        """The number of the target."""
        return int(self.target.removeprefix("worker-"))

    @property
    def hits_all(self) -> bool:
        """Whether it hits all workers alike, so that the history names none as its target."""
        return False

    @property
    def margin_s(self) -> float:
        """How much longer than their own time-outs the workers may take to recover."""
        return _OPTIONAL_MARGIN_S if self.optional else _MARGIN_S

    @property
    def says(self) -> str:
        """The fault in words."""
        return self.name


class OfAllInstances(RecoverySpec):
    """A fault that hits all instances of an application, which have 60 s in place of the margin of 15 s."""

    @property
    def hits_all(self) -> bool:
        """The writes of all instances are hit."""
        return True

    @property
    def margin_s(self) -> float:
        """All instances may have to start again, which takes a framework longer than a client."""
        return super().margin_s if self.optional else _MARGIN_OF_ALL_S


class Recovery(RecoveryWatch):
    """The course of such a fault. Calling it undoes the fault."""

    def __init__(self, context: FaultContext, fault: PlannedFault[RecoverySpec]) -> None:
        super().__init__(context, fault, margin_s=fault.spec.margin_s)
        self.spec, self.worker = fault.spec, fault.spec.worker
        self.says = fault.spec.says
        self.undos: list[Callable[[], object]] = []
        self.left_out = fault.spec.optional and recovery.is_too_late(context)
        before = None if fault.spec.after is None else context.plan.faults[fault.spec.after].spec
        if (before is None or before.recover or not before.awaits_recovery) and not fault.spec.hits_all:
            context.note_worker(fault.id, self.worker)

    def __call__(self) -> None:
        """Undo what is not undone yet, the last thing first."""
        while self.undos:
            self.undos.pop()()

    def until(self, is_over: Callable[[], object], within_s: float, every_s: float = 0.05) -> bool:
        """Follow the history until a condition holds, for `within_s` at most. Return whether it holds."""
        deadline = time.monotonic() + within_s
        while not (over := is_over()) and time.monotonic() < deadline:
            self.idle(every_s)
        return bool(over)

    def await_giving_up(self, most_s: float) -> None:
        """Wait until an instance ends, or each one goes on without what has failed. They may back off for as long.

        Only commits show the latter. The progress of an application without any is its client's, which fetches ahead.
        Errors in responses do not show it either, since a job may still be retrying what was acknowledged earlier.
        """
        began = time.monotonic()
        everyone = set(self.context.workers.incarnations.workers)
        claim = self.context.names.pipeline.claim
        has_commits = claim.transactional or claim.records_progress

        def given_up() -> bool:
            commits = (event for event in self.of(Outcome) if event.type == "ok" and event.at > began + _IN_FLIGHT_S)
            ended = any(event.source.startswith("worker-") for event in self.of(Exited))
            return ended or (has_commits and {event.worker for event in commits} == everyone)

        with awaiting("the application to stop retrying, while its writes fail on purpose", most_s, is_planned=True):
            self.until(given_up, most_s, every_s=0.1)
        self.backoff_s = time.monotonic() - began

    def remove_members(self, workers: Iterable[int]) -> bool:
        """Remove the members of these workers from their groups, and return whether there were any."""
        return recovery.remove_members(self.context, workers)

    def kill(self, *chosen: int) -> None:
        """Kill the target, or the chosen workers; they are started again when all else is undone."""
        workers = self.context.workers
        for worker in chosen or (self.worker,):
            workers.kill(worker)
            self.undos.insert(0, partial(workers.incarnations.release, worker))
        self.follow()

    def rule(self, name: str, workers: Iterable[int], **keys: Any) -> None:
        """Give the request proxy a rule for these workers, until the fault is undone. See `Wire.rule` for `keys`."""
        links = [link for each in workers for link in topology.worker_links(each, self.context.cluster.brokers)]
        wire(self.context).rule(name, links=links, **keys)
        self.undos.append(partial(wire(self.context).release, name))

    def stop_at(self, name: str, phase: str) -> None:
        """Let the target wait in the request proxy when it next reaches a phase, until the fault is undone."""
        wire(self.context).stop(name, lane=topology.lane_name(self.worker), phase=phase, transaction=1)
        self.undos.append(partial(wire(self.context).go, name))

    def suspend(self, worker: int) -> None:
        """Stop a worker with SIGSTOP, until the fault is undone."""
        self.context.workers.pause(worker)
        self.undos.append(partial(self.context.workers.resume, worker))

    def pause(self, worker: int) -> Assigned | None:
        """Stop a worker and remove it from its group. Return the event if another takes some of its partitions."""
        workers, stage = self.context.workers, self.context.names.pipeline.stage_of(worker)
        self.suspend(worker)
        had, since = self.partitions_of(worker), time.monotonic()
        if not (self.remove_members([worker]) and len(workers.incarnations.of_stage(stage)) > 1):
            return None

        def takes_over(event: Assigned) -> bool:
            return event.at > since and event.worker != worker and not had.isdisjoint(event.partitions)

        return self.wait(Assigned, takes_over, _TAKEOVER_S)

    def partitions_of(self, worker: int) -> set[int]:
        """Return the partitions that a worker was last told to have."""
        assigned = self.context.history.events().of(Assigned, source=f"worker-{worker}")
        return set(assigned[-1].partitions) if assigned else set()

    def rebalance(self) -> bool:
        """Remove another instance from the target's group, which joins again; return whether there was one."""
        stage = self.context.names.pipeline.stage_of(self.worker)
        others = [each for each in self.context.workers.incarnations.of_stage(stage) if each != self.worker]
        return self.remove_members(others[:1])

    def finish(self, missing: str | None) -> None:
        """Undo the fault, wait for the recovery, and record the outcome. `missing` is why the fault did not fire."""
        self()
        self.fired()
        hung = self.await_recovery() if self.spec.recover else ""
        self.record(self.says, missing=missing, hung=hung, recovered=self.spec.recover and not hung)


def then_recovers(strike: Callable[..., str | None]) -> Callable[..., None]:
    """Make a fault's `hold` of a method that strikes, and returns why the fault did not fire; None if it did.

    A fault that is left out does not strike. Any other is then undone, and the recovery is awaited and recorded.
    """

    @wraps(strike)
    def hold(kind: object, context: FaultContext, fault: PlannedFault[RecoverySpec], recovery: Recovery) -> None:
        if not recovery.left_out:
            recovery.finish(strike(kind, context, fault, recovery))

    return hold


def not_fired(fault: PlannedFault[RecoverySpec], events: Events) -> str | None:
    """Return why a fault did not fire; None if it did."""
    outcome = events.first(FaultOutcome, fault=fault.id)
    return "the run ended before the fault did" if outcome is None else outcome.missing
