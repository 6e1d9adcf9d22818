"""A cluster that onceproof has not started, with any number of brokers, as a run uses it.

    client ─► Toxiproxy ─► request proxy, if a run needs it ─► gateway ─► TLS, SASL ─► broker

Each lane has a link to each broker, on a port of 127.0.0.1. Faults of workers, connections and requests act on these.
The brokers are nodes only by the user's commands (`commanded_nodes.py`), and the logs are fetched over the protocol.
"""

# ruff: noqa: D102  # the protocols describe the methods

import json
import logging
import subprocess
import time
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from onceproof.harness.base import paths
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.deadlines import until, until_none
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError, Admins
from onceproof.harness.cluster.exits import Exit, Watch
from onceproof.harness.cluster.external import access, gateway
from onceproof.harness.cluster.external.commanded_nodes import CommandedNodes
from onceproof.harness.cluster.external.creations import Creations
from onceproof.harness.cluster.external.downed_brokers import DownedBrokers
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.local.local_services import launch_toxiproxy
from onceproof.harness.cluster.network import addresses, topology
from onceproof.harness.cluster.network.addresses import Address
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.request_proxy import Wire
from onceproof.harness.cluster.protocols import Cluster, OnEvent, Shared
from onceproof.harness.cluster.storage import disks
from onceproof.harness.model.plans import capabilities
from onceproof.harness.model.spec import ClusterSpec
from onceproof.harness.model.system import UNKNOWN_RELEASE

_HOST = "127.0.0.1"
_ADDRESS_FILE = "existing.json"
_UP_DEADLINE_S = 30.0
_NO_ID = "A" * 22  # of a topic, in a request that has its name
_log = logging.getLogger(__name__)


