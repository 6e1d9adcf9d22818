"""Kill a worker with SIGKILL, at a phase of its transaction or at a time.

    [[faults]]
    name = "kill-worker"
    target = "worker-0"              # or "worker-random"
    when = { worker = 0, phase = "offsets-sent", count = 20 }
    after_s = 0                      # default; how long the worker stays at the phase before it is killed
    for_good = false                 # default; true: no new incarnation is started
    lasts_s = 1                      # time until the next incarnation is started

What the worker leaves behind depends on the phase: nothing (`polled`), an open transaction that the InitProducerId of
its next incarnation aborts (`begun` to `before-commit`), or a committed transaction (`after-commit`). During `after_s`,
background work of the client such as auto-commit continues. An application may take long to start. So a fault on its
instance has healed when the next incarnation has committed a transaction, or its group has no work for it, and the load
goes on until then.

An application without transactions has no phases. It is killed when a broker has answered its next Produce, and that
answer is dropped: the output is in the log, and the application cannot have stored that. If no output is a topic, it is
killed at its next OffsetCommit, which is not delivered. With `after_s`, or without such a request within five seconds
more than its own time-outs, it is killed wherever it is.
"""

import signal
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, ClassVar

from pydantic import Field as Key

from onceproof.faults._requests import wire
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster import topology
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.fault import Undo
from onceproof.harness.model.plan import PlannedFault
from onceproof.harness.model.random_faults import Chance
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.apis import Api
from onceproof.harness.record.events import Exited, FaultMissed, FaultTarget, Outcome, RequestDropped, RequestMatched
from onceproof.harness.record.history import Events

_AGAIN_DEADLINE_S = 60.0
_IDLE_S = 10.0
_PRODUCE_S = 5.0
_FLUSH_S = 0.3  # for the other batches of the same flush, such as those of a changelog


class KillWorkerSpec(FaultSpec):
    """The keys of `kill-worker`.

    - `target`: the worker, `worker-0` to `worker-3`, or `worker-random`.
    - `after_s`: time in seconds from the moment of the fault to SIGKILL, 0 by default, 30 at most.
    - `for_good`: whether the worker stays away for the rest of the run, false by default.
    """

    target: Annotated[str, Key(pattern=r"^worker-([0-3]|random)$")]
    after_s: Annotated[float, Key(ge=0, le=30)] = 0.0
    for_good: bool = False


class KillWorker:
    """A worker is killed."""

    name: ClassVar = "kill-worker"
    about: ClassVar = "Kills a worker with SIGKILL, at a phase or at a time; its next incarnation starts after lasts_s."
    params: ClassVar = KillWorkerSpec

    def inject(self, context: FaultContext, fault: PlannedFault[KillWorkerSpec]) -> Undo:
        """Kill the worker; the returned function starts its next incarnation unless it is `for_good`.

        That function waits until an instance of an application works again, and records that it is hung if that takes
        60 s longer than its own time-outs.
        """
        worker = int(fault.spec.target.removeprefix("worker-"))
        killed = context.note_worker(fault.id, worker)
        context.aborted.wait(fault.spec.after_s)
        pipeline = context.names.pipeline
        aimed = context.plan.scenario.app is not None and not (pipeline.claim.transactional or fault.spec.after_s)
        if aimed and (pipeline.topics or pipeline.claim.commits_by_consumer):
            _kill_at(context, fault.id, worker, "Produce" if pipeline.topics else "OffsetCommit")
        else:
            context.workers.kill(worker)
        if fault.spec.for_good:
            return lambda: None

        def undo() -> None:
            context.workers.incarnations.release(worker)
            if context.plan.scenario.app is not None:
                _await_return(context, fault.id, worker, killed)

        return undo

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that kill a worker for 0.5 to 2.5 seconds, or None if every worker is already hit."""
        worker = chance.worker()
        return None if worker is None else {"target": f"worker-{worker}", "lasts_s": chance.seconds(0.5, 2.5)}

    def missing(self, fault: PlannedFault[KillWorkerSpec], events: Events) -> str | None:
        """Return a message unless the worker's process was ended by SIGKILL after the fault began."""
        target = events.the(FaultTarget, fault=fault.id)
        exits = events.of(Exited, process=(target.role, target.incarnation))
        ends = [each.code for each in exits if each.at > target.at]
        return None if ends == [-signal.SIGKILL] else f"{target.role} was not ended by SIGKILL; exit codes: {ends}"


def _kill_at(context: FaultContext, fault: str, worker: int, api: Api) -> None:
    """Kill an instance when the answer to a Produce has been dropped, or while another request is withheld."""
    links, produce = topology.worker_links(worker, context.cluster.brokers), api == "Produce"
    wire(context).rule(fault, links=links, action="drop-response" if produce else "withhold", api=api, requests=0)
    try:
        with suppress(DeadlineError):
            kind, deadline_s = RequestDropped if produce else RequestMatched, context.patient(_PRODUCE_S)
            context.wait(f"{api} of worker-{worker}", kind, lambda event: event.fault == fault, deadline_s=deadline_s)
            context.aborted.wait(_FLUSH_S)
        context.workers.kill(worker)
    finally:
        wire(context).release(fault)


def _await_return(context: FaultContext, fault: str, worker: int, killed: int) -> None:
    """Wait until a later incarnation of an instance has committed, or its group has had no work for it a while."""
    stage, since = context.names.pipeline.stage_of(worker), len(context.history)
    busy_at, check = time.monotonic(), context.unless_only_writing()

    def idle() -> None:
        nonlocal busy_at
        if context.workers.assignments(stage).get(worker) != set():
            busy_at = time.monotonic()
        elif time.monotonic() - busy_at > _IDLE_S:
            raise _Idle
        check()

    try:
        context.history.wait(
            f"worker-{worker} to commit after its restart",
            Outcome,
            lambda event: event.worker == worker and event.type == "ok" and event.incarnation > killed,
            deadline_s=context.patient(_AGAIN_DEADLINE_S),
            since=since,
            abort=idle,
        )
    except _Idle:
        return
    except DeadlineError as error:
        if not context.note_hung(error):
            context.note(FaultMissed(fault=fault, reason=str(error)))


class _Idle(Exception):
    """The group has given an instance nothing to do."""


FAULT = KillWorker()
