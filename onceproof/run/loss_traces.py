"""Keep the load from overwriting what a fault has done to a final state, so that a loss leaves a trace.

    generated load    some keys get no further input: those that had one just before the fault hit, and while it lasted
    any other load    it slows down when the fault hits, and rests when the application has recovered. The outputs of
                      that moment are kept, and the verdict compares them too

A fault that holds a write hits when that comes, so the write has as many inputs as any other.

A generated load rests as well if it has too few keys for its faults, or if its last inputs may be sent again
(`event_time`). The load of a known bug stays as its scenario says, and so does one with `rests = false`.
"""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import (
    Event,
    Exited,
    FaultBegins,
    FaultHealed,
    FaultInjected,
    LoadRested,
    Noted,
    Sent,
    Stalled,
)
from onceproof.harness.record.events.of_faults import WRITE_AWAITED
from onceproof.harness.record.tables import RESTED, write_rows

_RETIRED_SHARE = 0.75  # of the keys; the others stay alive, so that their state must survive every fault
_KEYS_OF_A_FAULT_MIN = 40
_AT_AN_EVENT, _EACH_SECOND = 0.25, 0.06  # of the keys that a fault has left
_REST_DEADLINE_S = 90.0


class LossTraces:
    """What the nemesis tells of each fault. `folder` is the run folder, and `master` Spark's."""

    def __init__(self, context: FaultContext, folder: Path, master: str) -> None:
        self._context, self._folder, self._master = context, folder, master
        scenario, pipeline = context.plan.scenario, context.names.pipeline
        expectation, self._streams = pipeline.expectation, [each for each in pipeline.sources if not each.preloaded]
        self._keys = int(_RETIRED_SHARE * scenario.workload.keys / max(1, len(context.plan.faults)))
        overwrites = expectation.compare == "final-per-key" and not (expectation.window_ms or expectation.once)
        generated = all(each.load in ("", "json") for each in self._streams)
        applies = overwrites and scenario.bug is None and bool(context.plan.faults)
        self._retires = applies and generated and self._keys >= _KEYS_OF_A_FAULT_MIN and not expectation.by_event_time
        kept = not ageing.expiring(scenario.cluster.aged, pipeline)
        may_rest = applies and any(scenario.loads[each.name].rests for each in self._streams)
        self._rests = may_rest and not self._retires and expectation.of_state and not pipeline.read_after_stop and kept
        self._faults_that_hold_a_write = {each.id for each in context.plan.faults if each.traits.holds_write}
        self._left: dict[str, int] = {}  # of each fault that is under way, the keys that it may still retire
        self._resting, self._wanted = threading.Lock(), threading.Event()
        self._rested = 0
        if self._retires or self._rests:
            context.history.listen(self._on_event)

    def begin(self, planned: PlannedFault[FaultSpec]) -> None:
        """Wait for the end of a rest. A worker that has stopped for this fault would never let it end, so it is cut."""
        if planned.spec.when is not None:
            self._wanted.set()
        with self._resting:  # which has deadlines of its own
            self._wanted.clear()
            self._left[planned.id] = self._keys

    def end(self, planned: PlannedFault[FaultSpec], *, recovered: bool) -> None:
        """Let the load rest if the workers have `recovered` and no other fault is under way, and then go on."""
        with self._resting:
            if self._left.pop(planned.id, None) is None or self._left or not self._rests:
                return
            if recovered and self._context.history.events().first(Stalled) is None:
                with suppress(DeadlineError):  # the verdict says so if a loss could not have shown
                    self._rest(planned.id)
            self._context.workers.processes.trickle_load(trickles=False)

    def _on_event(self, event: Event) -> None:
        processes = self._context.workers.processes
        has_write_come = isinstance(event, Noted) and event.what == WRITE_AWAITED
        hits_at_once = isinstance(event, FaultInjected) and event.fault not in self._faults_that_hold_a_write
        if self._rests and (hits_at_once or has_write_come):
            processes.trickle_load(trickles=True)
        hits = has_write_come or isinstance(event, FaultBegins | FaultInjected | FaultHealed | Exited)
        if self._retires and (hits or isinstance(event, Sent)):
            for fault, left in list(self._left.items()):
                count = min(left, max(1, round(left * (_AT_AN_EVENT if hits else _EACH_SECOND))))
                if count and fault in self._left:
                    self._left[fault] = left - count
                    for each in self._streams:
                        processes.change_load(fault, each.name, "retire-keys", count=count)

    def _rest(self, fault: str) -> None:
        from onceproof.run.state_watch import StateWatch

        context = self._context

        def abort() -> None:
            context.check_aborted()
            if self._wanted.is_set():
                raise DeadlineError("another fault is due")

        with self._held(f"rest after {fault}") as numbers:
            watch, deadline_s = StateWatch(context, self._folder, self._master), context.patient(_REST_DEADLINE_S)
            until_none("the state to stop changing", watch.remaining, deadline_s=deadline_s, every_s=0.5, abort=abort)
            self._rested += 1
            rested = LoadRested(fault=fault, nth=self._rested, next=numbers)
            write_rows(watch.rows, RESTED, self._folder / rested.file)
            context.note(rested)

    @contextmanager
    def _held(self, name: str) -> Iterator[dict[str, int]]:
        processes = self._context.workers.processes
        try:
            yield processes.rest_load(name)
        finally:
            processes.resume_load(name)
