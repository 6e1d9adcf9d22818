"""Start a program without faults, give it the topics that it asks for and some inputs, and watch what it does.

The request proxy holds each question about a topic until that exists, so a program needs no restart to find its input.
"""

import queue
import re
import shutil
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, DeadlineError, DependencyError, WorkloadError
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context import databases, replication
from onceproof.harness.context.dependencies import addresses
from onceproof.harness.context.dependencies.guard import UndeclaredServer
from onceproof.harness.context.dependencies.of_run import ClusterDatabase
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.journal import TopicNames
from onceproof.harness.context.logged_errors import last_error, tail
from onceproof.harness.judge import contradictions
from onceproof.harness.model.applications.effects import EpisodesSpec
from onceproof.harness.model.applications.setup import Moment
from onceproof.harness.model.stores.databases import is_sqlite, is_sqlite_file
from onceproof.harness.record import apis
from onceproof.harness.record.events import Connecting
from onceproof.run import ready, setup
from onceproof.run.episodes import outputs
from onceproof.run.episodes.rig import Rig, common_timestamp_ms
from onceproof.run.run import Run
from onceproof.suite.drafting import built_in_database, change_events, compose_services, feeding, http_apis, programs
from onceproof.suite.drafting.built_in_database import NeedsDatabase
from onceproof.suite.drafting.experiment.conduct import EffectsCameLate, Experiment, Experimenter, StartAfresh
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.observation import PARTITIONS, Calls, Observation
from onceproof.suite.drafting.offers import Offers, Server
from onceproof.suite.drafting.programs import SETTLED_S, Program, Readiness
from onceproof.suite.drafting.provisional import provisional_scenario
from onceproof.suite.drafting.replication import SlotWatch
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import USUAL_PORTS, Start
from onceproof.suite.drafting.traffic import Traffic, is_of_framework
from onceproof.suite.drafting.trial_program import TrialProgram
from onceproof.suite.execution import provision
from onceproof.suite.execution.runner import Runner

_START_S = 90.0
_UNCONNECTED_S = 10.0
_SETTLE_S = (EpisodesSpec().settle_s, 6.0, 16.0, 35.0)  # each in turn, for a program that writes some effects late
_REFUSALS_MAX = 4
_DEAD_LETTER_S = 2.0
_LOOK_S = 0.5
_OFFSET_COMMIT_VERSION_MIN = 2
_IN_STATE = re.compile(r"\{state\}/([^?]+)")


def observe(runner: Runner, start: Start, samples: Sequence[Samples], log: Path) -> Observation:
    """Return what a program does with some inputs. If it fails, what it has printed is copied to `log`.

    Raises BadInput when the program does not start, reads no topic, or ends for good; and HarnessError.
    """
    search = Search()
    waits_s = list(_SETTLE_S)
    while True:  # each turn uses up a wait, a refusal, a login, a slot, or the one change of the database
        with _trial(runner, start) as trial:
            try:
                with _explained(trial, log):
                    return trial.observe(samples, search, waits_s[0], is_patient=len(waits_s) == 1)
            except StartAfresh as error:
                runner.progress.say(f"{error}; so the program is started afresh")
                start = error.start if isinstance(error, NeedsDatabase) else trial.start
                if isinstance(error, EffectsCameLate):
                    del waits_s[0]
                    search.tried.clear()


@contextmanager
def _explained(trial: "_Trial", log: Path) -> Iterator[None]:
    """Turn a failure of the program into BadInput, unless a server that it lacks explains it."""
    try:
        yield
    except StartAfresh:
        trial.check_servers()
        raise
    except (WorkloadError, DeadlineError) as error:
        trial.check_servers()
        built_in_database.check_publications(trial.start, trial.logs)
        if not trial.has_started:  # a service around it has failed, whose last words the error has
            raise BadInput(str(error)) from None
        built_in_database.check_driver(trial.start, trial.log.read_text(errors="replace"))
        log.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(trial.log, log)
        hint = trial.absent_server() or http_apis.hint(trial.start, trial.called)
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


