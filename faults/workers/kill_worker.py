"""Kill a worker with SIGKILL, at a phase of its transaction or at a time.

    [[faults]]
    name = "kill-worker"
    target = "worker-0"              # or "worker-random"
    when = { worker = 0, phase = "offsets-sent", count = 20 }
    after_s = 0                      # default; how long the worker stays at the phase before it is killed
    for_good = false                 # default; true: the worker is not restarted
    lasts_s = 1                      # time until the worker is restarted

What the worker leaves behind depends on the phase. At `polled` it leaves nothing, and at `after-commit` a committed
transaction. From `begun` to `before-commit` it leaves an open transaction, which is aborted when the restarted worker
sends InitProducerId. During the delay `after_s`, the client continues its background work, such as auto-commit.

At `after-commit`, the next OffsetCommit of an application is held back, so that the kill comes before it.

An application may take long to start. So the fault counts as healed only when the restarted instance has committed a
transaction, or when its group has no work for it. The load continues until then.

An application without transactions has no phases. Unless you set `after_s`, the kill is then aimed at a moment between
a write and the checkpoint or offset commit that covers it:

- If the output is a topic, the kill comes when a broker has answered the next Produce request. The instance does not
  get that response.
- If the output is on the run's S3 server or in its catalog, the kill comes when the store has applied the next commit,
  before the instance gets the response.
- If the application commits offsets, the kill comes at its next OffsetCommit, or at its next acknowledgement to a share
  group. That request is not delivered.
- Otherwise, the kill comes when new rows are visible and no file in the instance's `{state}` folder has changed since.
  To catch that moment, the instance runs in steps of a few milliseconds while the others are paused.

If no such moment comes, the instance is killed anyway, and a verdict that is not `invalid` says `not aimed`.
"""

import signal
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import at, for_services, past_session, plan
from onceproof.faults.requests._requests import progress_api
from onceproof.faults.workers import _aiming
from onceproof.harness.context import recovery
from onceproof.harness.context.fault import (
    QUICK_WAIT_MAX_S,
    SEEN_PHASES,
    Case,
    Chance,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    Ingredient,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Sink,
    Undo,
)
from onceproof.harness.context.store import Proxied
from onceproof.harness.record.events import Exited, FaultMissed, FaultTarget, KillAimed, Outcome

_AGAIN_DEADLINE_S = 60.0
_KILLS = 6
_KILLS_S = 25.0
_BETWEEN_KILLS_S = 0.5
_NEEDS_ALL_RECORDS = "it lets Kafka delete old records, but a test with samples needs all of them"
_UNAIMED_S = 0.37  # out of step with the usual intervals of a flush
_IDLE_S = 10.0


class KillWorkerSpec(FaultSpec):
    """The keys of `kill-worker`.

    - `target`: the worker to kill: `worker-0` to `worker-3`, or `worker-random`.
    - `after_s`: the delay in seconds between the start of the fault and the SIGKILL.
    - `times`: how often an instance of an application is killed. Before each further kill it is removed from its group,
      started again, and has committed. No further kill begins after 25 s.
    - `for_good`: whether the worker stays down for the rest of the run.
    - `skip_session`: whether the killed instance of an application is removed from its group at once. The end of its
      session would do the same, by default 45 s later. Keys of Redis that would expire meanwhile, as leases do, are
      awaited first.
    """

    target: Annotated[str, Key(pattern=r"^worker-([0-3]|random)$")]
    after_s: Annotated[float, Key(ge=0, le=30)] = 0.0
    for_good: bool = False
    times: Annotated[int, Key(ge=1, le=20)] = 1
    skip_session: bool = False
    _later_keys = (*FaultSpec._later_keys, "times", "skip_session")


