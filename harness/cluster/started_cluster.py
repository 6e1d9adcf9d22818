"""A cluster that onceproof starts: three brokers and three controllers, each behind Toxiproxy, in either runtime."""

# ruff: noqa: D102  # the protocols describe the methods

import json
import re
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

from onceproof.harness.base import paths
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.listening import refusal
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.admin_api.admin import Admin, Admins
from onceproof.harness.cluster.docker.compose_services import ComposeServices
from onceproof.harness.cluster.exits import Exit, Watch
from onceproof.harness.cluster.local.local_services import LocalServices
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.network.addresses import Address
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.request_proxy import Wire
from onceproof.harness.cluster.properties import properties
from onceproof.harness.cluster.protocols import Cluster, Database, Nodes, OnEvent, Services
from onceproof.harness.cluster.storage import disks, formatted, remote_store
from onceproof.harness.model.plans import capabilities
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.model.spec import ClusterSpec

_UP_DEADLINE_S = 90
_WAKE_DEADLINE_S = 20
_SUSPENDED = "suspended"
_WIRED = "wired.json"
_SLOW_START_S = 30  # until then the logs are not read for progress, which takes time from the nodes
_LOGGER = re.compile(rb"\(([\w.$]+)\)$", re.MULTILINE)  # at the end of a line of a node's log
_STACK = ("\tat ", "\t... ")  # how lines of Java's stack traces begin
# What a scenario's own list of listeners may lack, since those of release 0.2.0 did not have it.
_OPTIONAL_LISTENERS = {f"LANE{lane}": 9200 + lane for lane in topology.SPARE_LANES} | {"DIRECT": 9220}
_RUNTIMES: dict[str, Callable[[ClusterSpec, Address, Path], Services]] = {
    "docker": ComposeServices,
    "local": LocalServices,
}


