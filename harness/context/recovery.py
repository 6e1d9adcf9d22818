"""Wait until the workers have recovered from a fault, so that many faults can follow each other in one run.

The workers have recovered when each has committed something that it began after the fault, and the committed offset of
each input partition with a lag has moved. Its group says so, whether the offset came in a transaction or not.
Where rows become visible by a commit of their own, new ones must have.

Meanwhile the members of a process that has ended are removed from their group at once. That is what the end of their
sessions would do, 45 seconds later by default. The history has the event `members-removed` for it. First, the
`leases` run out that would have ended with those sessions.
"""

import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import TypeVar

from onceproof.harness.base.deadlines import Seconds, coded, until_none
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster.admin_api import leave_group
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.network import topology
from onceproof.harness.context import leases, settled, visible_rows
from onceproof.harness.context.abandonment import Abandonment
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.process import EXIT_FATAL, EXIT_WORKLOAD
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record import memberships
from onceproof.harness.record.events import (
    Began,
    Event,
    Exited,
    FaultOutcome,
    Finished,
    MembersRemoved,
    Outcome,
    RequestAnswered,
    Spawned,
    Stalled,
)

E = TypeVar("E", bound=Event)
_EVERY_S, _OFFSETS_EVERY_S, _LAG_EVERY_S = 0.01, 0.2, 1.0
_TRANSACTION_MAX_S = 120.0
_QUICK_START_S = 4.0
_IDLE_S = 10.0  # for so long a worker must have no partitions, before no commit of it is waited for
_LOAD_S = 600.0  # optional faults are left out after this time, since the load of a run ends after 900 s


def is_too_late(context: FaultContext) -> bool:
    """Return whether optional faults are left out from now on: the load ends, or the workers hang for good."""
    began_ms = context.workers.processes.began_ms
    loaded_s = time.time() - began_ms / 1000 if began_ms else 0.0
    return loaded_s > _LOAD_S or _load_ended(context) or context.history.events().first(Stalled) is not None


def has_work(context: FaultContext, worker: int) -> bool:
    """Return whether a worker has partitions, or may have. A program beside others that takes no input may be idle."""
    pipeline = context.names.pipeline
    stage = pipeline.stage_of(worker)
    if pipeline.expectation.episodes and stage.name and not stage.takes_input:
        is_alone = len(context.workers.incarnations.of_stage(stage)) == 1  # otherwise one may only stand by
        return is_alone and context.history.events().first(Outcome, source=f"worker-{worker}") is not None
    return context.workers.assignments(stage).get(worker) != set()


def await_rows(
    context: FaultContext, before: Mapping[str, int], deadline_s: Seconds, abort: Callable[[], None]
) -> None:
    """Wait for new rows in the staged outputs, which had the sizes `before`, as long as the load lasts.

    Only the rows of later inputs can show that earlier ones are lost. Raises DeadlineError if an output has none that
    must have.
    """
    pipeline, missing = context.names.pipeline, list[str]()

    def remaining() -> str:
        missing[:] = context.visible.unchanged(before)
        return f"none in {', '.join(missing)}" if missing and not _load_ended(context) else ""

    try:
        with coded(visible_rows.NO_ROWS):
            until_none("new rows to be visible", remaining, deadline_s=deadline_s, abort=abort)
    except DeadlineError:
        context.check_aborted()
        if any(visible_rows.is_required(pipeline, pipeline.sink(name)) for name in missing):
            raise


def remove_members(context: FaultContext, workers: Iterable[int]) -> bool:
    """Remove the members of these workers from their groups, and return whether there were any."""
    members = {worker: _members_of(context, worker) for worker in workers}
    instances = context.workers
    # One that runs gives its leases back by itself.
    stopped = [worker for worker in members if isinstance(instances, Instances) and instances.is_stopped(worker)]
    if any(members[worker] for worker in stopped) and not _await_leases(context):
        return False
    if context.names.pipeline.expectation.episodes:  # a group of an input without samples would wait for its session
        _leave_other_groups(context, {worker: members[worker] for worker in stopped})
    return _leave_own_groups(context, members)


def remove_ended(context: FaultContext, workers: Collection[int]) -> None:
    """Remove workers whose processes have ended from all of their groups."""
    members = {worker: _members_of(context, worker) for worker in workers}  # a successor may join during the wait
    if any(members.values()) and _await_leases(context):
        _leave_own_groups(context, members)
        _leave_other_groups(context, members)


