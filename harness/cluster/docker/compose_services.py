"""The services of a cluster as containers of a Docker Compose project (compose/cluster.yaml)."""

# ruff: noqa: D102  # the protocol describes the methods

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import docker
import psutil

from onceproof.harness.artifacts import images
from onceproof.harness.base import host
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError, HarnessError
from onceproof.harness.cluster.docker import composed
from onceproof.harness.cluster.docker.containers import ENGINE_TIMEOUT_S, LABEL, already, remove, remove_container
from onceproof.harness.cluster.exits import Exit, Exits, Planned, Watch
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.network.addresses import Address
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.protocols import Services
from onceproof.harness.model.plans import capabilities
from onceproof.harness.model.spec import ClusterSpec

_FREEZE_DEADLINE_S = 15
_STOP_DEADLINE_S = 30
_PORT_DEADLINE_S = 5


class ComposeServices(Services):
    """The containers of the cluster with this address, whose files are in `folder`."""

    def __init__(self, spec: ClusterSpec, address: Address, folder: Path) -> None:
        self._spec, self._system, self._address, self._folder = spec, capabilities.system_of(spec), address, folder
        self._earlier_logs: dict[str, bytes] = {}
        self._engine = docker.from_env(timeout=ENGINE_TIMEOUT_S)
        self.planned, self.links = Planned(), list(topology.links())
        self.links += topology.spare_links() if spec.system == "kafka" else ()

    def container(self, service: str) -> Any:
        """Return the container of a service, as it is now."""
        return self._engine.containers.get(f"{self._address.name}-{service}-1")

    def write_files(self) -> None:
        user = host.container_user(self._engine.info())
        environment = composed.environment(self._spec, self._system, self._address, self._folder / "data", user)
        composed.write_environment(self._folder, environment)

    def start_all(self) -> None:
        composed.start(self._system, self._folder)
        self._require_published_ports()

    def _require_published_ports(self) -> None:
        """Raise HarnessError if Toxiproxy runs and its API cannot be reached. Kafka's clients would only time out."""
        api = Proxies(self._address.toxiproxy_port)
        try:
            until(
                "Toxiproxy to answer",
                api.answers,
                deadline_s=_PORT_DEADLINE_S,
                progress=lambda: len(self.log("toxiproxy", since_s=0)),
            )
        except DeadlineError:
            if self.state("toxiproxy") != "running":
                raise
            raise HarnessError(
                f"the containers run, but Docker does not forward 127.0.0.1:{self._address.toxiproxy_port} to them, "
                "perhaps because of a firewall; `--runtime local` needs no containers"
            ) from None

    def start_wire(self, release: str) -> dict[str, str]:
        composed.set_image(self._folder, "wire", images.wire(release))
        self.create("wire", profile="wire")
        return {link.name: link.wired for link in self.links}

    def direct(self) -> list[str]:
        """A rootless engine has its networks in a namespace of its own, and this machine has no address in them."""
        mine = {each.address for addresses in psutil.net_if_addrs().values() for each in addresses}
        subnet, networks = self._address.subnet, [16 * (each + 1) for each in topology.BROKERS]  # as in cluster.yaml
        reached = all(f"{subnet}.{each + 1}" in mine for each in networks)
        return [f"{subnet}.{each + 14}:9220" for each in networks] if reached else []

    def start_database(self, password: str) -> None:
        images.postgresql()
        composed.set_variable(self._folder, "ONCEPROOF_DATABASE_PASSWORD", password)
        self.create(topology.DATABASE, profile=topology.DATABASE, healthy=True)

    def replace(self, node: str, version: str) -> None:
        self._earlier_logs[node] = self.log(node, since_s=0)
        composed.set_image(self._folder, node, self._system.image(version))
        self.create(node)

    def create(self, service: str, *, profile: str | None = None, healthy: bool = False) -> None:
        """Start a service as `composed.start` does."""
        composed.start(self._system, self._folder, service, profile=profile, healthy=healthy)
        self.planned.end(service)

    def remove(self, service: str) -> None:
        self.planned.begin(service)
        with suppress(docker.errors.NotFound):
            remove_container(self.container(service))

    def remove_all(self) -> None:
        remove(self._address.name, self._engine)
        self._engine.close()

    def restart_toxiproxy(self) -> None:
        self.planned.begin("toxiproxy")
        self.container("toxiproxy").restart(timeout=0)
        self.planned.end("toxiproxy")

    def kill(self, node: str) -> None:
        with self.planned.down(node):
            # On a busy machine the engine calls a process a zombie that it has killed and not reaped yet.
            with already("is not running"), already("is zombie"):
                self.container(node).kill(signal="SIGKILL")
            until(f"{node} to end", lambda: self.state(node) != "running", deadline_s=_STOP_DEADLINE_S)

    def stop(self, node: str) -> None:
        with self.planned.down(node):
            self.container(node).stop(timeout=_STOP_DEADLINE_S)

    def start(self, node: str) -> None:
        self.container(node).start()
        self.planned.end(node)

    def pause(self, node: str) -> None:
        def frozen() -> bool:  # on a busy machine the cgroup freezer may not be done in time; then it is tried again
            with already("already paused"):
                self.container(node).pause()
            return True

        until(f"{node} to be frozen", frozen, deadline_s=_FREEZE_DEADLINE_S)

    def resume(self, node: str) -> None:
        with already("is not paused"):
            self.container(node).unpause()

    def state(self, node: str) -> str:
        return str(self.container(node).status)

    def running(self) -> int:
        mine = self._engine.containers.list(all=True, filters={"label": f"{LABEL}={self._address.name}"})
        return sum(container.status == "running" and not str(container.name).endswith("-wire-1") for container in mine)

    def exit_code(self, node: str) -> int:
        return int(self.container(node).attrs["State"]["ExitCode"])

    def image(self, node: str) -> str:
        return str(self.container(node).attrs["Config"]["Image"])

    def log(self, service: str, *, since_s: float) -> bytes:
        return self._earlier_logs.get(service, b"") + bytes(self.container(service).logs(since=since_s or None))

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Watch:
        return Exits(self._engine, self._address.name, self.planned, on_exit, on_blind)
