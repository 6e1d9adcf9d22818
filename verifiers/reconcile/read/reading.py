"""Read the topics of a reconciliation in an order that holds while the pipeline runs.

The committed offsets are taken first, then the ends of the outputs, and then those of the inputs. So a processed input
has its outputs in what is read, unless they are in flight, and an output has its input. Other stores are read whole
where the outputs' ends are taken, and again after a wait. The offsets of retry topics are taken before the ends of the
outputs and their records are read last, so an input that moves on from one is seen in the one place or the other.
"""

import shutil
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from pyspark.sql import SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs.registry_http import Registry
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Sink, Source
from onceproof.harness.model.scenarios.reconciliation import Reconciliation, selects_many
from onceproof.verifiers.reconcile.compare.input_models import LastValues
from onceproof.verifiers.reconcile.compare.places import FEW_TOPICS, MANY_TOPICS
from onceproof.verifiers.reconcile.read import announced, leader_epochs, positions
from onceproof.verifiers.reconcile.read import retry_topics as detours
from onceproof.verifiers.reconcile.read.ids import Selectors
from onceproof.verifiers.reconcile.read.leader_epochs import Marks
from onceproof.verifiers.reconcile.read.records import ROWS, STAGED, Records
from onceproof.verifiers.reconcile.read.topics import Offsets, Topics, ranges, settle
from onceproof.verifiers.reconcile.snapshot import RECORDS, Log, Side
from onceproof.verifiers.spark.frames import rows

_EARLIER_MS = 3_600_000  # the first look begins so long before the window
_TRANSACTION_S = 90.0  # the default transaction.timeout.ms, and the time that a coordinator takes to abort
_FEW = 16  # topics
_ALL_ROWS = 1 << 44  # the end of a table


@dataclass(frozen=True, kw_only=True)
class Options:
    """The options of `onceproof reconcile` that are no part of the description. Times of 0 are not given."""

    since_ms: int = 0
    until_ms: int = 0
    wait_s: float = 30.0
    say: Callable[[str], None] = lambda _: None
    max_lag_s: float = 900.0
    began_ms: int = 0
    accept: Sequence[str] = ()
    payloads: bool = True
    registry: Registry | None = field(default=None, repr=False)  # with the credentials for that of the description
    retention_only: bool = False
    notes: Sequence[str] = ()  # on options that have no effect
    erased: Path | None = None
    erased_after_s: float = 0


@dataclass(kw_only=True)
class _Extent:
    """The offsets of one side. Below `resumed`, earlier increments have read."""

    resumed: Offsets
    first: Offsets = field(default_factory=dict)
    window_from: Offsets = field(default_factory=dict)
    first_end: Offsets = field(default_factory=dict)
    first_high: Offsets = field(default_factory=dict)
    end: Offsets = field(default_factory=dict)
    high: Offsets = field(default_factory=dict)
    whole_from: Offsets = field(default_factory=dict)


