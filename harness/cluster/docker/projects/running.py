"""A run's copy of a project, from the start of its services to the removal of all that it has."""

import re
import secrets
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import cached_property
from itertools import count
from pathlib import Path
from typing import Any

import docker
from docker.utils import version_gte

from onceproof.harness.base import doors, files, host, listening, paths, secret_variables, work
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import DeadlineError, HarnessError, WorkloadError
from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.docker import app_container, containers
from onceproof.harness.cluster.docker.containers import engine
from onceproof.harness.cluster.docker.projects import command, images
from onceproof.harness.cluster.docker.projects.copies import Copies
from onceproof.harness.cluster.docker.projects.documents import Documents
from onceproof.harness.cluster.network import topology
from onceproof.harness.model.applications.compose.project import Project
from onceproof.harness.model.applications.compose.roles import POSTGRESQL_PORT, Database

DEADLINE_S = 300
_OF_THE_RUN = re.compile(r"127\.0\.0\.1:\d+")
_KAFKA_ADDRESS, _DATABASE_ADDRESS = "127.0.0.92", "127.0.0.54"  # in the namespace of an instance
_DNS_ADDRESS = "127.0.0.11"  # of Docker, in each namespace
_DOOR = "door"
_REGISTRY = "onceproof-registry"
_PROJECT_LABEL = "io.onceproof.project"
_LOG_LINES_MAX = 100_000
Routes = Sequence[tuple[str, int, int]]
Abort = Callable[[], None]


