"""Run the faults of a plan: start each at its time or phase, end it, and record it in the history.

Each fault has a thread. The thread waits until the fault is due, records the open transactions, injects the fault, lets
a worker that stopped for it continue, waits until the fault is over, and undoes it. A fault that is never due leaves
`fault-missed` in the history, and the run is then `unknown: vacuous`. A fault with `recover` ends only when the workers
have recovered, and leaves `fault-outcome`.
"""

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import takewhile

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.base.waits import awaiting
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.admin_api.described import OPEN_STATES
from onceproof.harness.context import recovery, settled
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.fault import SelfTimed
from onceproof.harness.context.fault import fault as fault_named
from onceproof.harness.judge.vacuity import must_commit_under, not_shown
from onceproof.harness.model.plans import capabilities, fault_words
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import (
    AtPhase,
    Event,
    FaultBegins,
    FaultFailed,
    FaultHealed,
    FaultInjected,
    FaultMissed,
    FaultNotDone,
    Finished,
    NoCommitUnderFault,
    Outcome,
    Stalled,
)
from onceproof.run.loss_traces import LossTraces

_PHASE_DEADLINE_S = 90.0
_FIRST_START_S = 1_800.0
_SWEEP_S = 4_500.0
_COMMIT_DEADLINE_S = 20.0
_UNDER_FAULT_MAX_S = 60.0
_RECOVERY_DEADLINE_S = 60.0
_OPTIONAL_PHASE_S = 20.0


def _is_of(fault: str, event: FaultInjected | FaultNotDone) -> bool:
    return event.fault == fault


