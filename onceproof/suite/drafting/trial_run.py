"""One start of the programs of a trial: give them the topics that they ask for, and the samples."""

import re
import time
from collections import Counter
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.context import databases
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.operations import http
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.applications.setup import Moment
from onceproof.harness.model.stores.databases import is_sqlite_file
from onceproof.harness.record.written import Written
from onceproof.run import setup
from onceproof.run.episodes import outputs
from onceproof.run.episodes.recording import NONE_RECORDED, Recording, SampleOperations
from onceproof.run.episodes.rig import Look, Rig, common_timestamp_ms
from onceproof.run.run import Run
from onceproof.suite.drafting import (
    batched_calls,
    built_in_database,
    change_events,
    compose_services,
    feeding,
    other_settings,
    programs,
)
from onceproof.suite.drafting.experiment import swaps
from onceproof.suite.drafting.experiment.conduct import EffectsCameLate, Experiment, Experimenter, StartAfresh
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.experiment.swaps import Swaps
from onceproof.suite.drafting.observation import Calls
from onceproof.suite.drafting.offers import Offers
from onceproof.suite.drafting.programs import Program, Readiness
from onceproof.suite.drafting.replication import SlotWatch
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.trial_program import TrialProgram
from onceproof.suite.drafting.trial_servers import TrialServers
from onceproof.suite.drafting.trial_watch import LOOK_S, START_S, TrialWatch

PATIENT_S = 35.0
_RECORDING_S = 20.0
TIMER_S = 65.0  # for a relay that polls once a minute
_REFUSALS_MAX = 4
_IN_STATE = re.compile(r"\{state\}/([^?]+)")


@dataclass(frozen=True, kw_only=True)
class Fed:
    """The `inputs` of a trial, those that were only `preloaded`, and what the experiment with them has shown."""

    inputs: Mapping[str, Samples]
    preloaded: Set[str]
    experiment: Experiment
    program: TrialProgram
    operations: SampleOperations
    swaps: Swaps | None = None