def _refuse_old_client(request: Mapping[str, Any]) -> None:
    """Raise BadInput for a commit that the brokers reject, which would look like a program that commits nothing."""
    if request["api"] == apis.OFFSET_COMMIT and request["version"] < _OFFSET_COMMIT_VERSION_MIN:
        raise BadInput(
            f"the program sends OffsetCommit v{request['version']}, which Kafka 4 rejects (KIP-896), so it can commit "
            "nothing; allowed: a newer Kafka client, or a higher protocol version in its settings"
        )


class _Trial:
    def __init__(self, run: Run, start: Start, offers: Offers) -> None:
        assert isinstance(run.workers, Instances)
        self._run, self._start, self._offers, self._instances = run, start, offers, run.workers
        self._admin, self._tracker, self._say = run.cluster.patient_admin, run.workers.tracker, run.progress.say
        self._events: queue.SimpleQueue[Mapping[str, Any]] = queue.SimpleQueue()
        run.on_request = self._events.put
        self._instances.offered = [f"127.0.0.1:{port}" for port in offers.ports]
        self._instances.on_prepared = partial(self._set_up, "before-start")
        self._named = TopicNames(self._admin.topic_names).named
        self._traffic, self._footprint = Traffic(), Footprint()
        self._programs = [Program(name=name) for name, _ in start.stages] or [Program(name="")]
        self._ports: dict[str, int] = {}
        self._streaming = 0  # replication slots, when the programs were ready
        self._latest = 0  # the program that was started last
        self._topics: list[str] = []  # those that were created for the program
        self._database, self._starting = "", threading.Lock()
        self._began = self._looked_at = 0.0

    @property
    def start(self) -> Start:
        return self._start

    @property
    def has_started(self) -> bool:
        return "worker-0" in self._instances.processes.children

    @property
    def log(self) -> Path:
        """That of the first program that has ended, or else of the one that was started last."""
        incarnations = self._instances.incarnations
        restarted = (worker for worker in range(self._latest) if incarnations.number(worker) > 1)
        return incarnations.process(next(restarted, self._latest)).log

    @property
    def logs(self) -> Path:
        """The folder with the logs of the programs and the servers."""
        return self._run.folder / "processes"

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

    def observe(self, samples: Sequence[Samples], search: Search, settle_s: float, *, is_patient: bool) -> Observation:
        run = self._run
        run.progress.phase("start")
        run.prepare()
        if databases.of_cluster(run.plan) or self._start.names("database_file"):
            self._database = databases.url(run.plan, run.cluster, run.folder)
        named_topics = [given.topic for given in samples if given.topic and given.records]
        self._admit(named_topics)
        self._instances.prepare()
        urls = {given.topic: self._url_for_sql(given) for given in samples if given.transactions}
        self._start_programs(samples)
        inputs = feeding.in_order(feeding.inputs(samples, self._read_topics()))
        topics = [name for name, given in inputs.items() if given.records]
        if topics:
            self._say(f"it reads {', '.join(topics)}")
        self._set_up("after-start")
        self._find_ports(inputs)
        assigned = self._assigned()
        preloaded = {topic: inputs[topic] for topic in set(topics) - assigned if assigned & inputs.keys()}
        preloaded |= {topic: inputs[topic] for topic in self._start.preloaded}
        steps = feeding.steps({topic: given for topic, given in inputs.items() if topic not in preloaded})
        run.dependencies.know_samples(steps)
        run.progress.phase("work")
        program = self._new_program(topics)
        partitions = {topic: len(self._admin.partitions(topic)) if topic in topics else 1 for topic in inputs}
        partitions |= dict.fromkeys(filter(self._traffic.reads_only_first_partition, inputs), 1)
        sources = feeding.sources(inputs, partitions, self._instances.processes, urls)
        rig = Rig(program, sources, run.folder / "ledger", common_timestamp_ms())
        experimenter = Experimenter(
            rig,
            steps,
            search,
            settle_s=settle_s,
            may_wait_longer=not is_patient,
            waivers=(*self._start.waivers, *change_events.LIKELY_POSITIONS),
            preloaded=feeding.steps(preloaded),
            say=self._say,
        )
        self._say("sending the samples as they are, one at a time")
        has_effects = experimenter.send_samples()
        self._refuse_late_slots()
        if not has_effects:
            self._use_database_in_state()
        elif len(search.refused) < _REFUSALS_MAX:
            program.expect_no_exit(expects=True)
            experimenter.search()
            program.expect_no_exit(expects=False)
        experiment = experimenter.conclude(spreads=program.pace.is_quick)
        seen = self._observation(inputs, preloaded.keys(), experiment, program)
        self.check_servers()
        self._say(f"it writes {', '.join(seen.written) or 'no topic and no table'}")
        return seen

    def _new_program(self, topics: Sequence[str]) -> TrialProgram:
        state = self._run.folder.resolve() / "state"
        context = self._run.context
        return TrialProgram(
            context, self._traffic, topics, state=state, database=lambda: self._database, pump=self._pump
        )

    def _start_programs(self, samples: Sequence[Samples]) -> None:
        """Start one after the other, so that it shows which one makes a table."""
        is_alone = len(self._programs) == 1
        tables = set() if is_alone else self._tables()
        for worker, program in enumerate(self._programs):
            self._latest = worker
            slots = SlotWatch(self._read_slots, partial(built_in_database.refused_publications, self._start, self.logs))
            self._instances.incarnations.start_workers(worker)
            self._began = time.monotonic()
            if is_alone and any(given.records for given in samples):
                self._wait("the program to read a topic", self._not_reading, _START_S)
            if not is_alone or not all(given.records for given in samples):
                must_listen = is_alone and any(given.requests for given in samples)
                readiness = Readiness(self._instances, worker, program, must_listen=must_listen)
                self._wait(f"{program.name or 'the program'} to be ready", readiness.remaining, _START_S)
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

            until_none("its replication slots", remaining, deadline_s=_START_S, every_s=_LOOK_S, abort=self._pump)
            built_in_database.check_publications(self._start, self.logs)
            program.ready = slots.ready
            self._streaming = sum(self._read_slots().values())

    def _refuse_late_slots(self) -> None:
        """Raise StartAfresh if the samples were sent before a connector streamed, unless the setup has created it."""
        built_in_database.check_publications(self._start, self.logs)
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
            self._wait("the program to take requests", web.remaining, _START_S)
            outputs.spread_sequences(self._run.context, self._database)

    def _set_up(self, moment: Moment) -> None:
        if any(step.when == moment and step.sql and not step.dependency for step in self._start.setup_steps):
            self.address("database")
        setup.execute(self._run.context, self._run.folder, moment, self._database)

    def check_servers(self) -> None:
        """Raise BadInput if the program has tried a server that it may not use, or NeedsDatabase if it can get one."""
        error = self._instances.failures.fatal
        built_in_database.check(self._start, self._instances.unknown_servers.copy(), self.logs)
        if isinstance(error, UndeclaredServer):
            raise BadInput(error.for_init) from None
        if isinstance(error, DependencyError):
            raise BadInput(str(error)) from None

    def absent_server(self) -> str:
        """Return a hint at a server that the program has looked for in vain; empty if there is none."""
        app = self._run.plan.scenario.app
        tried = self._run.history.events().of(Connecting, outcome="no-listener")
        absent = [event.address for event in tried if listening.split(event.address)[1] not in self._offers.ports]
        if app is None or not absent:
            return ""
        return (
            f"; it tried {absent[-1]}, where nothing listens ({addresses.origin(absent[-1], app)}); unless that is "
            f"Kafka, add --dependency NAME={addresses.suggested(absent[-1])} --start 'NAME=COMMAND'"
        )

    @property
    def _registry(self) -> str:
        return self._instances.processes.schema_registry

    def _wait(self, what: str, remaining: Callable[[], str], deadline_s: float) -> None:
        until_none(what, remaining, deadline_s=deadline_s, every_s=0.02, abort=self._pump)

    def _pump(self) -> None:
        """Take the requests so far, and look at the program. Raises WorkloadError when it has ended for good."""
        self.check_servers()
        if isinstance(self._instances.failures.fatal, WorkloadError):
            raise WorkloadError(f"the program exits each time it is started: {last_error(self.log)}")
        self._instances.failures.check()
        while not self._events.empty():
            event = self._events.get()
            program = self._programs[topology.worker_of_link(event["link"])] if "link" in event else None
            if event["event"] == "asked":
                if program is not None:
                    program.traffic.on_asked(event["topics"], event["at"])
                self._admit(self._traffic.on_asked(event["topics"], event["at"]))
            elif event["event"] == "request":
                _refuse_old_client(event)
                body = self._named(event["body"])
                self._traffic.on_request(event["api"], body, event["at"])
                if program is not None:
                    program.on_request(event["api"], body, event["at"])
                    self._traffic.of_connect |= program.storage_topics - self._assigned()
        if time.monotonic() - self._looked_at > _LOOK_S:
            for worker in range(self._latest + 1):
                self._footprint.look(self._instances.process_group(worker))
            self._refuse_other_brokers()
            self._looked_at = time.monotonic()

    def _refuse_other_brokers(self) -> None:
        """Raise WorkloadError if the program has reached a broker that is not the trial's, or tries only such a one."""
        remedy = "pass {bootstrap} to it in an argument or with --env"
        for host, port in sorted(self._footprint.others_called()):
            is_offered = host == "127.0.0.1" and port in self._offers.ports
            if port in (USUAL_PORTS[0], *self._offers.busy) and not is_offered:
                raise WorkloadError(
                    f"the program has connected to {host}:{port}, which is not the broker that onceproof started; "
                    f"prevent that, or {remedy}"
                )
        app, lasted = self._run.plan.scenario.app, time.monotonic() - self._began > _UNCONNECTED_S
        if app and self._start.command and lasted and not self._tracker.usage.connected:
            ports = [*self._offers.ports, *(int(each.rpartition(":")[2]) for each in self.address("kafka").split(","))]
            if found := contradictions.of_log(app, tail(self.log), ports):
                raise WorkloadError(
                    f"{found.seen}; {f'add --port {found.value}, or ' * (found.key == 'app.port')}{remedy}"
                )

    def _admit(self, topics: Sequence[str]) -> None:
        """Create those of the topics that do not exist, and let the questions about all of them through."""
        there = {*self._admin.topics(), *self._traffic.created} if topics else set()
        for topic in (each for each in topics if each not in there and not is_of_framework(each)):
            self._run.context.created.add([topic])
            with suppress(AdminError):  # the name is not allowed, or the program has created it meanwhile
                self._admin.create_topics([topic], partitions=PARTITIONS, replicas=3, config={})
                ready.await_leaders(self._admin, [topic], partitions=PARTITIONS, replicas=3)
                self._topics.append(topic)
            self._traffic.news_at = time.monotonic()
        assert self._run.cluster.wire is not None
        self._run.cluster.wire.admit(topics)

    def _assigned(self) -> set[str]:
        return {topic for shares in self._tracker.memberships.by_worker().values() for topic, _ in shares}

    def _read_topics(self) -> list[str]:
        """Return the topics that may be inputs. A program may also read its own output, before it goes to its input."""
        polled = [each for each in self._traffic.asked if self._tracker.polls(each)]
        read = [each for each in dict.fromkeys([*self._traffic.fetched, *polled]) if not is_of_framework(each)]
        assigned = self._assigned()
        return sorted(read, key=lambda each: (each not in assigned, -read.index(each)))

    def _not_reading(self) -> str:
        traffic = self._traffic
        if self._starting.locked():  # the first time, its image is built; each new text extends the deadline
            return f"onceproof is still starting PostgreSQL after {time.monotonic() - self._began:.0f} s"
        if not self._read_topics():
            return f"{self._hint()}; its log has: {last_error(self.log)}"
        if self._tracker.last_requests.rebalancing or self._assigned() - traffic.fetched.keys():
            return "its group is rebalancing"
        return "it is still asking for new topics" if time.monotonic() - traffic.news_at < SETTLED_S else ""

    def _hint(self) -> str:
        if self._traffic.asked:
            return f"it has asked for {', '.join(self._traffic.asked)}, but fetches none of them"
        if self._tracker.usage.connected:
            return "it has connected, but asks for no topic; name its input, as in --sample TOPIC=FILE"
        if project := self._start.project:
            return f"it has not connected to {project.kafka.hosts[0]}, which answers without TLS and SASL"
        return (
            "it has not connected; pass {bootstrap} to it in an argument or with --env, or give its built-in port "
            "with --port"
        )

    def _use_database_in_state(self) -> None:
        """Make a SQLite file that a setting puts into `{state}` the run's database, and raise StartAfresh then.

        This is for a program that writes nothing else. Otherwise the file is taken for its private state.
        """
        for name, value in self._start.settings():
            found = _IN_STATE.search(value)
            if found and not self._database and is_sqlite_file(self._instances.state_folder(0) / found[1]):
                self._start = self._start.with_value(name, value, value.replace(found[0], "{database_file}"))
                raise StartAfresh("it writes only to a SQLite file in its state, which becomes the run's database")

    def _find_dead_letter_topics(self, topic: str) -> None:
        """Send a record that nobody can read, so that the program asks for the topics that it needs for those."""
        feeding.send_poison(self._run.cluster.connection(topology.OBSERVER_LANE), topic)
        began = time.monotonic()

        def remaining() -> str:
            return "" if time.monotonic() - max(self._traffic.news_at, began) > _DEAD_LETTER_S else "no dead letter"

        with suppress(WorkloadError, DeadlineError):  # it crashes, which a battery will report
            self._wait("a dead letter", remaining, _START_S)

    def _observation(
        self, inputs: Mapping[str, Samples], preloaded: Set[str], experiment: Experiment, program: TrialProgram
    ) -> Observation:
        instances, traffic, ports = self._instances, self._traffic, self._run.cluster.address.ports
        assigned = self._assigned()
        if experiment.steps[0].call is None:
            self._find_dead_letter_topics(experiment.steps[0].source)
        state = instances.state_folder(0)
        has_stores = any(state.parent.glob("worker-*/kafka-streams"))
        if not traffic.commits:  # it may commit when it ends
            instances.stop_workers()
            with suppress(WorkloadError):
                self._pump()
        for worker in instances.incarnations.workers:
            if instances.incarnations.process(worker).running:
                instances.kill(worker)
        if self._start.dependencies:
            self._footprint.note_open_files(self._start.folder.resolve())
        ours = {*self._offers.ports, *([int(self._registry.rpartition(":")[2])] if self._registry else [])}
        calls = self._footprint.others_called()
        if self._run.plan.scenario.watches_connections:
            reached = self._run.history.events().of(Connecting, outcome="allowed")
            calls = {listening.split(event.address) for event in reached if ":" in event.address}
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
            footprint=self._footprint,
            calls=sorted(each for each in calls if each[1] not in ours and not str(each[1]).startswith(str(ports))),
            folder=self._run.folder.resolve(),
            prefix=self._run.names.prefix,
            inputs=inputs,
            preloaded=preloaded,
            experiment=experiment,
            topics={topic: codecs for topic, codecs in program.formats.items() if topic in experiment.outputs},
            tables={name: table for table, name in program.table_names.items() if name in experiment.outputs},
            given_topics=self._topics,
            partitions={each: len(self._admin.partitions(each)) for each in {*self._topics, *traffic.written}},
            assigned=assigned,
            groups=sorted(self._tracker.profile.groups.get(0, ())),
            protocols=set(self._tracker.memberships.protocols.values()),
            has_database=bool(self._database) and not is_sqlite(self._database),
            has_temporary_stores=has_stores,
            in_dependencies=[name for name in program.in_dependencies if name in experiment.outputs],
            called=list(self.called.items()),
            programs=self._programs,
            ports=self._ports,
        )