def _members_of(context: FaultContext, worker: int) -> list[str]:
    stage = context.names.pipeline.stage_of(worker)
    if tracker := context.workers.tracker:
        return [member_id for member_id in tracker.members.get(worker, set()).copy() if member_id]
    with suppress(AdminError):
        members = () if stage.share else context.cluster.admin.members(stage.group)
        return [
            member.member_id for member in members if member.member_id and context.workers.is_member(worker, member)
        ]
    return []


def _await_leases(context: FaultContext) -> bool:
    instances = context.workers
    if not isinstance(instances, Instances):
        return True
    return leases.await_expiry(instances.dependencies.lifetimes, instances.session_timeout_s, context.aborted.wait)


def _remove(context: FaultContext, worker: int, group: str, members: Sequence[str]) -> list[str]:
    removed = leave_group.remove(context.cluster.bootstrap(topology.OBSERVER_LANE), group, members)
    if removed:
        context.note(MembersRemoved(role=f"worker-{worker}", group=group, members=removed))
    return removed


def _leave_own_groups(context: FaultContext, members: Mapping[int, Sequence[str]]) -> bool:
    removed = []
    for worker, of_worker in members.items():
        stage = context.names.pipeline.stage_of(worker)
        if not stage.share:  # such a member can only leave by itself
            for consumer in stage.by_group:
                removed += _remove(context, worker, consumer.group, of_worker)
    return bool(removed)


def _leave_other_groups(context: FaultContext, members: Mapping[int, Sequence[str]]) -> None:
    """Remove these workers from the consumer groups that they have beside that of their stage, as a coordinator has."""
    tracker = context.workers.tracker
    if tracker is None:
        return
    for worker, of_worker in members.items():
        own = {consumer.group for consumer in context.names.pipeline.stage_of(worker).by_group}
        for group in tracker.profile.groups.get(worker, frozenset()) - own:
            if tracker.memberships.protocols.get(group) == memberships.CONSUMER:
                _remove(context, worker, group, of_worker)