class ExistingCluster(Cluster, Shared):
    """The cluster of `spec.bootstrap`. Raises BadInput when it cannot be reached. The lock of addresses is held."""

    version = UNKNOWN_RELEASE
    runtime = "local"
    cleanup_s = 15.0  # Kafka's default transaction.abort.timed.out.transaction.cleanup.interval.ms, and a margin

    def __init__(self, spec: ClusterSpec, address: Address) -> None:
        self._properties = Path(spec.command_config).absolute() if spec.command_config else None
        self._secured = access.connection(spec.bootstrap, self._properties)
        self._advertised = access.brokers(self._secured)
        self.spec, self.system = spec, capabilities.system_of(spec)
        self.address, self.folder = address, paths.clusters_dir() / address.name
        self.brokers, self.used_up = tuple(sorted(self._advertised)), False
        self.wire: Wire | None = None
        self.creations = Creations(self.folder)
        pairs = [(lane, broker) for lane in topology.LANES for broker in self.brokers]
        ports = iter(addresses.free_ports(3 * len(pairs), address))
        # The ports of Toxiproxy, of the request proxy and of the gateway.
        self._ports = {pair: (next(ports), next(ports), next(ports)) for pair in pairs}
        self._links = [
            topology.Link(name=f"lane{lane}->broker{broker}", listen=f"{_HOST}:{own}", upstream=f"{_HOST}:{last}")
            for (lane, broker), (own, _, last) in self._ports.items()
        ]
        self._services = Daemons(self.folder)
        self.proxies = Proxies(address.toxiproxy_port, self._links, lambda: self._services.restart("toxiproxy"))
        self._admins = Admins(self.connection(topology.OBSERVER_LANE), address.name)
        self._gateway: gateway.Gateway | None = None
        self._proxy: subprocess.Popen[bytes] | None = None
        direct = {each: f"{_HOST}:{self._ports[topology.OBSERVER_LANE, each][2]}" for each in self.brokers}
        commands = spec.commands
        self.commanded = CommandedNodes(commands, self.folder, direct, self._gateway_runs) if commands else None

    @property
    def admin(self) -> Admin:
        return self._admins.get(patient=False)

    @property
    def patient_admin(self) -> Admin:
        return self._admins.get(patient=True)

    def bootstrap(self, lane: int) -> str:
        return ",".join(f"{_HOST}:{self._ports[lane, broker][0]}" for broker in self.brokers)

    def connection(self, lane: int) -> Connection:
        return Connection(bootstrap=self.bootstrap(lane))

    def log_dirs(self) -> dict[str, Path]:
        """Return the folder for what is fetched of each broker, by node name."""
        return {topology.broker(each): self.folder / "data" / topology.broker(each) for each in self.brokers}

    def write_files(self) -> None:
        """Write the cluster's folder. It has the path of the properties file, for `clean`, and not its content."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        where = {"bootstrap": self.spec.bootstrap, "command_config": str(self._properties or "")}
        (self.folder / _ADDRESS_FILE).write_text(json.dumps(where))
        wired = [ports[1] for ports in self._ports.values()]
        links = [{**vars(link), "enabled": True, "port": port} for link, port in zip(self._links, wired, strict=True)]
        (self.folder / "links.json").write_text(json.dumps(links))
        # Transactional ids cannot be deleted, so the names of runs must differ from those of earlier sessions.
        (self.folder / "run_number").write_text(str(int(time.time()) % 10**9))

    def up(self) -> None:
        """Start the gateway and Toxiproxy. Raises HarnessError when they do not come up."""
        links = [
            {"port": ports[2], "broker": broker, "lane": {each: self._ports[lane, each][0] for each in self.brokers}}
            for (lane, broker), ports in self._ports.items()
        ]
        self._gateway = gateway.Gateway(self._secured, self._advertised, links, self.spec.release)
        launch_toxiproxy(self._services, self.address, self.folder / "links.json")
        until("Toxiproxy to listen", self.proxies.healthy, deadline_s=_UP_DEADLINE_S)
        self.await_brokers("the brokers to answer through the gateway")
        try:
            self.admin.transactional_ids("")
        except AdminError:  # it does not implement KIP-664
            self.system = replace(self.system, capabilities=self.system.capabilities - {"transaction-state"})

    def await_brokers(self, what: str, abort: Callable[[], None] = lambda: None) -> None:
        """Wait until the cluster answers, with all its brokers if commands act on them. Raises DeadlineError."""
        if self.spec.commands is None:
            until(what, self.admin.brokers, deadline_s=_UP_DEADLINE_S, abort=abort)
            return

        def absent() -> str:
            return ", ".join(f"no broker {each}" for each in sorted({*self.brokers} - {*self.admin.brokers()}))

        until_none(what, absent, deadline_s=max(_UP_DEADLINE_S, self.spec.commands.timeout_s), abort=abort)

    def _gateway_runs(self) -> bool:
        return self._gateway is not None and self._gateway.runs

    def guard(self, on_refusal: Callable[[str], None]) -> None:
        assert self._gateway is not None
        own_topics, own_groups = self.creations.recorded()  # what an earlier run could not delete
        names = {
            id_: name for id_, name in self.patient_admin.topic_names().items() if id_ not in own_topics.get(name, ())
        }

        def refused(request: str, kind: str, name: str) -> None:
            on_refusal(f"{request} was refused: the {kind} {names.get(name, name)} existed before the run")

        self._gateway.on_refusal = refused
        self._gateway.guard({*names, *names.values()} - {_NO_ID}, self.patient_admin.groups() - own_groups)

    def healthy(self) -> bool:
        """Return whether the gateway runs, all links are intact, and the cluster has the same brokers."""
        try:
            same = tuple(self.admin.brokers()) == self.brokers
            return self._gateway_runs() and self.proxies.healthy() and same
        except HarnessError:
            return False

    def put_wire(
        self, links: Iterable[str], on_event: OnEvent, *, report: Iterable[str] = (), release: str = ""
    ) -> None:
        """Start the request proxy as `Cluster.put_wire` does, for all links of the lanes that these links belong to."""

        def of_lanes(some: Iterable[str]) -> set[str]:
            lanes = {each.partition("->")[0] for each in some}
            return {each.name for each in self._links if each.name.partition("->")[0] in lanes}

        control = self.address.wire_port
        self._proxy = gateway.start_proxy(self.folder / "links.json", control, release or self.spec.release)
        self.wire = Wire(control, on_event)
        if reported := of_lanes(report):
            self.wire.report(reported)
        wanted, ports = of_lanes(links), zip(self._links, self._ports.values(), strict=True)
        self.proxies.lead({link.name: f"{_HOST}:{own[1]}" for link, own in ports if link.name in wanted})

    def take_wire_out(self) -> None:
        self._end_wire()
        self.proxies.lead_directly()

    def _end_wire(self) -> None:
        if self.wire is not None:
            self.wire.close()
        if self._proxy is not None:
            self._proxy.kill()
            self._proxy.wait(_UP_DEADLINE_S)
        self.wire, self._proxy = None, None

    def heal(self) -> None:
        try:
            self.proxies.restore_all()
        finally:
            if self.commanded:
                self.commanded.heal()

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Watch:
        return self._services.watch_exits(on_exit, on_blind)

    def collect_logs(self, folder: Path, *, since_s: float) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "toxiproxy.log").write_bytes(self._services.log("toxiproxy", since_s=since_s))

    def down(self) -> None:
        """End the proxies. The folder stays, for `clean`, if it records something that could not be undone."""
        if self.commanded:
            self.commanded.close()
        self._admins.close()
        if self._gateway is not None:
            self._gateway.close()
        self._services.remove_all()
        self._end_wire()
        if tidy(self.folder, _log.warning):
            disks.remove(self.folder)


def tidy(folder: Path, say: Callable[[str], None]) -> bool:
    """Undo what killed runs have left on the existing cluster of a folder; return whether nothing remains."""
    back = _bring_back(folder, say)
    return _delete_creations(folder, say) and back


def say_commands(folder: Path, say: Callable[[str], None]) -> None:
    """Say which of the user's commands `tidy` would run."""
    try:
        if downed := DownedBrokers.left_in(folder):
            for broker in downed.brokers():
                say(f"{folder.name}: would bring broker {broker} back: {downed.shown(broker)}")
    except HarnessError as error:
        say(f"{folder.name}: {error}")


