"""What a finding is about, in the terms in which a mistake can explain it.

    Surplus     inputs with too many outputs, written by the same transactions      duplicate
    Gap         consecutive inputs without an output, passed by the same commit     lost
    Misplaced   one sample: an output or a committed offset                         the classes in `BY_SAMPLE`

A finding keeps ten samples, so its other inputs are looked for in the tables again, by the number of outputs that their
sink allows. These may be more than the finding's, as with a filter; `attribution` compares the two.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import groupby
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from numpy.typing import NDArray

from onceproof.harness.model.pipelines.numbering import ODD, STRIDE
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record import provenance
from onceproof.harness.record.results import InputRange
from onceproof.verifiers.causes import episode_outputs
from onceproof.verifiers.causes.clients import Batch, Commit
from onceproof.verifiers.causes.log import RequestEffects, rows
from onceproof.verifiers.evidence import share_ledger, suspects
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.facts import Facts
from onceproof.verifiers.evidence.tables import Tables

BY_SAMPLE = ("offset-divergence", "unprotected", "zombie-write")
_IN_FLIGHT_S = 0.5


@dataclass(eq=False, kw_only=True, slots=True)
class Surplus:
    """Inputs of one partition with surplus outputs. `copies` wrote the outputs of the first one, in order of time.

    It has no `copies` if a request that wrote one was not recorded, as for a table; the same commit passed them then,
    and their rows are in the same `files`, if the store names these. `below` and `above` are then the offsets of the
    nearest inputs that have outputs and no surplus.
    """

    partition: int
    copies: Sequence[Batch]
    offsets: list[int] = field(default_factory=list)
    sink: Sink | None = None
    files: Sequence[str] = ()
    below: int = -1
    above: float = math.inf

    @property
    def inputs(self) -> int:
        """The number of its inputs."""
        return len(self.offsets)

    def has(self, partition: int, offset: int) -> bool:
        """Return whether an input is one of them."""
        return partition == self.partition and offset in self.offsets


@dataclass(eq=False, kw_only=True, slots=True)
class Gap:
    """Consecutive inputs of one partition without an output on a sink.

    `commit` first went beyond them, and `previous` is the commit before it. `below` and `above` are the offsets of the
    neighbouring inputs, and `before` and `after` the batches with their outputs, if they have some; `file_below` and
    `file_above` have their rows.
    """

    sink: Sink
    partition: int
    first: int
    last: int
    inputs: int = 0
    previous: Commit | None
    commit: Commit | None
    below: int = -1
    above: float = math.inf
    before: Batch | None = None
    after: Batch | None = None
    file_below: str = ""
    file_above: str = ""

    def has(self, partition: int, offset: int) -> bool:
        """Return whether an input is one of them."""
        return partition == self.partition and self.first <= offset <= self.last

    def between_commits(self, at: float) -> bool:
        """Return whether a time is after the previous commit, and not after the one that passed the inputs."""
        return self.commit is not None and (self.previous.at if self.previous else -math.inf) < at <= self.commit.at

    def between_outputs(self, at: float) -> bool:
        """Return whether a time is between the outputs of the neighbouring inputs."""
        return (self.before.at if self.before else -math.inf) < at < (self.after.at if self.after else math.inf)

    def near_outputs(self, at: float) -> bool:
        """The same where several processes and batches write side by side, so that outputs are only about in order."""
        times = self.before.at if self.before else -math.inf, self.after.at if self.after else math.inf
        return min(times) - _IN_FLIGHT_S < at < max(times) + _IN_FLIGHT_S


@dataclass(frozen=True, kw_only=True)
class Misplaced:
    """A sample: the output of the input at `offset`, which `batch` wrote; or, without a batch, a committed offset.

    `commit` is that of the offset, or the one that first went beyond the input.
    """

    partition: int
    offset: int
    batch: Batch | None
    commit: Commit | None


def surpluses(facts: Facts, log: RequestEffects) -> list[Surplus]:
    """Return the inputs that have more outputs on a sink than it allows; each once, even if several sinks show it."""
    found: dict[tuple[Any, ...], Surplus] = {}
    seen: set[int] = set()
    for name in facts.pipeline.compared:
        outputs = log.outputs.filter(pc.field("topic") == name)
        grouped = outputs.group_by("input").aggregate([("batch", "count"), ("batch", "list"), ("file", "list")])
        too_many = pc.field("batch_count") > facts.pipeline.sink(name).most
        others = np.sort(grouped.filter(~too_many)["input"].to_numpy())
        for row in rows(grouped.filter(too_many).sort_by("input")):
            if row["input"] in seen:
                continue
            seen.add(row["input"])
            partition, offset = provenance.place(row["input"])
            known = sorted(filter(None, map(log.batch, row["batch_list"])), key=lambda each: each.at)
            copies = known if len(known) == row["batch_count"] else []
            key: tuple[Any, ...] = partition, *(each.transaction or each.process for each in copies)
            new = Surplus(partition=partition, copies=copies, sink=facts.pipeline.sink(name))
            if not copies:
                new.files = tuple(sorted(filter(None, row["file_list"])))
                new.below, new.above = _neighbours(others, row["input"])
                key += log.covering(partition, offset)[1], new.files, new.below
            found.setdefault(key, new).offsets.append(offset)
    return list(found.values())


def _neighbours(places: NDArray[np.int64], place: int) -> tuple[int, float]:
    """Return the offsets of the places before and after one, in its partition."""
    index, (partition, offset) = int(np.searchsorted(places, place)), provenance.place(place)
    near = [at for own, at in map(provenance.place, places[max(0, index - 1) : index + 1].tolist()) if own == partition]
    return max((at for at in near if at < offset), default=-1), min(
        (at for at in near if at > offset), default=math.inf
    )


@cached
def numbered_ledger(facts: Facts) -> pa.Table:
    """Return the inputs whose place is known: number, partition, offset."""
    parts = (pq.read_table(path, columns=["number", "partition", "offset"]) for path in facts.ledger_files)
    return pa.concat_tables(parts).drop_null()


def ledger(facts: Facts, but: Sequence[int] = ()) -> pa.Table:
    """Return the inputs whose place is known, without odd records and the numbers `but`: partition, offset."""
    placed = numbered_ledger(facts).filter(~pc.field("number").isin(pa.array(but, pa.int64())))
    within_source = pc.subtract(placed["number"], pc.multiply(pc.divide(placed["number"], STRIDE), STRIDE))
    return placed.filter(pc.less(within_source, ODD)).drop_columns("number")


def places(inputs: pa.Table) -> pa.ChunkedArray:
    """Return the partition and the offset of each input as one number, by which outputs name it."""
    return pc.add(pc.multiply(inputs["partition"].cast(pa.int64()), provenance.packed_place(1, 0)), inputs["offset"])


def gaps(facts: Facts, log: RequestEffects) -> list[Gap]:
    """Return the inputs without an output on a sink, below the committed offset or else before one with an output."""
    needless = suspects.needing_none(facts) if isinstance(facts, Tables) else ()
    inputs = places(ledger(facts, needless).sort_by([("partition", "ascending"), ("offset", "ascending")]))
    pipeline, seen = facts.pipeline, set[int]()

    def needing(sink: Sink) -> pa.Array:
        if pipeline.expectation.episodes:
            return pa.array(sorted(episode_outputs.by_output(facts)[sink.name].needed), pa.int64())
        return inputs.combine_chunks()

    return [
        gap
        for sink in map(pipeline.sink, pipeline.compared)
        if not sink.instead_of
        for gap in _gaps_of(facts, log, sink, needing(sink), seen)
        if _is_passed(facts, gap)
    ]


def _is_passed(facts: Facts, gap: Gap) -> bool:
    if (shared := share_ledger.of_partition(facts, gap.partition)) is None:
        return bool(gap.commit) if facts.pipeline.source_at(gap.partition)[0].tracked else gap.above < math.inf
    archived = (share_ledger.REJECTED, share_ledger.EXHAUSTED) if facts.pipeline.archived == "lost" else ()
    return gap.first < len(shared.ends) and shared.ends[gap.first] in (
        share_ledger.ACCEPTED,
        share_ledger.SKIPPED,
        *archived,
    )


def _gaps_of(facts: Facts, log: RequestEffects, sink: Sink, inputs: pa.Array, seen: set[int]) -> Iterator[Gap]:
    """Yield the gaps of one sink. `inputs` are all in order; those in `seen` are in gaps of other sinks."""
    outputs = log.outputs.filter(pc.field("topic").isin(facts.pipeline.alternatives(sink.name)))
    written = outputs.select(["batch", "file"]).take(pc.index_in(inputs, outputs["input"].combine_chunks()))
    run: list[Gap] = []  # the gaps since the last input with an output
    current, below, before, file = -1, -1, None, ""
    for row in rows(written.append_column("input", inputs)):
        partition, offset = provenance.place(row["input"])
        if partition != current:
            yield from run
            run, current, below, before, file = [], partition, -1, None, ""
        if row["batch"] is not None:
            below, before, file = offset, log.batch(row["batch"]), row["file"]
            for gap in run:
                gap.above, gap.after, gap.file_above = offset, before, file
                yield gap
            run = []
            continue
        source = facts.pipeline.source_at(partition)[0]
        if row["input"] in seen or (sink.sources and source.name not in sink.sources):
            continue
        seen.add(row["input"])
        previous, commit = log.covering(partition, offset) if source.tracked else (None, None)
        if not run or run[-1].commit is not commit:
            run.append(Gap(sink=sink, partition=partition, first=offset, last=offset, previous=previous, commit=commit))
            run[-1].below, run[-1].before, run[-1].file_below = below, before, file
        run[-1].last, run[-1].inputs = offset, run[-1].inputs + 1
    yield from run


def of_ranges(facts: Facts, log: RequestEffects, sink: Sink, ranges: Sequence[InputRange]) -> Iterator[Gap | Surplus]:
    """Yield the ranges that a replay has found dropped or repeated, the former cut at each commit."""
    placed = ledger(facts)
    for each in (it for it in ranges if it.happened in ("dropped", "unwritten", "repeated")):
        index = facts.input_index(each.topic, each.partition)
        assert index is not None
        every = np.sort(placed.filter(pc.field("partition") == index)["offset"].to_numpy())
        below = max(every[every < each.first].tolist(), default=-1)
        above = min(every[every > each.last].tolist(), default=math.inf)
        inside = np.setdiff1d(every[(each.first <= every) & (every <= each.last)], np.array(each.gaps, int)).tolist()
        if each.happened == "repeated":
            yield Surplus(partition=index, copies=(), offsets=inside, sink=sink, below=below, above=above)
            continue
        for (previous, commit), some in groupby(inside, key=partial(log.covering, index)):
            offsets = list(some)
            gap = Gap(sink=sink, partition=index, first=offsets[0], last=offsets[-1], previous=previous, commit=commit)
            gap.inputs, gap.below, gap.above = len(offsets), below, above
            yield gap


def input_of(facts: Facts, sample: Mapping[str, Any]) -> tuple[int, int] | None:
    """Return the partition index and the offset of a sample's input; None if it names none."""
    place = sample.get("input") or sample
    index = facts.input_index(place.get("topic", facts.input_topic), place["partition"] or 0)
    return None if index is None or place["offset"] is None else (index, place["offset"])


def misplaced(facts: Facts, log: RequestEffects, sample: Mapping[str, Any]) -> Misplaced | None:
    """Return a sample of one of the classes in `BY_SAMPLE` with its requests; None if they were not recorded."""
    place = input_of(facts, sample)
    if place is None:
        return None
    partition, offset = place
    if sample.get("input"):
        batch = log.batch_at(sample["topic"], sample["partition"], sample["offset"])
        commit = log.covering(partition, offset)[1]
        return Misplaced(partition=partition, offset=offset, batch=batch, commit=commit) if batch else None
    offset = sample.get("position", offset)
    mine = (each for each in log.commits.get(partition, ()) if sample.get("worker") in (None, each.process.worker))
    commit = next((each for each in mine if each.offset == offset), None)
    return Misplaced(partition=partition, offset=offset, batch=None, commit=commit) if commit else None