class Nemesis:
    """The faults of a run, one thread each. `traces` is told when each begins, and when it is over.

    `why_left_out` is asked when a fault has its turn, and may hold it back.
    """

    def __init__(self, context: FaultContext, traces: LossTraces | None = None) -> None:
        self._context, self._traces = context, traces
        self._threads = [
            threading.Thread(target=self._run, args=(fault,), name=f"fault {fault.id}", daemon=True)
            for fault in context.plan.faults
        ]
        self._ended = {fault.id: threading.Event() for fault in context.plan.faults}  # healed, or given up
        faults = context.plan.faults
        self._followed = {faults[each.spec.after].id for each in faults if each.spec.after is not None}
        self.why_left_out: Callable[[PlannedFault[FaultSpec]], str] = lambda _: ""
        self._started = 0.0
        self._transactions: dict[int, int] = {}  # the latest one of each worker
        self._before_load: dict[int, int] = {}
        context.history.listen(self._count)

    def _count(self, event: Event) -> None:
        if isinstance(event, Outcome):
            self._transactions[event.worker] = event.transaction

    def start_with_workers(self) -> None:
        """Start the faults whose `at_s` counts from the start of the workers, which is now."""
        for planned, thread in zip(self._context.plan.faults, self._threads, strict=True):
            if planned.spec.from_start:
                thread.start()

    def arm(self) -> None:
        """Start the faults that come before the load, and wait until they are injected. Raises DeadlineError."""
        for planned, thread in zip(self._context.plan.faults, self._threads, strict=True):
            if planned.traits.before_load and thread.ident is None:
                thread.start()
                self._context.wait(
                    f"fault {planned.id} to be injected before the load",
                    (FaultInjected, FaultNotDone),
                    partial(_is_of, planned.id),
                    deadline_s=_PHASE_DEADLINE_S,
                )

    def await_first_start(self) -> None:
        """Wait until the faults that hit the first start are healed, which have deadlines of their own."""
        context = self._context
        for planned in (planned for planned in context.plan.faults if planned.traits.before_start):
            is_over = self._ended[planned.id].is_set
            abort = context.workers.failures.check_started
            until(f"fault {planned.id} to end", is_over, deadline_s=_FIRST_START_S, abort=abort)

    def await_sweep(self) -> None:
        """Wait until the sweep has ended, which has deadlines of its own and ends if the workers fail."""
        for planned in (planned for planned in self._context.plan.faults if planned.traits.sweeps):
            until("the sweep to end", self._ended[planned.id].is_set, deadline_s=_SWEEP_S)

    def start(self) -> None:
        """Start the other faults. The plan's times (`at_s`) count from this call."""
        self._started, self._before_load = time.monotonic(), dict(self._transactions)
        for thread in self._threads:
            if thread.ident is None:
                thread.start()

    def wait(self, deadline_s: float) -> None:
        """Wait until every fault is healed.

        Raises DeadlineError after `deadline_s` seconds, and the failure of the workers as soon as there is one.
        """
        deadline = time.monotonic() + deadline_s
        for thread in self._threads:
            left_s = max(0.0, deadline - time.monotonic())
            ended = partial(lambda thread: not thread.is_alive(), thread)
            until(f"{thread.name} to end", ended, deadline_s=left_s, abort=self._context.workers.failures.check)

    def join(self, deadline_s: float) -> None:
        """Wait until every fault that was given up is undone. Raises DeadlineError after `deadline_s` seconds."""
        until("the faults to end", lambda: not any(each.is_alive() for each in self._threads), deadline_s=deadline_s)

    def leave_out(self) -> None:
        """Record each fault as missed instead of injecting it, so that the run is vacuous."""
        for planned in self._context.plan.faults:
            self._context.note(FaultMissed(fault=planned.id, reason="left out by --no-faults"))

    def give_up(self) -> None:
        """End all waiting. A fault that is not due yet is recorded as missed; a fault that lasts is undone."""
        self._context.aborted.set()

    def _run(self, planned: PlannedFault[FaultSpec]) -> None:
        context = self._context
        try:
            self._wait_for_turn(planned)
            if reason := self.why_left_out(planned):
                context.note(FaultMissed(fault=planned.id, reason=reason, left_out=True))
                return
            if planned.spec.recover and not planned.spec.awaits_recovery:
                self._run_to_recovery(planned)
                return
            self._wait_until_due(planned)
            healed = self._inject_and_undo(planned)
            if not (planned.spec.recover and planned.id in self._followed):  # or else the load may rest first
                self._ended[planned.id].set()
            if context.plan.scenario.app is not None and planned.id not in self._followed:
                self._await_recovery(planned, since=healed)
        except DeadlineError as error:
            context.note(FaultMissed(fault=planned.id, reason=str(error)))
        except (Exception, SystemExit) as error:  # the run records it and continues to its end
            context.note(FaultFailed.of(error, f"{type(error).__name__}: {error}", fault=planned.id))
        finally:
            self._end(planned)

    def _end(self, planned: PlannedFault[FaultSpec]) -> None:
        """A run that is interrupted does not wait for this, so the request proxy and the workers may be gone."""
        try:
            for moment, when in planned.spec.stops.items():
                self._context.workers.proceed(when.worker, planned.id + moment)
            if self._traces is not None:
                self._traces.end(planned, recovered=planned.spec.recover or planned.id not in self._followed)
        except Exception as error:
            self._context.note(FaultFailed.of(error, f"{type(error).__name__}: {error}", fault=planned.id))
        finally:
            self._ended[planned.id].set()

    def _run_to_recovery(self, planned: PlannedFault[FaultSpec]) -> None:
        """Run a fault, wait until the workers have recovered from it and all earlier ones, and record its outcome.

        Its effect is looked for now, since a later fault could leave the same traces.
        """
        context = self._context
        watch = recovery.RecoveryWatch(context, planned, margin_s=_RECOVERY_DEADLINE_S)
        try:
            with watch.following():
                self._wait_until_due(planned)
                watch.fired()
                self._inject_and_undo(planned)
        except DeadlineError as error:
            context.check_aborted()
            context.note(FaultMissed(fault=planned.id, reason=str(error)))
            for moment, when in planned.spec.stops.items():
                context.workers.proceed(when.worker, planned.id + moment)
        with watch.following():
            for earlier in takewhile(lambda each: each is not planned, context.plan.faults):
                self._ended[earlier.id].wait()  # which has deadlines of its own
            if capabilities.of_nodes(context.cluster.system.capabilities):
                settled.await_in_sync(context, f"replicas in sync after {planned.id}", deadline_s=_RECOVERY_DEADLINE_S)
        hung = watch.await_recovery(caught_up=True)
        missing = "; ".join(not_shown(planned, context.plan, context.history.events()))
        watch.record(fault_words.of(planned.spec), missing=missing or None, hung=hung, recovered=not hung)

    def _wait_for_turn(self, planned: PlannedFault[FaultSpec]) -> None:
        """Wait for the end of the fault that must come first. Raises DeadlineError if this one cannot follow it."""
        spec, context = planned.spec, self._context
        if spec.after is None:
            return
        before = context.plan.faults[spec.after]
        self._ended[before.id].wait()  # which has deadlines of its own; a wait for the history wakes at each event
        context.check_aborted()
        if not (before.spec.optional or context.history.events().first(FaultHealed, fault=before.id)):
            raise DeadlineError(f"fault {before.id}, which must come first, did not happen")
        if spec.optional and not spec.awaits_recovery and recovery.is_too_late(context):
            raise DeadlineError("it was skipped, since the load has ended or the workers hang")

    def _wait_until_due(self, planned: PlannedFault[FaultSpec]) -> None:
        """Wait for the worker's phase or the time. Raises DeadlineError if it does not come."""
        spec, context, first = planned.spec, self._context, planned.spec.after is None
        if spec.when is not None:
            worker, since = spec.when.worker, 0 if first else len(context.history)
            before = self._transactions if not first else self._before_load if context.plan.scenario.app else {}
            count = spec.when.count + before.get(worker, 0)
            if not first:
                context.workers.add_stop(planned.id, spec.when)
            deadline_s = _PHASE_DEADLINE_S + context.plan.lasts_s if first or not spec.optional else _OPTIONAL_PHASE_S
            context.wait(
                f"worker-{spec.when.worker} to reach {spec.when.phase} of its transaction {spec.when.count}",
                AtPhase,
                lambda event: event.fault == planned.id,
                deadline_s=context.patient(deadline_s),
                since=since,
                progress=lambda: min(self._transactions.get(worker, 0), count),
            )
        elif spec.at_s is not None and not planned.traits.before_load:
            started = self._started if first and not spec.from_start else time.monotonic()
            self._wait_for_first_commit(spec)
            left_s = max(0.0, started + spec.at_s - time.monotonic())
            with awaiting(f"the time of fault {planned.id} to come", left_s, is_planned=True):
                is_given_up = context.aborted.wait(left_s)
            if is_given_up:
                raise DeadlineError(f"the run ended before the fault's time, {spec.at_s:g} s")

    def _wait_for_first_commit(self, spec: FaultSpec) -> None:
        """Wait until the instance of an application that a fault is aimed at has committed a transaction.

        A fault that comes earlier makes the run vacuous, and how long an instance needs depends on the machine and on
        its own time-outs. Twenty seconds after these the fault is injected anyway, and the vacuity check reports it.
        """
        context, target = self._context, str(getattr(spec, "target", ""))
        if context.plan.scenario.app is None or not target.startswith("worker-"):
            return
        with suppress(DeadlineError):
            context.wait(
                f"the first commit of {target}",
                Outcome,
                lambda event: event.source == target and event.type == "ok",
                deadline_s=context.patient(_COMMIT_DEADLINE_S),
            )

    def _inject_and_undo(self, planned: PlannedFault[FaultSpec]) -> int:
        """Return the length of the history when the fault was healed."""
        context, fault = self._context, fault_named(planned.name)
        if self._traces is not None:
            self._traces.begin(planned)
        before = self._open_transactions()
        context.note(FaultBegins(fault=planned.id, name=planned.name, open_transactions=before))
        undo = fault.inject(context, planned)
        try:
            context.note(FaultInjected(fault=planned.id, name=planned.name))
            if planned.spec.when is not None:
                context.workers.proceed(planned.spec.when.worker, planned.id)
            if isinstance(fault, SelfTimed):
                fault.hold(context, planned, undo)
            else:
                self._wait_until_over(planned)
        finally:
            undo()
            context.note(FaultHealed(fault=planned.id, name=planned.name))
        return len(context.history)

    def _wait_until_over(self, planned: PlannedFault[FaultSpec]) -> None:
        """Wait for `lasts_s`, and then until a transaction is committed while the fault lasts.

        A pipeline that recovers only after the heal would show nothing about the time before it. A client gives up a
        call that never returns after the time-out of its transaction, so this waits at most twenty seconds longer than
        that. If our own workers do not commit, the vacuity check reports it.
        """
        context, app = self._context, self._context.plan.scenario.app
        since = len(context.history)
        with awaiting(f"the time of fault {planned.id} to pass", planned.spec.lasts_s, is_planned=True):
            context.aborted.wait(planned.spec.lasts_s)
        if not must_commit_under(planned, context.plan, context.history.events()):
            return
        try:
            context.wait(
                "a commit while the fault lasts",
                Outcome,
                lambda event: event.type == "ok",
                deadline_s=context.patient(_COMMIT_DEADLINE_S) if app is None else self._under_fault_s,
                since=since,
            )
        except DeadlineError:
            context.note(NoCommitUnderFault(fault=planned.id))

    def _await_recovery(self, planned: PlannedFault[FaultSpec], *, since: int) -> None:
        """Keep the load going until an application commits again, and has new rows, for as long as that may take.

        One that has gone on writing for much longer than it takes between two commits is not waited for.
        """
        context, events = self._context, self._context.history.events()
        if events.first(Finished, source="generator") or events.first(Stalled):
            return
        rows = context.visible.sizes()
        try:
            context.history.wait(
                f"a commit after fault {planned.id} was healed",
                (Outcome, Finished),
                lambda event: event.type == "ok" if isinstance(event, Outcome) else event.source == "generator",
                deadline_s=context.patient(_RECOVERY_DEADLINE_S),
                since=since,
                abort=context.unless_only_writing(),
            )
            recovery.await_rows(context, rows, context.patient(_RECOVERY_DEADLINE_S), context.check_aborted)
        except DeadlineError as error:
            context.note_hung(error)

    def _under_fault_s(self) -> float:
        """Return how long a fault waits for a commit of an application, which may be unable to commit under it."""
        return _COMMIT_DEADLINE_S + min(self._context.workers.takeover_s, _UNDER_FAULT_MAX_S)

    def _open_transactions(self) -> list[str] | None:
        """Return the transactional ids of this run with an open transaction; None if the cluster does not answer."""
        try:
            ids = settled.transactions(self._context)
        except AdminError:
            return None
        return sorted(name for name, state in ids.items() if state in OPEN_STATES)
