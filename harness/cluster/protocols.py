"""What a run uses of a cluster. `Cluster` is required; each further protocol is that of a capability.

    with pool.lease(spec, keep=False) as cluster:
        nodes(cluster).kill("broker2")
        nodes(cluster).start("broker2")

A kind of cluster is one class with `Cluster` and with the protocols of the capabilities that its `system` names
(`harness/model/system.py`). It knows nothing about runs.
"""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Protocol, cast

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.exits import Exit, Planned, Watch
from onceproof.harness.cluster.external.commanded_nodes import CommandedNodes
from onceproof.harness.cluster.external.creations import Creations
from onceproof.harness.cluster.network.addresses import Address
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.request_proxy import Wire
from onceproof.harness.cluster.network.topology import OBSERVER_LANE, Link
from onceproof.harness.model.spec import ClusterSpec
from onceproof.harness.model.system import Capability, System

OnEvent = Callable[[dict[str, Any]], None]


class Cluster(Protocol):
    """Brokers that the clients of each lane reach through Toxiproxy."""

    spec: ClusterSpec
    system: System
    version: str
    runtime: str  # `docker` or `local`: what runs its nodes and Toxiproxy
    address: Address
    folder: Path
    brokers: tuple[int, ...]  # their ids
    proxies: Proxies
    wire: Wire | None  # the request proxy, while a link is routed through it
    cleanup_s: float  # how long a coordinator may take to abort a transaction that has timed out
    used_up: bool  # whether a run has changed it so that no other run can use it

    @property
    def admin(self) -> Admin:
        """The Java Admin client, connected through the observer's lane."""

    @property
    def patient_admin(self) -> Admin:
        """The same with a time-out of a minute, for calls that nobody repeats and without which a run fails."""

    def bootstrap(self, lane: int) -> str:
        """Return the `bootstrap.servers` of a lane."""

    def connection(self, lane: int) -> Connection:
        """Return the connection from which the clients of a lane are configured."""

    def reading(self) -> Connection:
        """Return the connection over which topics are collected, which no fault needs to reach."""
        return self.connection(OBSERVER_LANE)

    def log_dirs(self) -> dict[str, Path]:
        """Return the folder of this machine that has each broker's segments, by node name."""

    def write_files(self) -> None:
        """Write the cluster's folder."""

    def up(self) -> None:
        """Start everything, and wait for the brokers. Raises HarnessError or DeadlineError when it does not start."""

    def await_brokers(self, what: str) -> None:
        """Wait until the brokers answer. Raises DeadlineError, which says that it has waited for `what`."""

    def healthy(self) -> bool:
        """Return whether another run can use the cluster: everything runs, and all links are intact."""

    def heal(self) -> None:
        """Undo whatever faults have done to nodes and links. This call is idempotent."""

    def down(self) -> None:
        """Remove what `write_files` and `up` have made. This call is idempotent."""

    def put_wire(
        self, links: Iterable[str], on_event: OnEvent, *, report: Iterable[str] = (), release: str = ""
    ) -> None:
        """Route these links through the request proxy, which closes their open connections.

        `on_event` is called with each line that the proxy reports: what happens to the requests that a rule takes, and
        all requests on the links in `report`. `release` is the newest Kafka release that the brokers will run (default:
        the cluster's). Raises HarnessError or DeadlineError when the proxy does not start.
        """

    def take_wire_out(self) -> None:
        """Route every link directly again, and drop what the request proxy holds. This call is idempotent."""

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Watch:
        """Call `on_exit` when a node or a proxy exits unplanned, and `on_blind` with the reason if the watch fails."""

    def collect_logs(self, folder: Path, *, since_s: float) -> None:
        """Write what each node and Toxiproxy have printed since a Unix time to `<name>.log`, without secrets."""


class NodeControl(Protocol):
    """The capabilities `node-kills`, `node-stops` and `node-pauses`.

    On an existing cluster the user's commands stand for the signals, `start` and `resume` wait until the broker
    answers, and no exit code is known. A command that fails raises HarnessError.
    """

    def kill(self, node: str) -> None:
        """Kill a node, if it runs, with SIGKILL. Raises DeadlineError when it has not ended after 30 seconds."""

    def stop(self, node: str) -> None:
        """Stop a node with SIGTERM and wait for its controlled shutdown; send SIGKILL after 30 seconds."""

    def start(self, node: str) -> None:
        """Start a stopped node; return before it is registered."""

    def pause(self, node: str) -> None:
        """Freeze a node: it answers nothing, and its connections stay open. Raises DeadlineError after 15 seconds."""

    def resume(self, node: str) -> None:
        """Resume a frozen node. Resuming a running node has no effect."""

    def state(self, node: str) -> str:
        """Return the state of a node: running, paused, exited, …."""

    def exit_code(self, node: str) -> int:
        """Return the exit code of a node's process: 143 after SIGTERM, 137 after SIGKILL, 0 while it runs."""