class RecoveryWatch:
    """Follows the history from the beginning of a fault.

    `margin_s` is how much longer than their own time-outs the workers may take to recover. `backoff_s` is how long they
    may wait before they try again, after the fault has kept them from succeeding.
    """

    def __init__(self, context: FaultContext, fault: PlannedFault[FaultSpec], *, margin_s: float) -> None:
        self.context, self.id, self._optional, self._margin_s = context, fault.id, fault.spec.optional, margin_s
        self._events: list[Event] = []
        self._first = len(context.history)
        self._fired_at = self.backoff_s = 0.0
        self._start_s: float | None = None
        self.abandonment = Abandonment(context)

    @property
    def patience_s(self) -> float:
        """How long the workers may take to do something again."""
        workers = self.context.workers
        tracker = workers.tracker
        own_s = self.backoff_s + (2 * tracker.profile.usual_interval_s + tracker.memberships.delay_s if tracker else 0)
        own_s += tracker.locks.lock_s if tracker else 0
        timeouts_s = workers.session_timeout_s + min(workers.transaction_timeout_s, _TRANSACTION_MAX_S)
        return self._margin_s + own_s + timeouts_s + 2 * self._slow_start_s() + self.context.visible.longest_wait_s

    def _slow_start_s(self) -> float:
        """Return how long the first instance took to get going, if the margins do not cover that, as for Spark."""
        if self._start_s is None:
            events, tracker = self.context.history.events(), self.context.workers.tracker
            spawned, commit = events.first(Spawned), events.first(Outcome, type="ok")
            if tracker is None or spawned is None or commit is None:
                return 0.0
            self._start_s = commit.at - spawned.at - tracker.profile.usual_interval_s - tracker.memberships.delay_s
        return self._start_s if self._start_s > _QUICK_START_S else 0.0

    def of(self, kind: type[E]) -> list[E]:
        """Return the events of a kind since the fault began."""
        return [each for each in self._events if isinstance(each, kind)]

    def wait(self, kind: type[E] | tuple[type[E], ...], match: Callable[[E], bool], deadline_s: float) -> E | None:
        """Return the first such event since the fault began; None if none comes within `deadline_s` seconds."""
        deadline, looked = time.monotonic() + deadline_s, 0
        while True:
            self.follow()
            if found := next((each for each in self._events[looked:] if isinstance(each, kind) and match(each)), None):
                return found
            if time.monotonic() >= deadline:
                return None
            looked = len(self._events)
            time.sleep(_EVERY_S)

    def idle(self, seconds: float) -> None:
        """Let time pass."""
        self.wait((), lambda _: False, seconds)

    def fired(self) -> None:
        """Note that the fault has its first effect now."""
        self._fired_at = self._fired_at or time.monotonic()

    def follow(self) -> None:
        """Take the new events. Raises DeadlineError if the run has been given up."""
        self.context.check_aborted()
        new = self.context.history.since(self._first + len(self._events))
        self._events += new
        ended = [each.worker for each in new if isinstance(each, Exited) and each.source.startswith("worker-")]
        remove_ended(self.context, ended)

    @contextmanager
    def following(self) -> Iterator[None]:
        """Call `follow` in a thread, for a block that does not use this object."""
        over = threading.Event()

        def follow() -> None:
            with suppress(DeadlineError):
                while not over.wait(5 * _EVERY_S):
                    self.follow()

        thread = threading.Thread(target=follow, name=f"recovery from {self.id}", daemon=True)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()  # its requests have time-outs

    def await_recovery(self, *, caught_up: bool = False) -> str:
        """Wait for the recovery. Return where the workers hang, who are then started again; empty if they do not.

        With `caught_up`, the committed offsets must also pass all inputs that there are now.
        """
        hung = self._await_commits(_Offsets(self.context, caught_up=caught_up))
        if hung is None:
            return ""
        self._restart_all(hung)
        return str(hung)

    def record(self, says: str, *, missing: str | None, hung: str = "", recovered: bool) -> None:
        """Record the outcome of the fault. `says` is the fault in words, and `missing` why it did not fire."""
        errors = [code for each in self.of(RequestAnswered) if each.fault == self.id for code in each.errors]
        took_s = round(time.monotonic() - self._fired_at, 2)
        outcome = FaultOutcome(
            fault=self.id,
            says=says,
            missing=missing,
            errors=list(dict.fromkeys(errors)),
            crashes=sum(each.code in (EXIT_WORKLOAD, EXIT_FATAL) for each in self.of(Exited)),
            recovery_s=took_s if recovered and missing is None else None,
            reason=hung,
        )
        self.context.note(outcome)

    def _await_commits(self, offsets: "_Offsets | None") -> DeadlineError | None:
        """Wait for commits of all workers, and for the offsets. Return where the workers hang; None if they do not."""
        context, since, rows = self.context, time.monotonic(), self.context.visible.sizes()
        everyone = range(context.plan.scenario.workload.workers)
        still: dict[int, Partition] = {}  # what is awaited once all workers have committed
        fresh = _FreshCommits(self._events, since)

        def remaining() -> str:
            nonlocal still
            still = {}
            self.abandonment.look()
            commits = fresh.samples()
            silent = set(everyone) - {each.worker for each in commits}
            if commits and time.monotonic() - since > _IDLE_S:
                silent = {each for each in silent if self.has_work(each)}
            if offsets:
                offsets.begin()
            if silent:
                names = ", ".join(f"worker-{worker}" for worker in sorted(silent))
                return f"no new commit of {names}"
            still = offsets.remaining(commits) if offsets else {}
            return offsets.describe(still) if offsets and still else ""

        def patience_s() -> float:
            tracker, commits = context.workers.tracker, context.names.pipeline.claim.records_progress
            return self.patience_s + (tracker.profile.offset_commit_wait_s if tracker and commits else 0)

        try:
            until_none("the workers to commit again", remaining, deadline_s=patience_s, every_s=0.03, abort=self.follow)
            await_rows(context, rows, lambda: self.patience_s, self.follow)
        except DeadlineError as error:
            context.check_aborted()
            if not _load_ended(context):
                says = f"{error}; {context.workers.whereabouts()}"
                code = error.code or "no-commit"
                return DeadlineError(says, code=code, partitions=list(still.values()), since=error.since)
        return None

    def has_work(self, worker: int) -> bool:
        """Return whether a worker has partitions, or may have."""
        return has_work(self.context, worker)

    def _restart_all(self, hung: DeadlineError) -> None:
        """Kill workers that hang and start them again, as an operator would, so that their outputs can be judged."""
        context = self.context
        if not self._optional:
            partly = "the application commits, but not every partition"
            context.note(Stalled.of(hung, f"{partly if hung.partitions else context.standstill(hung)}: {hung}"))
        everyone = range(context.plan.scenario.workload.workers)
        for worker in everyone:
            context.workers.kill(worker)
        self.follow()
        for worker in everyone:
            context.workers.incarnations.release(worker)
        if still := self._await_commits(None):
            context.note(Stalled.of(still, f"{context.standstill(still)}, also after a restart: {still}"))


