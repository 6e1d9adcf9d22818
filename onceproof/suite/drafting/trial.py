"""Start a program without faults, give it the topics that it asks for and some inputs, and watch what it does."""

import re
import shutil
import threading
import time
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from onceproof.harness.base import database_sockets, listening
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, DeadlineError, WorkloadError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context import databases, replication
from onceproof.harness.context.dependencies.of_run import ClusterDatabase
from onceproof.harness.context.instances import Instances
from onceproof.harness.model.applications.effects import EpisodesSpec
from onceproof.harness.model.applications.setup import Moment
from onceproof.harness.model.stores.databases import is_sqlite, is_sqlite_file
from onceproof.harness.record.events import Connecting
from onceproof.run import setup
from onceproof.run.episodes import outputs
from onceproof.run.episodes.rig import Rig, common_timestamp_ms
from onceproof.run.run import Run
from onceproof.suite.drafting import built_in_database, change_events, compose_services, feeding, http_apis, programs
from onceproof.suite.drafting.built_in_database import NeedsDatabase
from onceproof.suite.drafting.experiment.conduct import EffectsCameLate, Experiment, Experimenter, StartAfresh
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.observation import Calls, Observation
from onceproof.suite.drafting.offers import Offers, Server
from onceproof.suite.drafting.programs import Program, Readiness
from onceproof.suite.drafting.provisional import provisional_scenario
from onceproof.suite.drafting.replication import SlotWatch
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.trial_program import TrialProgram
from onceproof.suite.drafting.trial_watch import LOOK_S, START_S, TrialWatch
from onceproof.suite.execution import provision
from onceproof.suite.execution.runner import Runner

_PATIENT_S = 35.0
_TIMER_S = 65.0  # for a relay that polls once a minute
_SETTLE_S = (EpisodesSpec().settle_s, 6.0, 16.0, _PATIENT_S, _TIMER_S)  # each in turn, while effects come late
_REFUSALS_MAX = 4
_IN_STATE = re.compile(r"\{state\}/([^?]+)")


def observe(runner: Runner, start: Start, samples: Sequence[Samples], log: Path) -> Observation:
    """Return what a program does with some inputs. If it fails, what it has printed is copied to `log`.

    Raises BadInput when the program does not start, reads no topic, or ends for good; and HarnessError.
    """
    search = Search()
    settle_s = _SETTLE_S[0]
    while True:  # each turn uses up a wait, a refusal, a login, a slot, or the one change of the database
        with _trial(runner, start) as trial:
            try:
                with _explained(trial, log):
                    return trial.observe(samples, search, settle_s)
            except StartAfresh as error:
                runner.progress.say(f"{error}; so the program is started afresh")
                start = error.start if isinstance(error, NeedsDatabase) else trial.start
                if isinstance(error, EffectsCameLate):
                    too_short_s = max(settle_s, error.after_s)
                    settle_s = next((wait_s for wait_s in _SETTLE_S if wait_s > too_short_s), _TIMER_S)
                    search.tried.clear()


@contextmanager
def _explained(trial: "_Trial", log: Path) -> Iterator[None]:
    """Turn a failure of the program into BadInput, unless a server that it lacks explains it."""
    try:
        yield
    except StartAfresh:
        trial.watch.check_servers()
        raise
    except (WorkloadError, DeadlineError) as error:
        trial.watch.check_servers()
        built_in_database.check_publications(trial.start, trial.watch.logs)
        if not trial.has_started:  # a service around it has failed, whose last words the error has
            raise BadInput(str(error)) from None
        program_log, lag_hint = trial.watch.find_suspect()
        built_in_database.check_driver(trial.start, program_log.read_text(errors="replace"))
        log.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(program_log, log)
        hint = trial.watch.absent_server() or http_apis.hint(trial.start, trial.called) or lag_hint
        raise BadInput(f"{error}{hint}; its output is in {log}") from None


@contextmanager
def _trial(runner: Runner, start: Start) -> Iterator["_Trial"]:
    trials: list[_Trial] = []
    with ExitStack() as stack:
        offers = stack.enter_context(closing(Offers(start, lambda *asked: trials[0].offered_address(*asked))))
        provisional = provisional_scenario(start, offers.env)
        runner.check({"init": provisional})
        runner.progress.phase("up")
        run = stack.enter_context(closing(runner.new_run(provisional, 1, runner.clusters.borrow(provisional.cluster))))
        trials.append(_Trial(run, start, offers))
        yield trials[0]