class RunningProject:
    """The copy of `project` for the run with the prefix `run`, on the cluster with the name `cluster`.

    `database` becomes that cluster's PostgreSQL. Each method that waits calls `abort`, whose exception ends the wait.
    `schedule` is as in `Documents`.
    """

    def __init__(
        self,
        project: Project,
        *,
        cluster: str,
        run: str,
        database: Database | None,
        abort: Abort,
        schedule: Sequence[int] = (0,),
    ) -> None:
        self._schedule = schedule
        self.project, self.database = project, database
        self._cluster, self._run, self._abort = cluster, run, abort
        self._name = f"{cluster}-{secrets.token_hex(3)}"
        self._redaction = Redaction(secrets=[*project.secrets, *secret_variables.values()])
        self._sockets: dict[int, dict[str, str]] = {}  # of each worker: a path, and where it leads
        self._of_relay: dict[int, set[tuple[str, int]]] = {}  # of each worker: where its relay listens
        self.killed: list[str] = []  # the services whose next exit a fault has caused
        self._ways_in = count()
        self._ending, self.started = ExitStack(), False

    @cached_property
    def _folder(self) -> Path:
        """It is not in the run's folder, since its files have secrets, and the path of a socket must be short."""
        folder = Path(self._ending.enter_context(work.folder()))
        command.write_variables(folder, self.project.variables)
        return folder

    @cached_property
    def _documents(self) -> Documents:
        return Documents(
            project=self.project,
            name=self._name,
            labels={
                containers.LABEL: self._cluster,
                containers.HOME_LABEL: str(paths.home()),
                _PROJECT_LABEL: self._name,
            },
            images=images.of(self.project),
            user=host.container_user(engine().info()),
            database=self.database.service if self.database else "",
            database_container=f"{self._cluster}-{topology.DATABASE}-1",
            quick_checks=version_gte(engine().api.api_version, "1.44"),
            schedule=self._schedule,
        )

    @cached_property
    def _copies(self) -> Copies:
        return Copies(self._folder, self._abort)

    def start(self) -> None:
        """Start the other services, and wait for what those under test depend on.

        Raises WorkloadError, with the end of its log, when one fails or is not ready in time.
        """
        self.started = True
        containers.remove_labelled(engine(), f"{containers.LABEL}={self._cluster}", _PROJECT_LABEL)  # of a killed run
        if not self.project.others:
            return
        file = command.write(self._folder / "others.json", self._copies.provide(self._documents.of_others()))
        if said := command.problem(file, "up", "--detach", deadline_s=DEADLINE_S, abort=self._abort):
            failed = next(filter(None, map(self._failure, self.project.others)), "")
            raise WorkloadError(failed or f"docker compose up: {self._last_words(said)}")
        if self.database:
            apps = engine().networks.get(f"{self._cluster}_apps")  # as in compose/cluster.yaml
            apps.connect(self.container(self.database.service), aliases=[topology.DATABASE])
        for tested in self.project.tested:
            self._await_dependencies(self.project.awaited_by(tested))

    def _await_dependencies(self, awaited: Mapping[str, Mapping[str, Any]]) -> None:
        required = [name for name, dependency in awaited.items() if dependency.get("required", True)]
        self.wait("the services on which it depends", lambda: "; ".join(self._unmet(awaited)), required)

    def wait(
        self, what: str, remaining: Callable[[], str], services: Iterable[str], *, deadline_s: float = DEADLINE_S
    ) -> None:
        """Wait as `until_none` does. Raises WorkloadError at the deadline, and as soon as one of `services` fails."""

        def abort() -> None:
            self._abort()
            if failed := next(filter(None, map(self._failure, services)), ""):
                raise WorkloadError(failed)

        try:
            until_none(what, remaining, deadline_s=deadline_s, every_s=0.1, abort=abort)
        except DeadlineError as error:
            raise WorkloadError(f"{', '.join(self.project.tested)} cannot start: {error}") from None

    def _unmet(self, dependencies: Mapping[str, Mapping[str, Any]]) -> Iterable[str]:
        for name, dependency in dependencies.items():
            if not dependency.get("required", True) and self._failure(name):
                continue
            state, condition = self.container(name).attrs["State"], dependency.get("condition")
            if condition == "service_healthy" and (health := state.get("Health", {}).get("Status")) != "healthy":
                yield f"{name} is {health or 'without a health check'}"
            if condition == "service_completed_successfully" and (state["Status"], state["ExitCode"]) != ("exited", 0):
                yield f"{name} has not completed"

    def _failure(self, service: str) -> str:
        """Return how a service has failed; empty if it has not."""
        try:
            container = self.container(service)
        except docker.errors.NotFound:
            return ""
        state = container.attrs["State"]
        if state["Status"] == "exited" and state["ExitCode"]:
            says = f"ended with status {state['ExitCode']}"
        elif state.get("Health", {}).get("Status") == "unhealthy":
            says = "is unhealthy"
        else:
            return ""
        return f"the service {service} {says}: {self._last_words(container.logs(tail=50).decode(errors='replace'))}"

    def connect(self, lanes: Sequence[tuple[str, str, Iterable[str]]], registry: str, linked: Routes = ()) -> None:
        """Start the relays. Raises HarnessError or WorkloadError when one does not start.

        For each worker, `lanes` has its bootstrap addresses, its URL of the run's database, and further texts whose
        addresses on 127.0.0.1 it must reach. `registry` is the URL of the run's Schema Registry, if there is one.
        `linked` has the host and the port of each dependency, and the port of this machine that leads to it.
        """
        to_stores = [route for route in linked if self.project.is_store(route[0])]
        apart = self._relay_apart([route for route in linked if route not in to_stores])
        relays = {
            _relay(worker): self._of_worker(worker, *lane, registry, len(lanes), to_stores, apart)
            for worker, lane in enumerate(lanes)
        }
        if (
            registry and self.project.registry.hosts
        ):  # in a namespace of its own, since a program may have port 8081 too
            (folder := self._folder / "registry").mkdir()
            self._ending.callback(Forwarder(folder / "0", _OF_THE_RUN.findall(registry)[0]).close)
            routes = {f"0.0.0.0:{port}": folder / "0" for port in self.project.registry.ports}
            relays[_REGISTRY] = self._documents.relay(_REGISTRY, images.relay(), folder, routes)
            relays[_REGISTRY]["networks"] = {"default": {"aliases": list(self.project.registry.hosts)}}
        self._start_relays(relays)

    def _relay_apart(self, linked: Routes) -> dict[str, str]:
        """Start a relay for each of these dependencies, and return its IP address by the host names that it stands for.

        In the namespace of an instance it would take a port, such as 8080, on which the instance may listen itself.
        """
        relays = {}
        names: dict[str, str] = {}
        by_service = grouped((self.project.service_at(name), (port, entrance)) for name, port, entrance in linked)
        for number, (service, ports) in enumerate(by_service.items()):
            name = f"onceproof-out-{number}"
            (folder := self._folder / name).mkdir()
            routes = {f"0.0.0.0:{port}": folder / str(port) for port, _ in ports}
            for port, entrance in ports:
                self._ending.callback(Forwarder(folder / str(port), f"127.0.0.1:{entrance}").close)
            relays[name] = self._documents.relay(name, images.relay(), folder, routes)
            names |= dict.fromkeys(self.project.hosts[service], name)
        if relays:
            self._start_relays(relays)
        return {alias: self._ip_address(name) for alias, name in names.items()}

    def _ip_address(self, service: str) -> str:
        [network] = self.container(service).attrs["NetworkSettings"]["Networks"].values()
        return str(network["IPAddress"])

    def socket_to(self, address: str) -> Path:
        """Start a relay into the project's network, and return the Unix socket that leads to a `HOST:PORT` there."""
        name = f"onceproof-in-{next(self._ways_in)}"
        (folder := self._folder / name).mkdir()
        relay = self._documents.relay(name, images.relay(), folder, {})
        self._start_relays({name: relay | {"command": [f"/sockets/0={address}"]}})
        return folder / "0"

    def _start_relays(self, relays: Mapping[str, Mapping[str, Any]]) -> None:
        file = command.write(self._folder / "relays.json", self._documents.of_relays(relays))
        if said := command.problem(file, "up", "--detach", deadline_s=DEADLINE_S, abort=self._abort):
            raise HarnessError(f"docker compose up: {self._last_words(said)}")

        def silent() -> str:
            return ", ".join(name for name in relays if b"ready" not in self.container(name).logs())

        self.wait("its relays to listen", silent, relays)

    def _of_worker(
        self,
        worker: int,
        bootstrap: str,
        database: str,
        texts: Iterable[str],
        registry: str,
        workers: int,
        linked: Routes,
        apart: Mapping[str, str],
    ) -> dict[str, Any]:
        kafka = self.project.kafka
        targets = {each: each for text in (bootstrap, database, registry, *texts) for each in _OF_THE_RUN.findall(text)}
        targets |= {f"{_KAFKA_ADDRESS}:{port}": bootstrap for port in kafka.ports}
        for address in _OF_THE_RUN.findall(registry):
            targets |= {f"{_KAFKA_ADDRESS}:{port}": address for port in self.project.built_in_registry}
        hosts = {**apart, **dict.fromkeys(kafka.hosts, _KAFKA_ADDRESS)}
        if self.database:
            targets[f"{_DATABASE_ADDRESS}:{POSTGRESQL_PORT}"] = _OF_THE_RUN.findall(database)[0]
            hosts |= dict.fromkeys(self.database.hosts, _DATABASE_ADDRESS)
        for name, port, entrance in linked:
            service = self.project.service_at(name)
            own = hosts.get(service) or f"127.0.1.{1 + list(self.project.others).index(service)}"
            targets[f"{own}:{port}"] = f"127.0.0.1:{entrance}"
            hosts |= dict.fromkeys(self.project.hosts[service], own)
        (folder := self._folder / str(worker)).mkdir()
        sockets = {target: folder / str(number) for number, target in enumerate(dict.fromkeys(targets.values()))}
        self._sockets[worker] = {str(path): target for target, path in sockets.items()}
        routes = {address: sockets[target] for address, target in targets.items()}
        relay = self._documents.relay(_relay(worker), images.relay(), folder, routes)
        relay["command"].append(f"/sockets/{_DOOR}=door")
        self._of_relay[worker] = set(map(listening.split, routes))
        services = list(map(self._documents.service_of, range(workers)))
        return relay | self._documents.namespace(worker, hosts, alone=services.count(services[worker]) == 1)

    def door(self, worker: int) -> Path:
        """Return the door to the network namespace of an instance."""
        return self._folder / str(worker) / _DOOR

    def listeners(self, worker: int) -> list[tuple[str, int]]:
        """Return the IP address and the port at which an instance listens behind its door; none if that is shut."""
        with suppress(OSError):
            found = doors.listeners(self.door(worker))
            return [place for place in found if place not in self._of_relay[worker] and place[0] != _DNS_ADDRESS]
        return []

    def instance(self, worker: int, incarnation: int, **overrides: Any) -> dict[str, Any]:
        """Return what a supervisor needs to start an instance. `overrides` are as in `Documents.of_instance`."""
        name = f"onceproof-worker-{worker}-{incarnation}"
        document = self._documents.of_instance(name, worker, relay=_relay(worker), **overrides)
        document["services"][name]["labels"][app_container.RUN_LABEL] = (
            self._run
        )  # it is removed as other instances are
        file = command.write(self._folder / f"{name}.json", self._copies.provide(document))
        return {"name": self._documents.container(name), "file": str(file), "sockets": self._sockets[worker]}

    def save_logs(self, folder: Path) -> None:
        """Write the log of each of the other services that has a container, without secrets."""
        for service in self.project.others if self.started else ():
            with suppress(docker.errors.NotFound):
                log = self.container(service).logs(tail=_LOG_LINES_MAX).decode(errors="replace")
                folder.mkdir(parents=True, exist_ok=True)
                name = topology.DATABASE if service == self._documents.database else f"service-{service}"
                files.write(folder / f"{name}.log", self._redaction.text(log))

    def close(self) -> None:
        """Remove its containers, volumes and network. This call is idempotent."""
        with self._ending:
            if self.started:
                containers.remove_labelled(engine(), f"{_PROJECT_LABEL}={self._name}")
                self.started = False

    def container(self, service: str) -> Any:
        """Return the container of a service."""
        return engine().containers.get(self._documents.container(service))

    def _last_words(self, said: str) -> str:
        return command.last_words(self._redaction.text(said))


def _relay(worker: int) -> str:
    return f"onceproof-relay-{worker}"
