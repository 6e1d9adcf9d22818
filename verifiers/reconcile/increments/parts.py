"""Write, read, search and merge the parts of a state. `kind` is the first word of a part's name."""

import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.collect.parquet import write
from onceproof.verifiers.reconcile.increments import packs, state_file
from onceproof.verifiers.reconcile.increments.state_file import PARTS, Part
from onceproof.verifiers.reconcile.read.records import STAGED

LEVELS = 2
_MERGED = 16  # so many parts of a level become one of the next


class Parts:
    """The parts in a state's folder. New ones are those of the increment with this `number`, in this `era`."""

    def __init__(self, folder: Path, number: int, era: int) -> None:
        self._folder, self.number, self.era = folder, number, era

    def path(self, part: Part) -> Path:
        """Return the folder of a part."""
        return state_file.path(self._folder, part)

    def staged(self, name: str) -> Path:
        """Return an empty place for a table that this increment needs for a while."""
        found = self._folder / state_file.WORK / STAGED / name
        shutil.rmtree(found, ignore_errors=True)
        found.parent.mkdir(parents=True, exist_ok=True)
        return found

    def check(self, part: Part) -> None:
        """Raise BadInput unless a part is whole."""
        try:
            files = self.path(part).glob("*.parquet")
            found = packs.size(self.path(part)) if part.bytes else sum(pq.read_metadata(it).num_rows for it in files)
        except (OSError, pa.ArrowException):
            found = -1
        if found != (part.bytes or part.records):
            says = f"{PARTS}/{part.name:.80} is damaged, so the ledger (what earlier passes stored here) cannot be used"
            raise BadInput(f"--state {self._folder}: {says}; allowed: a complete ledger, or another folder")

    def read(self, spark: SparkSession, parts: Iterable[Part | None], columns: str) -> DataFrame:
        """Return all rows of some parts."""
        return _read(spark, [self.path(each) for each in parts if each], columns)

    def write(self, kind: str, frame: DataFrame) -> Part | None:
        """Write a plain table; None if it is empty."""
        part = self._new(kind)
        records = write(frame, self.path(part))
        return replace(part, records=records) if records else None

    def pack(
        self, kind: str, frame: DataFrame, arranged: Callable[[pa.Table], pa.Table] = lambda it: it, **about: int
    ) -> list[Part]:
        """Write a frame with `hash` and `tag` as a pack, and return that part; none if it is empty."""
        part, staged = self._new(kind, **about), self.staged(kind)
        write(frame, staged)
        records = packs.write(map(arranged, packs.in_pieces(staged)), self.path(part))
        shutil.rmtree(staged)
        return [replace(part, records=records, bytes=packs.size(self.path(part)))] if records else []

    def merged(self, kind: str, parts: Sequence[Part]) -> list[Part]:
        """Return packs of which many small ones have become one, so that a lookup has few to search."""
        found = list(parts)
        for level in range(LEVELS):
            for era, of_era in groupby([it for it in found if it.level == level], key=lambda it: it.era):
                same = list(of_era)
                if len(same) >= _MERGED and (records := sum(each.records for each in same)) <= packs.ROWS_MAX:
                    closed_ms = max(each.closed_ms for each in same)
                    part = self._new(f"{kind}{level + 1}-{era}", closed_ms=closed_ms, level=level + 1, era=era)
                    packs.merge(list(map(self.path, same)), self.path(part))
                    found = [each for each in found if each not in same]
                    found.append(replace(part, records=records, bytes=packs.size(self.path(part))))
        return found

    def find(self, parts: Sequence[Part], ids: Path, untagged: pa.Array | None) -> Iterator[tuple[Part, pa.Table]]:
        """Yield the rows of packs that have some ids, as `packs.find` does."""
        return ((parts[number], rows) for number, rows in packs.find(list(map(self.path, parts)), ids, untagged))

    def frame(self, spark: SparkSession, name: str, tables: Iterable[pa.Table], columns: str) -> DataFrame | None:
        """Hand rows to Spark, through a file; None if there are none."""
        path, writer = self.staged(name) / "rows.parquet", None
        path.parent.mkdir()
        try:
            for table in filter(len, tables):
                writer = writer or pq.ParquetWriter(path, table.schema)
                writer.write_table(table.cast(writer.schema))
        finally:
            if writer:
                writer.close()
        return _read(spark, [path], columns) if writer else None

    def _new(self, kind: str, **about: int) -> Part:
        part = Part(name=f"{kind}-{self.number}", records=0, **{"era": self.era, **about})
        for each in self.path(part).parent.glob(f"{part.name}.*"):
            shutil.rmtree(each)
        shutil.rmtree(self.path(part), ignore_errors=True)
        return part


def _read(spark: SparkSession, paths: Sequence[Path], columns: str) -> DataFrame:
    if paths:
        return spark.read.schema(columns).parquet(*map(str, paths))
    typed = map(str.split, columns.split(", "))
    return spark.range(0).selectExpr(*(f"CAST(NULL AS {kind}) AS {name}" for name, kind in typed))
