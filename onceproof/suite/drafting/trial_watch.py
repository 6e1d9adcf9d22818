"""Watch the programs of a trial: their requests, their topics, and the servers that they try to reach.

The request proxy holds each question about a topic until that exists, so a program needs no restart to find its input.
"""

import queue
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from confluent_kafka import KafkaException

from onceproof.harness.artifacts import versions
from onceproof.harness.base import database_sockets, listening
from onceproof.harness.base.deadlines import until_none, with_log
from onceproof.harness.base.errors import BadInput, DeadlineError, DependencyError, WorkloadError
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context.dependencies import addresses
from onceproof.harness.context.dependencies.guard import UndeclaredServer
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.journal import TopicNames
from onceproof.harness.context.logged_errors import last_error, tail
from onceproof.harness.context.operations import kafka
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.judge import contradictions
from onceproof.harness.record.events import Connecting
from onceproof.run import ready
from onceproof.run.run import Run
from onceproof.suite.drafting import built_in_database, lag, old_clients, other_settings
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.observation import PARTITIONS
from onceproof.suite.drafting.offers import Offers
from onceproof.suite.drafting.programs import SETTLED_S, Program
from onceproof.suite.drafting.start import USUAL_PORTS, Start
from onceproof.suite.drafting.traffic import Traffic, is_of_framework

START_S = 90.0
LOOK_S = 0.5
_UNCONNECTED_S = 10.0
_EXPECTS_TOPICS = "if it expects a topic to exist, add --topic NAME"


