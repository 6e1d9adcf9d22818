"""Pause a worker with SIGSTOP, as a long garbage collection or a suspended machine would, and then resume it.

    [[faults]]
    name = "pause-worker"
    target = "worker-0"              # or "worker-random"
    at_s = 5
    lasts_s = 10
    past_session = false             # default; true: an application stays paused until its group has given it up

This fault works without transactions or a consumer group, and does not check that the worker is fenced. To test
fencing, use `zombie`.
"""

from collections.abc import Iterator
from typing import Annotated, ClassVar

from onceproof.faults._cases import for_services, past_session, plan
from onceproof.faults.workers._takeover import await_takeover
from onceproof.harness.context.fault import (
    Case,
    Events,
    FaultContext,
    FaultSpec,
    Ingredient,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import Exited, FaultHealed, FaultTarget

_TAKEOVER_DEADLINE_S = 60.0


class PauseWorkerSpec(FaultSpec):
    """The keys of `pause-worker`.

    - `target`: the worker to pause: `worker-0` to `worker-3`, or `worker-random`.
    - `past_session`: whether an application's instance stays paused until its group has removed it and another instance
      has taken over its work. `lasts_s` counts from that moment.
    - `skip_session`: with `past_session`, whether the instance is removed from its group at once, without waiting for
      its session to expire.
    """

    target: Annotated[str, Key(pattern=r"^worker-([0-3]|random)$")]
    past_session: bool = False
    skip_session: bool = False


class PauseWorker:
    """A worker is paused and resumed."""

    name: ClassVar = "pause-worker"
    about: ClassVar = "Pauses a worker with SIGSTOP for lasts_s, or until its session has expired, and then resumes it."
    params: ClassVar = PauseWorkerSpec
    ingredients: ClassVar = (Ingredient(slot="workers", order=2, provokes=("joins",)),)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a pause at a time, for what `zombie` cannot pause: it has no transactions, or no group."""
        keys = {"target": "worker-0", "at_s": 5, "lasts_s": 10, "past_session": True}
        quick = {"lasts_s": 1.0, **past_session(scenario)}
        assigns = scenario.app is not None and scenario.app.assignment != "group"
        does = "An instance was paused until it had lost its place in its group, and then went on."
        paused = plan("pause-worker", 102, keys, quick=quick, waits_s=observed.session_s, does=does)
        return for_services(paused, observed, lambda part: assigns or not part.claim.transactional)

    def inject(self, context: FaultContext, fault: PlannedFault[PauseWorkerSpec]) -> Undo:
        """Stop the worker; the returned function resumes it."""
        worker = int(fault.spec.target.removeprefix("worker-"))
        context.note_worker(fault.id, worker)
        context.workers.pause(worker)
        return lambda: context.workers.resume(worker)

    def hold(self, context: FaultContext, fault: PlannedFault[PauseWorkerSpec], _undo: Undo) -> None:
        """Keep it paused. Raises DeadlineError when no other instance takes over in time."""
        worker = int(fault.spec.target.removeprefix("worker-"))
        tracker = context.workers.tracker
        is_member = tracker is None or bool(tracker.members.get(worker))  # the session may be that of another stage
        if fault.spec.past_session and context.workers.session_timeout_s and is_member:
            await_takeover(context, worker, deadline_s=_TAKEOVER_DEADLINE_S, skip_session=fault.spec.skip_session)
        context.aborted.wait(fault.spec.lasts_s)

    def missing(self, fault: PlannedFault[PauseWorkerSpec], events: Events) -> str | None:
        """Return a message if the process had ended before it was resumed."""
        target, healed = events.the(FaultTarget, fault=fault.id), events.first(FaultHealed, fault=fault.id)
        ended = events.first(Exited, process=(target.role, target.incarnation))
        early = ended is not None and healed is not None and ended.at < (target.at + healed.at) / 2
        return f"{target.role} ended while it should have been paused" if early else None


FAULT = PauseWorker()
