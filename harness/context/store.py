"""What a store is: a kind of place to which a pipeline writes, such as a table, a folder or an HTTP service.

    opened = STORE.open(params, place)      nothing is created or read yet
    opened.size()                           does the pipeline still write?
    opened.read(spark)                      what a reader sees now

`Store` and `Opened` are all that a store must be. What it can do beyond that is an optional protocol each.
`onceproof.store_contract` tests these promises.

A store imports from here what these protocols name, and the errors that it may raise.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, HarnessError, Unavailable, UnreadableStore, WorkloadError
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.operations.trap import Trap
from onceproof.harness.context.store_proxy import Commits
from onceproof.harness.context.store_servers import StoreServers
from onceproof.harness.context.table_scan import TableScan
from onceproof.harness.model.stores.databases import address
from onceproof.harness.model.stores.store import FolderSpec, StoreSpec
from onceproof.harness.model.stores.store_traits import Maintenance, Mode, StoreTraits
from onceproof.harness.record.calls import Call
from onceproof.harness.record.history import History
from onceproof.harness.record.rows import Row
from onceproof.harness.record.store_history import DataFile, StoreHistory
from onceproof.harness.record.written import Written

__all__ = [
    "Announced",
    "Announcing",
    "BadInput",
    "DataFile",
    "Disturbable",
    "Disturbance",
    "FolderSpec",
    "HarnessError",
    "Locking",
    "Maintained",
    "Maintenance",
    "Mode",
    "Opened",
    "Place",
    "Positioned",
    "Provided",
    "Proxied",
    "Readable",
    "Recognising",
    "Requiring",
    "Row",
    "RunSite",
    "Salvaging",
    "Scanned",
    "Serving",
    "Snapshotted",
    "Staging",
    "Store",
    "StoreChanged",
    "StoreHistory",
    "StoreSpec",
    "StoreTraits",
    "TableScan",
    "Unavailable",
    "UnreadableStore",
    "Versioned",
    "WorkloadError",
    "held_in_steps",
]

if TYPE_CHECKING:
    from pyspark.sql import DataFrame, SparkSession

    from onceproof.harness.cluster.admin_api.admin import Admin


@dataclass(frozen=True, kw_only=True)
class RunSite:
    """What a run offers a store. `cluster` and `history` are None in contract tests that need no cluster.

    `folder`    an empty folder for this store, if it is `provided`; the run removes it
    `shared_folder`  what has that folder and the folders `{state}` of all instances
    `database`  the JDBC URL of the run's database; `database_is_node` if that is a node of the cluster
    `workers`   the number of the instances that write
    `running`   whether the instances are yet to be stopped for good
    `app_folder`    the working folder of the application
    `placeholders`  gives the values that these placeholders of `[app]` have for a worker
    `spark`     gives the run's session, and starts it if need be
    `failed`    ends the run with an error, from any thread
    `servers`   the run's S3 server and Iceberg catalog, which it ends
    `dependencies`  all servers of the run, by name
    `secret`    what a server that the store starts asks for; empty unless the application `authenticates`
    """

    folder: Path
    shared_folder: Path | None = None
    database: str
    database_is_node: bool = False
    workers: int = 1
    running: Callable[[], bool] = lambda: False
    app_folder: Path = Path()
    placeholders: Callable[[int, Sequence[str]], Mapping[str, str]] = lambda _worker, _names: {}
    spark: Callable[[], "SparkSession"]
    failed: Callable[[HarnessError], None]
    cluster: Cluster | None = None
    history: History | None = None
    servers: StoreServers = field(default_factory=StoreServers)
    dependencies: Dependencies | None = None
    secret: str = field(default="", repr=False)


@dataclass(frozen=True, kw_only=True)
class Place:
    """Which output is opened: its name in the description, and its `location` in the store, such as a table's name.

    `selectors` are those of its `input` and `columns`. `run` is None for `reconcile`.
    """

    name: str
    location: str
    partitions: int = 1
    selectors: Sequence[str] = ()
    run: RunSite | None = None

    def folder(self, params: FolderSpec) -> Path:
        """Return the folder of a store that is one: the run's, or else `path`."""
        return self.run.folder if self.run else Path(address(params.path)).absolute()


@runtime_checkable
class Opened(Protocol):
    """One output in a store. Its methods are called from several threads."""

    def size(self) -> int:
        """Return a number that grows with each write; 0 before the first one. A run asks several times a second."""
        ...


class Store(Protocol):
    """A store: `params` is the model of its keys, a `StoreSpec`. It keeps no state of a run."""

    name: str
    about: str
    params: type[Any]

    def traits(self, params: Any) -> StoreTraits:
        """Return what holds for an output with these keys."""
        ...

    def open(self, params: Any, place: Place) -> Opened:
        """Return an output, without creating or reading anything."""
        ...


# What an opened output may be


class StoreChanged(HarnessError):
    """What was read is no single state of a store, since a writer came between. It is read again, a few times."""


@runtime_checkable
class Readable(Protocol):
    """Every output that is no Kafka log. Those are read by their offsets, since their batches are evidence too."""

    def read(self, spark: "SparkSession") -> "Iterable[Row] | DataFrame | TableScan":
        """Return every row that was committed before the call: as rows, or as a frame with binary `key` and `value`.

        A table in a lake returns its files, and leaves out those that its history calls `damaged`.
        What cannot be read must raise, never be left out: `UnreadableStore` if waiting will not help, and another
        HarnessError if it may. Without a run, the call itself raises if there is no such output.
        """
        ...