class _FreshCommits:
    """The commits of transactions that began after `since`, in a list of `events` that grows. Each is read once."""

    def __init__(self, events: Sequence[Event], since: float) -> None:
        self._events = events
        self._since = since
        self._looked = 0
        self._begun: set[tuple[str, int]] = set()
        self._samples: dict[tuple[str, frozenset[str]], Outcome] = {}

    def samples(self) -> list[Outcome]:
        """Return one commit for each worker and each set of input partitions that it has committed."""
        new = self._events[self._looked :]
        self._looked += len(new)
        for event in new:
            if isinstance(event, Began) and event.at > self._since:
                self._begun.add((event.source, event.transaction))
            elif isinstance(event, Outcome) and event.type == "ok" and (event.source, event.transaction) in self._begun:
                self._samples[event.source, frozenset(event.sources)] = event
        return list(self._samples.values())


class _Offsets:
    """The input partitions whose committed offsets have still to move, or with `caught_up` to pass today's ends."""

    def __init__(self, context: FaultContext, *, caught_up: bool) -> None:
        self._context, self._caught_up = context, caught_up
        pipeline = context.names.pipeline
        firsts = {topic: first for stage in pipeline.stages for topic, first in pipeline.reads(stage).items()}
        inputs = pipeline.partitions(*pipeline.input_topics) if pipeline.claim.records_progress else ()
        self._indexes = {(topic, number): firsts[topic] + number for topic, number in inputs if topic in firsts}
        self._wanted: dict[Partition, int] | None = None if self._indexes else {}
        self._asked_at = self._lag_asked_at = self._began = time.monotonic()
        self._first: Mapping[Partition, tuple[int, int]] = {}  # the committed offset and the end of each partition
        self._latest = self._first

    def begin(self) -> None:
        """Note the offsets to be reached, unless that is done. Raises AdminError."""
        if self._wanted is None:
            self._first = self._latest = settled.positions(self._context)
            self._wanted = {
                each: max(position + 1, end * self._caught_up)
                for each, (position, end) in self._first.items()
                if each in self._indexes
            }

    def remaining(self, commits: Iterable[Outcome]) -> dict[int, Partition]:
        """Return the partitions that are still awaited after these commits, by their indexes. Raises AdminError."""
        moved = set() if self._caught_up else {int(index) for each in commits for index in each.sources}
        wanted = {each: at for each, at in (self._wanted or {}).items() if self._indexes[each] not in moved}
        if wanted and time.monotonic() - self._asked_at > _OFFSETS_EVERY_S:
            self._latest = settled.positions(self._context)
            self._asked_at = time.monotonic()
            wanted = {each: at for each, at in wanted.items() if self._latest[each][0] < at}
        if wanted and time.monotonic() - self._lag_asked_at > _LAG_EVERY_S:
            lags, self._lag_asked_at = settled.lags(self._context), time.monotonic()
            wanted = {each: at for each, at in wanted.items() if each in lags}
        self._wanted = wanted
        return dict(sorted((self._indexes[each], each) for each in wanted))

    def describe(self, awaited: Mapping[int, Partition]) -> str:
        """Return why these partitions are awaited. It has no numbers that change, since that would be progress."""
        has_waited = time.monotonic() - self._began > _IDLE_S
        return of_awaited(awaited, self._first, self._latest if has_waited else self._first)


def of_awaited(
    awaited: Mapping[int, Partition],
    first: Mapping[Partition, tuple[int, int]],
    latest: Mapping[Partition, tuple[int, int]],
) -> str:
    """Return what keeps a recovery from its end, given the committed and the end offsets at two moments."""
    earlier_lag, lag = (sum(end - position for position, end in moment.values()) for moment in (first, latest))
    is_working = any(latest[partition][0] > position for partition, (position, _) in first.items())
    unmoved = [index for index, partition in awaited.items() if latest[partition][0] <= first[partition][0]]
    says = f"no commit for the input partitions {', '.join(map(str, unmoved))}" if unmoved else "they have a backlog"
    if is_working and lag > earlier_lag:
        return f"{says}, and the lag keeps growing; if the load is too fast, lower records_per_s in [workload]"
    return says


def _load_ended(context: FaultContext) -> bool:
    return context.history.events().first(Finished, source="generator") is not None
