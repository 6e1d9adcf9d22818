"""The Compose files of a run's copy of a project.

All containers are in one internal network, so they reach nothing outside of it. An instance has the network namespace
of a relay of its own, which outlives its restarts:

    instance ─▶ kafka:9092, postgres:5432, 127.0.0.1:PORT ─▶ relay ─▶ Unix socket ─▶ supervisor ─▶ its lane

So the addresses that the brokers advertise are right in there too, and no port of this machine is taken. HTTP requests
come the other way, through the relay's door.
"""

import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from onceproof.harness.artifacts.images import BASE_IMAGE
from onceproof.harness.cluster.docker.containers import NODE_LABEL
from onceproof.harness.cluster.network import topology
from onceproof.harness.model.applications.compose.file import escaped
from onceproof.harness.model.applications.compose.mounts import COPY, Mount
from onceproof.harness.model.applications.compose.project import Project

SERVICE_NODE = "service "  # with this begins the node's name in an exit of one of the project's other services
_JAVA = ("java", "-Xmx32m", "-Xss256k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData")
_START_PERIOD = "60s"


@dataclass(frozen=True, kw_only=True)
class Documents:
    """Writes the files of the project `name`, whose containers, volumes and network all get `labels`.

    `database`      the service that is a node of the cluster, and `database_container` the name that this needs
    `user`          the user of the `onceproof` command, as a container has it
    `quick_checks`  whether the engine knows a health check's `start_interval`
    `schedule`      the number of each worker's service in `project.tested`; it repeats for further workers
    """

    project: Project
    name: str
    labels: Mapping[str, str]
    images: Mapping[str, str]
    user: str
    database: str = ""
    database_container: str = ""
    quick_checks: bool = False
    schedule: Sequence[int] = (0,)

    def service_of(self, worker: int) -> str:
        """Return the service of which a worker is an instance."""
        return self.project.tested[self.schedule[worker % len(self.schedule)]]

    def container(self, service: str) -> str:
        """Return the name of a service's container."""
        return self.database_container if service == self.database else f"{self.name}-{service}"

    def of_others(self) -> dict[str, Any]:
        """Return the file of the services that start beside those under test."""
        services = {}
        for name, given in self.project.others.items():
            node = topology.DATABASE if name == self.database else SERVICE_NODE + name
            service = {**given, **self._own(name, self.images[name], node)}
            service["networks"] = {"default": {"aliases": list(self.project.hosts[name])}}
            service["depends_on"] = self.project.awaited_by(name)
            if name == self.database:
                service["restart"] = "no"  # an exit that no fault has caused must be seen
            if self.quick_checks and "healthcheck" in given:
                service["healthcheck"] = _with_start_period(given["healthcheck"])
            services[name] = service
        return self._document(services)

    def relay(self, name: str, jar: Path, sockets: Path, routes: Mapping[str, Path]) -> dict[str, Any]:
        """Return a service that listens at each `HOST:PORT` of `routes`, whose sockets are in the folder `sockets`."""
        return {
            **self._own(name, BASE_IMAGE, SERVICE_NODE + name),
            "entrypoint": [*_JAVA, "-cp", "/relay.jar", "Relay"],
            "command": [f"{address}=/sockets/{path.name}" for address, path in routes.items()],
            "volumes": [_bind(jar, "/relay.jar", writes=False), _bind(sockets, "/sockets", writes=True)],
            "user": self.user,
            "cap_drop": ["ALL"],
            "security_opt": ["no-new-privileges:true", "label=disable"],  # SELinux would refuse it the sockets
            "read_only": True,
        }

    def namespace(self, worker: int, hosts: Mapping[str, str], *, alone: bool) -> dict[str, Any]:
        """Return the keys with which a relay stands for an instance in the network. `hosts` has names and addresses."""
        tested = self.service_of(worker)
        given = self.project.services[tested]
        hostname = given.get("hostname", tested)
        aliases = [entry for entry in given.get("extra_hosts", ()) if entry.partition(":")[0] not in hosts]
        return {
            "hostname": hostname if alone else f"{hostname:.60}-{worker}",
            "extra_hosts": [f"{name}:{address}" for name, address in hosts.items()] + aliases,
            "networks": {"default": {"aliases": list(self.project.hosts[tested])}},
            "sysctls": {key: each for key, each in given.get("sysctls", {}).items() if key.startswith("net.")},
        }

    def of_relays(self, relays: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
        """Return the file of these relays."""
        return self._document(relays)

    def of_instance(
        self,
        name: str,
        worker: int,
        *,
        relay: str,
        command: Sequence[str],
        env: Mapping[str, str],
        image: str | None,
        reads: Sequence[Path],
        writes: Sequence[Path],
        wiped: bool,
    ) -> dict[str, Any]:
        """Return the file of one start of an instance, as the service `name`. The arguments override the project's."""
        given = self.project.services[self.service_of(worker)]
        of_relay = ("hostname", "domainname", "extra_hosts", "depends_on", "restart")
        service = {key: each for key, each in given.items() if key not in of_relay}
        service |= self._own(name, image or self.images[self.service_of(worker)], "")
        service |= {
            "network_mode": f"container:{self.container(relay)}",
            "sysctls": {key: each for key, each in given.get("sysctls", {}).items() if not key.startswith("net.")},
            "healthcheck": {"disable": True},
            "environment": given.get("environment", {}) | {key: escaped(each) for key, each in env.items()},
            "volumes": [
                *(self._of_instance(mount, name, worker, wiped=wiped) for mount in given["volumes"]),
                *(_bind(each, str(each), writes=each in writes) for each in (*reads, *writes)),
            ],
        }
        if command:
            service["command"] = list(map(escaped, command))
        if writes:
            service["user"] = self.user  # who has to read and remove what it writes there
        return self._document({name: service})

    def _beside(self, worker: int) -> list[Mapping[str, Any]]:
        """Return all services but that of a worker."""
        return [service for name, service in self.project.services.items() if name != self.service_of(worker)]

    def _of_instance(self, mount: Mount, instance: str, worker: int, *, wiped: bool) -> Mount:
        """Give each instance its own copy of a file or folder that no other service has."""
        if COPY not in mount:
            return self._of_worker(mount, worker, wiped=wiped)
        shared = [other.get(COPY) for service in self._beside(worker) for other in service["volumes"]]
        if mount[COPY] in shared:
            return mount
        owner = instance if wiped else f"worker-{worker}"
        name = f"{mount[COPY]['name']}-of-{owner}"
        source = name if mount["type"] == "volume" else mount["source"]
        return {**mount, "source": source, COPY: {**mount[COPY], "name": name}}

    def _of_worker(self, mount: Mapping[str, Any], worker: int, *, wiped: bool) -> Mapping[str, Any]:
        """Give each instance a volume of its own in the place of one that no other service has."""
        if mount["type"] != "volume" or mount.get("source", "") in ("", *_volumes(self._beside(worker))):
            return mount
        own = {key: each for key, each in mount.items() if key != "source"}
        return own if wiped else own | {"source": f"{mount['source']}-of-worker-{worker}"}

    def _own(self, service: str, image: str, node: str) -> dict[str, Any]:
        return {
            "image": image,
            "pull_policy": "never",
            "container_name": self.container(service),
            "labels": {**self._labels, NODE_LABEL: node},
            "logging": {"driver": "json-file"},
        }

    @property
    def _labels(self) -> dict[str, str]:
        return {key: escaped(each) for key, each in self.labels.items()}

    def _document(self, services: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
        volumes = {
            each: {"name": f"{self.name}-{each[-60:]}-{zlib.crc32(each.encode()):08x}", "labels": self._labels}
            for each in _volumes(services.values())
        }
        return {
            "name": self.name,
            "services": {
                name: {key: it for key, it in each.items() if key != "build"} for name, each in services.items()
            },
            "networks": {"default": {"internal": True, "labels": self._labels}},
            "volumes": volumes,
            **self.project.mounted,
        }


def _with_start_period(check: Mapping[str, Any]) -> Mapping[str, Any]:
    """Forgive a slow start on a busy machine, but check no sooner than the file says.

    An early `pg_isready` succeeds against the temporary server that runs PostgreSQL's init scripts.
    """
    if "start_period" in check or "interval" not in check:
        return check
    return {**check, "start_period": _START_PERIOD, "start_interval": check["interval"]}


def _volumes(services: Iterable[Mapping[str, Any]]) -> set[str]:
    mounts = (each for service in services for each in service["volumes"])
    return {each["source"] for each in mounts if each["type"] == "volume" and each.get("source")}


def _bind(source: Path, target: str, *, writes: bool) -> dict[str, Any]:
    return {"type": "bind", "source": escaped(str(source)), "target": escaped(target), "read_only": not writes}