class Trial:
    """`start` may change while it lasts. `ports` has the port on which each input of requests is taken."""

    def __init__(self, run: Run, start: Start, offers: Offers) -> None:
        assert isinstance(run.workers, Instances)
        self.run = run
        self._calls_taken = Counter[str]()
        self.start = start
        self.offers = offers
        self.instances = run.workers
        self.servers = TrialServers(run, run.workers)
        self.programs = [Program(name=name) for name, _ in start.stages] or [Program(name="")]
        self.ports: dict[str, int] = {}
        self.has_taken_samples = False
        self.watch = TrialWatch(run, start, offers, self.programs, self.servers.is_starting)
        self._say = run.progress.say
        self._streaming = 0  # replication slots, when the programs were ready
        self.instances.offered = [f"127.0.0.1:{port}" for port in offers.ports]
        self.instances.on_prepared = partial(self._set_up, "before-start")

    @property
    def has_started(self) -> bool:
        """Whether its first program was started."""
        return "worker-0" in self.instances.processes.children

    @property
    def called(self) -> dict[str, Calls]:
        """The APIs that the program has called."""
        stores: Mapping[str, Any] = self.run.context.stores
        return {
            api.name: Calls(headers=stores[api.name].header_names(), paths={call.method: call.path for call in calls})
            for api in self.start.apis
            if (calls := stores[api.name].calls())
        }

    def start_without_samples(self) -> None:
        """Start the programs for a recording. Each topic has one partition, so its records keep their order."""
        self.watch.partitions = 1
        self._prepare([])
        self._start_programs([])
        self._set_up("after-start")
        self.run.progress.phase("work")

    def _prepare(self, topics: Sequence[str]) -> None:
        run = self.run
        run.progress.phase("start")
        run.prepare()
        if databases.of_cluster(run.plan) or self.start.names("database_file"):
            self.servers.database = databases.url(run.plan, run.cluster, run.folder)
        self.watch.admit([*topics, *self.start.topics])
        run.dependencies.on_operation = self.watch.operations.append
        self.instances.prepare()

    def feed(self, samples: Sequence[Samples], search: Search, settle_s: float) -> Fed:
        """Start the programs, and conduct the experiment. Raises StartAfresh, WorkloadError and DeadlineError."""
        run = self.run
        self._prepare([given.topic for given in samples if given.topic and given.records])
        urls = {given.topic: self.servers.url_for_sql(given, self.start) for given in samples if given.transactions}
        self._start_programs(samples)
        inputs = feeding.in_order(feeding.inputs(samples, self.watch.read_topics()))
        topics = [name for name, given in inputs.items() if given.records]
        if topics:
            self._say(f"it reads {', '.join(topics)}")
        self._set_up("after-start")
        self._find_ports(inputs)
        assigned = self.watch.assigned()
        preloaded = {topic: inputs[topic] for topic in set(topics) - assigned if assigned & inputs.keys()}
        preloaded |= {topic: inputs[topic] for topic in self.start.preloaded}
        steps = feeding.steps({topic: given for topic, given in inputs.items() if topic not in preloaded})
        run.dependencies.know_samples(steps)
        run.progress.phase("work")
        program = self._new_program(topics)
        partitions = {
            topic: len(run.cluster.patient_admin.partitions(topic)) if topic in topics else 1 for topic in inputs
        }
        partitions |= dict.fromkeys(filter(self.watch.traffic.reads_only_first_partition, inputs), 1)
        sources = feeding.sources(inputs, partitions, self.instances.processes, urls)
        rig = Rig(program, sources, run.folder / "ledger", common_timestamp_ms(), waivers=self.start.waivers)
        experimenter = Experimenter(
            rig,
            steps,
            search,
            settle_s=settle_s,
            may_wait_longer=settle_s < (PATIENT_S if topics else TIMER_S),
            waivers=self._waivers,
            preloaded=feeding.steps(preloaded),
            say=self._say,
            input_ends=program.input_ends,
        )
        self._say("sending the samples as they are, one at a time")
        has_effects = experimenter.send_samples()
        self.has_taken_samples = True
        self._refuse_late_slots()
        if not has_effects:
            self._use_database_in_state()
        elif not topics and settle_s < TIMER_S:
            self._await_relay(settle_s)
        if has_effects and len(search.refused) < _REFUSALS_MAX:
            program.expect_no_exit(expects=True)
            experimenter.search()
            program.expect_no_exit(expects=False)
        try:
            experiment = experimenter.conclude(spreads=program.pace.is_quick)
        except DeadlineError:
            other_settings.check_partitions(self.start, [*filter(topics.__contains__, self.watch.uncommitted_topics())])
            raise
        if experiment.load:
            batched_calls.check(self.start, run.context.stores, experiment.load)
        operations = self._record_operations(rig, experiment, program)
        for line in self.watch.exits():
            self._say(line)
        return Fed(
            inputs=inputs,
            preloaded=preloaded.keys(),
            experiment=experiment,
            program=program,
            operations=operations,
            swaps=self._swap(rig, experiment, partitions),
        )

    def _swap(self, rig: Rig, experiment: Experiment, partitions: Mapping[str, int]) -> Swaps | None:
        load = experiment.load
        if load is None:
            return None
        order = StepOrder(load.renaming, partitions, {})
        if not swaps.unordered_pairs(load, order):
            return None
        self._say("some samples could overtake each other, so they are sent in both orders")
        return swaps.send(rig, load, order, experiment.settle_s)

    @property
    def _waivers(self) -> tuple[str, ...]:
        return (*self.start.waivers, *change_events.LIKELY_POSITIONS)

    def _record_operations(self, rig: Rig, experiment: Experiment, program: TrialProgram) -> SampleOperations:
        if experiment.load is None:
            return NONE_RECORDED
        self._say("sending one more copy, to record its operations")
        load = experiment.load
        promises = Promises(waivers=[*self._waivers, *experiment.offset_waivers])
        number = max(copy.episode for copy in load.copies) + 1
        copy = Copy(episode=number, length=len(load.renaming.steps), mode="paced")

        def has_effects(sent: int, look: Look) -> bool:
            return not replace(load, copies=[replace(copy, length=sent)], last=look).judge(promises)[1].damages

        def owes_commit() -> bool:
            return bool(self.watch.traffic.commits - {"transaction"}) and program.is_behind()

        recording = Recording(
            rig,
            load.renaming,
            copy,
            take_new=self._new_operations,
            has_effects=has_effects,
            settle_s=experiment.settle_s,
        )
        return recording.record(owes_commit, _RECORDING_S)

    def _new_operations(self) -> list[Recorded]:
        """Return the operations of the programs since the last call."""
        self.watch.pump()
        new = self.watch.operations.copy()
        del self.watch.operations[: len(new)]
        stores: Mapping[str, Any] = self.run.context.stores
        for api in self.start.apis:
            calls = stores[api.name].calls()[self._calls_taken[api.name] :]
            self._calls_taken[api.name] += len(calls)
            new += [Recorded(call.at, api.name, http.of_call(call.method, call.path)) for call in calls]
        return new

    def _await_relay(self, settle_s: float) -> None:
        """Raise EffectsCameLate if the calls reach a topic only now, and DeadlineError if it uses no topic at all."""
        if not self.watch.why_no_topic():
            return
        self._say(f"the samples have reached no topic; waiting up to {TIMER_S:.0f} s for a slow relay")
        began = time.monotonic()
        try:
            self.watch.wait("the samples to reach a topic", self.watch.why_no_topic, TIMER_S)
        except DeadlineError:
            if self.watch.traffic.fetched:
                return
            raise
        raise EffectsCameLate("it writes to its topics late", after_s=time.monotonic() - began + settle_s)

    def _new_program(self, topics: Sequence[str]) -> TrialProgram:
        state = self.run.folder.resolve() / "state"
        context = self.run.context
        return TrialProgram(
            context,
            self.watch.traffic,
            topics,
            state=state,
            database=lambda: self.servers.database,
            pump=self.watch.pump,
        )

    def _start_programs(self, samples: Sequence[Samples]) -> None:
        """Start one after the other, so that it shows which one makes a table."""
        is_alone = len(self.programs) == 1
        tables = set() if is_alone else self._tables()
        for worker, program in enumerate(self.programs):
            slots = SlotWatch(
                self.servers.read_slots, partial(built_in_database.refused_publications, self.start, self.watch.logs)
            )
            self.watch.start_program(worker)
            if is_alone and any(given.records for given in samples):
                self.watch.wait("the program to read a topic", self.watch.not_reading, START_S)
            if not (is_alone and samples and all(given.records for given in samples)):
                must_listen = is_alone and any(given.requests for given in samples)
                readiness = Readiness(
                    self.instances, worker, program, must_listen=must_listen, streams=slots.has_new_stream
                )
                self.watch.wait(f"{program.name or 'the program'} to be ready", readiness.remaining, START_S)
            self._await_slots(program, slots)
            if not is_alone:
                self._say(f"{program.name} is ready")
                program.tables = self._tables() - tables
                tables |= program.tables

    def tables(self) -> list[Written]:
        """Return those of all its databases."""
        return [output for output in self._new_program(()).look() if output.is_table]

    def _tables(self) -> set[str]:
        return {table.name for table in self.tables()}

    def _await_slots(self, program: Program, slots: SlotWatch) -> None:
        if self.servers.postgresql_urls():
            at_least = self.start.slots if program is self.programs[-1] else 0

            def remaining() -> str:
                return slots.remaining(expects_slots=program.is_connect_worker, at_least=at_least)

            until_none("its replication slots", remaining, deadline_s=START_S, every_s=LOOK_S, abort=self.watch.pump)
            built_in_database.check_publications(self.start, self.watch.logs)
            program.ready = slots.ready
            self._streaming = sum(self.servers.read_slots().values())

    def _refuse_late_slots(self) -> None:
        """Raise StartAfresh if the samples were sent before a connector streamed, unless the setup has created it."""
        built_in_database.check_publications(self.start, self.watch.logs)
        streaming = sum(self.servers.read_slots().values())
        is_of_setup = any(step.command and step.when == "after-start" for step in self.start.setup)
        if streaming > max(self._streaming, self.start.slots) and not is_of_setup:
            self.start = replace(self.start, slots=streaming)
            raise StartAfresh("a replication slot began to stream only after the first sample")

    def _find_ports(self, inputs: Mapping[str, Samples]) -> None:
        web = self.instances.web
        for name in (name for name, given in inputs.items() if given.requests):
            ports = [web.ports(worker) for worker in range(len(self.programs))]
            published = compose_services.published_port(self.start, inputs[name], ports)
            worker, self.ports[name] = published or programs.find_port(inputs[name], self.programs, ports)
            self.programs[worker].serves.append(name)
            web.watch(name, self.ports[name], [worker])
            self._say(f"{self.programs[worker].name or 'it'} takes requests on the port {self.ports[name]}")
        if self.ports:
            self.watch.wait("the program to take requests", web.remaining, START_S)
            outputs.spread_sequences(self.run.context, self.servers.database)

    def _set_up(self, moment: Moment) -> None:
        if any(step.when == moment and step.sql and not step.dependency for step in self.start.setup_steps):
            self.servers.address("database")
        setup.execute(self.run.context, self.run.folder, moment, self.servers.database)

    def _use_database_in_state(self) -> None:
        """Make a SQLite file that a setting puts into `{state}` the run's database, and raise StartAfresh then.

        This is for a program that writes nothing else. Otherwise the file is taken for its private state.
        """
        for name, value in self.start.settings():
            found = _IN_STATE.search(value)
            if found and not self.servers.database and is_sqlite_file(self.instances.state_folder(0) / found[1]):
                self.start = self.start.with_value(name, value, value.replace(found[0], "{database_file}"))
                raise StartAfresh("it writes only to a SQLite file in its state, which becomes the run's database")
