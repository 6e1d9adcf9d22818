"""Execute the jobs of `Runner.each` that can run at the same time, and hand the others back to it.

A job starts as soon as what it needs is free (`sharing`), so a later one may overtake it. Results are passed on as
they come. Only runs have threads; all else happens in the caller's.

A run that had neighbours and is not as expected is executed again alone: their load may have caused that.

If that happens to one run in four, the remaining runs are executed one at a time.
"""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent import futures
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from typing import Protocol

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.progress import NamedProgress, Progress
from onceproof.harness.cluster.lane_share import WORKER_LANES, LaneShare
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.cluster.started_cluster import StartedCluster
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.results import Reason
from onceproof.run.run import Run
from onceproof.suite.execution import sharing
from onceproof.suite.execution.finished_run import FinishedRun
from onceproof.suite.execution.pending_verdict import PendingVerdict

_LOOK_AHEAD = 200
_OVERTAKEN = 3  # times the number of runs at a time
_EVERY_S, _END_DEADLINE_S = 0.2, 90.0


class _Runner(Protocol):
    """What is used of `Runner`."""

    jobs: int
    shared_clusters: Clusters | None

    @property
    def progress(self) -> Progress: ...
    @property
    def clusters(self) -> Clusters: ...
    def may_share(self, scenario: Scenario) -> bool: ...
    def prepare(self, scenario: Scenario, seed: int, *, cluster: Callable[[], Cluster], progress: Progress) -> Run: ...


@dataclass(eq=False)
class _Job:
    """`number` is its place among the jobs, and `first` its run in a thread, if that is to be confirmed."""

    number: int
    scenario: Scenario
    seed: int
    need: sharing.Need
    first: FinishedRun | None = None

    @cached_property
    def cluster_key(self) -> str:
        return self.scenario.cluster.key


@dataclass(eq=False)
class _Site:
    """Room for one cluster at a time."""

    pool: Clusters
    cluster: Cluster | None = None

    def serves(self, job: _Job) -> bool:
        return self.cluster is not None and not self.cluster.used_up and self.cluster.spec.key == job.cluster_key


@dataclass(eq=False)
class _Running:
    """A run in its thread. It needs its `lanes` at the `site` until it is `recorded`."""

    job: _Job
    run: Run
    site: _Site
    lanes: Sequence[int]
    had_neighbours: bool = False
    recorded: threading.Event = field(default_factory=threading.Event)
    result: futures.Future[FinishedRun] = field(default_factory=futures.Future)