class StartedCluster(Cluster, Nodes, Database):
    """The cluster of a table `[cluster]`. `nodes` has the names of its nodes, with `database` while there is one."""

    cleanup_s = 5.0

    def __init__(self, spec: ClusterSpec, address: Address, runtime: str = "docker") -> None:
        self.spec, self.system, self.version = spec, capabilities.system_of(spec), spec.version
        self.address, self.folder = address, paths.clusters_dir() / address.name
        self.brokers, self.used_up = topology.BROKERS, False
        self.wire: Wire | None = None
        self.nodes: tuple[str, ...] = topology.NODES
        self.runtime, self._services = runtime, _RUNTIMES[runtime](spec, address, self.folder)
        self.proxies = Proxies(address.toxiproxy_port, self._services.links, self._services.restart_toxiproxy)
        self._admins = Admins(self.connection(topology.OBSERVER_LANE), address.name)
        self._starting_wire = threading.Lock()

    @property
    def admin(self) -> Admin:
        return self._admins.get(patient=False)

    @property
    def patient_admin(self) -> Admin:
        return self._admins.get(patient=True)

    def bootstrap(self, lane: int) -> str:
        return topology.bootstrap(self.address.ports, lane)

    def connection(self, lane: int) -> Connection:
        return Connection(bootstrap=self.bootstrap(lane))

    def reading(self) -> Connection:
        """Return the connection to the brokers themselves if they accept it, which a firewall may prevent."""
        direct = self._services.direct() if self.spec.usual_listeners else []
        if direct and not any(map(refusal, direct)):
            return Connection(bootstrap=",".join(direct))
        return self.connection(topology.OBSERVER_LANE)

    def log_dirs(self) -> dict[str, Path]:
        return {f"broker{n}": self.folder / "data" / f"broker{n}" / "log" for n in topology.BROKERS}

    # Start and removal

    def write_files(self) -> None:
        """Write what the runtime needs, and `cluster.json` for processes that reuse the cluster."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        remote_store.of_cluster(self.folder).mkdir(parents=True, exist_ok=True)  # Docker would make it as root
        for node in topology.NODES:
            (self.folder / "data" / node).mkdir(parents=True, exist_ok=True)
            if self.spec.disk_mb is not None and node in self.log_dirs():
                disks.mount(self.folder / "data" / node, self.spec.disk_mb)
            # A controller refuses a tiered topic unless it has remote storage enabled too.
            aged = (each for each in self.spec.aged if node in self.log_dirs() or each == "tiered")
            settings = {**ageing.settings(aged), **self.spec.settings}
            if self._is_tiered(node):
                store = remote_store.of_cluster(self.folder)
                remote_store.install(store, node, self.spec.version)
                seen_at = remote_store.IN_CONTAINERS if self.runtime == "docker" else store
                settings = {**remote_store.settings(seen_at, node), **settings}
            if node in self.log_dirs() and self.spec.system == "kafka":
                settings |= _with_all_listeners(settings)
            # A file, since no value of a scenario may become a part of Compose's environment.
            (self.folder / "data" / node / "settings.properties").write_text(properties(settings))
        formatted.use(self.spec, self.folder / "data")
        self._services.write_files()
        described = {
            "schema_version": 2,
            "spec": self.spec.described(),
            "address": asdict(self.address),
            "runtime": self.runtime,
        }
        (self.folder / "cluster.json").write_text(json.dumps(described, indent=1, sort_keys=True) + "\n")

    def _is_tiered(self, node: str) -> bool:
        return "tiered" in self.spec.aged and node in self.log_dirs()

    def up(self) -> None:
        """Start all services. An error says which nodes do not run, with their last lines, and where the logs are."""
        try:
            self._services.start_all()
            self.await_brokers("the three brokers to start", abort=self._check_running)
        except HarnessError as error:
            raise type(error)(f"{error}{self._why_not_up()}") from None
        formatted.keep(self.spec, self.folder / "data", self.address.name)

    def await_brokers(self, what: str, abort: Callable[[], None] = lambda: None) -> None:
        """Wait until all brokers are registered. Raises DeadlineError after 90 seconds in which no node got further."""
        began, since_s = time.monotonic(), time.time()

        def progress() -> tuple[int, ...]:
            return self._start_stages(since_s) if time.monotonic() - began > _SLOW_START_S else ()

        until(what, self._registered, deadline_s=_UP_DEADLINE_S, every_s=0.5, abort=abort, progress=progress)

    def _start_stages(self, since_s: float) -> tuple[int, ...]:
        """Return how many of its classes each node has logged from. A node that only retries logs from no new one."""
        return tuple(len(set(_LOGGER.findall(self._services.log(node, since_s=since_s)))) for node in topology.NODES)

    def _check_running(self) -> None:
        """Raise HarnessError as soon as a node has exited: nothing restarts it while the cluster starts."""
        gone = [node for node in topology.NODES if self.state(node) == "exited"]
        if gone:
            raise HarnessError(f"{', '.join(gone)} exited while the cluster started")

    def _why_not_up(self) -> str:
        """Keep the logs of a cluster that did not start, and return what nodes that do not run wrote last."""
        folder = paths.home() / "failed" / self.address.name
        nodes_by_end: dict[str, list[str]] = {}
        for node in (*topology.NODES, "toxiproxy"):
            with suppress(Exception):  # there may be no such service, or no engine
                self.collect_log(node, folder, since_s=0)
                if (state := self.state(node)) != "running":
                    lines = (folder / f"{node}.log").read_text(errors="replace").splitlines()
                    messages = [line for line in lines if line and not line.startswith(_STACK)]
                    nodes_by_end.setdefault(f"{state}: {' '.join(messages[-1:])[:300]}", []).append(node)
        says = "".join(f"; {', '.join(nodes)}: {last}" for last, nodes in nodes_by_end.items())
        return f"{says}; the nodes' logs are in {folder}" if folder.exists() else says

    def down(self) -> None:
        self._admins.close()
        self._services.remove_all()
        disks.remove(self.folder)

    def healthy(self) -> bool:
        if self.used_up:
            return False
        try:
            return self._services.running() == len(topology.NODES) + 1 and self.proxies.healthy() and self._registered()
        except Exception:  # a cluster that cannot be queried is not healthy
            return False

    def _registered(self) -> bool:
        return len(self.admin.brokers()) == len(topology.BROKERS)

    def suspend(self) -> None:
        """Pause all services until `wake`, so that they answer nobody and take no processor time."""
        (self.folder / _SUSPENDED).touch()
        for service in self._lasting_services():
            if self.state(service) == "running":
                self.pause(service)

    def wake(self) -> None:
        """Undo `suspend`, if it was done, and wait for the controllers' election. `healthy` tells the result."""
        if not (self.folder / _SUSPENDED).exists():
            return
        (self.folder / _SUSPENDED).unlink()
        with suppress(Exception):  # a service may have been killed meanwhile
            for service in reversed(self._lasting_services()):
                if self.state(service) == "paused":
                    self.resume(service)
            until("the kept cluster to wake", self._is_awake, deadline_s=_WAKE_DEADLINE_S, abort=self._check_running)

    def _lasting_services(self) -> list[str]:
        """Return the services that stay between runs. Controllers lead, since they would fence a paused broker."""
        nodes = sorted(topology.NODES, key=topology.is_controller, reverse=True)
        return [*nodes, "toxiproxy", *(["wire"] if (self.folder / _WIRED).exists() else [])]

    def _is_awake(self) -> bool:
        return self.admin.controller_leader() >= 0 and self._registered()

    def heal(self) -> None:
        self.give_log_directories_back()
        self.make_room()
        for node in self.nodes:
            if (state := self.state(node)) == "paused":
                self.resume(node)
            elif state != "running":
                self.start(node)
        self.proxies.restore_all()

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Watch:
        return self._services.watch_exits(on_exit, on_blind)

    def collect_logs(self, folder: Path, *, since_s: float) -> None:
        services = (*self.nodes, "toxiproxy")
        with ThreadPoolExecutor(len(services)) as pool:
            list(pool.map(lambda each: self.collect_log(each, folder, since_s=since_s), services))

    def collect_log(self, node: str, folder: Path, *, since_s: float) -> None:
        """Write the log of one service as `collect_logs` does."""
        folder.mkdir(parents=True, exist_ok=True)
        log = self._services.log(node, since_s=since_s)
        (folder / f"{node}.log").write_bytes(Redaction(self.spec.settings).data(log))

    # Services that only some runs need

    def put_wire(
        self, links: Iterable[str], on_event: OnEvent, *, report: Iterable[str] = (), release: str = ""
    ) -> None:
        self.wire = self.open_wire({each: each for each in links}, on_event, report, release)

    def open_wire(self, names: Mapping[str, str], on_event: OnEvent, report: Iterable[str], release: str) -> Wire:
        """Do as `put_wire` does, for links with `names` as in `Wire.own`. One process serves all runs of a release."""
        release = release or self.spec.release
        with self._starting_wire:
            wired = self._running_wire(release)
        wire = Wire(self.address.wire_port, on_event)
        try:
            wire.own(names)
            wire.report(report)
            self.proxies.lead({link: upstream for link, upstream in wired.items() if link in names.values()})
        except BaseException:
            wire.close()
            raise
        return wire

    def _running_wire(self, release: str) -> dict[str, str]:
        """Return the upstreams that lead through the request proxy. That of a kept cluster serves the next command."""
        described = self.folder / _WIRED
        with suppress(OSError, ValueError, KeyError):
            upstreams: dict[str, str] = json.loads(described.read_text())[release]
            if self.state("wire") == "running":
                return upstreams
        described.unlink(missing_ok=True)
        self._services.remove("wire")
        upstreams = self._services.start_wire(release)
        described.write_text(json.dumps({release: upstreams}))
        return upstreams

    def take_wire_out(self) -> None:
        if self.wire is not None:
            self.wire.close()
            self.wire = None
        self.proxies.lead_directly()

    def put_database(self, password: str = "") -> None:
        self._services.start_database(password)
        self.nodes = (*topology.NODES, topology.DATABASE)

    def adopt_database(self) -> None:
        self._services.start(topology.DATABASE)  # it runs already, and from now on its exit is not planned
        self.nodes = (*topology.NODES, topology.DATABASE)

    def take_database_out(self) -> None:
        if topology.DATABASE in self.nodes:
            self.nodes = topology.NODES
            self._services.remove(topology.DATABASE)

    # Nodes

    def kill(self, node: str) -> None:
        self._services.kill(node)

    def stop(self, node: str) -> None:
        self._services.stop(node)

    def start(self, node: str) -> None:
        self._services.start(node)

    def pause(self, node: str) -> None:
        self._services.pause(node)

    def resume(self, node: str) -> None:
        self._services.resume(node)

    def state(self, node: str) -> str:
        return self._services.state(node)

    def exit_code(self, node: str) -> int:
        return self._services.exit_code(node)

    def image(self, node: str) -> str:
        return self._services.image(node)

    def replace(self, node: str, version: str) -> None:
        self.used_up = True
        self.stop(node)
        if self._is_tiered(node):
            remote_store.install(remote_store.of_cluster(self.folder), node, version)
        self._services.replace(node, version)

    def take_log_directory(self, broker: str) -> None:
        folder = self.log_dirs()[broker]
        with self._services.planned.down(broker):
            folder.rename(folder.with_suffix(".lost"))

    def give_log_directories_back(self) -> None:
        for folder in self.log_dirs().values():
            if (lost := folder.with_suffix(".lost")).exists():
                lost.rename(folder)

    def fill_disk(self, broker: str) -> int:
        with self._services.planned.down(broker):
            return disks.fill(self.folder / "data" / broker)

    def make_room(self) -> None:
        for broker in self.log_dirs():
            disks.make_room(self.folder / "data" / broker)


def _with_all_listeners(settings: Mapping[str, object]) -> dict[str, str]:
    """Return those of a broker's settings that list its listeners, with all that it advertises."""
    forms = {"listeners": ",{}://:{}", "listener.security.protocol.map": ",{}:PLAINTEXT"}
    return {
        key: given + "".join(form.format(*each) for each in _OPTIONAL_LISTENERS.items() if f"{each[0]}:" not in given)
        for key, form in forms.items()
        if (given := str(settings.get(key, "")))
    }
