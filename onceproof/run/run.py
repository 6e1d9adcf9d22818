"""Execute one run, step by step: plan, work with faults, heal, quiesce, collect, verify, report.

    with pool.lease(scenario.cluster, keep=False) as cluster:
        results = Run(scenario, seed=7, cluster=cluster, runs=Path("runs")).all()

A run that fails at any step keeps what it has in its folder, writes results.json with the verdict `unknown` and the
error, and ends the processes that it started. If an application crashes for good after the load has begun, what it has
done is still collected and judged.
"""

import json
import shutil
import time
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, nullcontext, suppress
from functools import partial
from importlib.metadata import version
from pathlib import Path
from typing import Any, TypeVar

from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import coded
from onceproof.harness.base.errors import BadInput, DependencyError, HarnessError, WorkloadError
from onceproof.harness.base.progress import Progress
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster import pool
from onceproof.harness.cluster.docker.projects.documents import SERVICE_NODE
from onceproof.harness.cluster.exits import Exit, Watch
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.context import (
    databases,
    groups,
    prepared_transactions,
    project_services,
    run_secret,
    stores,
    subjects,
)
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.dependencies import of_run
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.load_settings import Replay
from onceproof.harness.context.processes import Programs
from onceproof.harness.context.store import Opened, RunSite, Serving
from onceproof.harness.context.store_servers import StoreServers, Upstreams
from onceproof.harness.context.visible_rows import VisibleRows, awaited
from onceproof.harness.context.worker_set import WorkerSet
from onceproof.harness.context.workers import Workers
from onceproof.harness.judge import vacuity
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.applications.app import outputs_in
from onceproof.harness.model.pipelines.names import names_of_run
from onceproof.harness.model.plans import plan as plans
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.stores.databases import address
from onceproof.harness.record import manifest
from onceproof.harness.record.events import FaultBegins, HarnessFailed, NodeExited, NotTidied, Outcome, Sent
from onceproof.harness.record.history import History
from onceproof.harness.record.results import SAMPLES_MAX, Mode, Results
from onceproof.run import arrival, backlog, description_watch, failed, quiesce, ready, reference, setup, wire
from onceproof.run.ageing import Ageing
from onceproof.run.episodes import control
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.episodes.lookout import Lookout, Steering
from onceproof.run.loss_traces import LossTraces
from onceproof.run.monitor import Monitor
from onceproof.run.nemesis import Nemesis
from onceproof.run.pacing import Pacing
from onceproof.run.room import Room, keep, new_folder
from onceproof.run.source import source_of
from onceproof.run.spark_turn import ONE_RUN
from onceproof.run.sweep.operations import Operations
from onceproof.run.sweep.sweep import Sweep
from onceproof.run.write_watch import WriteWatch
from onceproof.workloads import processes

PROGRAMS = Programs(
    worker=processes.WORKER,
    supervisor=processes.SUPERVISOR,
    generator=processes.GENERATOR,
    observer=processes.OBSERVER,
)
_WORK_MARGIN_S = 900.0
_WAIT_LINE_MAX = 900
T = TypeVar("T")


