"""Interrupt an instance of an application at a phase of its next transaction, or while it processes a fetched batch.

    [[faults]]
    name = "interrupt"
    at_s = 2
    target = "worker-0"              # default
    action = "SIGKILL"               # or "SIGTERM", "pause", "rebalance"
    phase = "offsets-sent"           # as for `when`; or "fetched": a Fetch has just been answered with records

`SIGKILL` and `SIGTERM` end the instance, which is restarted at once. `pause` stops it with SIGSTOP and removes it from
its group, until another instance has taken over its partitions and has had time to commit. `rebalance` removes another
instance from the group, and that instance then joins again. At a phase of a transaction, onceproof holds back the
request or response that marks the phase (such as EndTxn) while it acts. Afterwards onceproof delivers what it held,
unless the instance has gone. At `fetched`, nothing is held back.
"""

from collections.abc import Callable, Iterator
from typing import ClassVar, Literal

from onceproof.faults._cases import cell, is_rebalanced
from onceproof.faults._recovery import Recovery, RecoverySpec, not_fired, then_recovers
from onceproof.harness.context.fault import (
    SEEN_PHASES,
    Case,
    Events,
    FaultContext,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
)
from onceproof.harness.record.events import Assigned, AtPhase, Event, Exited, Outcome, RequestAnswered

_HANDLED_S = 0.3  # for the instance to notice a signal
_MEANWHILE_S = 1.0  # for a successor to commit, or for the members to learn of a rebalance
_EXIT_MARGIN_S = 10.0

ACTIONS = ("SIGKILL", "SIGTERM", "pause", "rebalance")
_SHOWN_BY = {"fetched": "Fetch", "produced": "Produce", "offsets-sent": "TxnOffsetCommit"}


class InterruptSpec(RecoverySpec):
    """The keys of `interrupt`, in addition to those of `RecoverySpec`.

    - `action`: what happens to the instance, as described above.
    - `phase`: the phase at which the instance is interrupted. `fetched` is just after it has fetched records, and the
      others are phases of a transaction.
    """

    action: Literal["SIGKILL", "SIGTERM", "pause", "rebalance"]
    phase: Literal["fetched", "begun", "produced", "offsets-sent", "before-commit", "after-commit"]

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"{self.action} at {self.phase}"

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if not app:
            return "name: interrupt: allowed only with [app]; for a built-in pipeline, use kill-worker, zombie"
        if self.phase != "fetched" and not pipeline.of_worker(self.worker).claim.transactional:
            return f"phase: {self.phase}: this phase needs an application that uses transactions; allowed: fetched"
        return ""


class Interrupt:
    """An instance is ended, paused or rebalanced at a phase."""

    name: ClassVar = "interrupt"
    about: ClassVar = (
        "Kills, terminates, pauses or rebalances an instance when it reaches a given phase, and waits for it to "
        "recover."
    )
    params: ClassVar = InterruptSpec
    needs: ClassVar = frozenset({"links"})

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield each action at each phase that the requests of an exploration have shown."""
        for worker, sent in observed.sent.items():
            transactional = observed.pipeline.of_worker(worker).claim.transactional
            actions = ACTIONS if is_rebalanced(scenario, observed, worker) else ACTIONS[:-1]
            for phase in ("fetched", *(SEEN_PHASES if transactional else ())):
                if _SHOWN_BY.get(phase, "EndTxn") in sent:
                    yield from (cell(phase, each, {"action": each, "phase": phase}, worker) for each in actions)
            if worker in observed.share_members:
                yield from (
                    cell("acquired", each, {"action": each, "phase": "fetched"}, worker) for each in ACTIONS[:2]
                )

    def inject(self, context: FaultContext, fault: PlannedFault[InterruptSpec]) -> Recovery:
        """Let the request proxy tell when the phase is reached."""
        recovery, spec = Recovery(context, fault), fault.spec
        if recovery.left_out:
            return recovery
        if spec.phase == "fetched":
            shares = context.names.pipeline.stage_of(spec.worker).share
            recovery.rule(fault.id, [spec.worker], action="watch", api="ShareFetch" if shares else "Fetch")
        else:
            recovery.stop_at(_stop(fault.id), spec.phase)
        return recovery

    @then_recovers
    def hold(self, _context: FaultContext, fault: PlannedFault[InterruptSpec], recovery: Recovery) -> str | None:
        """Act at the phase, and wait for the recovery."""
        names, spec = (fault.id, _stop(fault.id)), fault.spec
        reached: Event | None = recovery.wait(
            (AtPhase, RequestAnswered), lambda each: getattr(each, "fault", "") in names, recovery.patience_s
        )
        if reached is None:
            return f"{spec.target} did not reach {spec.phase} within {recovery.patience_s:.0f} s"
        recovery.fired()
        acts: dict[str, Callable[[Recovery], str | None]] = {
            "SIGKILL": Recovery.kill,
            "SIGTERM": _terminate,
            "pause": _pause,
            "rebalance": _rebalance,
        }
        return acts[spec.action](recovery)

    def missing(self, fault: PlannedFault[InterruptSpec], events: Events) -> str | None:
        """Return a message unless the instance was interrupted."""
        return not_fired(fault, events)


def _stop(fault: str) -> str:
    return f"{fault}/phase"


def _terminate(recovery: Recovery) -> str | None:
    context = recovery.context
    process = recovery.spec.target, context.workers.incarnations.number(recovery.worker)
    context.workers.incarnations.leave(recovery.worker)
    recovery.idle(_HANDLED_S)
    recovery()
    assert context.plan.scenario.app is not None  # `unfit`
    ended = recovery.wait(
        Exited, lambda each: each.process == process, context.plan.scenario.app.stop_s + _EXIT_MARGIN_S
    )
    return None if ended else f"{recovery.spec.target} did not end"


def _pause(recovery: Recovery) -> str | None:
    worker = recovery.worker
    had, taken = recovery.partitions_of(worker), recovery.pause(worker)

    def succeeds(event: Outcome) -> bool:
        later = taken is not None and event.at > taken.at and event.worker != worker
        return later and event.type == "ok" and not had.isdisjoint(map(int, event.sources))

    recovery.wait(Outcome, succeeds, _MEANWHILE_S)
    return None


def _rebalance(recovery: Recovery) -> str | None:
    if not recovery.rebalance():
        return f"the group of {recovery.spec.target} has no other instance as a member"
    recovery.wait(Assigned, lambda each: each.worker == recovery.worker, _MEANWHILE_S)
    return None


FAULT = Interrupt()
