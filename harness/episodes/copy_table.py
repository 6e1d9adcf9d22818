"""The episodes that a run has sent, as files of the table `copies`. They may be millions, so few become objects."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.suspects import IRREGULAR
from onceproof.harness.record import tables
from onceproof.harness.record.tables import COPIES

_OF_ONE_COPY = ("episode", "numbers", "began", "ended")
# The same rule as `_length`, for Spark.
LENGTH_SQL = f"IF(coalesce(ending, '') != '' OR coalesce(retried, false) OR mode = 'paired', {IRREGULAR}, length)"


def _length(copy: Copy) -> int:
    return IRREGULAR if copy.ending or copy.retried or copy.mode == "paired" else copy.length


def lengths(copies: Iterable[Copy]) -> dict[int, int]:
    """Return the length of each episode, as `suspects.compare` needs it."""
    return {copy.episode: _length(copy) for copy in copies}


def copy_of_row(row: Mapping[str, Any]) -> Copy:
    """Return a row of the table. Earlier ones lack the columns about calls."""
    return Copy(**{name: value for name, value in row.items() if value is not None})


class CopyTable:
    """The episodes in some files."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self._paths = list(paths)

    def __iter__(self) -> Iterator[Copy]:
        return (copy_of_row(row) for part in self._parts() for row in part.to_pylist())

    def __len__(self) -> int:
        return sum(footer.num_rows for footer in COPIES.check(self._paths).values())

    def write(self, path: Path, first: Sequence[Copy]) -> None:
        """Write them into one file, after some others."""
        with pq.ParquetWriter(path, COPIES.arrow) as writer:
            writer.write_table(pa.Table.from_pylist(list(map(vars, first)), COPIES.arrow))
            for part in self._parts():
                writer.write_table(part)

    def end(self) -> int:
        """Return the lowest number above those of all episodes."""
        return max((pc.max(part["episode"]).as_py() + 1 for part in self._parts("episode")), default=0)

    def count_around(self, moment: float, *, first: int = 0) -> tuple[int, int]:
        """Return how many episodes from the number `first` on have begun until a moment, and how many since."""
        earlier = later = 0
        for part in self._parts("episode", "began"):
            began = part["began"].to_numpy()[part["episode"].to_numpy() >= first]
            later += int((began > moment).sum())
            earlier += int((began <= moment).sum())
        return earlier, later

    def with_stand_ins(self, suspects: Collection[int], *, first_of_load: int) -> list[Copy]:
        """Return an entry for each episode. Only the suspects and those before the load are sure to have their own.

        Of the others, an outcome needs only how many there are of each kind, and when the last one ended. So that last
        one stands for all of its kind, and an episode takes 8 bytes instead of 450.
        """
        listed = pa.array(suspects, pa.int64())
        counted: list[tuple[Copy, int]] = []
        kinds: dict[tuple[Any, ...], tuple[Copy, int]] = {}
        for part in self._parts():
            is_own = pc.or_(pc.is_in(part["episode"], listed), pc.less(part["episode"], first_of_load))
            counted += [(copy_of_row(row), 1) for row in part.filter(is_own).to_pylist()]
            for kind, last, count in _kinds(part.filter(pc.invert(is_own))):
                earlier, earlier_count = kinds.get(kind, (last, 0))
                kinds[kind] = (last if last.ended >= earlier.ended else earlier, earlier_count + count)
        entries: list[Copy] = []
        for copy, count in sorted([*counted, *kinds.values()], key=lambda entry: entry[0].episode):
            entries += [copy] * count
        return entries

    def _parts(self, *columns: str) -> Iterator[pa.Table]:
        every = (part for path in self._paths for part in tables.parts(path, list(columns) or None))
        return (part for part in every if part.num_rows)


def _kinds(copies: pa.Table) -> Iterator[tuple[tuple[Any, ...], Copy, int]]:
    """Yield each kind of episode, with the one that has ended last, and their number."""
    alike = [name for name in copies.column_names if name not in _OF_ONE_COPY]
    ordered = copies.sort_by("ended")
    indexed = ordered.select(alike).append_column("index", pa.array(range(len(ordered)), pa.int64()))
    groups = indexed.group_by(alike, use_threads=False).aggregate([("index", "max"), ("index", "count")])
    last_ones = ordered.take(groups["index_max"]).to_pylist()
    for row, count in zip(last_ones, groups["index_count"].to_pylist(), strict=True):
        yield tuple(row[name] for name in alike), copy_of_row(row), count