class Reading:
    """What has been read so far. `resumed` has the offsets of the inputs and of the outputs at which to go on.

    `committed` is by the logs of the inputs. Before `read_from_ms`, not all records have been read. `detours`
    are the other topics in which records wait, and files of lakes with the `known` keys were read before.
    A state also gives its `memory` of the positions, and the `marks` of both sides, which are then kept up.
    """

    def __init__(
        self,
        spark: SparkSession,
        wanted: Reconciliation,
        inputs: Topics,
        outputs: Topics,
        tables: Path,
        options: Options,
        resumed: tuple[Offsets, Offsets] = ({}, {}),
        known: Collection[int] = (),
        memory: positions.Memory | None = None,
        marks: tuple[Marks, Marks] | None = None,
    ) -> None:
        self._spark, self._wanted, self._options = spark, wanted, options
        self._compacted = inputs.compacted()
        keys, hashed = bool(self._compacted or outputs.compacted()), not options.payloads and wanted.id_is_payload

        def records(side: str, topics: Topics, endpoints: Sequence[Source] | Sequence[Sink], **how: Any) -> Records:
            registry = options.registry or wanted.schema_registry
            how = {"selectors": {each.name: _selectors(wanted, side, each) for each in endpoints}, **how}
            return Records(spark, topics, endpoints, tables / side, registry=registry, hashed=hashed, **how)

        self._records, contents, bits = records, bool(wanted.expectation.model), _partition_bits(wanted, inputs)
        self.last_values = LastValues(spark, wanted, tables.with_name(STAGED)) if wanted.last_values else None
        both = {"contents": contents, "keys": keys, "decide": self.last_values}
        self.inputs = records("inputs", inputs, wanted.sources, partition_bits=bits, **both)
        self.outputs = records("outputs", outputs, wanted.sinks, known=known, **both)
        self.marks = dict(zip((self.inputs, self.outputs), marks or (), strict=False))
        self.topic_ids = {each: each.topics.ids() for each in self.marks}
        recorded = positions.of(wanted, inputs, spark, memory)
        self._positions, self._announced = announced.without(recorded, wanted, inputs)
        self.committed = self.inputs.logs(self._positions.committed) if self._positions else None
        self.detours: list[str] = []
        self._kept, self.read_from_ms, self.now_ms = "", 0, 0
        self._pinned_at = time.monotonic()
        self._extents = {self.outputs: _Extent(resumed=resumed[1]), self.inputs: _Extent(resumed=resumed[0])}

    @property
    def records(self) -> int:
        """The number of committed records that have been read."""
        return sum(count for each in self._extents for count in each.counts.values())

    @property
    def kept(self) -> str:
        """What has kept outputs from being readable, after `settle`."""
        damaged = (f"{each} has a damaged file" for each in self.outputs.damaged)
        unpublished = (each.unpublished for each in self.outputs.scans.values())
        return next(filter(None, (self._kept, *damaged, self._announced, *unpublished)), "")

    @property
    def wait_left_s(self) -> float:
        """How long `settle` would still wait at least."""
        return self._pinned_at + self._options.wait_s - time.monotonic()

    def window(self) -> None:
        """Read from a little before the window on, and all inputs that wait.

        Without a state, a model gets all inputs, since it may look at earlier ones.
        """
        since_ms = self._options.since_ms
        self.read_from_ms = max(1, since_ms - _EARLIER_MS) if since_ms else 0
        self.now_ms = round(time.time() * 1000)  # how long reading takes is no part of an input's age
        for records, extent in self._extents.items():
            topics, for_model = records.topics, bool(self._wanted.expectation.model) and not self.marks
            ends = extent.first_end = topics.stable()
            extent.first = extent.window_from = self._oldest(records)
            if since_ms:
                extent.window_from = topics.at(since_ms, ends)
            if since_ms and not (for_model and records is self.inputs):
                waiting = self._positions.committed if self._positions and records is self.inputs else ends
                recent = topics.at(self.read_from_ms, ends)
                extent.first = {
                    at: max(start, min(recent[at], waiting.get(at, 0))) for at, start in extent.first.items()
                }
            self._read(records, extent.first, ends)
            extent.first_high = extent.high

    def older(self) -> None:
        """Read what is before that."""
        if self.read_from_ms:
            self._options.say("reading the records before the examined range")
            for records, extent in self._extents.items():
                oldest = {place: min(start, extent.first[place]) for place, start in self._oldest(records).items()}
                records.read(oldest, extent.first)
                extent.first = oldest
            self.read_from_ms = 0

    def settle(self) -> None:
        """Wait until the outputs of the processed inputs can be read."""
        wait_s, topics = self._options.wait_s, (self.inputs.topics, self.outputs.topics)
        self._options.say(f"waiting up to {wait_s:g} s for outputs that may be in flight")
        if self._wanted.by_key:
            until, deadline_s = self._pinned_at + wait_s, max(wait_s, _TRANSACTION_S)
            self._kept = settle(self._spark, *topics, self._wanted.group, until=until, deadline_s=deadline_s)
        time.sleep(max(0.0, self.wait_left_s))
        if grown := self.outputs.topics.grown():
            self._kept = self._kept or f"{grown[0]} has gained partitions in the meantime"

    def later(self) -> None:
        """Read what has come since the window was read."""
        for records, extent in self._extents.items():
            self._read(records, extent.end, records.topics.stable())

    @contextmanager
    def with_detours(self) -> Iterator[None]:
        """Read the records that wait in other topics of the pipeline while the block reads the outputs."""
        topics, starts, closed = positions.detours(self._wanted, self.inputs.topics)
        yield
        if closed:
            self._kept = self._kept or (
                f"records may be waiting in {closed[0]}, which onceproof is not allowed to read; see --unrelated"
            )
        folder, stable, high = self.inputs.folder.with_name(detours.TABLE), topics.stable(), topics.high()
        shutil.rmtree(folder, ignore_errors=True)
        first = next(each for each in self._wanted.sources if each.name in self._wanted.sinks[0].sources)
        self.detours = []
        if names := sorted({each["topic"] for each in ranges(starts, high)}):
            selectors = dict.fromkeys(names, _selectors(self._wanted, "inputs", first))
            sources = [replace(first, name=each, location=each) for each in names]
            bits = MANY_TOPICS if len(names) > _FEW else FEW_TOPICS
            found = self._records(
                detours.TABLE, topics, sources, contents=False, selectors=selectors, partition_bits=bits
            )
            found.read(starts, stable)
            found.read_unstable({place: max(at, starts[place]) for place, at in stable.items()}, high)
            waiting = self._spark.read.schema(RECORDS).option("recursiveFileLookup", "true").parquet(str(folder))
            self.detours = sorted(
                names[n] for (n,) in rows(waiting.selectExpr(found.layout.endpoint_of_place).distinct())
            )
        if not self.detours:
            shutil.rmtree(folder, ignore_errors=True)

    def counted(self, records: Records, side: Side) -> Side:
        """Return a side with the `gaps` of its partitions. Their batches are read unless each offset had a record."""
        extent, arrays = self._extents[records], any(it and selects_many(it) for it in map(_id, records.endpoints))
        logs = [each for each in side.logs if side.layout.endpoint(each.log) not in side.tables]
        read = sum(count for path, count in records.counts.items() if path.name != ROWS)
        gaps = dict.fromkeys(extent.end, (0, 0))
        if arrays or read != sum(each.end - each.first for each in logs):
            gaps = records.topics.offsets_without_records(self._spark, extent.first, extent.end)
        found = {each.log: replace(each, gaps=gaps[side.layout.partition(each.log)]) for each in logs}
        return replace(side, logs=[found.get(each.log, each) for each in side.logs])

    def gaps(self) -> None:
        """Read what explains the offsets without a committed record: aborted inputs, and how far the cleaner came."""
        self.inputs.read_aborted(self._extents[self.inputs].first, self._extents[self.inputs].end)
        for records, extent in self._extents.items():
            extent.whole_from = records.topics.whole_from(self._spark, extent.first)

    def positions(self) -> tuple[Offsets, Offsets]:
        """Return the offsets of the inputs and of the outputs at which the next increment goes on."""
        return self._extents[self.inputs].end, self._extents[self.outputs].end

    def side(self, records: Records) -> Side:
        """Return the inputs or the outputs as they were read."""
        extent, topics = self._extents[records], records.topics
        tracked = self.committed if records is self.inputs else None
        starts, stable, began = topics.starts(), topics.stable(), self._positions and self._positions.began
        retention = {name: topics.retention(name) for name in {t for (t, _), start in starts.items() if start}}
        logs = []
        for log in sorted(records.logs(extent.end)):
            at = records.partition(log)
            # What expired after the first offset was chosen may have gone unread. An increment has read it at once.
            unread = extent.first[at] if at in extent.resumed else starts[at]
            whole_from, (retention_ms, by_size) = extent.whole_from.get(at, 0), retention.get(at[0], (None, False))
            logs.append(
                Log(
                    log=log,
                    start=starts[at],
                    removed=max(0, unread - extent.resumed.get(at, 0)),
                    window_from=extent.window_from[at],
                    first_end=extent.first_end[at],
                    end=extent.end[at],
                    high=extent.high[at],
                    blocked=extent.first_end[at] == stable[at] < extent.high[at],
                    committed=tracked.get(log) if tracked else None,
                    cleaned_below=whole_from if whole_from > max(starts[at], extent.first[at]) else 0,
                    retention_ms=retention_ms,
                    by_size=by_size,
                    began=began.get(at, 0) if began and tracked else None,
                    first=extent.first[at],
                    new_from=extent.resumed.get(at, 0) if extent.resumed else extent.first_high[at],
                )
            )
        numbered, offsets = list(enumerate(records.endpoints)), sum(each.end - each.first for each in logs)
        holed = self._compacted if records is self.inputs and sum(records.counts.values()) != offsets else ()
        tables = [n for n, each in numbered if not each.traits.log]
        logs += [Log(log=records.log(records.endpoints[n], 0), first_end=_ALL_ROWS) for n in tables]
        return Side(
            names=records.names,
            logs=logs,
            tables=tables,
            holed=[n for n, each in numbered if each.location in holed],
            partition_bits=records.layout.partition_bits,
            tracked=[n for n, each in numbered if tracked is not None and isinstance(each, Source) and each.tracked],
            keyed=[n for n, each in numbered if _id(each) == Selector(kind="key")],
        )

    def _oldest(self, records: Records) -> Offsets:
        resumed = self._extents[records].resumed
        return {place: max(start, resumed.get(place, 0)) for place, start in records.topics.starts().items()}

    def _read(self, records: Records, starts: Offsets, ends: Offsets) -> None:
        extent = self._extents[records]
        extent.end, extent.high = {place: max(end, starts[place]) for place, end in ends.items()}, records.topics.high()
        if records in self.marks:
            self.marks[records] = leader_epochs.marked(self._spark, records.topics, self.marks[records], extent.end)
        records.read(starts, extent.end, tables=True)
        records.read_unstable(extent.end, extent.high)


def _partition_bits(wanted: Reconciliation, inputs: Topics) -> int:
    if not wanted.patterns and len(wanted.sources) <= _FEW:
        return FEW_TOPICS
    if wide := next((topic for topic, partition in inputs.partitions if partition >> MANY_TOPICS), None):
        allowed = f"at most {1 << MANY_TOPICS} with a pattern, or with more than {_FEW} inputs"
        raise BadInput(f"topic {wide}: it has too many partitions; allowed: {allowed}")
    return MANY_TOPICS


def _id(endpoint: object) -> Selector | None:
    return endpoint.input if isinstance(endpoint, Sink) else endpoint.id if isinstance(endpoint, Source) else None


def _selectors(wanted: Reconciliation, side: str, endpoint: Source | Sink) -> Selectors:
    table = f"{side}.{endpoint.name}"
    changes = "last-per-key" in wanted.shapes.values()
    return Selectors(
        id=_id(endpoint), content=wanted.contents.get(table), time=wanted.times.get(table), changes=changes
    )
