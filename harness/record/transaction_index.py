"""The `.txnindex` files of a replica, from which its broker tells read_committed consumers what was aborted.

An entry has a producer id, the first offset of its transaction, the offset of the abort marker, and the last stable
offset after that marker. To answer a Fetch, a broker reads entries until one has a last stable offset at or behind the
end of the response (`TransactionIndex.collectAbortedTxns`). So a last stable offset that is too high hides later ones.
"""

import os
import struct
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

from onceproof.harness.base import files

SUFFIXES = (".txnindex", ".index")  # of the files that are read beside a segment
_ENTRY, _POSITION = struct.Struct(">hqqqq"), struct.Struct(">ii")


class Entry(NamedTuple):
    """An aborted transaction. A Fetch whose response ends at or before `found_from` is not told of it."""

    producer_id: int
    first: int
    marker: int
    found_from: int


@dataclass(frozen=True, kw_only=True)
class IndexedRange:
    """The offsets of a replica, from `start` to before `end`, whose transactions are compared with its index.

    Index and segments are known to be of the same moment from `settled_start` to before `settled_end`.
    """

    topic: str
    partition: int
    broker: str
    start: int
    end: int
    settled_start: int
    settled_end: int


@dataclass(frozen=True, kw_only=True, order=True)
class Shadowed:
    """The offsets of an aborted transaction, up to before `end`, behind which an earlier entry has its stable offset.

    That entry is in a file that was `uploaded` to remote storage, or else only in one that a broker had.
    """

    first: int
    end: int
    producer_id: int
    marker: int
    uploaded: bool


def shadowed(uploaded: Iterable[Path], local: Iterable[Path]) -> list[Shadowed]:
    """Return what a Fetch may not be told of, if its search passes through any of these files. Raises OSError."""
    remote = {each for path in uploaded for each in _unpacked(path, _ENTRY)}
    every = remote | {each for path in local for each in _unpacked(path, _ENTRY)}
    found, highest, highest_remote = set(), 0, 0
    for _, same in groupby(sorted(every, key=itemgetter(3)), key=itemgetter(3)):
        copies = list(same)
        for _, producer, first, marker, _ in (each for each in copies if each[2] < highest):
            end, is_uploaded = min(marker, highest), first < highest_remote
            found.add(Shadowed(first=first, end=end, producer_id=producer, marker=marker, uploaded=is_uploaded))
        highest = max(highest, *(each[4] for each in copies))
        highest_remote = max([highest_remote, *(each[4] for each in copies if each in remote)])
    return sorted(found)


def indexed_from(folder: Path) -> int | None:
    """Return the offset from which all segments of a replica have their indexes; None if the last one has none.

    A broker that loads a segment without an offset index rebuilds all of its indexes. The empty segment at the end,
    which retention rolls in an idle partition, has none yet and needs none.
    """
    start = None
    for base in reversed(_bases(folder)):
        if (folder / f"{base:020}.index").exists():
            start = base
        elif start is not None or any(_unpacked(folder / f"{base:020}.log", _POSITION)):
            break
    return start


def entries(folder: Path) -> Iterator[Entry]:
    """Yield the entries of a replica in the order in which its broker reads them. Raises OSError and BadInput.

    Like a broker, it ignores an incomplete entry at the end of a file, and reads none behind one of a later version.
    """
    bases, highest = _bases(folder), 0
    for base in bases:
        for version, producer, first, marker, stable in _unpacked(folder / f"{base:020}.txnindex", _ENTRY):
            if version > 0:
                break
            found_from = max(first, _response_end(folder, bases, highest)) if highest > first else first
            yield Entry(producer, first, marker, found_from)
            highest = max(highest, stable)


def _response_end(folder: Path, bases: Sequence[int], stable: int) -> int:
    """Return where the longest response ends for which an entry with this last stable offset ends the search.

    A broker rounds the end of a response up to an entry of the offset index, or to the next segment.
    """
    if not (segments := bisect_right(bases, stable)):
        return 0
    base = bases[segments - 1]
    position = 0
    for relative, at in _unpacked(folder / f"{base:020}.index", _POSITION):
        if base + relative > stable or at < position or not (relative or at):  # an active index is padded with zeros
            break
        position = at
    with suppress(FileNotFoundError), (folder / f"{base:020}.log").open("rb") as segment:
        return int.from_bytes(os.pread(segment.fileno(), 8, position), signed=True) if position else base
    return base


def _unpacked(path: Path, layout: struct.Struct) -> Iterator[tuple[int, ...]]:
    with suppress(FileNotFoundError):
        files.regular(path)
        with path.open("rb") as file:
            while data := file.read(layout.size << 10):
                yield from layout.iter_unpack(data[: len(data) - len(data) % layout.size])


def _bases(folder: Path) -> list[int]:
    return sorted(int(each.stem) for each in folder.glob("*.log") if each.stem.isdigit())
