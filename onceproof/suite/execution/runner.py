"""Start runs: check what they need, lease their clusters, show their progress, and judge them.

with Runner(folder=Path("runs")) as runner:
    runner.check({"orders.toml": scenario})
    runner.run(scenario, 7).results                     one run, for a command or for a search
    runner.each([(scenario, 1), (other, 2)], done)      a list of jobs
"""

import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import BrokenExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Literal, Self

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.progress import Progress
from onceproof.harness.base.text import shown
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context.store_servers import Upstreams
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.results import SAMPLES_MAX, Mode, Results
from onceproof.run import failed, spark_warmup
from onceproof.run.run import Run
from onceproof.suite.execution import preflight, provision, repeat, sharing
from onceproof.suite.execution.finished_run import FinishedRun
from onceproof.suite.execution.pending_verdict import PendingVerdict
from onceproof.suite.execution.side_by_side import SideBySide

Job = tuple[Scenario, int]  # with its seed
Overlap = Literal["none", "start", "run"]
_STARTS_MAX = 2  # failures in a row after which a cluster is not tried again


@dataclass(kw_only=True)
class Runner:
    """Executes runs below `folder`, and removes its clusters at the end of a `with` block, unless `keep` is set.

    `master`, `mode`, `faults` and `quiet` are the options of `onceproof run`. `source` is the scenarios' file, from
    which the command that repeats a run takes its secrets; `command` returns that command in place of
    `repeat.command`. `shared_clusters` are the clusters of a longer session, which removes them itself. `jobs` is how
    many runs `each` executes at a time, and `samples_max` how many samples their findings have. `on_prepared`
    gets each run before its first step. If it `suspends`, a kept cluster answers nobody until its next lease.
    """

    folder: Path
    master: str = "local[*]"
    mode: Mode = "full"
    faults: bool = True
    keep: bool = False
    quiet: bool = True
    source: str | Path = ""
    command: Callable[[Scenario, int], str] | None = None
    shared_clusters: Clusters | None = None
    jobs: int = 1
    samples_max: int = SAMPLES_MAX
    on_prepared: Callable[[Run], None] = lambda _: None
    suspends: bool = False
    _fixed: dict[str, str] = field(default_factory=dict, init=False)  # `sharing.fixed_in` of each application
    _warned: set[str] = field(default_factory=set, init=False)
    _failed_starts: dict[str, list[HarnessError]] = field(default_factory=dict, init=False)

    @cached_property
    def progress(self) -> Progress:
        """The progress of all runs. Its clock starts when it is first used, so after the checks."""
        return Progress(quiet=self.quiet)

    @cached_property
    def clusters(self) -> Clusters:
        """The clusters of the runs that are executed alone."""
        return self.shared_clusters or Clusters(keep=self.keep, suspend=self.suspends, say=self.progress.say)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self.progress:
            self.keep_clusters_of(())

    def check(self, scenarios: Mapping[str, Scenario], *, dry_run: bool = False) -> None:
        """Make the folder, and raise as `preflight` does if it, the machine or a scenario cannot be used.

        A scenario's key is its file or its name, with which a refusal begins. Once all are accepted, what their runtime
        needs is made (`provision`), unless it is a `dry_run`.
        """
        preflight.writable(self.folder)
        preflight.machine(self.master)
        for where, scenario in scenarios.items():
            preflight.check(scenario, where, self.master)
            for warning in (each for each in preflight.warnings(scenario) if each not in self._warned):
                self._warned.add(warning)  # the plans of a battery have the same ones
                sys.stderr.write(shown(f"onceproof: {where}: warning: {warning}\n"))
        for where, scenario in () if dry_run else scenarios.items():
            provision.make(scenario, where)

    def refusals(self, scenarios: Sequence[Scenario]) -> list[str]:
        """Check as `check` does, but return why each scenario is to be skipped (`preflight.refusals`)."""
        self.check({})
        return preflight.refusals(scenarios, self.master)

    def run(self, scenario: Scenario, seed: int, *, samples_max: int | None = None) -> FinishedRun:
        """Execute and judge one run; `samples_max` takes the place of the runner's. Raises as `prepare` does."""
        self.keep_clusters_of([(scenario, seed)])
        run = self.prepare(scenario, seed)
        run.samples_max = self.samples_max if samples_max is None else samples_max
        with self._naming_if_interrupted(run):
            results = run.all()
        self._learn(run)
        return FinishedRun(run=run, results=results, phases=self._end_phases())

    def each(
        self,
        jobs: Iterable[Job],
        done: Callable[[FinishedRun], None],
        *,
        overlap: Overlap = "none",
        stopped: Callable[[], bool] | None = None,
        doubted: Callable[[FinishedRun], None] | None = lambda _: None,
        not_started: Callable[[Results], None] | None = None,
        keep: bool = False,
    ) -> None:
        """Execute jobs, and give each run to `done` when it has its verdict. Raises as `prepare` does.

        Those that can run `side_by_side` do. `doubted` gets such a run before it is repeated alone; with None, no run
        is repeated.

        Of a sequence, the progress says how far it is, and a cluster is removed after its last job, unless the caller
        has further jobs and wants to `keep` it. Other jobs may be endless. No further one begins once `stopped` is
        true, which by default means that a new file `stop` is in the folder.

        `overlap` is the part of the next run during which a run is judged (`pending_verdict`). With `start`, a thread
        judges while the workers start, and the load waits for the verdict, so that no fault meets a busy machine. With
        `run`, a process judges and audits, and nothing waits for it until the next run has ended.

        `not_started` gets the results of a job whose cluster did not come up, in place of the HarnessError.
        """
        if stopped is None:
            told_to_stop(self.folder)  # removes a file that was meant for earlier jobs
        beside, began = SideBySide(self, done, doubted), time.monotonic()
        pending = PendingVerdict(beside.done, own_process=overlap == "run", master=self.master)
        listed = jobs if isinstance(jobs, Sequence) else ()
        try:
            with closing(beside):
                for scenario, seed in beside.alone(jobs, pending, stopped or partial(told_to_stop, self.folder)):
                    if len(listed) > 1:
                        self.keep_clusters_of([(scenario, seed), *beside.waiting])
                        self.progress.say(_how_far(beside.begun - 1, len(listed), time.monotonic() - began))
                    try:
                        run = self.prepare(scenario, seed)
                    except HarnessError as error:
                        if not_started is None:
                            raise
                        if first := beside.not_started():
                            done(first)
                        else:
                            not_started(self._not_started(scenario, seed, error))
                        continue
                    self._execute(run, pending, beside.done, overlap)
        except BaseException:
            with suppress(BrokenExecutor):  # Ctrl-C also ends a process that judges
                self._finish(pending)
            raise
        if beside.begun < len(listed):
            self.progress.say(f"stopped after {beside.begun} of {len(listed)} runs")
        self._finish(pending, listed if keep else ())

    def _execute(
        self, run: Run, pending: PendingVerdict, done: Callable[[FinishedRun], None], overlap: Overlap
    ) -> None:
        """Execute a run while the one before it is judged. Then give it to `done`, or leave it pending."""
        pending.start()
        if overlap == "start":
            run.before_load = pending.finish
        with self._naming_if_interrupted(run):
            results = run.all() if overlap == "none" else run.record(hidden=overlap == "start")
        self._learn(run)
        pending.finish()
        phases = self._end_phases()
        if results is None:
            pending.put(run, phases)
        else:
            done(FinishedRun(run=run, results=results, phases=phases))

    def _learn(self, run: Run) -> None:
        """Note whether an application can run beside itself, from its first run that has come to rest alone."""
        scenario = run.plan.scenario
        if self.jobs == 1 or scenario.app is None or not (run.folder / "tables").exists():
            return
        if (key := scenario.app.model_dump_json()) not in self._fixed:
            self._fixed[key] = sharing.why_alone(scenario) or sharing.fixed_in(run)
            if self._fixed[key]:
                self.progress.say(f"this application's runs go one at a time: {self._fixed[key]}")

    def may_share(self, scenario: Scenario) -> bool:
        """Return whether runs of a scenario may have neighbours, as far as earlier runs have shown."""
        known = scenario.app is None or self._fixed.get(scenario.app.model_dump_json()) == ""
        return known and self.jobs > 1

    def allow_sharing(self, scenario: Scenario) -> None:
        """Note that the runs of an earlier process have shown that an application can run beside itself."""
        if scenario.app is not None:
            self._fixed[scenario.app.model_dump_json()] = ""

    def _finish(self, pending: PendingVerdict, later: Sequence[Job] = ()) -> None:
        """Judge the last run while the clusters are removed, but for those of `later` jobs."""
        with ExitStack() as steps:  # in reverse order, and each even if another raises
            steps.callback(pending.close)
            steps.callback(pending.finish)
            steps.callback(self.keep_clusters_of, later)
            pending.start()

    def prepare(
        self,
        scenario: Scenario,
        seed: int,
        *,
        cluster: Callable[[], Cluster] | None = None,
        progress: Progress | None = None,
    ) -> Run:
        """Return a run whose cluster and Spark are up, and to which the link `latest` leads.

        A run that has neighbours brings a function that gives it its `cluster`, and a `progress` of its own.

        Raises BadInput when Spark does not accept a workload's SQL, and HarnessError when the cluster does not come
        up. A cluster that has failed twice in a row is not tried again: its last error is raised at once.
        """
        progress = progress or self.progress
        failures = self._failed_starts.setdefault(scenario.cluster.key, [])
        if len(failures) >= _STARTS_MAX:
            raise failures[-1]
        progress.phase("up")
        progress.seconds.clear()
        upstreams = Upstreams(scenario)
        try:
            upstreams.start()
            start_spark = partial(spark_warmup.start_spark, self.master, scenario)
            # Faults are mostly waiting, while the cluster's start, the program's and its standard need every core.
            is_later = scenario.pipeline.expectation.episodes and not scenario.needs_analysis
            analysed = None if is_later else start_spark()
            up = cluster() if cluster else self.clusters.borrow(scenario.cluster)
            if analysed:
                analysed()
            run = self.new_run(scenario, seed, up, progress, upstreams)
            if is_later:
                run.on_load = start_spark
        except BaseException as error:
            upstreams.processes.close()
            if isinstance(error, HarnessError):
                failures.append(error)
            raise
        failures.clear()
        run.samples_max = self.samples_max
        _link_latest(run.folder)
        self.on_prepared(run)
        return run

    def new_run(
        self,
        scenario: Scenario,
        seed: int,
        cluster: Cluster,
        progress: Progress | None = None,
        upstreams: Upstreams | None = None,
    ) -> Run:
        """Return a run on a cluster that is up, whose steps the caller takes."""
        return Run(
            scenario,
            seed=seed,
            cluster=cluster,
            runs=self.folder,
            progress=progress or self.progress,
            command=self.repeat_command(scenario, seed),
            master=self.master,
            mode=self.mode,
            faults=self.faults,
            upstreams=upstreams,
        )

    def repeat_command(self, scenario: Scenario, seed: int) -> str:
        """Return the shell command that repeats a run."""
        if self.command is not None:
            return self.command(scenario, seed)
        return repeat.command(scenario, seed, runs=self.folder, source=self.source, faults=self.faults, mode=self.mode)

    @contextmanager
    def _naming_if_interrupted(self, run: Run) -> Iterator[None]:
        try:
            yield
        except KeyboardInterrupt:
            self.progress.say(f"interrupted: {run.folder}")
            raise

    def _end_phases(self) -> dict[str, float]:
        self.progress.phase("down")
        return dict(self.progress.seconds)

    def keep_clusters_of(self, jobs: Iterable[Job]) -> None:
        """Remove the clusters that these jobs do not need, unless they are shared."""
        if self.shared_clusters is None:
            self.clusters.keep_only(scenario.cluster for scenario, _ in jobs)

    def _not_started(self, scenario: Scenario, seed: int, error: HarnessError) -> Results:
        why = failed.reason(error, (), scenario.redaction.text)
        self.progress.say(why.says)
        command = self.repeat_command(scenario, seed)
        results = failed.results(plan.make(scenario, seed), why, command=command, versions={}, mode=self.mode)
        return replace(results, expectation=f"the run did not start: {why.says}")


def by_cluster(runs: Iterable[Job]) -> list[Job]:
    """Return the runs with those of equal clusters one after the other, otherwise in the same order.

    A cluster is up from its first run to its last, and six processes in Java take time from the others' runs even if
    nothing uses them.
    """
    of_clusters = grouped((scenario.cluster.key, (scenario, seed)) for scenario, seed in runs)
    return [each for mine in of_clusters.values() for each in mine]


def told_to_stop(folder: Path) -> bool:
    """Return whether there is a file `stop` in the folder, and remove it."""
    there = (folder / "stop").exists()
    (folder / "stop").unlink(missing_ok=True)
    return there


def _how_far(number: int, total: int, spent_s: float) -> str:
    """Return how far a list of jobs is: "starting run 3 of 67, about 30 min left"."""
    left = f", about {spent_s / number * (total - number) / 60:.0f} min left" if number else ""
    return f"starting run {number + 1} of {total}{left}"


def _link_latest(folder: Path) -> None:
    """Let the link `latest` next to a run's folder name it. A file system without links does without."""
    link, work = folder.parent / "latest", folder.parent / f".latest-{os.getpid()}"
    with suppress(OSError):
        work.unlink(missing_ok=True)
        work.symlink_to(folder.name)
        work.replace(link)
