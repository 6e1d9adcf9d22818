"""The folder of `--state`: its file, its lock, and the order of writing that lets it survive a kill.

    state.json       `Stored`, which names the parts that belong to the state
    parts/NAME/      tables of Parquet (`parts.py`)
    acknowledged/    a file for each use of `onceproof acknowledge`
    work/            the folder of the increment that is being made

Parts are written under new names and synced, and then one rename of state.json makes the increment count. Whatever that
file does not name is removed by the next start, so an increment that was killed is made again.
"""

import fcntl
import json
import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TypeVar

import pyarrow as pa
import pyarrow.parquet as pq
from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.record import documents
from onceproof.verifiers.reconcile.explain.tally import Tally
from onceproof.verifiers.reconcile.snapshot import Learnt, Ledger, Snapshot

SCHEMA_VERSION = 4
FILE, PARTS, WORK = "state.json", "parts", "work"
_LOCK, _NEW = "lock", "state.json.new"
SIDES = ("inputs", "outputs")
T = TypeVar("T")


@dataclass(frozen=True, kw_only=True)
class Part:
    """A table with so many `records`, of which the last was judged at `closed_ms`; each merge raises its `level`.

    It is a pack (`packs.py`) if it has its `bytes`. The cuts of later `era`s apply to it.
    """

    name: str
    records: int
    closed_ms: int = 0
    level: int = 0
    bytes: int = 0
    era: int = 0


@dataclass(frozen=True, kw_only=True)
class Cut:
    """A partition was truncated or made `anew`. It had been `read_to` an offset, and is another log from `offset` on.

    `start` was its log start offset before. `era` counts the increments that have found cuts.
    """

    era: int
    input: bool
    topic: str
    partition: int
    offset: int
    read_to: int
    start: int
    anew: bool


@dataclass(frozen=True, kw_only=True)
class Position:
    """The last position that counts, and one that is `void` (`last_positions.py`)."""

    offset: int
    void: int | None = None


@dataclass(frozen=True, kw_only=True)
class Unstable:
    """A last stable offset with records behind it, and the `new_from` and `unstable_ms` of its `snapshot.Log`."""

    end: int
    new_from: int
    ms: int


@dataclass(frozen=True, kw_only=True)
class Standstill:
    """The last increment as far as it is still open, with the `tallies` of each comparison.

    It stands for the next ones while the pipeline has this `fingerprint`, and until time alone changes a row.
    """

    fingerprint: str
    until_ms: int
    snapshot: Snapshot
    tallies: Sequence[Sequence[Tally]]


@dataclass(frozen=True, kw_only=True)
class Stored:
    """The content of state.json.

    `digest`                     that of the description
    `topic_ids`, `positions`     by "inputs/TOPIC" and "outputs/TOPIC"; a deleted topic has an empty id
    `starts`, `epochs`           by the same: log start offsets, and the marks of `leader_epochs.py`
    `cuts`, `era`                the rewrites that apply to some part, and the era of the last one
    `recorded`, `query_id`       the pipeline's positions, by what records them, and the query of its checkpoint
    `unstable`                   by side and log
    `unproven`, `accepted`       whether no input has been judged yet, and `--accept` of the last increment
    `matched`                    the topics of patterns, in the order of their numbers
    `history`, `open`            the records that are closed, and those that wait or belong to an item of the `ledger`
    `lost`                       the open lost inputs, for export
    `tables`, `files`            the rows of other stores and the keys of their files; up to version 2, `rows`
    `ran`, `processed`, `learnt` by comparison (`snapshot.Comparison`); `forgot` says that history was dropped
    `totals`, `changes`          what all increments found, by class, and did to the ledger, by "CHANGE/CLASS"
    `applied`                    the names of the acknowledgements that have taken effect
    `now_ms`, `unreported`       the time of the last increment, and where its folder goes, until it has been reported
    `seen_in_histories`          as in `snapshot.Snapshot`
    """

    __pydantic_config__ = ConfigDict(extra="forbid")
    schema_version: int = SCHEMA_VERSION
    digest: str
    subject: str
    increments: int = 0
    topic_ids: Mapping[str, str] = field(default_factory=dict)
    positions: Mapping[str, Mapping[int, int]] = field(default_factory=dict)
    history: Sequence[Part] = ()
    open: Part | None = None
    rows: Part | None = None
    ran: Sequence[int] = ()
    processed: Mapping[int, Mapping[int, int]] = field(default_factory=dict)
    forgot: bool = False
    totals: Mapping[str, int] = field(default_factory=dict)
    unreported: str = ""
    seen_in_histories: Sequence[str] = ()
    learnt: Mapping[int, Learnt] = field(default_factory=dict)
    ledger: Ledger = field(default_factory=Ledger)
    changes: Mapping[str, int] = field(default_factory=dict)
    applied: Sequence[str] = ()
    now_ms: int = 0
    lost: Part | None = None
    tables: Sequence[Part] = ()
    files: Sequence[int] = ()
    matched: Sequence[str] = ()
    standstill: Standstill | None = None
    starts: Mapping[str, Mapping[int, int]] = field(default_factory=dict)
    epochs: Mapping[str, Mapping[int, Mapping[int, int]]] = field(default_factory=dict)
    cuts: Sequence[Cut] = ()
    era: int = 0
    recorded: Mapping[str, Mapping[str, Mapping[int, Position]]] = field(default_factory=dict)
    query_id: str = ""
    unstable: Mapping[str, Mapping[int, Unstable]] = field(default_factory=dict)
    unproven: bool = False
    accepted: Sequence[str] = ()

    def read_to(self) -> tuple[dict[Partition, int], dict[Partition, int]]:
        """Return the offsets up to which the inputs and the outputs were read."""
        return of_side("inputs", self.positions), of_side("outputs", self.positions)

    @property
    def parts(self) -> list[Part]:
        """All parts."""
        return [each for each in (*self.history, *self.tables, self.open, self.lost, self.rows) if each is not None]


