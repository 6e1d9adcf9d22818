"""Kill the instances that relay a large amount of changes when they have written some of its records, and not all.

With transactions, each commit waits in the request proxy until it is known how many records came before it. Without,
each Produce is delayed, so that the middle of the work lasts long enough to be seen.
"""

import signal
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from itertools import count

from onceproof.faults.requests._requests import wire
from onceproof.harness.context.fault import DeadlineError, Events, FaultContext, Pipeline, topology, until
from onceproof.harness.record.events import AtPhase, Exited, FaultBegins, Invoked, Outcome

_WORK_S = 60.0  # without progress, beside the application's own time-outs
_DELAY_MS = 100
_WRITING_S = 1.0
_QUIET_S = 5.0


def relays(pipeline: Pipeline, workers: int) -> list[int]:
    """Return the instances that read no topic, since their work comes from the database; or else all."""
    return [worker for worker in range(workers) if not pipeline.stage_of(worker).reads] or list(range(workers))


def topics_of(pipeline: Pipeline, workers: Sequence[int]) -> list[str]:
    """Return the output topics that these instances write."""
    listed = {name for worker in workers for name in pipeline.stage_of(worker).writes}
    return [name for name in pipeline.judged if name in listed] or list(pipeline.judged)


def not_killed(fault: str, events: Events) -> str | None:
    """Return a message unless an instance was ended by SIGKILL after a fault began."""
    began = events.the(FaultBegins, fault=fault).at
    is_killed = any(event.code == -signal.SIGKILL and event.at > began for event in events.of(Exited))
    return None if is_killed else "no instance was ended by SIGKILL"


class MidWork:
    """The records that some `topics` get from now on. `name` is that of its rules in the request proxy."""

    def __init__(self, context: FaultContext, name: str, topics: Collection[str]) -> None:
        pipeline = context.names.pipeline
        app = context.plan.scenario.app
        assert app is not None
        self._context = context
        self._name = name
        self._topics = topics
        self._workers = relays(pipeline, context.plan.scenario.workload.workers)
        programs = (app.of_stage(pipeline.stage_of(worker).name) for worker in self._workers)
        self._has_transactions = any(program.transactional for program in programs)
        self._since = len(context.history)
        self._began = time.monotonic()
        self._size = self._size_of_topics()
        self._stops: dict[int, str] = {}
        self._numbers = count()
        self._is_delayed = False

    def arm(self) -> None:
        """Make sure that the instances cannot finish the work unseen."""
        if self._has_transactions:
            for worker in self._workers:
                self._stop_next_commit(worker)
            return
        brokers = self._context.cluster.brokers
        links = [link for worker in self._workers for link in topology.worker_links(worker, brokers)]
        rule = wire(self._context).rule
        rule(self._name, links=links, action="delay", api="Produce", requests=0, delay_ms=_DELAY_MS)
        self._is_delayed = True

    def release(self) -> None:
        """Undo `arm`, and start the instances that were killed. This call is idempotent."""
        if self._is_delayed:
            self._is_delayed = False
            wire(self._context).release(self._name)
        while self._stops:
            wire(self._context).go(self._stops.popitem()[1])
        for worker in self._workers:
            self._context.workers.incarnations.release(worker)

    def kill(self, records: int, of_one_change: int = 1) -> str:
        """Kill amid so many records, if possible amid those of one change. Return why that was not aimed, if so."""
        try:
            missed = (
                self._await_commit(records, of_one_change) if self._has_transactions else self._await_write(records)
            )
        except DeadlineError as error:
            self._context.check_aborted()
            missed = str(error)
        for worker in self._workers:
            self._context.workers.kill(worker)
        return missed

    def await_end(self, records: int) -> bool:
        """Wait until so many records are written, or some more and then none for a while. Return whether they were."""
        first = latest = self._written()
        changed_at = time.monotonic()
        settle_s = self._context.plan.scenario.episodes.settle_s

        def is_over() -> bool:
            nonlocal latest, changed_at
            if (written := self._written()) != latest:
                latest = written
                changed_at = time.monotonic()
            quiet_s = time.monotonic() - changed_at
            return quiet_s > settle_s if latest >= records else latest > first and quiet_s > settle_s + _QUIET_S

        with suppress(DeadlineError):
            deadline_s = self._context.patient(_WORK_S)
            abort = self._context.check_aborted
            until("its records", is_over, deadline_s=deadline_s, every_s=0.2, progress=lambda: latest, abort=abort)
            return True
        self._context.check_aborted()
        return False

    def _await_commit(self, records: int, of_one_change: int) -> str:
        while True:  # each turn takes a commit, and one without records ends it at the deadline
            waiting = self._context.wait(
                "a commit of its records",
                AtPhase,
                lambda event: event.fault in self._stops.values(),
                deadline_s=self._context.patient(_WORK_S),
                since=self._since,
            )
            written = self._written()
            pending = self._records_by_transaction().get((waiting.source, waiting.incarnation, waiting.transaction), 0)
            if pending and written + pending >= records:
                return "" if written else f"it writes all {records:,} records in one transaction"
            if pending and written and (of_one_change == 1 or written % of_one_change):
                return ""
            if not pending and time.monotonic() - self._began > 3 * _WORK_S:
                return "its transactions have none of these records"
            self._stop_next_commit(waiting.worker)
            wire(self._context).go(waiting.fault)

    def _await_write(self, records: int) -> str:
        abort = self._context.check_aborted
        deadline_s = self._context.patient(_WORK_S)
        until("its first record", self._written, deadline_s=deadline_s, every_s=0.01, abort=abort)
        with suppress(DeadlineError):
            until("half of them", lambda: 2 * self._written() >= records, deadline_s=_WRITING_S, every_s=0.01)
        return "" if self._written() < records else f"it has written all {records:,} records at once"

    def _stop_next_commit(self, worker: int) -> None:
        self._stops[worker] = f"{self._name}/{next(self._numbers)}"
        lane = topology.lane_name(worker)
        wire(self._context).stop(self._stops[worker], lane=lane, phase="before-commit", transaction=0)

    def _written(self) -> int:
        if not self._has_transactions:
            return self._size_of_topics() - self._size
        records = self._records_by_transaction()
        commits = self._context.history.events().of(Outcome, type="ok")
        return sum(records.get((event.source, event.incarnation, event.transaction), 0) for event in commits)

    def _size_of_topics(self) -> int:
        return sum(self._context.stores[name].size() for name in self._topics)

    def _records_by_transaction(self) -> dict[tuple[str, int, int], int]:
        name_of = self._context.names.pipeline.name_of
        return {
            (event.source, event.incarnation, event.transaction): sum(
                placed[0]
                for place, placed in event.outputs.items()
                if name_of(place.rpartition("/")[0]) in self._topics
            )
            for event in self._context.history.events().of(Invoked)
            if event.at > self._began
        }
