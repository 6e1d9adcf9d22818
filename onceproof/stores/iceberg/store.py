"""A table of Iceberg in a folder, on S3 or in a REST catalog, read at one snapshot. It needs `onceproof[iceberg]`.

store = "iceberg"                                                       in a run, in the folder {store:NAME} or below it
store = { name = "iceberg", catalog = "rest", table = "shop.orders" }   in a run, behind the store proxy
store = { name = "iceberg", path = "s3://lake/shop/orders" }            for reconcile
"""

# ruff: noqa: D102  # the protocols describe the methods

import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property, partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from onceproof.harness.base.connection import Connection
from onceproof.harness.context import commit_disturbances
from onceproof.harness.context.lakes import layouts
from onceproof.harness.context.lakes.location import ON_S3, folder_of, storage_of
from onceproof.harness.context.lakes.reader import COMMITS_MAX, Reader, Snapshot, attempt, counting
from onceproof.harness.context.lakes.storage import Entry, Storage
from onceproof.harness.context.rest_catalog import CatalogRefusal, RestCatalog
from onceproof.harness.context.store import (
    Announced,
    DataFile,
    Disturbance,
    HarnessError,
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
    WorkloadError,
)
from onceproof.harness.context.store_proxy import Commits
from onceproof.harness.record import offset_json
from onceproof.stores.iceberg import branches, metadata, requests, sql_catalog
from onceproof.stores.iceberg.metadata import NOUN, Json
from onceproof.stores.iceberg.spec import REST
from onceproof.stores.iceberg.spec import IcebergSpec as IcebergSpec
from onceproof.stores.iceberg.vended import Vended

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

    from onceproof.harness.cluster.admin_api.admin import Admin
    from onceproof.stores.iceberg.manifests import Manifests

_INSTALL = "an Iceberg table is read with the package pyiceberg, which is missing: pip install 'onceproof[iceberg]'"
_NOT_FOUND, _CONFLICT, _COMMIT_ATTEMPTS = 404, 409, 5


