"""A table of Delta Lake in a folder, read through its log at one version. It needs `onceproof[delta]`.

    store = "delta"                                     in a run, which provides the folder {store:NAME}
    store = { name = "delta", path = "/lake/orders" }   for reconcile

`deltalake` says which files and rows belong to the version: it applies deletion vectors, partition values, column
mapping and changes of the schema. A table with a feature that it does not know is refused.
"""

# ruff: noqa: D102  # the protocols describe the methods

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

import pyarrow as pa

from onceproof.harness.base.errors import HarnessError, Unavailable, UnreadableStore, WorkloadError
from onceproof.harness.context.store import Place, StoreChanged
from onceproof.harness.model.store import FolderSpec
from onceproof.harness.model.store_traits import StoreTraits
from onceproof.harness.record.rows import Row, fields_of, of_fields

if TYPE_CHECKING:
    from deltalake import DeltaTable
    from pyspark.sql import SparkSession

_LOG = "_delta_log"
_INSTALL = "a Delta table is read with the package deltalake, which is missing: pip install 'onceproof[delta]'"


@dataclass(frozen=True)
class _Table:
    folder: Path
    in_run: bool

    def size(self) -> int:
        """Return the bytes of the files of the newest version; an empty commit does not change them."""
        try:
            with _errors():
                table = self._newest()
                return sum(table.get_add_actions().column("size_bytes").to_pylist()) if table else 0
        except HarnessError:  # `read` tells the cause
            return 0

    def read(self, _spark: "SparkSession") -> Iterator[Row]:
        with _errors():
            table = self._newest()
        if table is not None:
            return _rows(table)
        if not self.in_run:
            raise UnreadableStore(f"{self.folder}: no Delta table; allowed: a folder with commits in {_LOG}")
        if below := next((each.parent for each in self.folder.glob(f"*/**/{_LOG}")), None):
            where = below.relative_to(self.folder)
            raise UnreadableStore(f"the table is in {where}, below the output's folder; allowed: that folder itself")
        if not (self.folder / _LOG).is_dir() and any(self.folder.iterdir()):  # the first commit may be yet to come
            raise WorkloadError(f"the folder {self.folder.name} has files, but no {_LOG}; allowed: a Delta table")
        return iter(())

    def _newest(self) -> "DeltaTable | None":
        if not any((self.folder / _LOG).glob("[0-9]*")):
            return None
        from deltalake import DeltaTable

        return DeltaTable(self.folder.resolve().as_uri())


def _rows(table: "DeltaTable") -> Iterator[Row]:
    at = f"version {table.version()} of the table"
    with _errors():
        for batch in pa.RecordBatchReader.from_stream(table.scan()):
            yield from (of_fields(each, at) for each in fields_of(batch))


@contextmanager
def _errors() -> Iterator[None]:
    """A vacuum or a clean-up of the log may remove a file under a reader, so most errors get another attempt."""
    if find_spec("deltalake") is None:
        raise UnreadableStore(_INSTALL)
    from deltalake.exceptions import DeltaError, DeltaProtocolError

    try:
        yield
    except (DeltaError, OSError, ValueError, pa.ArrowException) as error:
        says = f"the Delta table cannot be read: {_cause(error):.400}"
        raise (UnreadableStore if isinstance(error, DeltaProtocolError) else StoreChanged)(says) from None


def _cause(error: Exception) -> str:
    """Return an error of Rust without its backtrace, and without the names of the layers that have passed it on."""
    return re.sub(r"^([\w ]+ error: )+", "", " ".join(re.split(r"\n\s+0: ", str(error))[0].split()))


class DeltaStore:
    """Rows of a Delta table."""

    name: ClassVar = "delta"
    about: ClassVar = "A table of Delta Lake in a folder."
    params: ClassVar = FolderSpec

    def traits(self, _params: FolderSpec) -> StoreTraits:
        return StoreTraits(
            noun="Delta table", row="a row of the Delta table", provided=True, counted=False, located=True
        )

    def open(self, params: FolderSpec, place: Place) -> _Table:
        return _Table(place.folder(params), in_run=place.run is not None)

    def require(self) -> None:
        if find_spec("deltalake") is None:
            raise Unavailable(_INSTALL)

    def in_folder(self, folder: Path, place: Place) -> _Table | None:
        return _Table(folder, in_run=place.run is not None) if (folder / _LOG).is_dir() else None


STORE = DeltaStore()