def _secured(folder: Path) -> Connection:
    where = json.loads((folder / _ADDRESS_FILE).read_text())
    return access.connection(where["bootstrap"], Path(where["command_config"]) if where["command_config"] else None)


def _bring_back(folder: Path, say: Callable[[str], None]) -> bool:
    """Run the commands for the brokers that are recorded as down, and return whether all of them answer."""
    again = f"`onceproof clean` tries again; if that cluster no longer exists, delete the folder {folder}"
    try:
        if (downed := DownedBrokers.left_in(folder)) is None:
            return True
        commanded = set()
        for broker in downed.brokers():
            say(f"{folder.name}: bringing broker {broker} back: {downed.shown(broker)}")
            try:
                downed.bring_back(broker)
                commanded.add(broker)
            except HarnessError as error:
                say(f"{folder.name}: {error}; {again}")
        secured = _secured(folder)
        for broker in sorted(commanded):
            answers = partial(lambda each: each in access.brokers(secured), broker)
            until(f"broker {broker} to answer again", answers, deadline_s=downed.timeout_s)
            downed.forget(broker)
    except (BadInput, HarnessError) as error:
        say(f"{folder.name}: {error}; {again}")
        return False
    return not downed.brokers()


def _delete_creations(folder: Path, say: Callable[[str], None]) -> bool:
    creations = Creations(folder)
    if not creations:
        return True
    where = json.loads((folder / _ADDRESS_FILE).read_text())
    try:
        secured = _secured(folder)
        access.brokers(secured)
        with closing(Admin(secured, name="onceproof", patient=True)) as admin:
            deleted, left = creations.delete(admin)
    except (BadInput, HarnessError) as error:
        say(
            f"{folder.name}: its topics and groups were not deleted from {where['bootstrap']}; `onceproof clean` "
            f"tries again: {error}"
        )
        say(f"{folder.name}: if that cluster no longer exists, delete the folder {folder}")
        return False
    for line in (
        *(f"deleted {each}" for each in deleted),
        *(f"did not delete {each}, which may be in use; for a group, `onceproof clean` tries again" for each in left),
    ):
        say(f"{where['bootstrap']}: {line}")
    return not creations