class TrialWatch:
    """`traffic`, `footprint` and the new `operations` are of all programs, for which `topics` were created.

    A new topic gets so many `partitions`. `on_request` gets the worker, the API, the body and the time of each request.
    """

    def __init__(
        self,
        run: Run,
        start: Start,
        offers: Offers,
        programs: Sequence[Program],
        is_starting_database: Callable[[], bool],
    ) -> None:
        assert isinstance(run.workers, Instances)
        self._run = run
        self._start = start
        self._offers = offers
        self._programs = programs
        self._is_starting_database = is_starting_database
        self._instances = run.workers
        self._admin = run.cluster.patient_admin
        self._tracker = run.workers.tracker
        self._events: queue.SimpleQueue[Mapping[str, Any]] = queue.SimpleQueue()
        run.on_request = self._events.put
        self._named = TopicNames(self._admin.topic_names).named
        self._is_kafka_4 = versions.numbers(run.plan.scenario.cluster.version) >= (4,)
        self._latest = 0  # the program that was started last
        self._began = 0.0
        self._looked_at = 0.0
        self.traffic = Traffic()
        self.footprint = Footprint()
        self.topics: list[str] = []
        self.operations: list[Recorded] = []
        self.partitions = PARTITIONS
        self.on_request: Callable[[int, int, Mapping[str, Any], float], None] = lambda *_: None

    def start_program(self, worker: int) -> None:
        """Start a program, and watch it from now on."""
        self._latest = worker
        self._instances.incarnations.start_workers(worker)
        self._began = time.monotonic()

    @property
    def log(self) -> Path:
        """That of the first program that has ended, or else of the one that was started last."""
        return self._log_of_ended_or(self._latest)

    def find_suspect(self) -> tuple[Path, str]:
        """Return the log that best explains a failed trial, and a hint at the first program with a lag, if any."""
        for worker, program in enumerate(self._programs):
            if self._topics_with_lag(program):
                error = last_error(self._instances.incarnations.process(worker).log)
                hint = with_log(f"; {program.name or 'the program'} is behind", error)
                return self._log_of_ended_or(worker), hint
        return self.log, ""

    def _log_of_ended_or(self, other_worker: int) -> Path:
        incarnations = self._instances.incarnations
        restarted = (worker for worker in range(self._latest) if incarnations.number(worker) > 1)
        return incarnations.process(next(restarted, other_worker)).log

    def uncommitted_topics(self) -> list[str]:
        """Return the topics in which a program that commits them has a lag."""
        return sorted({topic for program in self._programs for topic in self._topics_with_lag(program)})

    def _topics_with_lag(self, program: Program) -> set[str]:
        with suppress(AdminError, DeadlineError, KafkaException):  # these must not hide why the trial has failed
            groups = program.committed.items()
            lags = (lag.of_group(self._run.cluster, self.traffic, group, topics) for group, topics in groups)
            return {topic for of_group in lags for topic, _ in of_group}
        return set()

    @property
    def logs(self) -> Path:
        """The folder with the logs of the programs and the servers."""
        return self._run.folder / "processes"

    def check_servers(self) -> None:
        """Raise BadInput if the program has tried a forbidden server, or NeedsOtherStart if it can get one."""
        error = self._instances.failures.fatal
        built_in_database.check(self._start, self._instances.unknown_servers.copy(), self.logs)
        if isinstance(error, UndeclaredServer):
            raise BadInput(error.for_init) from None
        if isinstance(error, DependencyError):
            other_settings.check_login(self._start, str(error))
            raise BadInput(str(error)) from None

    def absent_server(self) -> str:
        """Return a hint at a server that the program has looked for in vain; empty if there is none."""
        app = self._run.plan.scenario.app
        tried = self._run.history.events().of(Connecting, outcome="no-listener")
        known = {*self._offers.ports, *self.footprint.listens}  # a script may wait for the port of its own program
        sockets = [event.address for event in tried if database_sockets.is_socket(event.address)]
        ports = (event.address for event in tried if event.address not in sockets)
        absent = [address for address in ports if listening.split(address)[1] not in known]
        if sockets and not absent:
            return (
                f"; it tried the Unix socket {sockets[-1]}, where nothing listens; use {addresses.INSTEAD_OF_A_SOCKET}"
            )
        if app is None or not absent:
            return ""
        return (
            f"; it tried {absent[-1]}, where nothing listens ({addresses.origin(absent[-1], app)}); unless that is "
            f"Kafka, add --dependency NAME={addresses.suggested(absent[-1])} --start 'NAME=COMMAND'"
        )

    def wait(self, what: str, remaining: Callable[[], str], deadline_s: float) -> None:
        """Wait as `until_none` does, and watch meanwhile."""
        until_none(what, remaining, deadline_s=deadline_s, every_s=0.02, abort=self.pump)

    def pump(self) -> None:
        """Take the requests so far, and look at the program. Raises WorkloadError when it has ended for good."""
        self.check_servers()
        if isinstance(self._instances.failures.fatal, WorkloadError):
            hint = f"; {_EXPECTS_TOPICS}" if self._tracker.usage.connected and not self.traffic.asked else ""
            raise WorkloadError(f"the program exits each time it is started: {last_error(self.log)}{hint}")
        self._instances.failures.check()
        while not self._events.empty():
            event = self._events.get()
            worker = topology.worker_of_link(event["link"]) if "link" in event else -1
            program = self._programs[worker] if 0 <= worker < len(self._programs) else None
            if event["event"] == "asked":
                if program is not None:
                    program.traffic.on_asked(event["topics"], event["at"])
                self.admit(self.traffic.on_asked(event["topics"], event["at"]))
            elif event["event"] == "request":
                if self._is_kafka_4:
                    old_clients.check(event["api"], event["version"])
                body = self._named(event["body"])
                self.on_request(worker, event["api"], body, event["at"])
                self.traffic.on_request(event["api"], body, event["at"])
                self.operations += [Recorded(event["at"], "", made) for made in kafka.of_request(event["api"], body)]
                if program is not None:
                    program.on_request(event["api"], body, event["at"])
                    self.traffic.of_connect |= program.storage_topics - self.assigned()
        if time.monotonic() - self._looked_at > LOOK_S:
            for worker in range(self._latest + 1):
                self.footprint.look(self._instances.process_group(worker))
            self._refuse_other_brokers()
            self._refuse_old_client()
            self._looked_at = time.monotonic()

    def await_requests(self) -> None:
        """Take all requests that have been sent so far."""
        assert self._run.cluster.wire is not None
        self._run.cluster.wire.settle()
        self.pump()

    def _refuse_old_client(self) -> None:
        has_worked = self.traffic.fetched or self.traffic.written
        if self._is_kafka_4 and self._tracker.usage.connected and not has_worked:
            old_clients.check_log(tail(self.log))

    def _refuse_other_brokers(self) -> None:
        """Raise WorkloadError if the program has reached a broker that is not the trial's, or tries only such a one."""
        remedy = "pass {bootstrap} to it in an argument or with --env"
        for host, port in sorted(self.footprint.others_called()):
            is_offered = host == "127.0.0.1" and port in self._offers.ports
            if port in (USUAL_PORTS[0], *self._offers.busy) and not is_offered:
                raise WorkloadError(
                    f"the program has connected to {host}:{port}, which is not the broker that onceproof started; "
                    f"prevent that, or {remedy}"
                )
        app = self._run.plan.scenario.app
        is_overdue = time.monotonic() - self._began > _UNCONNECTED_S
        if app and self._start.command and is_overdue and not self._tracker.usage.connected:
            bootstrap = self._run.cluster.bootstrap(topology.lane_of_worker(0))
            broker_ports = [listening.split(address)[1] for address in bootstrap.split(",")]
            ports = [*self._offers.ports, *broker_ports]
            if found := contradictions.of_log(app, tail(self.log), ports):
                raise WorkloadError(
                    f"{found.seen}; {f'add --port {found.value}, or ' * (found.key == 'app.port')}{remedy}"
                )

    def admit(self, topics: Sequence[str]) -> None:
        """Create those of the topics that do not exist, and let the questions about all of them through."""
        existing = {*self._admin.topics(), *self.traffic.created} if topics else set()
        missing = [topic for topic in topics if topic not in existing and not is_of_framework(topic)]
        for topic in missing:
            self._run.context.created.add([topic])
            partitions = 1 if topic in self._start.unpartitioned else self.partitions
            with suppress(AdminError):  # the name is not allowed, or the program has created it meanwhile
                self._admin.create_topics([topic], partitions=partitions, replicas=3, config={})
                ready.await_leaders(self._admin, [topic], partitions=partitions, replicas=3)
                self.topics.append(topic)
            self.traffic.news_at = time.monotonic()
        assert self._run.cluster.wire is not None
        self._run.cluster.wire.admit(topics)

    def assigned(self) -> set[str]:
        """Return the topics that a group has assigned."""
        return self._tracker.memberships.assigned_topics()

    def read_topics(self) -> list[str]:
        """Return the topics that may be inputs. A program may also read its own output, before it goes to its input."""
        polled = [topic for topic in self.traffic.asked if self._tracker.polls(topic)]
        read = [topic for topic in dict.fromkeys([*self.traffic.fetched, *polled]) if not is_of_framework(topic)]
        assigned = self.assigned()
        return sorted(read, key=lambda topic: (topic not in assigned, -read.index(topic)))

    def not_reading(self) -> str:
        """Return why a program that is alone is not ready; empty if it is."""
        traffic = self.traffic
        if self._is_starting_database():  # the first time, its image is built; each new text extends the deadline
            return f"onceproof is still starting PostgreSQL after {time.monotonic() - self._began:.0f} s"
        if not self.read_topics():
            return with_log(self._hint(), last_error(self.log))
        if self._tracker.last_requests.rebalancing or self.assigned() - traffic.fetched.keys():
            return "its group is rebalancing"
        is_starting = time.monotonic() - traffic.news_at < SETTLED_S
        return "it has just named a further topic in its requests, as is usual at a start" if is_starting else ""

    def exits(self) -> Iterator[str]:
        """Yield a line for each program that has ended without a fault, and was started again."""
        incarnations = self._instances.incarnations
        for worker, program in enumerate(self._programs):
            if incarnations.number(worker) > 1:
                error = last_error(self.logs / f"worker-{worker}.1.log")
                yield f"{program.name or 'the program'} has exited without any fault, and was started again: {error}"

    def why_no_topic(self) -> str:
        """Return why a program that takes calls may have written to no topic; empty if it has."""
        if not all(map(self.traffic.is_internal, self.traffic.written)):
            return ""
        if not self._tracker.usage.connected:
            return self._hint()
        return with_log(f"it has connected; {_EXPECTS_TOPICS}", last_error(self.log))

    def _hint(self) -> str:
        if self.traffic.asked:
            return f"it has asked for {', '.join(self.traffic.asked)}, but fetches none of them"
        if self._tracker.usage.connected:
            naming = "" if self.topics else "; name its input, as in --sample TOPIC=FILE"
            return f"it has connected, but asks for no topic{naming}; {_EXPECTS_TOPICS}"
        if project := self._start.project:
            return f"it has not connected to {project.kafka.hosts[0]}, which answers without TLS and SASL"
        if self._start.names("bootstrap"):
            return "it has not connected to Kafka"
        return (
            "it has not connected; pass {bootstrap} to it in an argument or with --env, or give its built-in port "
            "with --port"
        )