class KillWorker:
    """A worker is killed."""

    name: ClassVar = "kill-worker"
    about: ClassVar = "Kills a worker with SIGKILL, at a phase or at a time, and restarts it after lasts_s."
    params: ClassVar = KillWorkerSpec
    ingredients: ClassVar = (Ingredient(slot="workers", order=1, provokes=("joins",)),)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a kill at each phase, or at a time if there are no transactions, and one on an aged cluster."""
        quick = {"lasts_s": 0.3}
        for phase in SEEN_PHASES:
            keys = {"target": "worker-0", "when": at(phase), "lasts_s": 2, **past_session(scenario)}
            does = f"An instance was killed at the phase {phase} of a transaction, and started again."
            yield from for_services(plan(f"kill-worker@{phase}", 100, keys, quick=quick, does=does), observed)
        keys = {"target": "worker-0", "at_s": 5, "lasts_s": 2, **past_session(scenario)}
        does = "An instance was killed between a write and the commit that covers it, and started again."
        timed = plan("kill-worker", 101, keys, quick=quick, does=does, is_likely=not observed.pipeline.takes_calls)
        # One kill repeats one record, and the programs of a saga do other things for other records.
        in_saga = [stage.name for stage in observed.pipeline.stages if stage.reads and stage.writes]
        for case in for_services(timed, observed, lambda part: not part.claim.transactional):
            yield replace(case, faults=[case.faults[0] | {"times": _KILLS}]) if case.subject in in_saga else case
        if observed.pipeline.expectation.episodes:
            # The aimed kill comes after a flush, and so never takes what a program has only buffered.
            does = "An instance was killed at a moment that was not aimed at any write, and started again."
            unaimed = plan("kill-worker@any-time", 231, {**keys, "after_s": _UNAIMED_S}, quick=quick, does=does)
            yield from for_services(unaimed, observed, lambda part: not part.claim.transactional)
        if scenario.app:
            # A repeat that comes only after the session may come later than the program remembers its id.
            does = "An instance was killed, and its partitions were taken over only when its session had ended."
            late = plan("kill-worker@session", 232, keys | {"skip_session": False}, alone=True, quick=None, does=does)
            is_long = observed.session_s > QUICK_WAIT_MAX_S
            yield from for_services(late, observed, lambda part: is_long and not part.claim.transactional)
        aged = {} if scenario.cluster.aged else {"cluster": {"aged": ["compaction", "retention"]}}
        unfit = _NEEDS_ALL_RECORDS if observed.pipeline.expectation.episodes else ""
        does = "An instance was killed on a cluster whose logs were being compacted and deleted."
        yield plan("aged", 230, keys, tables=aged, alone=True, quick=None, skipped=unfit, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[KillWorkerSpec]) -> Undo:
        """Kill the worker; the returned function starts its next incarnation unless it is `for_good`.

        That function waits until an instance of an application works again, and records that it is hung if that takes
        60 s longer than its own time-outs.
        """
        worker = int(fault.spec.target.removeprefix("worker-"))
        _kill_repeatedly(context, fault, worker)
        killed = context.note_worker(fault.id, worker)
        context.aborted.wait(fault.spec.after_s)
        if (
            context.plan.scenario.app is None
            or context.names.pipeline.of_worker(worker).claim.transactional
            or fault.spec.after_s
        ):
            context.workers.kill(worker)
        else:
            context.note(KillAimed(fault=fault.id, missed=_kill_aimed(context, fault.id, worker)))
        if fault.spec.skip_session:
            recovery.remove_ended(context, [worker])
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


def _kill_repeatedly(context: FaultContext, fault: PlannedFault[KillWorkerSpec], worker: int) -> None:
    """Kill an instance all times but the last, and let it return. The end of its session is not waited for."""
    deadline = time.monotonic() + _KILLS_S
    for nth in range(1, fault.spec.times if context.plan.scenario.app else 1):
        killed = context.workers.incarnations.number(worker)
        _kill_aimed(context, f"{fault.id}/{nth}", worker)
        recovery.remove_members(context, [worker])
        context.workers.incarnations.release(worker)
        _await_return(context, fault.id, worker, killed)
        if context.aborted.wait(_BETWEEN_KILLS_S) or time.monotonic() > deadline:
            return


def aimed_outputs(sinks: Sequence[Sink], written: Collection[str]) -> list[Sink]:
    """Return the outputs at whose writes a kill can aim. An optional topic counts only once it has been `written`."""
    mains = [sink for sink in sinks if sink.compared and not sink.instead_of]
    return [sink for sink in mains if sink.least or not sink.traits.log or sink.location in written] or mains


def own_outputs(sinks: Sequence[Sink], writes: Collection[str], *, uses_kafka: bool) -> list[Sink]:
    """Return those of one program of several. One that names none and never uses Kafka has left them to a relay."""
    if writes:
        return [sink for sink in sinks if sink.name in writes]
    return list(sinks[:1]) if uses_kafka else []


def _kill_aimed(context: FaultContext, fault: str, worker: int) -> str:
    """Kill an instance in the surest way that its outputs allow. Return why that was not aimed; nothing if it was."""
    pipeline = context.names.pipeline.of_worker(worker)
    tracker = context.workers.tracker
    mains = aimed_outputs(pipeline.sinks, tracker.usage.written if tracker else ())
    stage = pipeline.stage_of(worker)
    is_of_system = pipeline.expectation.episodes and stage.name and (pipeline.takes_calls or len(pipeline.stages) > 1)
    if is_of_system and stage.reads:
        return _aiming.at_request(context, fault, worker, "ShareAcknowledge" if stage.share else "OffsetCommit")
    if is_of_system:
        uses_kafka = tracker is None or tracker.last_requests.has_sent(worker)
        mains = own_outputs(mains, stage.writes, uses_kafka=uses_kafka)
    if (is_of_system or stage.serves) and not any(sink.traits.log for sink in mains):  # work is under way at any moment
        context.workers.kill(worker)
        return ""
    feeds_a_stage = set(pipeline.read_topics) & set(pipeline.topics) - set(pipeline.stage_of(worker).reads)
    if feeds_a_stage or any(each.traits.log for each in mains):
        return _aiming.at_request(context, fault, worker, "Produce")
    outputs = [context.stores[each.name] for each in mains if each.traits.commits]
    if proxied := [each for each in outputs if isinstance(each, Proxied)]:
        return _aiming.at_store_commit(context, fault, worker, proxied)
    if pipeline.claim.commits_by_consumer or pipeline.claim.acknowledges:
        return _aiming.at_request(context, fault, worker, progress_api(pipeline.claim))
    return _aiming.at_visible_write(context, worker, [context.stores[each.name] for each in mains])


def _await_return(context: FaultContext, fault: str, worker: int, killed: int) -> None:
    """Wait until a later incarnation of an instance has committed, or its group has had no work for it a while."""
    since = len(context.history)
    busy_at, check = time.monotonic(), context.unless_only_writing()

    def idle() -> None:
        nonlocal busy_at
        if recovery.has_work(context, worker):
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