class Nodes(NodeControl, Protocol):
    """The capability `nodes`. A node has a name of `topology.NODES`, or `database`."""

    def replace(self, node: str, version: str) -> None:
        """Stop a node and start it with another release on its own data; the cluster is then used up."""

    def image(self, node: str) -> str:
        """Return the name of what a node runs, which contains `:<release>-`."""

    def take_log_directory(self, broker: str) -> None:
        """Rename a running broker's log directory, so that it shuts down at its next checkpoint."""

    def give_log_directories_back(self) -> None:
        """Rename all log directories that were taken away back. This call is idempotent."""

    def fill_disk(self, broker: str) -> int:
        """Fill the file system of a broker's own, so that it shuts down; return how many bytes that took."""

    def make_room(self) -> None:
        """Give back what `fill_disk` has taken. This call is idempotent."""


class Database(Protocol):
    """The capability `database`."""

    def put_database(self, password: str = "") -> None:
        """Start PostgreSQL, empty, and wait until it accepts connections. Raises HarnessError or DeadlineError."""

    def adopt_database(self) -> None:
        """Take a container that was started under the name of the cluster's PostgreSQL as that node."""

    def take_database_out(self) -> None:
        """Remove PostgreSQL with its data, if there is one."""


class Shared(Protocol):
    """The capability `shared`. `creations` records on disk what runs create, so that nothing else is deleted."""

    creations: Creations
    commanded: CommandedNodes | None  # its brokers, if there is a table `[cluster.commands]`

    def guard(self, on_refusal: Callable[[str], None]) -> None:
        """Let no request change the topics and groups that exist now; `on_refusal` is told of one that would have."""


class Services(Protocol):
    """What a runtime does for a cluster that onceproof starts. A service is a node, `toxiproxy`, `wire` or `database`.

    The methods without a description are those of `Nodes`, and `Cluster.watch_exits`.
    """

    links: Sequence[Link]
    planned: Planned  # the times in which services are down on purpose

    def write_files(self) -> None:
        """Write what the runtime needs into the cluster's folder, which has the settings of the nodes."""

    def start_all(self) -> None:
        """Start Toxiproxy and the nodes, and do not wait for them. Raises HarnessError or DeadlineError."""

    def start_wire(self, release: str) -> dict[str, str]:
        """Start the request proxy; return the upstream with which each link leads through it."""

    def direct(self) -> list[str]:
        """Return the addresses of the brokers' listeners DIRECT; none if this machine has no route to them."""

    def start_database(self, password: str) -> None:
        """Do as `Database.put_database` does."""

    def replace(self, node: str, version: str) -> None:
        """Start a stopped node with another release on its own data."""

    def remove(self, service: str) -> None:
        """End a service, if there is one, and remove its log and its data."""

    def remove_all(self) -> None:
        """End all services in any state. This call is idempotent."""

    def restart_toxiproxy(self) -> None:
        """Kill Toxiproxy and start it again."""

    def running(self) -> int:
        """Return the number of services that run and are not paused, without the request proxy."""

    def log(self, service: str, *, since_s: float) -> bytes:
        """Return what a service has printed since a Unix time; 0 is all."""

    def kill(self, node: str) -> None: ...  # noqa: D102
    def stop(self, node: str) -> None: ...  # noqa: D102
    def start(self, node: str) -> None: ...  # noqa: D102
    def pause(self, node: str) -> None: ...  # noqa: D102
    def resume(self, node: str) -> None: ...  # noqa: D102
    def state(self, node: str) -> str: ...  # noqa: D102
    def exit_code(self, node: str) -> int: ...  # noqa: D102
    def image(self, node: str) -> str: ...  # noqa: D102
    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Watch: ...  # noqa: D102


def nodes(cluster: Cluster) -> Nodes:
    """Return the nodes of a cluster. Raises HarnessError when it does not offer them."""
    return cast("Nodes", _offering(cluster, "nodes"))


def commanded(cluster: Cluster) -> CommandedNodes | None:
    """Return the brokers on which the user's commands act; None if the cluster has no such commands."""
    return cast("Shared", cluster).commanded if "shared" in cluster.system.capabilities else None


def node_control(cluster: Cluster) -> NodeControl:
    """Return what kills, stops and pauses the nodes of a cluster. Raises HarnessError when nothing does."""
    return commanded(cluster) or nodes(cluster)


def database(cluster: Cluster) -> Database:
    """Return the database of a cluster. Raises HarnessError when it does not offer one."""
    return cast("Database", _offering(cluster, "database"))


def shared(cluster: Cluster) -> Shared | None:
    """Return what protects the others who use a cluster; None if nobody else does."""
    return cast("Shared", cluster) if "shared" in cluster.system.capabilities else None


def has_neighbours(cluster: Cluster) -> bool:
    """Return whether other clients than those of one run may write to the internal topics."""
    return not cluster.system.capabilities.isdisjoint({"shared", "partial"})


def _offering(cluster: Cluster, capability: Capability) -> object:
    if capability not in cluster.system.capabilities:
        raise HarnessError(
            f"the system {cluster.system.name} does not have the capability {capability}, which this step of the run "
            "needs; choose another cluster.system, or leave out the fault that needs it"
        )
    return cluster
