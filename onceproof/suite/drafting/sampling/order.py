"""Put records into the order in which they were written."""

import heapq
from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from typing import Protocol, TypeVar

from onceproof.suite.drafting.sampling.export import Exported


class _Timed(Protocol):
    @property
    def partition(self) -> Hashable: ...

    @property
    def timestamp_ms(self) -> int | None: ...


_Record = TypeVar("_Record", bound=_Timed)


def by_timestamp(records: Sequence[_Record]) -> list[_Record]:
    """Merge the partitions by timestamp. Each keeps its own order, also where a producer's clock went back."""
    positions = _positions_by_partition(records)
    merged = heapq.merge(*positions, key=lambda position: (records[position].timestamp_ms or 0, position))
    return [records[position] for position in merged]


def by_offset(records: Sequence[Exported]) -> list[Exported]:
    """Sort each partition by offset, and merge them by timestamp. Without offsets, the file's order stays."""
    ordered = list(records)
    if any(record.offset is None for record in records):
        return ordered
    if _lists_newest_first(records):
        ordered.reverse()
    for positions in _positions_by_partition(ordered):
        partition = sorted((ordered[position] for position in positions), key=lambda record: record.offset or 0)
        for position, record in zip(positions, partition, strict=True):
            ordered[position] = record
    return by_timestamp(ordered)


def _lists_newest_first(records: Sequence[Exported]) -> bool:
    ends = ((records[positions[0]], records[positions[-1]]) for positions in _positions_by_partition(records))
    return sum((last.offset or 0) - (first.offset or 0) for first, last in ends) < 0


def _positions_by_partition(records: Sequence[_Timed]) -> Iterable[list[int]]:
    positions = defaultdict(list)
    for position, record in enumerate(records):
        positions[record.partition].append(position)
    return positions.values()