class _Table:
    """A table that is found in a folder."""

    def __init__(self, params: IcebergSpec, place: Place) -> None:
        self._params, self._place = params, place
        self._reader = Reader(NOUN, self._newest, in_run=place.run is not None)
        self._root: str | None = None
        self._newest_files: tuple[list[Entry], Json | None] = [], None
        self._unconfirmed = self._read_unconfirmed = ""
        self._writes: set[int] = set()
        self._lock = threading.Lock()

    def size(self) -> int:
        """Return the number of the snapshots that have changed rows."""
        with self._lock:
            with counting(NOUN):
                ancestry = metadata.ancestry(self._metadata(search=False) or {})
                self._writes.update(each["snapshot-id"] for each in ancestry if metadata.changes_rows(each))
            return len(self._writes)

    def read(self, _spark: "SparkSession") -> TableScan | Iterable[Row]:
        return self._reader.read()

    def history(self) -> StoreHistory:
        return replace(self._reader.history(), unconfirmed=self._read_unconfirmed)

    def version(self) -> str:
        return self._reader.version()

    def offsets(self, name: str) -> dict[tuple[str, int], int]:
        """They are in this property of the snapshots' summaries; each writer may name only its own partitions."""
        with attempt(NOUN):
            summaries = list(map(metadata.summary, metadata.ancestry(self._metadata() or {})))
        try:
            return {at: offset for it in summaries if name in it for at, offset in offset_json.parse(it[name]).items()}
        except ValueError:
            raise UnreadableStore(f'the property {name}: allowed: offsets such as {{"orders": {{"0": 120}}}}') from None

    def announced(self, connection: Connection, admin: "Admin", group: str) -> Announced:
        from onceproof.stores.iceberg import connect  # here, since JPype takes a while

        with attempt(NOUN):
            return connect.announced(self._metadata() or {}, self._params.table, connection, admin, group)

    def read_uncommitted(self, files: Sequence[DataFile]) -> TableScan | Iterable[Row]:
        return self._reader.read_uncommitted(files)

    @cached_property
    def _storage(self) -> Storage:
        return storage_of(self._params, self._place, on_s3=bool(self._params.path or self._params.catalog))

    @cached_property
    def _manifests(self) -> "Manifests":
        _require_pyiceberg()
        from onceproof.stores.iceberg.manifests import Manifests

        return Manifests(self._storage)

    def _metadata(self, *, search: bool = True) -> Json | None:
        """Return the current metadata of the table, with the branch that is read as its current snapshot."""
        if (table := self._stored(search=search)) is None:
            return None
        return branches.checked_out(metadata.checked(table), self._params.branch, may_lack=self._place.run is not None)

    def _stored(self, *, search: bool) -> Json | None:
        """Return the metadata as it is. Without `search`, a table that was found is taken to be the only one."""
        folder, in_run = folder_of(self._params, self._place), self._place.run is not None
        if not in_run and metadata.FILE.fullmatch(folder.rpartition("/")[2]):
            if self._storage.entry(folder) is None:
                raise UnreadableStore(f"{folder}: no such file")
            return metadata.read(self._storage, folder)
        if search or not self._root:
            self._root = layouts.table_in(self._storage, folder, layouts.ICEBERG, in_run=in_run)
        files = metadata.newest_files(self._storage, self._root) if self._root else []
        if self._root and not files:
            raise (WorkloadError if in_run else UnreadableStore)(f"{self._root}: no metadata file has a number")
        if self._root and search:
            files = self._confirmed(self._root, files)
        known, table = self._newest_files
        if files != known:
            table = metadata.current_of(self._storage, files) if files else None
            self._newest_files = files, table
        return table

    def _confirmed(self, root: str, files: list[Entry]) -> list[Entry]:
        """Return the file that a catalog in the run's folders names, or else these; and note whether that is proved."""
        doubted, run = metadata.unconfirmed(files), self._place.run
        named = sql_catalog.current(run.shared_folder, root) if doubted and run and run.shared_folder else ""
        entry = self._storage.entry(named) if named else None
        self._unconfirmed = "" if entry or self._params.accept_newest_metadata else doubted
        return [entry] if entry else files

    def _newest(self) -> Snapshot | None:
        if (table := self._metadata()) is None:
            return None
        manifests, self._read_unconfirmed = self._manifests, self._unconfirmed
        from onceproof.stores.iceberg import snapshots

        found = snapshots.current(table, manifests, None if self._place.run else COMMITS_MAX)
        unpublished = "" if self._params.branch else branches.ahead(table)
        if unpublished and self._place.run and not found.scan.files:
            raise WorkloadError(f"{NOUN} has no rows, but {unpublished}")
        return replace(found, scan=replace(found.scan, unpublished=unpublished))


class _TableOnS3(_Table):
    """A table in a run's place on S3. Its catalog is the application's, so its commits are not seen."""

    def create(self) -> None:
        self.address(0)

    def address(self, _worker: int) -> str:
        return folder_of(self._params, self._place)

    def remove(self) -> None:
        """The run ends its servers."""


class _CatalogTable(_Table):
    """A table in a user's catalog."""

    @cached_property
    def _vended(self) -> Vended:
        _require_pyiceberg()
        from onceproof.stores.iceberg import catalog

        return Vended(self._params, partial(catalog.load, self._params))

    @cached_property
    def _storage(self) -> Storage:
        return self._vended.storage

    def _stored(self, *, search: bool) -> Json:  # noqa: ARG002
        with _found(self._params.table, UnreadableStore):
            return self._vended.metadata()