class Run:
    """A run on a cluster that is up. `all` executes every step; the steps can also be called one by one, in order."""

    def __init__(
        self,
        scenario: Scenario,
        *,
        seed: int,
        cluster: Cluster,
        runs: Path,
        progress: Progress | None = None,
        command: str = "",
        master: str = "local[*]",
        mode: Mode = "full",
        faults: bool = True,
        replay: Replay | None = None,
        upstreams: Upstreams | None = None,
    ) -> None:
        """Prepare a run and its folder. With `replay`, it is a reference run of another one.

        `upstreams` are servers that were started for it early; it ends them.
        """
        self.plan = plans.make(scenario, seed)
        self.cluster = cluster
        self.progress = progress or Progress(quiet=True)
        self._command, self._master, self._mode, self._faults = command, master, mode, faults
        self.folder = new_folder(runs, f"{scenario.name}-{seed}")
        of_project = Redaction(secrets=project_services.secrets(self.plan))
        redaction = scenario.redaction
        self._redact: Callable[[str], str] = lambda text: of_project.text(redaction.text(text))
        self._backlog = faults and backlog.is_wanted(self.plan)
        self._set_up(replay, upstreams)
        self.samples_max = SAMPLES_MAX  # of each finding that `verify` returns
        self.before_load: Callable[[], None] = lambda: None  # called before the first input, and before the first fault
        self.on_request: Callable[[Mapping[str, Any]], None] = lambda _: None  # gets what the request proxy reports
        self.on_load: Callable[[], object] = lambda: None  # called when the load has begun
        self.new_sweep: Callable[..., Callable[..., None]] = Sweep  # a rehearsal takes its place
        self.steering: Steering | None = None
        self._interrupted = False
        self._is_recorded = False  # whether only the verdict is left

    def _set_up(self, replay: Replay | None = None, upstreams: Upstreams | None = None) -> None:
        """Make all that a run uses up, in its empty folder."""
        scenario, cluster, faults = self.plan.scenario, self.cluster, self._faults
        self._room = Room(self.folder)
        (self.folder / "plan.json").write_text(self.plan.to_json())
        self.names = names_of_run(self.plan.digest, pool.next_run_number(cluster), scenario.pipeline)
        pipeline_file.write(self.names.pipeline, self.folder)
        self.history = History(self.folder / "history.jsonl", self._redact)
        kind = Workers if scenario.app is None else Instances
        self.workers: WorkerSet = kind(
            self.plan, cluster, self.names, self.history, self.folder, programs=PROGRAMS, stops=faults
        )
        self.workers.processes.replay = replay
        self._project = self.workers.project if isinstance(self.workers, Instances) else None
        self._registry: EmbeddedRegistry | None = None
        self._servers = StoreServers(
            self.folder / "processes",
            lambda event: self.history.append(event.source, event),
            self.workers.failures.end,
            self.workers.incarnations.number,
            upstreams=upstreams or Upstreams(scenario),
        )
        self.dependencies = Dependencies(scenario, self.folder, PROGRAMS.supervisor, self.workers.failures)
        self.dependencies.servers.update(of_run.servers(self.plan, cluster, self.folder, self._servers, self._project))
        opened = self._open_stores()
        staged = {each.name: opened[each.name] for each in awaited(self.names.pipeline)}
        self.context = FaultContext(
            plan=self.plan,
            cluster=cluster,
            workers=self.workers,
            names=self.names,
            history=self.history,
            stores=opened,
            visible=VisibleRows(staged, self.workers.failures.end),
        )
        if isinstance(self.workers, Instances):
            self.workers.stores, self.workers.servers = self.context.stores, self._servers
            self.workers.dependencies = self.dependencies
            self.workers.on_prepared = partial(setup.execute, self.context, self.folder, "before-start")
        self._operations = Operations(self.context) if faults and self.plan.sweeps else None
        self._serving = [each for each in self.context.stores.values() if isinstance(each, Serving)]
        self._nemesis = Nemesis(self.context, LossTraces(self.context, self.folder, self._master))
        self._writes = WriteWatch(self.context, self.folder)
        self._monitor = Monitor(self.context, self.progress)
        self._ageing = Ageing(self.context, self.folder)
        self.history.listen(Pacing(self.context))
        self.episodes: EpisodeConduct | None = None
        self.context.arrival.watch = lambda: arrival.watch(self.context, self.folder, self._master, self.episodes)
        self._exits: Watch | None = None
        self._started_wall = time.time()
        self._say, self._on_cluster = self.progress.say, True
        self.new_ports: set[int] = set()  # on which something began to listen while the workers ran

    def _open_stores(self) -> dict[str, Opened]:
        def spark() -> Any:
            from onceproof.verifiers.spark.session import session

            return session(self._master)

        found, scenario = {}, self.plan.scenario
        of_app: dict[str, Any] = {}
        if scenario.app and isinstance(instances := self.workers, Instances):
            of_app = {"app_folder": scenario.app.place, "placeholders": instances.placeholders}
            of_app["running"] = lambda: not instances.stopped
        for sink in self.names.pipeline.sinks:
            site = RunSite(
                folder=outputs_in(self.folder.resolve() / "state") / sink.name,
                shared_folder=self.folder.resolve() / "state",
                database=databases.url(self.plan, self.cluster, self.folder),
                database_is_node=databases.of_cluster(self.plan),
                workers=scenario.workload.workers,
                **of_app,
                spark=spark,
                failed=self.workers.failures.end,
                cluster=self.cluster,
                history=self.history,
                servers=self._servers,
                dependencies=self.dependencies,
                secret=run_secret.required(self.plan, self.folder),
            )
            selectors = scenario.outputs[sink.name].selectors.values() if scenario.outputs else ()
            found[sink.name] = stores.opened(sink, site, tuple(selectors))
        return found

    def all(self, at_rest: Callable[["Run"], Any] | None = None) -> Results:
        """Execute every step and return the results; `at_rest` is called between quiesce and collect.

        An error makes the verdict `unknown: harness-error`. A KeyboardInterrupt is raised again after the results are
        written.
        """

        def steps() -> Results:
            self._record(at_rest)
            return self.verify()

        with closing(self):
            return self._guarded(steps)

    def record(self, *, hidden: bool = False) -> Results | None:
        """Execute every step before the verdict, which needs the folder only. Return the results of a run that failed.

        With `hidden`, aborted outputs are read as well, since a finding cannot ask for them when the topics are gone. A
        KeyboardInterrupt is raised again after the results are written.
        """

        def steps() -> None:
            self._record(None)
            if hidden:
                with self._with_spark():
                    self._collect_hidden()

        with closing(self):
            return self._guarded(steps)

    def judge(self, seconds: Mapping[str, float]) -> Results:
        """Return the verdict of a run that `record` has ended, whose phases took so many `seconds`.

        It shows no progress, and needs no cluster.
        """
        self.progress = Progress(quiet=True)
        self.progress.seconds.update(seconds)
        return self._guarded(self.verify)

    def interrupt(self) -> None:
        """Let a run that another thread executes end soon, as interrupted."""
        self._interrupted = True
        self.workers.failures.end(HarnessError("interrupted"))
        self._nemesis.give_up()

    @contextmanager
    def _with_spark(self) -> Iterator[None]:
        with ONE_RUN:
            if self._interrupted:
                raise HarnessError("interrupted")
            yield

    def _record(self, at_rest: Callable[["Run"], Any] | None) -> None:
        try:
            for step in (self.work, self.heal, self.quiesce):
                step()
            if isinstance(self.workers.failures.fatal, DependencyError):  # while the instances were being stopped
                self.workers.failures.check()
        except WorkloadError as error:
            never_worked = self.context.starting.is_set() and not self.history.events().first(Outcome)
            never_worked |= isinstance(error, description_watch.Contradicted | DependencyError)
            if self.plan.scenario.app is None or not self.workers.processes.began_ms or never_worked:
                raise
            self._rest_after(error)
            self.collect()
            self._run_control()
            return
        if at_rest is not None:
            at_rest(self)
        self.collect()
        if self.names.pipeline.expectation.reference and self.workers.processes.replay is None:
            self._run_references()
        self._run_control()

    def _rest_after(self, error: WorkloadError) -> None:
        """Bring a run to rest whose application has crashed for good, so that what it has done can be judged."""
        why = failed.reason(error, (), self._redact)
        self.history.append("harness", failed.event(why))
        self.progress.say(why.says)
        self._nemesis.give_up()
        self._nemesis.join(_WORK_MARGIN_S)
        self.heal()
        self.progress.phase("quiesce")
        self.workers.processes.finish_generator(_WORK_MARGIN_S, despite_failures=True)
        ready.learn_groups(self.context, self.folder)
        quiesce.quiesce(self.context, self.folder, self._master, crashed=True)
        self._monitor.stop()

    def _run_references(self) -> None:
        """Give the cluster to two runs without faults on this run's load, and add their outputs to its tables."""
        reference.add(self.context, self.folder, self._hand_over("reference"), self._master)

    def _run_control(self) -> None:
        """Give the cluster to a run without faults, if episodes differ in a way that needs one."""
        has_bait = any(load.aborted for load in self.plan.scenario.loads.values())
        is_disturbed = has_bait or self.history.events().first(FaultBegins)
        wanted = self.episodes.wanted_control if self.episodes else None
        if wanted and is_disturbed and self.workers.processes.replay is None:
            self.progress.say("some effects are unexpected, so the same load is sent without faults for comparison")
            control.add(self.context, self.folder, wanted, self._hand_over("control"))

    def _hand_over(self, phase: str) -> Callable[..., "Run"]:
        """Leave the cluster, and return what makes a further run on it."""
        self._collect_hidden()
        self._leave_cluster()
        self.progress.phase(phase)
        return partial(Run, seed=self.plan.seed, cluster=self.cluster, master=self._master, mode="ledger")

    def _guarded(self, steps: Callable[[], T]) -> T | Results:
        try:
            return steps()
        except HarnessError as error:
            return self.broken(error)
        except KeyboardInterrupt as stopped:
            self.broken(stopped)
            raise
        except Exception as error:  # a failure of the harness, which the results report
            self._room.release()
            keep(self.folder / "traceback.txt", self._redact(traceback.format_exc()), self.progress.say)
            return self.broken(error)

    def work(self) -> None:
        """Create topics, start processes, send load and run the faults, until the load after the last heal is done.

        Raises DeadlineError when a process, the group or a fault misses its deadline, and immediately when a process
        crashes.
        """
        self.progress.count_from(self.history.began_at)  # as its pages and findings do
        self.progress.phase("work")
        self.progress.about_wait = self._about_wait
        try:
            watched = backlog.watched(self.context) if self._backlog else nullcontext()
            with watched, description_watch.explained(self.context):
                self._work()
        except backlog.BacklogSkipped as error:
            self.progress.say(
                f"{error}, so the run begins again without a backlog (inputs that are sent before the application "
                "starts)"
            )
            self._start_over()
            self.progress.count_from(self.history.began_at)
            self._work()

    def _start_over(self) -> None:
        self._nemesis.give_up()
        self._nemesis.join(_WORK_MARGIN_S)
        self.close()
        shutil.rmtree(self.folder)
        self.folder.mkdir(mode=0o700)
        self._backlog = False
        self._set_up()
        if self._interrupted:
            raise HarnessError("interrupted")

    def prepare(self) -> None:
        """Make ready what the workers need before they start: the request proxy, the topics and the servers."""
        ready.describe(self.context, self.folder, command=self._command, versions=self._versions())
        self._exits = self.cluster.watch_exits(self._on_exit, self._on_blind)
        ready.prepare_faults(self.context)
        for line in self._project.project.summary if self._project else ():
            self.progress.say(line)
        self.dependencies.start()
        wire.start(self.context, self._operations.on_proxy_event if self._operations else self.on_request)
        self._ageing.prepare()
        ready.make_topics(self.context)
        groups.configure(self.context)
        self.workers.processes.schema_registry = self._schema_registry()
        subjects.register(self.names.pipeline.endpoints.values(), self.workers.processes.schema_registry)
        self.workers.processes.preload(self.context.created)

    def _work(self) -> None:
        self.prepare()
        ports = listening.chosen_ports()
        if self._backlog:
            self._start_behind_load()
        elif self._faults and any(fault.traits.before_start for fault in self.plan.faults):
            self._start_under_fault()
        else:
            self._start_before_load()
        self.dependencies.count_requests()
        self._ageing.start()
        if self._faults:
            self._run_faults()
        else:
            self._nemesis.leave_out()
        self._ageing.wait()
        self.workers.processes.finish_generator(self.plan.lasts_s + _WORK_MARGIN_S)
        self.dependencies.count_requests()
        self.new_ports = listening.chosen_ports() - ports

    def _run_faults(self) -> None:
        lookout = None
        if self.episodes and self.steering and self.plan.has_load:
            lookout = Lookout(self.context, self.episodes, self.steering, self.progress.say)
            self._nemesis.why_left_out = lookout.why_left_out
            self.episodes.stops_at_first_difference = self.steering.needs_one_finding
        self._nemesis.start()
        self._nemesis.wait(self.plan.lasts_s + _WORK_MARGIN_S)
        if lookout:
            lookout.await_calm_episodes()

    def _about_wait(self, wait: str) -> str:
        """Add what the workers do to the line about a wait, if one of them runs and is not at work."""
        incarnations = self.workers.incarnations
        tracker = self.workers.tracker
        now = time.monotonic()

        def may_be_stuck(worker: int) -> bool:
            process = incarnations.process(worker)
            if tracker is None:  # of a built-in worker, only its log can tell anything
                return process.running and process.log.stat().st_size > 0
            return process.running and not tracker.last_requests.is_at_work(worker, now)

        with suppress(LookupError):
            if self._on_cluster and any(map(may_be_stuck, incarnations.workers)):
                wait = f"{wait}; {self.workers.whereabouts()}"
        return self._redact(wait)[:_WAIT_LINE_MAX]

    def _start_before_load(self) -> None:
        if early := self._faults and any(each.spec.from_start for each in self.plan.faults):
            self.before_load()
        self.workers.start()
        if early:
            self._nemesis.start_with_workers()
        self._await_workers()
        if not early:
            self.before_load()
        self._begin_load()

    def _start_behind_load(self) -> None:
        assert isinstance(self.workers, Instances)
        self.workers.prepare()
        self.workers.processes.start()
        self.before_load()
        self.context.starting.set()
        self._begin_load()
        self.workers.incarnations.start_workers()
        self._await_workers()
        self.context.starting.clear()
        self.context.visible.begin()  # the start is no interval between commits

    def _start_under_fault(self) -> None:
        assert isinstance(self.workers, Instances)
        self.workers.prepare()
        self.before_load()
        self._nemesis.arm()
        self.workers.incarnations.start()
        self._nemesis.await_first_start()
        self._await_workers()
        self._begin_load()

    def _await_workers(self) -> None:
        self._monitor.start()
        ready.await_workers(self.context)
        ready.learn_groups(self.context, self.folder)
        ready.await_share_groups(self.context)
        setup.execute(self.context, self.folder, "after-start")
        self._writes.begin()

    def _begin_load(self) -> None:
        if self._operations:
            self._operations.note_start()
        if self.names.pipeline.expectation.episodes:
            early = (fault.traits for fault in self.plan.faults if fault.traits.before_load)
            hits_first_batch = self._faults and not all(traits.before_start or traits.sweeps for traits in early)
            self.episodes = EpisodeConduct(self.context, self.folder, self._master, self.progress.say)
            self.episodes.begin(measures=not hits_first_batch)
        self.context.visible.begin()
        if self.episodes and self._operations:
            self._sweep(self.episodes, self._operations)
        if self.episodes:
            self.workers.processes.episodes = self.episodes.for_generator()
        if self._faults:
            self._nemesis.arm()
        self.workers.send_load()
        if not self._operations:
            self.on_load()
        self.history.wait(
            "the generator's first records",
            Sent,
            deadline_s=ready.DEADLINE_S,
            abort=self.workers.failures.check_started,
        )

    def _sweep(self, episodes: EpisodeConduct, operations: Operations) -> None:
        self.context.sweeper.sweep = self.new_sweep(self.context, episodes, operations, self.progress.say)
        episodes.stops_at_first_difference = not self.plan.has_load
        self.on_load()
        self._nemesis.arm()
        self._nemesis.await_sweep()

    def _schema_registry(self) -> str:
        """Return the URL of the run's Schema Registry, which is started unless the scenario names one; or nothing."""
        app, endpoints = self.plan.scenario.app, self.names.pipeline.endpoints.values()
        if self.workers.processes.replay is not None:
            return self.workers.processes.replay.schema_registry
        if app is None or app.schema_registry:
            return address(app.schema_registry) if app else ""
        is_named = app.names("{schema_registry}") or (self._project and self._project.project.has_registry)
        if is_named or any(each.key.registry or each.value.registry for each in endpoints):
            self._registry = EmbeddedRegistry()
        return self._registry.url if self._registry else ""

    def _on_exit(self, exit: Exit) -> None:
        """Record an exit that nothing planned. Without Toxiproxy or the request proxy, the run cannot go on."""
        of_project = exit.node.startswith(SERVICE_NODE)
        if of_project and not (exit.code and self.workers.processes.began_ms):
            return  # a job has completed, or is tried again while the project starts
        if self._project and (service := exit.node.removeprefix(SERVICE_NODE)) in self._project.killed:
            self._project.killed.remove(service)
            return
        self.history.append("harness", NodeExited(node=exit.node, code=exit.code))
        if of_project:
            says = f"the {exit.node} ended with status {exit.code}, although no fault has stopped it"
            self.workers.failures.end(WorkloadError(says))
        elif exit.node not in (*topology.NODES, topology.DATABASE):
            says = f"{exit.node} exited with status {exit.code}, so that no client reaches the cluster any more"
            self.workers.failures.end(HarnessError(says))

    def _on_blind(self, says: str) -> None:
        self.history.append("harness", HarnessFailed(reason=says, code="exits-not-watched"))

    def heal(self) -> None:
        """Undo whatever may still be broken. Raises DeadlineError when the brokers do not all come back."""
        self.progress.phase("heal")
        self._nemesis.give_up()
        for service in self._serving:
            service.heal()
        self.cluster.heal()
        with coded("brokers-not-registered"):
            self.cluster.await_brokers("all brokers to be registered after the faults were healed")

    def quiesce(self) -> None:
        """Bring the run to rest (`run.quiesce`). Raises the failure of the workers if there is one."""
        self.progress.phase("quiesce")
        self.workers.failures.check()
        ready.learn_groups(self.context, self.folder)
        quiesce.quiesce(self.context, self.folder, self._master, episodes=self.episodes)
        self._monitor.stop()

    def collect(self) -> None:
        """Save the nodes' logs and fill the run's tables. Raises as `collect.write_tables` does."""
        self.progress.phase("collect")
        for service in self._serving:
            service.rest()
        for crash in self.workers.failures.crashes:
            self.history.append("harness", HarnessFailed(reason=crash, code="process-crash"))
        for witnessed in vacuity.witnessed(self.plan, self.history.events()):
            self.history.append("harness", witnessed)
        self._writes.record()
        for used in self.dependencies.usage():
            self.history.append("harness", used)
        self._ageing.finish()
        if self.names.pipeline != pipeline_file.read(self.folder):  # it has further partitions, or other groups
            pipeline_file.write(self.names.pipeline, self.folder)
        self.history.forget()  # it may take as much memory as all else of the harness
        self.cluster.collect_logs(self.folder / "cluster", since_s=self._started_wall)
        from onceproof.verifiers.collect import collect

        pipeline, source = self.names.pipeline, source_of(self.context, self.folder)
        reads_database = databases.of_cluster(self.plan) and pipeline.kept_by(topology.DATABASE)
        if reads_database and (left := prepared_transactions.roll_back(source.database)):
            self.progress.say(
                "the database has prepared transactions that were never committed, so onceproof has rolled them "
                f"back before it reads the outputs: {len(left):,}"
            )
        if self.episodes:
            self.episodes.store()
            if self.workers.processes.replay:  # of a control run, nothing else is read
                return
        with self._with_spark():
            say = self.progress.far
            collect.write_tables(pipeline, source, self.folder, mode=self._mode, master=self._master, say=say)
            if self.plan.scenario.collect.read_uncommitted:
                collect.write_hidden(pipeline, source, self.folder, master=self._master)
        if self.history.lost is not None:
            raise self.history.lost

    def verify(self) -> Results:
        """Judge the run's folder, write its report, and return the results."""
        self.progress.phase("verify")
        from onceproof.verifiers.judge import judge

        checks = self.plan.scenario.checks
        with self._with_spark():
            self._is_recorded = True
            results = judge(
                self.folder,
                master=self._master,
                look=self._collect_hidden,
                checks=checks,
                say=self.progress.far,
                samples_max=self.samples_max,
            )
        self._report()
        return results

    def _collect_hidden(self) -> None:
        """Read the hidden records for a finding that asks for them; the finding is valid without them.

        It must not wait for Spark's turn: the thread of a check calls it while `verify` has that.
        """
        if not self._on_cluster or (self.folder / "tables" / "hidden.parquet").exists():
            return
        try:
            from onceproof.verifiers.collect.collect import write_hidden

            source = source_of(self.context, self.folder)
            write_hidden(self.names.pipeline, source, self.folder, master=self._master)
        except Exception as error:
            self.progress.say(self._redact(f"the hidden records were not read: {type(error).__name__}: {error}")[:300])

    def broken(self, error: BaseException) -> Results:
        """Write and return the results of a run that failed with `error`.

        The verdict is `unknown`, with the reason `interrupted`, `workload-error` or `harness-error`. A failure of the
        verdict itself stays out of the history, so that `onceproof verify` can still judge the folder.
        """
        self._room.release()
        if self.history.lost is not None:
            self.workers.close()  # what still runs would fill the disk again
        self.history.resume()
        error = KeyboardInterrupt() if self._interrupted else error
        why = failed.reason(error, self.workers.failures.crashes, self._redact)
        if not self._is_recorded:
            self.history.append("harness", failed.event(why))
        self.progress.say(why.says)
        if self._on_cluster and why.kind == "harness-error" and self.history.lost is None:
            with suppress(Exception):  # a node's exception may be the reason
                self.cluster.collect_logs(self.folder / "cluster", since_s=self._started_wall)
        results = failed.results(self.plan, why, command=self._command, versions=self._versions(), mode=self._mode)
        try:
            results.write(self.folder / "results.json")
            manifest.seal_results(self.folder)
        except (OSError, BadInput) as problem:
            self.progress.say(f"the results were not written: {problem}")
        self._report()
        return results

    def close(self) -> None:
        """End every process, heal the cluster and delete the run's topics. It may be called more than once."""
        self._leave_cluster()
        if self._registry is not None:
            self._registry.close()
        self._room.release()
        self._keep_phases()
        self.history.close()

    def _leave_cluster(self) -> None:
        self._on_cluster = False
        self._nemesis.give_up()
        self._monitor.stop()
        self._ageing.stop()
        if self._exits is not None:
            self._exits.close()
        self.workers.close()
        steps: tuple[Callable[[], None], ...] = (
            self.context.share_log.close,
            self.context.created.drop_tables,
            self.cluster.take_wire_out,
            *([partial(self._project.save_logs, self.folder / "cluster")] if self._project else []),
            self.dependencies.close,
            partial(shutil.rmtree, self.folder / "state", ignore_errors=True),  # of instances and dependencies
            self.cluster.heal,
            partial(quiesce.abort_what_is_left, self.context),
            lambda: self.context.created.delete(self.cluster.admin),
        )
        for tidy in steps:
            try:
                tidy()
            except Exception as error:  # the health check before the next run decides whether the cluster is usable
                self.history.append("harness", NotTidied(reason=str(error)))

    def _versions(self) -> dict[str, str]:
        packages = ("onceproof", "confluent-kafka", "pyspark")
        return {
            "kafka": self.cluster.version,
            "runtime": self.cluster.runtime,
            **{name: version(name) for name in packages},
        }

    def _report(self) -> None:
        """Write the report. An error is only shown, since the verdict does not depend on the report."""
        self.progress.phase("report")
        self._keep_phases()
        try:
            from onceproof.report import report

            report.write(self.folder)
        except Exception as error:
            self._say(f"the report was not written: {type(error).__name__}: {error}")

    def _keep_phases(self) -> None:
        keep(self.folder / "phases.json", json.dumps(self.progress.seconds, indent=1) + "\n", self._say)
