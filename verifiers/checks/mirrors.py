"""Check that a topic with `mirrors`, folded, equals its table, also in the rows from before the application started.

    lost         the table has a row that the topic has not, or has deleted
    phantom      the topic has a row that the table has not
    corrupted    the last record of a key differs from the row in a column

    table   id=7, name=Ann
    topic   c id=1, name=Ann;  d id=1;  tombstone           lost: the record that creates id=7

A column whose encoding is not certain is a blind spot, and so is a value that a record leaves out. A difference is a
reason (`unknown`) if a correct program may have left it, or if the program may still have been at work.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.episodes import evidence, finality, words
from onceproof.harness.episodes.mirrors import comparison, mirror
from onceproof.harness.episodes.mirrors.comparison import Kind, RowDifference
from onceproof.harness.episodes.mirrors.mirror import About, Change
from onceproof.verifiers.evidence import episodes
from onceproof.verifiers.evidence.check import Check, Finding, Judged, Limit, Need, Reason, Tables, counted
from onceproof.verifiers.evidence.episode_findings import nowhere
from onceproof.verifiers.spark.frames import each_row

CLAIM = "each topic that mirrors a table, folded, equals that table"
_ROWS = "key string, cells string"
_CHANGES = "key string, partition int, offset bigint, cells string, may_be_delete boolean"
_SAYS: Mapping[Kind, str] = {
    "lost": "rows of {table} are missing from {topic}, folded",
    "phantom": "rows are in {topic}, folded, and not in {table}",
    "corrupted": "rows of {table} differ from their last record in {topic}",
}


@dataclass(kw_only=True)
class _Compared:
    """How many rows the table has, how many differ in each way, the first of these, and the unseen values."""

    about: About
    rows: int = 0
    counts: Counter[Kind] = field(default_factory=Counter)
    first: dict[Kind, list[RowDifference]] = field(default_factory=lambda: defaultdict(list))
    unseen: Counter[str] = field(default_factory=Counter)


def _judge(tables: Tables) -> Judged:
    compared = [_compare(tables, folder) for folder in sorted(_folder(tables).iterdir())]
    findings: list[Finding] = []
    reasons: list[Reason] = []
    for found in compared:
        doubt = _doubt(tables, found.about) if found.counts else ""
        findings += () if doubt else _findings(tables, found)
        reasons += _reasons(found, doubt)
    return Judged(
        compared={"mirrored rows": sum(found.rows for found in compared)},
        findings=findings,
        reasons=reasons,
        limits=[limit for found in compared for limit in _limits(tables, found)],
        heeds_guarantees=True,
    )


def _compare(tables: Tables, folder: Path) -> _Compared:
    found = _Compared(about=mirror.read_about(folder))
    reader = tables.spark.read.option("mode", "FAILFAST")
    rows = reader.schema(_ROWS).json(str(folder / mirror.ROWS_FILE))
    changes = reader.schema(_CHANGES).json(str(folder / mirror.CHANGES_FILE))
    found.rows = rows.count()
    for key, cells, lasts in each_row(_unequal(rows, changes).orderBy("key")):
        difference = comparison.of_row(key, cells, [Change(*last) for last in lasts or ()], found.about.types)
        if difference is None:
            continue
        if difference.kind == "unseen":
            found.unseen[difference.says] += 1
            continue
        found.counts[difference.kind] += 1
        if found.counts[difference.kind] <= tables.samples_max:
            found.first[difference.kind].append(difference)
    return found


def _unequal(rows: DataFrame, changes: DataFrame) -> DataFrame:
    """Return each key whose row is not exactly its last record in every partition, with that row and those records."""
    last = F.max_by(F.struct(*Change._fields), "offset").alias("last")
    folded = changes.groupBy("key", "partition").agg(last).groupBy("key").agg(F.collect_list("last").alias("lasts"))
    joined = rows.join(folded, "key", "full")
    return joined.where("lasts IS NULL OR exists(lasts, last -> NOT last.cells <=> cells)")


def _doubt(tables: Tables, about: About) -> str:
    """Return why rows that differ may yet have become equal; empty if the program has got past them."""
    if finality.has_halted(tables.events):
        return "the application has not come to rest"
    if not about.is_settled:
        return "the table or the topic still changed when the run ended"
    if episodes.of_run(tables).outcome.may_change:
        return "the application may still hold work"
    return ""


def _findings(tables: Tables, found: _Compared) -> Iterator[Finding]:
    about = found.about
    for kind in (kind for kind in _SAYS if found.counts[kind]):
        samples = [nowhere(tables, about.topic, _example(difference)) for difference in found.first[kind]]
        says = _SAYS[kind].format(table=about.table, topic=about.topic)
        yield Finding(cls=kind, count=found.counts[kind], says=says, samples=samples)


def _example(difference: RowDifference) -> str:
    return f"the row {words.shortened(difference.key)}: {difference.says}"


def _reasons(found: _Compared, doubt: str) -> Iterator[Reason]:
    about = found.about
    if about.obstacle:
        says = f"{about.topic} cannot be compared with {about.table}: {about.obstacle}"
        yield Reason(kind="indeterminate", code="mirror-not-compared", says=says)
    for kind in (kind for kind in found.counts if doubt or kind == "undecided"):
        rows = counted(found.counts[kind], "row|rows")
        says = f"{about.topic} differs from {about.table} in {rows} ({_example(found.first[kind][0])})"
        yield Reason(kind="indeterminate", code="mirror-not-compared", says=f"{says}, but {doubt}" if doubt else says)


def _limits(tables: Tables, found: _Compared) -> Iterator[Limit]:
    about = found.about
    if any(fault.traits.before_start for fault in tables.plan.faults):
        yield Limit(kind="blind-spot", says=f"a record that the first snapshot repeats in {about.topic} is not found")
    for column, why in about.left_out.items():
        yield Limit(kind="blind-spot", says=f"{about.table}.{column} is not compared with {about.topic}: {why}")
    for columns, count in sorted(found.unseen.items()):
        says = (
            f"in {counted(count, 'row|rows')} of {about.table}, the last record in {about.topic} lacks the value of "
            f"{columns}, or has it rounded"
        )
        yield Limit(kind="blind-spot", says=says)


def _folder(tables: Tables) -> Path:
    return tables.folder / evidence.OF_RUN / mirror.FOLDER


_STATED = Need(
    says="no output has `mirrors`",
    met=lambda tables: any(output.mirrors for output in tables.plan.scenario.outputs.values()),
)
_STORED = Need(
    says="the run ended before the tables and their topics were stored",
    met=lambda tables: _folder(tables).is_dir(),
    essential=True,
)
CHECK = Check(name="mirrors", claim=CLAIM, run=_judge, needs=(_STATED, _STORED))