class _ProxiedTable(_Table):
    def __init__(self, params: IcebergSpec, place: Place, run: RunSite) -> None:
        super().__init__(params, place)
        self._servers, self._branch = run.servers, params.branch or metadata.MAIN

    def create(self) -> None:
        recognise = partial(requests.recognise, self._name, branch=self._branch)
        self._commits = self._servers.catalog().proxy.watch(self._place.name, recognise)

    def address(self, _worker: int) -> str:
        return self._name

    def remove(self) -> None:
        """The run ends its servers."""

    def commits(self) -> Commits:
        return self._commits

    def disturb(self, mode: Mode, fault: str) -> Disturbance:
        return commit_disturbances.disturb(self._commits, mode, fault)

    def maintain(self, kind: Maintenance) -> bool:
        manifests = self._manifests
        from onceproof.stores.iceberg import maintenance

        for _ in range(_COMMIT_ATTEMPTS):
            try:
                with attempt(NOUN):
                    table = self._metadata() or {}
                    updates = (
                        maintenance.expiry(table)
                        if kind == "expiry"
                        else maintenance.compaction(table, manifests, self._branch)
                    )
                    same = {
                        "type": "assert-ref-snapshot-id",
                        "ref": self._branch,
                        "snapshot-id": table.get("current-snapshot-id"),
                    }
                    if updates:
                        self._catalog.ask(
                            "POST", self._catalog.table(self._name), {"requirements": [same], "updates": updates}
                        )
                    return bool(updates)
            except WorkloadError:  # the table's first commit will make it
                return False
            except CatalogRefusal as error:
                if error.status != _CONFLICT:
                    raise
        raise HarnessError(f"the {kind} of {self._name} has conflicted with another commit {_COMMIT_ATTEMPTS} times")

    def _stored(self, *, search: bool) -> Json:  # noqa: ARG002
        with _found(self._name, WorkloadError):
            return dict(self._catalog.ask("GET", self._catalog.table(self._name))["metadata"])

    @cached_property
    def _catalog(self) -> RestCatalog:
        own = self._servers.catalog()
        return RestCatalog(own.uri, own.token, own.warehouse)

    @cached_property
    def _name(self) -> str:
        namespace, _, table = self._params.table.rpartition(".")
        return f"{self._servers.catalog().namespace(namespace)}.{table}"


@contextmanager
def _found(table: str, missing: type[HarnessError]) -> Iterator[None]:
    try:
        yield
    except CatalogRefusal as error:
        if error.status != _NOT_FOUND:
            raise
        raise missing(f"the catalog has no table {table}") from None


def _require_pyiceberg() -> None:
    if find_spec("pyiceberg") is None:
        raise UnreadableStore(_INSTALL)


class IcebergStore:
    """Rows of an Iceberg table."""

    name: ClassVar = "iceberg"
    about: ClassVar = "An Iceberg table, in a folder, on S3 or in a REST catalog."
    params: ClassVar = IcebergSpec

    def traits(self, params: IcebergSpec) -> StoreTraits:
        proxied = params.catalog == REST
        return StoreTraits(
            noun="Iceberg table",
            row="a row of the Iceberg table",
            provided=True,
            counted=False,
            located=True,
            modes=commit_disturbances.OF_TABLES if proxied else (),
            commits="conditional" if proxied else "",
            maintenance=("compaction", "expiry") if proxied else (),
            servers=("catalog",) if proxied else ("s3",) if params.path == ON_S3 else (),
        )

    def open(self, params: IcebergSpec, place: Place) -> _Table:
        if params.catalog:
            return _ProxiedTable(params, place, place.run) if place.run else _CatalogTable(params, place)
        return _TableOnS3(params, place) if place.run and params.path else _Table(params, place)

    def require(self) -> None:
        if find_spec("pyiceberg") is None:
            raise Unavailable(_INSTALL)

    def in_folder(self, folder: Path, place: Place) -> _Table | None:
        found = layouts.only_table(Storage(), str(folder.absolute()), layouts.ICEBERG)
        return _Table(IcebergSpec(path="" if place.run else found), place) if found else None


STORE = IcebergStore()