def by_topic(side: str, values: Mapping[Partition, T]) -> dict[str, dict[int, T]]:
    """Return the values of partitions as a state has them: by "SIDE/TOPIC", and then by partition."""
    found: dict[str, dict[int, T]] = {}
    for (topic, partition), value in values.items():
        found.setdefault(f"{side}/{topic}", {})[partition] = value
    return found


def of_side(side: str, values: Mapping[str, Mapping[int, T]]) -> dict[Partition, T]:
    """Return the opposite."""
    own = {name.partition("/")[2]: each for name, each in values.items() if name.startswith(f"{side}/")}
    return {(topic, partition): value for topic, each in own.items() for partition, value in each.items()}


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Hold a state's folder. Raises BadInput when it has other files, or another process holds it."""
    if not (folder / _LOCK).exists() and not (folder / FILE).exists() and any(folder.iterdir()):
        raise BadInput(
            f"--state {folder}: the folder contains other files; allowed: a folder that an earlier `reconcile "
            "--state` wrote, or a new or empty folder"
        )
    with (folder / _LOCK).open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise BadInput(
                f"--state {folder}: another `onceproof reconcile` is using it; allowed: one at a time"
            ) from None
        yield


def read(folder: Path) -> Stored | None:
    """Return the state in a folder; None if it has none yet. Raises BadInput when it is damaged or too new."""
    if not (folder / FILE).exists():
        return None
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing="", older=[1, 2, 3])
    return documents.parse(folder / FILE, {**raw, "schema_version": SCHEMA_VERSION}, TypeAdapter(Stored))


def write(folder: Path, stored: Stored, *new: Path) -> None:
    """Make this the state, once the `new` folders are on the disk. Raises OSError."""
    (folder / _NEW).write_text(json.dumps(asdict(stored), indent=1) + "\n")
    for each in (*(path for top in new for path in (*top.rglob("*"), top, top.parent)), folder / _NEW):
        _sync(each)
    (folder / _NEW).replace(folder / FILE)
    _sync(folder)


def path(folder: Path, part: Part) -> Path:
    """Return the folder of a part."""
    return folder / PARTS / Path(part.name).name


def table(folder: Path, part: Part) -> pa.Table:
    """Return the records of a part. Raises OSError when it is gone."""
    found = [pq.ParquetFile(each).read() for each in sorted(path(folder, part).glob("*.parquet"))]
    if sum(map(len, found)) != part.records:
        raise FileNotFoundError(path(folder, part))
    return pa.concat_tables(found)


def tidy(folder: Path, stored: Stored) -> None:
    """Remove what is no part of the state."""
    names = {each.name for each in stored.parts}
    for each in (each for each in (folder / PARTS).glob("*") if each.name not in names):
        shutil.rmtree(each, ignore_errors=True)
    if not stored.unreported:
        shutil.rmtree(folder / WORK, ignore_errors=True)


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
