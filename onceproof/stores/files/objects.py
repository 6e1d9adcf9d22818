"""The objects under a prefix of S3, which are read like the files of a folder.

    store = { name = "s3", format = "avro" }                  in a run: {store:NAME} is s3://BUCKET/NAME on its server
    store = { name = "s3", path = "s3://lake/orders", … }     for reconcile

In a run each write of an object is a commit, which faults can hit, and the history says which have replaced another.
"""

# ruff: noqa: D102  # the protocols describe the methods

import re
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, ClassVar

from pydantic import Field

from onceproof.harness.base.s3 import path_of
from onceproof.harness.context import commit_disturbances
from onceproof.harness.context.store import (
    BadInput,
    Disturbance,
    HarnessError,
    Mode,
    Place,
    Row,
    RunSite,
    StoreHistory,
    StoreTraits,
    UnreadableStore,
    WorkloadError,
)
from onceproof.harness.context.store_proxy import Commits
from onceproof.harness.model.applications.outputs import FileFormat
from onceproof.harness.model.stores import databases
from onceproof.harness.model.stores.store_servers import BUCKET, S3Keys
from onceproof.stores.files import committed, rows
from onceproof.stores.files.object_paths import Listing
from onceproof.stores.files.object_writes import ObjectWrites

if TYPE_CHECKING:
    from pyarrow.fs import S3FileSystem
    from pyspark.sql import SparkSession

_URL = re.compile(rf"s3[an]?://{BUCKET}(/[^/\x00]+)*/?")
_PATH = 'allowed here: path = "s3://BUCKET/PREFIX"'


class ObjectsSpec(S3Keys):
    """The keys of the store `s3`, in addition to those of `S3Keys`.

    - `format`: `jsonl` for JSON lines, `avro` or `parquet`.
    - `prefix`: in a run, where in its bucket the objects are (default: the output's name); empty for all of it.
    - `path`: for `reconcile`, `s3://BUCKET/PREFIX`, where the prefix is a whole folder; or `{env:NAME}`.
    """

    format: FileFormat = "jsonl"
    prefix: Annotated[str, Field(max_length=500, pattern=r"^([\w=-][\w=.-]*/?)*$")] | None = None
    path: Annotated[str, Field(max_length=1_100)] = ""

    def problem(self, *, run: bool) -> str:
        if run and self.path:
            return (
                "path: allowed only for reconcile, since a run provides an empty bucket; use `prefix` to choose a "
                "place in it"
            )
        if not run and self.prefix is not None:
            return f"prefix: allowed only for a run; {_PATH}"
        if not run and "{env:" not in self.path and not _URL.fullmatch(self.path):
            return f"path: {'not an S3 URL' if self.path else 'missing'}; {_PATH}"
        return super().problem(run=run)


class _Objects:
    """Those that exist without a run."""

    def __init__(self, params: ObjectsSpec) -> None:
        self._params = params

    @cached_property
    def _files(self) -> "S3FileSystem":
        return self._params.access().filesystem()

    @cached_property
    def _location(self) -> str:
        if not _URL.fullmatch(url := databases.address(self._params.path)):
            raise BadInput(f"{self._params.path}: not an S3 URL; {_PATH}")
        return path_of(url)

    def size(self) -> int:
        try:
            return sum(each.size + 1 for each in Listing(self._files, self._location).objects.values())
        except HarnessError:  # `read` tells the cause
            return 0

    def read(self, _spark: "SparkSession") -> Iterator[Row]:
        listing = Listing(self._files, self._location)
        if not listing.objects:
            raise UnreadableStore(f"s3://{self._location}/ has no objects")
        return self._rows(listing, list(committed.of(listing.folder)))

    def _rows(self, listing: Listing, paths: list[Path]) -> Iterator[Row]:
        for path in listing.in_turn(paths):  # an object appears whole, so none is `live`
            yield from rows.of_file(listing.folder, path, self._params.format, live=False)
        listing.check_unchanged(paths)


class _ObjectsOfRun(_Objects):
    """Those on a run's server."""

    _writes: ObjectWrites | None = None

    def __init__(self, params: ObjectsSpec, name: str, run: RunSite) -> None:
        super().__init__(params)
        self._name, self._run = name, run
        self._sizes: dict[str, int] = {}

    @cached_property
    def _files(self) -> "S3FileSystem":
        return self._run.servers.s3().filesystem()

    @cached_property
    def _location(self) -> str:
        prefix = self._params.prefix
        return path_of(self._run.servers.s3().location(self._name if prefix is None else prefix))

    def create(self) -> None:
        self._writes = ObjectWrites(self._location)
        self._commits = self._run.servers.s3().proxy.watch(self._name, self._writes.recognise)

    def address(self, _worker: int) -> str:
        return f"s3://{self._location}"

    def remove(self) -> None:
        """The run ends its server, or removes its prefix."""

    def size(self) -> int:
        """Return the number of writes, since an overwrite may leave the bytes as they are."""
        return (self._writes.count or super().size()) if self._writes else 0

    def read(self, _spark: "SparkSession") -> Iterator[Row]:
        listing = Listing(self._files, self._location)
        if not listing.objects and (stray := self._stray()):
            where = f"{{store:{self._name}}}, or where the store's key prefix says"
            raise WorkloadError(f"there is no object in {self.address(0)}/, but there is {stray}; allowed: {where}")
        self._sizes = {each.path.removeprefix(f"{self._location}/"): each.size for each in listing.objects.values()}
        return self._rows(listing, list(committed.of(listing.folder)))

    def _stray(self) -> str:
        """Return a committed object of the run that may be of this output, since it is in the place of no other."""
        root = path_of(self._run.servers.s3().location(""))
        others = tuple(f"{each}/" for each in self._run.servers.s3().places)
        listed = [
            each for each in Listing(self._files, root).objects.values() if not f"s3://{each.path}".startswith(others)
        ]
        listing = Listing(self._files, root, listed)
        with suppress(UnreadableStore):
            for path in committed.of(listing.folder):
                return f"s3://{root.partition('/')[0]}{path}"
        return ""

    def history(self) -> StoreHistory | None:
        return self._writes.history(self._sizes) if self._writes else None

    def commits(self) -> Commits:
        return self._commits

    def disturb(self, mode: Mode, fault: str) -> Disturbance:
        return commit_disturbances.disturb(self._commits, mode, fault)


class ObjectsStore:
    """Lines or rows of objects."""

    name: ClassVar = "s3"
    about: ClassVar = "The objects under a prefix of S3, as JSON lines, Avro or Parquet."
    params: ClassVar = ObjectsSpec

    def traits(self, _params: ObjectsSpec) -> StoreTraits:
        return StoreTraits(
            noun="bucket",
            row="a row in the objects of",
            provided=True,
            counted=False,
            located=True,
            modes=commit_disturbances.MODES,
            commits="overwrite",
            servers=("s3",),
        )

    def open(self, params: ObjectsSpec, place: Place) -> _Objects:
        return _ObjectsOfRun(params, place.name, place.run) if place.run else _Objects(params)


STORE = ObjectsStore()