class _Trial:
    def __init__(self, run: Run, start: Start, offers: Offers) -> None:
        assert isinstance(run.workers, Instances)
        self._run, self._start, self._offers, self._instances = run, start, offers, run.workers
        self._admin, self._tracker, self._say = run.cluster.patient_admin, run.workers.tracker, run.progress.say
        self._instances.offered = [f"127.0.0.1:{port}" for port in offers.ports]
        self._instances.on_prepared = partial(self._set_up, "before-start")
        self._programs = [Program(name=name) for name, _ in start.stages] or [Program(name="")]
        self._ports: dict[str, int] = {}
        self._streaming = 0  # replication slots, when the programs were ready
        self._database, self._starting = "", threading.Lock()
        self.watch = TrialWatch(run, start, offers, self._programs, self._starting.locked)

    @property
    def start(self) -> Start:
        return self._start

    @property
    def has_started(self) -> bool:
        return "worker-0" in self._instances.processes.children

    @property
    def called(self) -> dict[str, Calls]:
        """The APIs that the program has called."""
        stores: Mapping[str, Any] = self._run.context.stores
        return {
            api.name: Calls(headers=stores[api.name].header_names(), paths={call.method: call.path for call in calls})
            for api in self._start.apis
            if (calls := stores[api.name].calls())
        }

    def offered_address(self, server: Server, called: int, port: int) -> str:
        """Return where a server is for the program that has called an offered port from a port of its own."""
        is_for_one = server == "kafka" and len(self._programs) > 1
        return (is_for_one and self._instances.bootstrap_of_caller(called, port)) or self.address(server)

    def address(self, server: Server) -> str:
        """Return where a server is. PostgreSQL is started only for a program that asks for it."""
        cluster, lane = self._run.cluster, topology.lane_of_worker(0)
        if server == "kafka":
            return cluster.bootstrap(lane)
        if server == "registry":
            return self._instances.processes.schema_registry.partition("//")[2]
        with self._starting:
            if not self._database:
                provision.database(self._run.plan.scenario.cluster)
                database = ClusterDatabase(self._run.plan, cluster, self._run.folder)
                self._run.dependencies.servers["offered database"] = database
                database.start()
                self._database = topology.database(cluster.address.ports, topology.OBSERVER_LANE)
        return topology.database(cluster.address.ports, lane).split("/")[2]

    def observe(self, samples: Sequence[Samples], search: Search, settle_s: float) -> Observation:
        run = self._run
        run.progress.phase("start")
        run.prepare()
        if databases.of_cluster(run.plan) or self._start.names("database_file"):
            self._database = databases.url(run.plan, run.cluster, run.folder)
        named_topics = [given.topic for given in samples if given.topic and given.records]
        self.watch.admit([*named_topics, *self._start.topics])
        self._instances.prepare()
        urls = {given.topic: self._url_for_sql(given) for given in samples if given.transactions}
        self._start_programs(samples)
        inputs = feeding.in_order(feeding.inputs(samples, self.watch.read_topics()))
        topics = [name for name, given in inputs.items() if given.records]
        if topics:
            self._say(f"it reads {', '.join(topics)}")
        self._set_up("after-start")
        self._find_ports(inputs)
        assigned = self.watch.assigned()
        preloaded = {topic: inputs[topic] for topic in set(topics) - assigned if assigned & inputs.keys()}
        preloaded |= {topic: inputs[topic] for topic in self._start.preloaded}
        steps = feeding.steps({topic: given for topic, given in inputs.items() if topic not in preloaded})
        run.dependencies.know_samples(steps)
        run.progress.phase("work")
        program = self._new_program(topics)
        partitions = {topic: len(self._admin.partitions(topic)) if topic in topics else 1 for topic in inputs}
        partitions |= dict.fromkeys(filter(self.watch.traffic.reads_only_first_partition, inputs), 1)
        sources = feeding.sources(inputs, partitions, self._instances.processes, urls)
        rig = Rig(program, sources, run.folder / "ledger", common_timestamp_ms(), waivers=self._start.waivers)
        experimenter = Experimenter(
            rig,
            steps,
            search,
            settle_s=settle_s,
            may_wait_longer=settle_s < (_PATIENT_S if topics else _TIMER_S),
            waivers=(*self._start.waivers, *change_events.LIKELY_POSITIONS),
            preloaded=feeding.steps(preloaded),
            say=self._say,
        )
        self._say("sending the samples as they are, one at a time")
        has_effects = experimenter.send_samples()
        self._refuse_late_slots()
        if not has_effects:
            self._use_database_in_state()
        elif not topics and settle_s < _TIMER_S:
            self._await_relay(settle_s)
        if has_effects and len(search.refused) < _REFUSALS_MAX:
            program.expect_no_exit(expects=True)
            experimenter.search()
            program.expect_no_exit(expects=False)
        experiment = experimenter.conclude(spreads=program.pace.is_quick)
        for line in self.watch.exits():
            self._say(line)
        seen = self._observation(inputs, preloaded.keys(), experiment, program)
        self.watch.check_servers()
        self._say(f"it writes {', '.join(seen.written) or 'no topic and no table'}")
        return seen

    def _await_relay(self, settle_s: float) -> None:
        """Raise EffectsCameLate if the calls reach a topic only now, and DeadlineError if it uses no topic at all."""
        if not self.watch.why_no_topic():
            return
        self._say(f"the samples have reached no topic; waiting up to {_TIMER_S:.0f} s for a slow relay")
        began = time.monotonic()
        try:
            self.watch.wait("the samples to reach a topic", self.watch.why_no_topic, _TIMER_S)
        except DeadlineError:
            if self.watch.traffic.fetched:
                return
            raise
        raise EffectsCameLate("it writes to its topics late", after_s=time.monotonic() - began + settle_s)

    def _new_program(self, topics: Sequence[str]) -> TrialProgram:
        state = self._run.folder.resolve() / "state"
        context = self._run.context
        return TrialProgram(
            context, self.watch.traffic, topics, state=state, database=lambda: self._database, pump=self.watch.pump
        )

    def _start_programs(self, samples: Sequence[Samples]) -> None:
        """Start one after the other, so that it shows which one makes a table."""
        is_alone = len(self._programs) == 1
        tables = set() if is_alone else self._tables()
        for worker, program in enumerate(self._programs):
            slots = SlotWatch(
                self._read_slots, partial(built_in_database.refused_publications, self._start, self.watch.logs)
            )
            self.watch.start_program(worker)
            if is_alone and any(given.records for given in samples):
                self.watch.wait("the program to read a topic", self.watch.not_reading, START_S)
            if not is_alone or not all(given.records for given in samples):
                must_listen = is_alone and any(given.requests for given in samples)
                readiness = Readiness(
                    self._instances, worker, program, must_listen=must_listen, streams=slots.has_new_stream
                )
                self.watch.wait(f"{program.name or 'the program'} to be ready", readiness.remaining, START_S)
            self._await_slots(program, slots)
            if not is_alone:
                self._say(f"{program.name} is ready")
                program.tables = self._tables() - tables
                tables |= program.tables

    def _tables(self) -> set[str]:
        return {output.name for output in self._new_program(()).look() if output.is_table}

    def _url_for_sql(self, samples: Samples) -> str:
        if dependency := self._start.dependency_for_sql(samples.stem):
            return self._instances.dependencies.login_url(dependency)
        if self._start.names("database_file"):
            raise BadInput("--sample: SQL cannot be combined with {database_file}; allowed: a PostgreSQL")
        self.address("database")
        return self._database

    def _postgresql_urls(self) -> list[str]:
        own = [self._database] if self._database and not is_sqlite(self._database) else []
        return [*own, *self._instances.dependencies.postgresql_urls()]

    def _read_slots(self) -> replication.Slots:
        return replication.read_slots(self._postgresql_urls())

    def _await_slots(self, program: Program, slots: SlotWatch) -> None:
        if self._postgresql_urls():
            at_least = self._start.slots if program is self._programs[-1] else 0

            def remaining() -> str:
                return slots.remaining(expects_slots=program.is_connect_worker, at_least=at_least)

            until_none("its replication slots", remaining, deadline_s=START_S, every_s=LOOK_S, abort=self.watch.pump)
            built_in_database.check_publications(self._start, self.watch.logs)
            program.ready = slots.ready
            self._streaming = sum(self._read_slots().values())

    def _refuse_late_slots(self) -> None:
        """Raise StartAfresh if the samples were sent before a connector streamed, unless the setup has created it."""
        built_in_database.check_publications(self._start, self.watch.logs)
        streaming = sum(self._read_slots().values())
        is_of_setup = any(step.command and step.when == "after-start" for step in self._start.setup)
        if streaming > max(self._streaming, self._start.slots) and not is_of_setup:
            self._start = replace(self._start, slots=streaming)
            raise StartAfresh("a replication slot began to stream only after the first sample")

    def _find_ports(self, inputs: Mapping[str, Samples]) -> None:
        web = self._instances.web
        for name in (name for name, given in inputs.items() if given.requests):
            ports = [web.ports(worker) for worker in range(len(self._programs))]
            published = compose_services.published_port(self._start, inputs[name], ports)
            worker, self._ports[name] = published or programs.find_port(inputs[name], self._programs, ports)
            self._programs[worker].serves.append(name)
            web.watch(name, self._ports[name], [worker])
            self._say(f"{self._programs[worker].name or 'it'} takes requests on the port {self._ports[name]}")
        if self._ports:
            self.watch.wait("the program to take requests", web.remaining, START_S)
            outputs.spread_sequences(self._run.context, self._database)

    def _set_up(self, moment: Moment) -> None:
        if any(step.when == moment and step.sql and not step.dependency for step in self._start.setup_steps):
            self.address("database")
        setup.execute(self._run.context, self._run.folder, moment, self._database)

    @property
    def _registry(self) -> str:
        return self._instances.processes.schema_registry

    def _use_database_in_state(self) -> None:
        """Make a SQLite file that a setting puts into `{state}` the run's database, and raise StartAfresh then.

        This is for a program that writes nothing else. Otherwise the file is taken for its private state.
        """
        for name, value in self._start.settings():
            found = _IN_STATE.search(value)
            if found and not self._database and is_sqlite_file(self._instances.state_folder(0) / found[1]):
                self._start = self._start.with_value(name, value, value.replace(found[0], "{database_file}"))
                raise StartAfresh("it writes only to a SQLite file in its state, which becomes the run's database")

    def _observation(
        self, inputs: Mapping[str, Samples], preloaded: Set[str], experiment: Experiment, program: TrialProgram
    ) -> Observation:
        instances, traffic, ports = self._instances, self.watch.traffic, self._run.cluster.address.ports
        assigned = self.watch.assigned()
        first = experiment.steps[0]
        stops_at_poison = first.call is None and self.watch.try_poison(first.source)
        state = instances.state_folder(0)
        has_stores = any(state.parent.glob("worker-*/kafka-streams"))
        if not traffic.commits:  # it may commit when it ends
            instances.stop_workers()
            with suppress(WorkloadError):
                self.watch.pump()
        for worker in instances.incarnations.workers:
            if instances.incarnations.process(worker).running:
                instances.kill(worker)
        if self._start.dependencies:
            self.watch.footprint.note_open_files(self._start.folder.resolve())
        ours = {*self._offers.ports, *([int(self._registry.rpartition(":")[2])] if self._registry else [])}
        calls = self.watch.footprint.others_called()
        if self._run.plan.scenario.watches_connections:
            reached = self._run.history.events().of(Connecting, outcome="allowed")
            with_ports = (event.address for event in reached if not database_sockets.is_socket(event.address))
            calls = {listening.split(address) for address in with_ports if ":" in address}
        start = http_apis.without_uncalled(self._start, self.called)
        if start.compose:  # its other services were only proposed
            used = {event.dependency for event in self._run.dependencies.usage()}
            used.update(name.partition(".")[0] for name in experiment.outputs.intersection(program.in_dependencies))
            used.update(step.dependency for step in start.setup_steps)
            start = replace(start, dependencies=tuple(entry for entry in start.dependencies if entry[0] in used))
        return Observation(
            start=start,
            taken=self._offers.taken(),
            traffic=traffic,
            footprint=self.watch.footprint,
            calls=sorted(each for each in calls if each[1] not in ours and not str(each[1]).startswith(str(ports))),
            folder=self._run.folder.resolve(),
            prefix=self._run.names.prefix,
            inputs=inputs,
            preloaded=preloaded,
            experiment=experiment,
            topics={topic: codecs for topic, codecs in program.formats.items() if topic in experiment.outputs},
            tables={name: table for table, name in program.table_names.items() if name in experiment.outputs},
            given_topics=self.watch.topics,
            partitions={topic: len(self._admin.partitions(topic)) for topic in {*self.watch.topics, *traffic.written}},
            assigned=assigned,
            groups=sorted(self._tracker.profile.groups.get(0, ())),
            protocols=set(self._tracker.memberships.protocols.values()),
            has_database=bool(self._database) and not is_sqlite(self._database),
            has_temporary_stores=has_stores,
            in_dependencies={name: own for name, own in program.in_dependencies.items() if name in experiment.outputs},
            called=list(self.called.items()),
            programs=self._programs,
            ports=self._ports,
            stops_at_poison=stops_at_poison,
        )
