"""Where a process went on after its predecessor had ended, if a position of the application's own took it there.

    the group has offset 40; worker-0 had fetched up to 70; its successor's first output is of input 65

The outputs come first, since a client may fetch from the group's offset and skip what its own snapshot covers. Where
their writers are not known, the successor's first Fetch tells. One that begins at the end of the log has no position,
so the predecessor must have got as far.

A successor that fetches inputs again and passes over them sends the same requests whether it remembers their offsets or
their ids. Only a store that already has their rows tells the two apart (`store_that_knows`).
"""

import math
from dataclasses import dataclass
from itertools import pairwise

import pyarrow.compute as pc

from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record import provenance
from onceproof.harness.record.requests import Process
from onceproof.verifiers.causes.run import Run
from onceproof.verifiers.causes.symptoms import Gap

_LAST_S = 2.0


@dataclass(frozen=True, kw_only=True)
class Resumption:
    """`successor` went on at `offset`, `at` some time. `committed` is the group's offset then; None without one.

    `gaps` are those below the offset that were the last work of `ended`. `fetched` is the offset of the successor's
    first Fetch, which is lower if it passed over inputs that it had read.
    """

    ended: Process
    successor: Process
    at: float
    offset: int
    fetched: int
    committed: int | None
    gaps: list[Gap]


def past(run: Run, gap: Gap) -> Resumption | None:
    """Return how an own position passed a gap; None if none did, or if the successor began at the group's offset."""
    found = run.once(_of_partition, gap.sink.name, gap.partition)
    return next((each for each in found if gap in each.gaps), None)


def store_that_knows(run: Run, gap: Gap) -> Sink | None:
    """Return another output, not a topic, that has the rows of all inputs of a gap, and none of them too often."""
    first = provenance.packed_place(gap.partition, gap.first)
    last = provenance.packed_place(gap.partition, gap.last)
    in_gap = (pc.field("input") >= first) & (pc.field("input") <= last)
    for sink in map(run.pipeline.sink, run.pipeline.compared):
        if sink.traits.log or sink.traits.observed or sink.name == gap.sink.name:
            continue
        rows = run.log.outputs.filter(in_gap & (pc.field("topic") == sink.name))
        counts = rows["input"].value_counts().field("counts").to_pylist()
        if len(counts) >= gap.inputs and max(counts, default=0) <= sink.most:
            return sink
    return None


def _of_partition(run: Run, sink: str, partition: int) -> list[Resumption]:
    if not run.direct or run.pipeline.claim.transactional:
        return []
    gaps = [each for each in run.gaps if (each.sink.name, each.partition) == (sink, partition)]
    return list(filter(None, (_between(run, gaps, *each) for each in run.handovers(partition))))


def _between(
    run: Run, gaps: list[Gap], ended: Process, successor: Process, at: float, fetched: int
) -> Resumption | None:
    partition = gaps[0].partition
    seam = next((each for each in gaps if _is_seam(each, successor, fetched)), None)
    if seam is not None and seam.above < math.inf and _had_read(run.clients.fetch_offsets[ended, partition], seam):
        offset = int(seam.above)
    elif seam is None and (ended, gaps[0].sink.location) in run.unanswered and partition not in run.log.commits:
        offset = fetched  # the write without an answer was overtaken by one to another partition
    else:
        return None
    end = run.exits[ended].at
    others = [each.offset for each in run.log.commits.get(partition, ()) if each.at < at and each.process != successor]
    committed = others[-1] if others else None
    if committed is not None and committed <= offset:
        skipped = sum(max(0, each.last + 1 - max(each.first, committed)) for each in gaps if each.above == offset)
        filtered = (each.inputs for each in gaps if each.first > offset)  # by a filter, inputs have no output too
        if skipped <= max(filtered, default=0):
            return None
    since = min([end - _LAST_S, *(each.since for each in run.holds(gaps[0].sink, end))])

    def is_last(gap: Gap) -> bool:
        written = gap.after is not None and gap.after.process == ended and gap.after.at >= since
        return gap.above == offset or (gap.above < offset and written)

    last = list(filter(is_last, gaps))
    at = seam.after.at if seam and seam.after else at
    return Resumption(
        ended=ended, successor=successor, at=at, offset=offset, fetched=fetched, committed=committed, gaps=last
    )


def _is_seam(gap: Gap, successor: Process, fetched: int) -> bool:
    if gap.after is None:
        return gap.last < fetched <= gap.above
    return gap.after.process == successor and (gap.before is None or gap.before.process != successor)


def _had_read(offsets: list[int], seam: Gap) -> bool:
    return seam.below < offsets[-1] and seam.above <= reach(offsets)


def reach(offsets: list[int]) -> int:
    """Return the offset up to which a process may have read, by the offsets of its recorded Fetches.

    Only about one Fetch a second is recorded, so it may have got one more step, and the answer to that.
    """
    return offsets[-1] + 2 * max((later - earlier for earlier, later in pairwise(offsets[-4:])), default=0)
