"""Keep the records of a topic while a run reads them: a few in memory, and many on disk, without their secrets.

    spool = Spool(folder, hide)
    spool.add(partition, offsets, records)
    spool.written("orders")                    the records so far, which later ones do not change

Each partition has a file with a line of JSON for each record, and one with the offsets. Both only grow.
"""

import shutil
import tempfile
import weakref
from array import array
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any, TypeVar

from onceproof.harness.record.item_texts import ItemTexts, each_text
from onceproof.harness.record.written import Written

IN_MEMORY_MAX = 20_000
_OFFSETS_AT_ONCE = 8_192
Record = Mapping[str, Any]
_Element = TypeVar("_Element")


class _Files:
    """A temporary folder, which stays for as long as a spool or one of its looks is in use."""

    def __init__(self, parent: Path) -> None:
        parent.mkdir(parents=True, exist_ok=True)
        self._folder = Path(tempfile.mkdtemp(prefix="spool-", dir=parent))
        weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)

    def append(self, partition: int, offsets: Sequence[int], texts: Iterator[str]) -> None:
        with (self._folder / f"{partition}.jsonl").open("a", encoding="utf-8", newline="\n") as file:
            file.writelines(f"{text}\n" for text in texts)
        with (self._folder / f"{partition}.offsets").open("ab") as binary:
            array("q", offsets).tofile(binary)

    def texts(self, partition: int, count: int) -> Iterator[str]:
        with (self._folder / f"{partition}.jsonl").open(encoding="utf-8", newline="\n") as file:
            yield from map(str.rstrip, islice(file, count))

    def places(self, partition: int, count: int) -> Iterator[tuple[int, int]]:
        with (self._folder / f"{partition}.offsets").open("rb") as file:
            for first in range(0, count, _OFFSETS_AT_ONCE):
                offsets = array("q")
                offsets.fromfile(file, min(_OFFSETS_AT_ONCE, count - first))
                yield from zip(repeat(partition), offsets)


@dataclass(frozen=True)
class _OnDisk(Sequence[_Element]):
    """The first elements of each partition, of which `counts` has the numbers. Only iterating over them is fast."""

    read: Callable[[int, int], Iterator[_Element]]
    counts: tuple[tuple[int, int], ...]

    def __len__(self) -> int:
        return sum(count for _, count in self.counts)

    def __iter__(self) -> Iterator[_Element]:
        return chain.from_iterable(self.read(partition, count) for partition, count in self.counts)

    def __getitem__(self, index: Any) -> Any:
        return list(self)[index]


class Spool:
    """The records of one topic. Without a `folder` for its files, all of them stay in memory as they are."""

    def __init__(self, folder: Path | None = None, hide: Callable[[Record], Record] = dict) -> None:
        self._folder = folder
        self._hide = hide
        self._counts: dict[int, int] = {}
        self._offsets: dict[int, list[int]] = {}
        self._records: dict[int, list[Record]] = {}
        self._files: _Files | None = None

    def add(self, partition: int, offsets: Sequence[int], records: Sequence[Record]) -> None:
        """Add the next records of a partition."""
        self._counts[partition] = self._counts.get(partition, 0) + len(records)
        self._offsets.setdefault(partition, []).extend(offsets)
        self._records.setdefault(partition, []).extend(records)
        if self._folder is not None and sum(self._counts.values()) > IN_MEMORY_MAX:
            self._files = self._files or _Files(self._folder)
            for number in list(self._records):
                texts = each_text(map(self._hide, self._records.pop(number)))
                self._files.append(number, self._offsets.pop(number), texts)

    def written(self, name: str) -> Written:
        """Return the records so far as the output `name`."""
        counts = tuple(sorted(self._counts.items()))
        if self._files is not None:
            texts = _OnDisk(self._files.texts, counts)
            return Written(name=name, items=ItemTexts(texts), places=_OnDisk(self._files.places, counts))
        return Written(
            name=name,
            items=[record for partition, _ in counts for record in self._records[partition]],
            places=[(partition, offset) for partition, _ in counts for offset in self._offsets[partition]],
        )
