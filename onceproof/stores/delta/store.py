"""A table of Delta Lake in a folder or on S3, read at one version. It needs `onceproof[delta]`.

store = "delta"                                     in a run, which provides the folder {store:NAME}
store = { name = "delta", path = "s3" }             in a run, on its S3 server and behind the store proxy
store = { name = "delta", path = "/lake/orders" }   for reconcile
"""

# ruff: noqa: D102  # the protocols describe the methods

import re
import threading
from collections.abc import Iterable, Sequence
from functools import cached_property
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from onceproof.harness.base.http_server import Request
from onceproof.harness.context import commit_disturbances
from onceproof.harness.context.lakes import layouts
from onceproof.harness.context.lakes.location import ON_S3, TableSpec, folder_of, storage_of
from onceproof.harness.context.lakes.reader import Reader, Snapshot, attempt, counting
from onceproof.harness.context.lakes.storage import Storage
from onceproof.harness.context.store import (
    DataFile,
    Disturbance,
    Maintenance,
    Mode,
    Place,
    Row,
    RunSite,
    StoreHistory,
    StoreTraits,
    TableScan,
    Unavailable,
    UnreadableStore,
)
from onceproof.harness.context.store_proxy import CommitRequest, Commits
from onceproof.stores.delta import maintenance, snapshots
from onceproof.stores.delta.log import Log, changes_rows, requested

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

_COMMITS_MAX = 10_000  # outside a run; only the log shows a file that is added twice


class _Table:
    def __init__(self, params: TableSpec, place: Place) -> None:
        self._params, self._place = params, place
        self._reader = Reader(snapshots.NOUN, self._newest, in_run=place.run is not None)
        self._log: Log | None = None
        self._writes: set[str] = set()
        self._requested: list[int] = []
        self._lock = threading.Lock()

    def size(self) -> int:
        """Return the number of the commits that have changed rows."""
        with self._lock:
            with counting(snapshots.NOUN):
                if log := self._log or self._find():
                    self._writes.update(each.id for each in log.commits(log.versions()) if changes_rows(each))
            return len(self._writes)

    def read(self, _spark: "SparkSession") -> TableScan | Iterable[Row]:
        return self._reader.read()

    def history(self) -> StoreHistory:
        return self._reader.history()

    def version(self) -> str:
        return self._reader.version()

    def offsets(self, name: str) -> dict[tuple[str, int], int]:
        """The version of the application's transaction NAME-TOPIC-PARTITION is the last offset that is written.

        kafka-delta-ingest reads one topic, and names them NAME-PARTITION.
        """
        with attempt(snapshots.NOUN):
            log = self._find()
            versions = snapshots.transactions(log) if log else {}
        pattern = re.compile(rf"{re.escape(name)}(?:-(.+))?-([0-9]+)")
        named = ((pattern.fullmatch(app), last) for app, last in versions.items())
        return {(found[1] or "", int(found[2])): last + 1 for found, last in named if found}

    def read_uncommitted(self, files: Sequence[DataFile]) -> TableScan | Iterable[Row]:
        return self._reader.read_uncommitted(files)

    def maintain(self, kind: Maintenance) -> bool:
        with attempt(snapshots.NOUN):
            if not (log := self._find()) or not (versions := log.versions()):
                return False
            if kind == "compaction":
                return maintenance.compact(log)
            # No retention is shorter than a commit takes: it needs the version that it has read, and a version that is
            # gone could be written a second time.
            workers = self._place.run.workers if self._place.run else 1
            kept = min([max(versions), *(each - 1 for each in self._requested[-workers:])])
            return maintenance.expire(log, max(min(versions), kept))

    @cached_property
    def _storage(self) -> Storage:
        return storage_of(self._params, self._place, on_s3=self._params.path == ON_S3)

    def _find(self) -> Log | None:
        folder, in_run = folder_of(self._params, self._place), self._place.run is not None
        root = layouts.table_in(self._storage, folder, layouts.DELTA, in_run=in_run)
        if root != (self._log.root if self._log else None):
            self._log = Log(self._storage, root) if root else None
        return self._log

    def _newest(self) -> Snapshot | None:
        log = self._find()
        found = snapshots.newest(log, None if self._place.run else _COMMITS_MAX) if log else None
        if log and not found and not self._place.run:
            raise UnreadableStore(f"{log.root}: no Delta table; allowed: a folder with commits in _delta_log")
        return found


class _ProxiedTable(_Table):
    def __init__(self, params: TableSpec, place: Place, run: RunSite) -> None:
        super().__init__(params, place)
        self._run = run

    def create(self) -> None:
        self._commits = self._run.servers.s3().proxy.watch(self._place.name, self._recognise)

    def address(self, _worker: int) -> str:
        return folder_of(self._params, self._place)

    def remove(self) -> None:
        """The run ends its servers."""

    def commits(self) -> Commits:
        return self._commits

    def disturb(self, mode: Mode, fault: str) -> Disturbance:
        return commit_disturbances.disturb(self._commits, mode, fault)

    def _recognise(self, request: Request) -> CommitRequest | None:
        commit = requested(self._storage, self.address(0), request)
        if commit is None or not changes_rows(commit):
            return None
        self._requested.append(int(commit.id))
        return CommitRequest(
            id=commit.id,
            writer=commit.writer,
            batch=commit.batch,
            files=[each.path for each in commit.added],
            records=commit.records,
        )


class DeltaStore:
    """Rows of a Delta table."""

    name: ClassVar = "delta"
    about: ClassVar = "A Delta Lake table, in a folder or on S3."
    params: ClassVar = TableSpec

    def traits(self, params: TableSpec) -> StoreTraits:
        return StoreTraits(
            noun="Delta table",
            row="a row of the Delta table",
            provided=True,
            counted=False,
            located=True,
            modes=commit_disturbances.OF_TABLES if params.path == ON_S3 else (),
            commits="conditional" if params.path == ON_S3 else "",
            maintenance=("compaction", "expiry"),
            servers=("s3",) if params.path == ON_S3 else (),
        )

    def open(self, params: TableSpec, place: Place) -> _Table:
        return _ProxiedTable(params, place, place.run) if place.run and params.path == ON_S3 else _Table(params, place)

    def require(self) -> None:
        if find_spec("deltalake") is None:
            raise Unavailable(snapshots.INSTALL)

    def in_folder(self, folder: Path, place: Place) -> _Table | None:
        found = layouts.only_table(Storage(), str(folder.absolute()), layouts.DELTA)
        return _Table(TableSpec(path="" if place.run else found), place) if found else None


STORE = DeltaStore()