class SideBySide:
    """The jobs of one call of `Runner.each`, whose arguments these are."""

    def __init__(
        self,
        runner: _Runner,
        done: Callable[[FinishedRun], None],
        doubted: Callable[[FinishedRun], None] | None,
    ) -> None:
        self._runner, self._done, self._doubted = runner, done, doubted
        others = (Clusters(keep=False, say=runner.progress.say) for _ in range(sharing.clusters_max(runner.jobs) - 1))
        self._sites = [_Site(each) for each in (runner.clusters, *others)]
        self._waiting: list[_Job] = []
        self._running: list[_Running] = []
        self._handed_back: deque[_Job] = deque()
        self._ended = self._repeated = self.begun = 0
        self._is_endless = False

    def alone(
        self, jobs: Iterable[tuple[Scenario, int]], pending: PendingVerdict, stopped: Callable[[], bool]
    ) -> Iterator[tuple[Scenario, int]]:
        """Execute jobs, and yield each that is to run alone when no other runs. It needs `done` or `not_started`.

        Once `stopped` is true, only the runs that confirm others begin.
        """
        self._is_endless = not isinstance(jobs, Sequence)  # then a job may depend on those before it, or on the time
        left, ahead = enumerate(jobs), 1 if self._is_endless else _LOOK_AHEAD
        while True:
            self._reap()
            if stopped():
                left, self._waiting = enumerate(()), [each for each in self._waiting if each.first]
            for number, (scenario, seed) in islice(left, max(0, ahead - len(self._waiting))):
                need = sharing.need(scenario, seed) if self._runner.jobs > 1 else "machine"
                self._waiting.append(_Job(number, scenario, seed, need))
            if not (self._waiting or self._running):
                return
            if self._start_one(pending):
                continue
            if self._running:
                futures.wait([each.result for each in self._running], _EVERY_S, futures.FIRST_COMPLETED)
            else:
                self._close_other_sites()
                self._handed_back.append(job := self._waiting.pop(0))
                self.begun += job.first is None
                yield job.scenario, job.seed

    @property
    def waiting(self) -> list[tuple[Scenario, int]]:
        """The next jobs."""
        return [(each.scenario, each.seed) for each in self._waiting]

    def done(self, finished: FinishedRun) -> None:
        """Take the result of the oldest job that was yielded."""
        job = self._handed_back.popleft()
        self._done(finished if job.first is None else confirmed(job.first, finished))

    def not_started(self) -> FinishedRun | None:
        """Note that the last job that was yielded has no run, and return the run that it was to confirm, if any."""
        return self._handed_back.pop().first

    def close(self) -> None:
        """End the runs that go on, as interrupted, and remove the clusters that were started for them."""
        for each in self._running:
            each.run.interrupt()
            self._runner.progress.say(f"interrupted: {each.run.folder}")
        try:
            futures.wait([each.result for each in self._running], _END_DEADLINE_S)
        finally:
            self._close_other_sites()

    def _close_other_sites(self) -> None:
        for site in self._sites:
            site.cluster = None
        with ExitStack() as steps:
            for site in self._sites[1:]:
                steps.callback(site.pool.close)

    def _candidates(self) -> list[_Job]:
        """Return the jobs that may start beside others. None overtakes many, or replaces the cluster that they need."""
        near = [
            each for each in self._waiting if each.number < self._waiting[0].number + _OVERTAKEN * self._runner.jobs
        ]
        wanted = list(dict.fromkeys(each.cluster_key for each in near))[: len(self._sites)]
        return [each for each in near if each.cluster_key in wanted and self._shares(each)]

    def _shares(self, job: _Job) -> bool:
        """Return whether a job may have neighbours. They save no time where one run in four is repeated."""
        pays = self._repeated < 2 or 4 * self._repeated < self._ended
        has_room = job.need == "lanes" or (job.need == "cluster" and len(self._sites) > 1)
        return pays and has_room and self._runner.may_share(job.scenario)

    def _start_one(self, pending: PendingVerdict) -> bool:
        """Start the first job that has room, unless it would stay the only one. Return whether anything was done."""
        if not self._running:
            jobs = self._candidates()
            if self._waiting[0] not in jobs or not (len(jobs) > 1 or self._is_endless):
                return False
            if pending.waits:
                pending.start()
                pending.finish()
                return True
        if len(self._on_clusters()) >= self._runner.jobs or any(each.first for each in self._waiting):
            return False
        for job in self._candidates():
            for site in sorted(self._sites, key=lambda each: (not each.serves(job), each.cluster is not None)):
                if lanes := self._free_lanes(site, job):
                    self._start(job, site, lanes, pending)
                    return True
        return False

    def _on_clusters(self, site: _Site | None = None) -> list[_Running]:
        return [each for each in self._running if site in (None, each.site) and not each.recorded.is_set()]

    def _free_lanes(self, site: _Site, job: _Job) -> Sequence[int]:
        taken = {lane for each in self._on_clusters(site) for lane in each.lanes}
        if taken and not site.serves(job):
            return ()
        wanted = job.scenario.workload.workers if job.need == "lanes" else len(WORKER_LANES)
        free = [each for each in WORKER_LANES if each not in taken]
        return free[:wanted] if len(free) >= wanted else ()

    def _start(self, job: _Job, site: _Site, lanes: Sequence[int], pending: PendingVerdict) -> None:
        def cluster() -> Cluster:
            if site.cluster is None or not self._on_clusters(site):
                if site.pool is not self._runner.shared_clusters:
                    site.pool.keep_only([job.scenario.cluster])
                site.cluster = site.pool.borrow(job.scenario.cluster)
            whole = site.cluster
            return LaneShare(whole, lanes) if job.need == "lanes" and isinstance(whole, StartedCluster) else whole

        progress = NamedProgress(self._runner.progress, f"{job.scenario.name}, seed {job.seed}")
        try:
            run = self._runner.prepare(job.scenario, job.seed, cluster=cluster, progress=progress)
        except HarnessError:  # alone it is tried again, and reported
            job.need = "machine"
            return
        self._waiting.remove(job)
        self._running.append(running := _Running(job, run, site, lanes))
        self.begun += 1
        for each in self._running:
            each.had_neighbours |= len(self._running) > 1
        threading.Thread(target=_execute, args=(running, pending), name=run.folder.name, daemon=True).start()

    def _reap(self) -> None:
        for each in [each for each in self._running if each.result.done()]:
            self._running.remove(each)
            job, finished = each.job, replace(each.result.result(), had_neighbours=each.had_neighbours)
            self._ended += 1
            if finished.results.as_expected or not (self._doubted and each.had_neighbours):
                self._done(finished)
                continue
            self._doubted(finished)
            self._runner.progress.say(
                f"{each.run.folder}: {finished.results.headline}; it is run again alone, in case the other runs "
                "disturbed it"
            )
            job.first, job.need = finished, "machine"
            self._waiting.insert(0, job)
            self._repeated += 1


def _execute(running: _Running, pending: PendingVerdict) -> None:
    run = running.run
    try:
        results = run.record(hidden=running.job.need != "lanes")
        running.recorded.set()
        run.progress.phase("down")
        phases = dict(run.progress.seconds)
        failed = results and FinishedRun(run=run, results=results, phases=phases)
        running.result.set_result(failed or pending.judged(run, phases))
    except BaseException as error:
        running.result.set_exception(error)


def confirmed(first: FinishedRun, alone: FinishedRun) -> FinishedRun:
    """Return the result of a job whose `first` run, beside others, was not as expected.

    It is that of the run `alone`, unless only the first has findings: load cannot cause those, and a race need not
    recur. But two runs of an application can disturb each other, through a file for example, so that stays undecided.
    """
    if not first.results.findings or alone.results.findings:
        return alone
    if first.run.plan.scenario.app is None:
        return first
    says = (
        f"it was {first.results.headline} while other runs were active, but {alone.results.headline} alone; either "
        "the application has a race, or its runs share something, which --jobs 1 prevents"
    )
    reasons = [Reason(kind="indeterminate", code="differs-beside-others", says=says)]
    return replace(first, results=replace(first.results, verdict="unknown", findings=[], reasons=reasons))
