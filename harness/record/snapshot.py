"""The state of a cluster when a run's tables were read from it: the file tables/collect.json."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Annotated, Any

from pydantic import ConfigDict, Field, TypeAdapter

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import documents
from onceproof.harness.record.examination import OffsetRange
from onceproof.harness.record.progress_ranges import ProgressRange, by_partition, of_offset
from onceproof.harness.record.results import Mode
from onceproof.harness.record.tables import READ_AS_THEY_ARE, SCHEMA_VERSION
from onceproof.harness.record.transaction_index import IndexedRange, Shadowed

FILE = "tables/collect.json"
COORDINATORS, OFFSETS = "__transaction_state", "__consumer_offsets"
AS_WRITTEN = "as written"  # in the table `at_rest`, the broker of a log that nothing has cleaned
_Count = Annotated[int, Field(ge=0)]


@dataclass(frozen=True, kw_only=True)
class PartitionSnapshot(OffsetRange):
    """A partition: its log start offset, its last stable offset (`end`), and the names of its brokers."""

    partition: _Count
    start: _Count
    end: _Count
    high_watermark: _Count
    leader: str | None
    replicas: Sequence[str]
    isr: Sequence[str]

    @property
    def place(self) -> tuple[str, int]:
        """Its topic and its number."""
        return self.topic, self.partition

    @property
    def name(self) -> str:
        """Its name in messages, such as `output/3`."""
        return f"{self.topic}/{self.partition}"


@dataclass(frozen=True, kw_only=True)
class InternalSnapshot(PartitionSnapshot):
    """A partition of an internal topic, and how many of its records compaction has removed, of any group or id."""

    compacted: _Count

    @property
    def removed(self) -> int:
        """The number of records that are gone."""
        return self.start + self.compacted


@dataclass(frozen=True, kw_only=True)
class TieredPartition:
    """A partition with remote storage: its log start at rest, and the aborts that its indexes may have hidden."""

    topic: str
    partition: _Count
    start: _Count
    shadowed: Sequence[Shadowed]


@dataclass(frozen=True, kw_only=True)
class CommittedOffset:
    """An offset that a group has committed, or that workers keep in a database."""

    topic: str
    partition: _Count
    offset: int
    metadata: str | None


@dataclass(frozen=True, kw_only=True)
class OpenTransaction:
    """A transaction that was open when the run was at rest; `known_as` is None if no coordinator knows of it."""

    topic: str
    partition: _Count
    producer_id: int
    producer_epoch: int
    start_offset: int
    known_as: str | None


@dataclass(frozen=True, kw_only=True)
class Unserved:
    """An offset below the LSO for which the leader kept giving an `answer` without a batch."""

    topic: str
    partition: _Count
    offset: _Count
    answer: str

    @property
    def place(self) -> tuple[str, int]:
        """Its topic and its partition."""
        return self.topic, self.partition


@dataclass(frozen=True, kw_only=True)
class RowCounts:
    """The numbers of rows of the tables. A table that the run does not have has none."""

    outputs: _Count
    inputs: _Count = 0
    batches: _Count = 0
    commits: _Count = 0
    states: _Count = 0
    requests: _Count = 0
    at_rest: _Count = 0


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """The content of collect.json.

    `partitions`         those of the run's topics
    `positions`          the progress in each partition that one offset describes, and `ranges` that in the others
    `services`           the progress of each service, if there are several; the two before are then of the first one
    `internal`           those of __consumer_offsets and __transaction_state that were read; None if no log was
    `unread`             the internal topics that are no evidence; None if both are
    `narrower`           why the proof is by the client protocol alone; None for the full proof
    `uncompacted`        under that proof, the topics that the broker says it does not compact
    `unserved`           where partitions cannot be read on; each has that offset as its `end`
    `compacted`          those in the table `at_rest`; None unless the cluster has aged
    `indexed`            the replicas in the table `transaction_index`; None if the brokers' files were not read
    `expired`            the offsets that retention by time or size has removed; None unless it has run
    `tiered`             the partitions with remote storage; None unless the cluster has that
    `open_transactions`  None if the system does not report them
    `moved`              the offsets that changed while the topics were read
    `migrated_from`      the version of tables that were migrated when they were opened; no stored file has it
    """

    __pydantic_config__ = ConfigDict(extra="forbid")
    schema_version: int = SCHEMA_VERSION
    mode: Mode
    partitions: Sequence[PartitionSnapshot]
    positions: Sequence[CommittedOffset]
    open_transactions: Sequence[OpenTransaction] | None
    moved: Sequence[str]
    rows: RowCounts
    internal: Sequence[InternalSnapshot] | None = None
    compacted: Sequence[PartitionSnapshot] | None = None
    migrated_from: int | None = None
    ranges: Sequence[ProgressRange] | None = None
    services: Mapping[str, Sequence[ProgressRange]] | None = None
    indexed: Sequence[IndexedRange] | None = None
    expired: Sequence[OffsetRange] | None = None
    unread: Sequence[str] | None = None
    narrower: str | None = None
    uncompacted: Sequence[str] | None = None
    unserved: Sequence[Unserved] | None = None
    tiered: Sequence[TieredPartition] | None = None

    def of_internal(self, topic: str) -> list[InternalSnapshot]:
        """Return the partitions of an internal topic that were read."""
        return [each for each in self.internal or () if each.topic == topic]

    @property
    def logs(self) -> list[PartitionSnapshot]:
        """The partitions whose batches were read."""
        return [*self.partitions, *self.of_internal(OFFSETS)]

    @property
    def committed(self) -> dict[tuple[str, int], int]:
        """The offsets of `positions`, by topic and partition."""
        return {(each.topic, each.partition): each.offset for each in self.positions}

    @property
    def progress(self) -> list[ProgressRange]:
        """The progress that the pipeline has recorded, in all partitions."""
        offsets = (
            of_offset(each.topic, each.partition, each.offset, metadata=each.metadata) for each in self.positions
        )
        return [*(each for both in offsets for each in both), *(self.ranges or ())]

    def write(self, folder: Path) -> None:
        """Write the file into a run folder."""
        document = {key: each for key, each in asdict(self).items() if each is not None or key == "open_transactions"}
        (folder / FILE).write_text(json.dumps(document, indent=1) + "\n")


def split(progress: Iterable[ProgressRange]) -> tuple[list[CommittedOffset], list[ProgressRange] | None]:
    """Return the `positions` and the `ranges` of a snapshot with this `progress`."""
    positions, ranges = [], []
    for (topic, partition), mine in by_partition(progress).items():
        offset, metadata = mine[-1].first, mine[-1].metadata
        if mine == of_offset(topic, partition, offset, metadata=metadata):
            positions.append(CommittedOffset(topic=topic, partition=partition, offset=offset, metadata=metadata))
        else:
            ranges += mine
    return positions, ranges or None


_SNAPSHOT = TypeAdapter(Snapshot)
_NOT_COLLECTED = "the run ended before its tables were collected"
_ALWAYS = ("tables/outputs.parquet", "ledger/sent-*.parquet")
_OF_LOGS = ("tables/batches.parquet", "tables/commits.parquet", "tables/states.parquet")


def stored(folder: Path) -> dict[str, Any]:
    """Return collect.json unchecked, in any version that can be migrated. Raises BadInput for another one, or none."""
    older = [5, *READ_AS_THEY_ARE[:-1]]
    return documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing=_NOT_COLLECTED, older=older)


def parse(folder: Path, *, missing: str = _NOT_COLLECTED) -> Snapshot:
    """Return the snapshot of a run folder, whatever tables it has. Raises BadInput as `read` does."""
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing=missing, older=READ_AS_THEY_ARE[:-1])
    return documents.parse(folder / FILE, raw, _SNAPSHOT)


def read(folder: Path, *, missing: str = _NOT_COLLECTED) -> Snapshot:
    """Return the snapshot of a run folder.

    Raises BadInput with the file and the key when collect.json is damaged or of another schema version, and when a
    table is missing that belongs to it. `missing` completes the message when there is no collect.json.
    """
    found = parse(folder, missing=missing)
    if not found.partitions and found.schema_version == 7:  # since then a pipeline may have no topic
        raise BadInput(
            f"{folder / FILE}: partitions: empty; allowed: at least one; the file is damaged, so copy the run's "
            "folder again or repeat the run"
        )
    if found.internal is None and any((folder / name).exists() for name in _OF_LOGS):
        raise BadInput(
            f"{folder / FILE}: internal: missing, although the logs were read; the file is damaged, so copy the run's "
            "folder again or repeat the run"
        )
    inputs = ("tables/inputs.parquet",) if found.mode == "full" else ()
    logs = [name for name in _OF_LOGS if not (found.migrated_from and name == "tables/states.parquet")]
    aged = () if found.compacted is None else ("tables/at_rest.parquet",)
    indexed = () if found.indexed is None else ("tables/transaction_index.parquet",)
    for name in (*_ALWAYS, *inputs, *aged, *indexed, *(() if found.internal is None else logs)):
        if not any(folder.glob(name)):
            raise BadInput(
                f"{folder / name}: no such file, although the tables were collected; the run's folder is incomplete, "
                "so copy it again or repeat the run"
            )
    return found
