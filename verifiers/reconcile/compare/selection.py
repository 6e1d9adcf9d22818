"""Choose the records that are examined closely: the suspects, and the matched ones that an explanation may ask about.

    a log     ####..#...#.......#......##S##.......#.......##          S a suspect, # examined with it

These are the neighbours of each suspect, which date it; both ends of each log and samples in between, which keep its
time; and its *old end*, as far as retention may have removed partners. Each comes with all records of its id. The
other records are only counted.

All records are examined with compaction or `last-per-key`, with reused ids but no content, with a filter but no
position, or if a quarter of them are suspects.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.reconcile.compare import overview
from onceproof.verifiers.reconcile.compare.evidence import STABLE, Evidence, Overview
from onceproof.verifiers.reconcile.snapshot import ABORTED, UNSTABLE, Comparison
from onceproof.verifiers.spark.frames import columns, kept, small

FEW = 10_000  # records, which are all examined in less time than it takes to choose among them
_CELL = 8  # consecutive offsets, which are chosen together
_NEIGHBOURS, _SAMPLES = 2, 16  # cells on each side of a suspect, and in each log
_SHARE = 4  # if one record in so many is chosen, its partners are half of all, and all are examined
_BROADCAST = 200_000  # ids
_MILESTONES = ("first_paired", "last_paired", "done")


@dataclass(frozen=True, kw_only=True)
class Selection:
    """The records that are examined, of which those are `suspect` that `overview` has not counted as matched.

    `counts` has the number of stable records of each log; it is None if all are examined. `few` is as for `kept`.
    """

    records: DataFrame
    few: bool
    counts: Mapping[int, int] | None = None


def of_all(evidence: Evidence, comparison: Comparison) -> Selection:
    """Return all records, as suspects."""
    records = evidence.records(comparison).withColumn("suspect", F.lit(True))
    few = evidence.snapshot.records + evidence.snapshot.carried <= FEW
    return Selection(records=kept(records, few=True) if few else records, few=few)


def applies(evidence: Evidence, comparison: Comparison) -> bool:
    """Return whether it is right and worthwhile to examine only some records.

    Compaction asks about all records with a key.
    """
    logs = [each for inputs in (True, False) for each in evidence.logs(comparison, inputs=inputs)]
    if comparison.shape == "last-per-key" or any(each.cleaned_below for each in logs):
        return False
    if evidence.snapshot.increment and evidence.snapshot.records <= FEW:  # speed: `overview` has not been needed yet
        return False
    if not comparison.least and evidence.inferred(comparison):  # ids without an output may be no suspects, and wait
        return False
    found = overview.of(evidence, comparison)
    ran = any(each["first_paired"] is not None for each in found.matched)
    return ran and found.records > FEW and found.suspect_records * _SHARE <= found.records


def with_suspect(evidence: Evidence, comparison: Comparison, records: DataFrame) -> DataFrame:
    """Add `suspect`."""
    found = overview.of(evidence, comparison)
    known = _hinted(found.suspects, found.suspect_records).withColumnRenamed("suspect", "known")
    records = records.join(known, F.expr(f"{overview.key(comparison)} = known"), "left")
    return records.selectExpr("* EXCEPT (known)", f"known IS NOT NULL OR id IS NULL OR status = {UNSTABLE} AS suspect")


class Selector:
    """The suspects among all records of a comparison, and where they are in their logs. `records` has `suspect`."""

    def __init__(self, evidence: Evidence, comparison: Comparison, records: DataFrame) -> None:
        self._evidence, self._all = evidence, records
        self._overview, self.records = overview.of(evidence, comparison), with_suspect(evidence, comparison, records)
        stable, aborted = f"IF({STABLE}, offset div {_CELL}, NULL)", f"count_if(status = {ABORTED})"
        by_cell = self.records.groupBy("log", F.expr(f"IF(suspect, offset div {_CELL}, NULL)"))
        sums = by_cell.agg(*map(F.expr, (aborted, f"count({stable})", f"min({stable})", f"max({stable})")))
        self._counts, self._cells = Counter[int](), defaultdict[int, set[int]](set)
        self._ends: dict[int, tuple[int, int]] = {}
        self._aborted = 0
        for log, cell, of_aborted, count, first, last in zip(*columns(sums), strict=True):
            self._aborted += of_aborted
            self._cells[log].update(() if cell is None else _around(cell))
            if count:
                self._counts[log] += count
                low, high = self._ends.get(log, (first, last))
                self._ends[log] = min(low, first), max(high, last)

    def select(self, old_ends: Mapping[int, int]) -> Selection | None:
        """Return the records to examine, with all up to an offset of each log in `old_ends`; None if too many are."""
        cells = set(self._chosen(old_ends))
        count = len(cells) * _CELL
        if count * _SHARE > self._overview.records:
            return None
        chosen = F.broadcast(small(self._evidence.spark, cells, "log bigint, cell bigint")).withColumn(
            "chosen", F.lit(True)
        )
        placed = self._all.withColumn("cell", F.expr(f"offset div {_CELL}"))
        # How many aborted inputs have outputs says whether the pipeline reads them.
        wanted = placed.join(chosen, ["log", "cell"], "left").where(f"chosen OR status = {ABORTED}")
        count += self._aborted
        hashes = _hinted(wanted.selectExpr("xxhash64(id) AS hash"), count)
        few = count <= _BROADCAST
        records = self.records.join(hashes, F.expr("xxhash64(id) = hash"), "left_semi")
        return Selection(records=kept(records, few=few), few=few, counts=self._counts)

    def _chosen(self, old_ends: Mapping[int, int]) -> Iterator[tuple[int, int]]:
        for log, cells in self._cells.items():
            yield from ((log, each) for each in cells)
        for log, (first, last) in self._ends.items():
            doubling = (first + (1 << power) for power in range((last - first).bit_length()))
            even = range(first, last, -(-(last - first + 1) // _SAMPLES))
            old = range(first, min(last, old_ends.get(log, -1) // _CELL) + 1)
            yield from ((log, each) for each in (*_around(first), *doubling, *even, *old, *_around(last)))
        yield from _milestones(self._overview)


def _milestones(found: Overview) -> Iterator[tuple[int, int]]:
    """Yield the cells of the first and of the last matched input of each log that has an output."""
    for each in found.matched:
        yield from ((each["log"], each[name] // _CELL) for name in _MILESTONES if each[name] is not None)


def _around(cell: int) -> range:
    return range(max(0, cell - _NEIGHBOURS), cell + _NEIGHBOURS + 1)


def _hinted(frame: DataFrame, count: int) -> DataFrame:
    """Return a side of a join that has up to so many rows. Spark cannot know that, and takes a filter for small."""
    return F.broadcast(frame) if count <= _BROADCAST else frame.hint("merge")