@runtime_checkable
class Scanned(Protocol):
    """An output whose rows episodes can read without Spark."""

    def scan(self, waivers: Collection[str]) -> Written:
        """Return what `read` would, decoded. It may leave out rows that a waiver names."""
        ...


@runtime_checkable
class Staging(Protocol):
    """An output whose `size` also counts what is written and not committed."""

    def visible_size(self) -> int:
        """Return a number that grows when rows become visible to a reader, and not otherwise."""
        ...


@runtime_checkable
class Provided(Protocol):
    """An output for which a run starts or lays out something. Without this, a `provided` one is its empty folder."""

    def create(self) -> None:
        """Make it, before the instances start. Raises HarnessError."""
        ...

    def address(self, worker: int) -> str:
        """Return the value of its placeholder for an instance."""
        ...

    def remove(self) -> None:
        """End what `create` has started. It may be called twice, and without `create`."""
        ...


@dataclass(frozen=True, kw_only=True)
class Disturbance:
    """`end` is called once. `reached` returns whether a write has met it; true if that cannot be seen.

    One that holds writes takes only the first one, if it can, until `widen` is called. Without that call, a table
    takes the write at the end even if its client has gone.
    """

    end: Callable[[], object]
    reached: Callable[[], bool] = lambda: True
    widen: Callable[[], object] = lambda: None


def disturbance_by(trap: Trap[Any]) -> Disturbance:
    """Return the disturbance of a trap that is set."""
    return Disturbance(end=trap.end, reached=lambda: bool(trap.hits), widen=trap.widen)


def held_in_steps(hold: Callable[[bool], Disturbance]) -> Disturbance:
    """Return a disturbance that holds one write, and then all. `hold` is told whether to take only one."""
    parts = [hold(True)]
    return Disturbance(
        reached=parts[0].reached, end=lambda: [each.end() for each in parts], widen=lambda: parts.append(hold(False))
    )


@runtime_checkable
class Disturbable(Protocol):
    """An output of a run whose traits have `modes`. Unless it is `observed`, it is disturbed only once it has rows."""

    def disturb(self, mode: Mode, fault: str) -> Disturbance:
        """Begin to treat the writes of all instances so; `fault` is the id of the fault. Raises HarnessError."""
        ...


@runtime_checkable
class Locking(Protocol):
    """An output that may hold writes by a lock, which also keeps an instance from starting."""

    def locks(self) -> bool:
        """Return whether it does."""
        ...


@runtime_checkable
class Serving(Protocol):
    """An output that takes calls, which the run records. The `number` of a row is that of its call."""

    def heal(self) -> None:
        """End every disturbance."""
        ...

    def rest(self) -> None:
        """Wait until every call is over. Raises HarnessError when one is not, or cannot be judged."""
        ...

    def calls(self) -> Sequence[Call]:
        """Return the calls so far, in the order of their arrival."""
        ...


@runtime_checkable
class Versioned(Protocol):
    """An output whose store keeps a history of its commits."""

    def history(self) -> StoreHistory | None:
        """Return the history of the state that `read` has last returned; None if it has none. Raises as `read` does."""
        ...


@runtime_checkable
class Snapshotted(Protocol):
    """An output that can say without Spark whether it has changed."""

    def version(self) -> str:
        """Return a text that stays the same only while its rows and its history do. Raises as `read` does."""
        ...


@runtime_checkable
class Positioned(Protocol):
    """An output that keeps the offsets of its writer among its metadata."""

    def offsets(self, name: str) -> Mapping[tuple[str, int], int]:
        """Return the first offset of each topic and partition that its rows do not cover. Raises as `read` does.

        `name` says where they are, in terms of the store. The topic is empty if the writer has only one, and does not
        name it.
        """
        ...


@dataclass(frozen=True, kw_only=True)
class Announced:
    """The rows of the inputs from `starts` on may still come. `doubt` says why those of any other input may too."""

    starts: Mapping[tuple[str, int], int] = field(default_factory=dict)
    doubt: str = ""


@runtime_checkable
class Announcing(Protocol):
    """An output whose writer may commit its group's offsets before the rows, and says so on the inputs' cluster."""

    def announced(self, connection: Connection, admin: "Admin", group: str) -> Announced:
        """Return which inputs the group has committed, although their rows are still to come. Raises as `read` does."""
        ...


@runtime_checkable
class Salvaging(Protocol):
    """A `Versioned` output that can read files which no commit names."""

    def read_uncommitted(self, files: Sequence[DataFile]) -> "Iterable[Row] | TableScan":
        """Return the rows of those `uncommitted` files of the last history that are whole. Raises as `read` does."""
        ...


@runtime_checkable
class Proxied(Protocol):
    """An output of a run with the trait `commits`: they pass through a store proxy."""

    def commits(self) -> Commits:
        """Return its commits, between `create` and `remove`."""
        ...


@runtime_checkable
class Maintained(Protocol):
    """An output of a run whose traits have `maintenance`."""

    def maintain(self, kind: Maintenance) -> bool:
        """Do what another client of the store may do at any time, and return whether that has changed anything.

        It changes no row, and does not pass through the proxy. Raises HarnessError.
        """
        ...


# What a store may be


@runtime_checkable
class Requiring(Protocol):
    """A store that needs something that this machine may lack, such as a library."""

    def require(self) -> None:
        """Raise Unavailable, which says how to get it, before a run or a reconciliation begins."""
        ...


@runtime_checkable
class Recognising(Protocol):
    """A store whose folders have a layout of their own. An output of files that turns out to be one is read by it."""

    def in_folder(self, folder: Path, place: Place) -> Readable | None:
        """Return the output in a folder; None unless the folder has that layout."""
        ...
