"""Say what is wrong with one row of a table, given the last record of its key in each partition.

    lost         the table has the row, and the topic has not, or has deleted it
    phantom      the topic has a row that the table has not
    corrupted    the two differ in a column
    undecided    a correct program may have left this
    unseen       they agree, but the record does not show every value

`init` and the wait at the end of a run use `of_mirror`. The verdict folds on Spark, and asks only about unequal rows.
"""

import json
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes import words
from onceproof.harness.episodes.mirrors.columns import FRACTIONS
from onceproof.harness.episodes.mirrors.mirror import Change, Mirror

Kind = Literal["lost", "phantom", "corrupted", "undecided", "unseen"]
Cells = Mapping[str, str | None]
_TOASTED_LENGTH_MIN = 200  # PostgreSQL moves the longest values of a row of 2,000 bytes out first
_VALUE_MAX = 40


class RowDifference(NamedTuple):
    """`says` is for a person. Of an `unseen` one it is the names of the columns."""

    kind: Kind
    key: str
    says: str


def of_mirror(mirror: Mirror) -> Iterator[RowDifference]:
    """Yield each row that differs, or that may."""
    lasts = {(change.key, change.partition): change for change in mirror.changes}
    folded = grouped((change.key, change) for change in lasts.values())
    for key in sorted({*folded, *mirror.rows}):
        found = of_row(key, mirror.rows.get(key), folded.get(key, []), mirror.about.types)
        if found is not None and found.kind != "unseen":
            yield found


def of_row(key: str, row: str | None, lasts: Sequence[Change], types: Mapping[str, str]) -> RowDifference | None:
    """Return how a row differs from its last records. `row` is None if the table lacks it."""
    states = {change.cells for change in lasts} or {None}
    if len(states) > 1:
        return RowDifference("undecided", key, "its records are in several partitions, which have no order")
    [record] = states
    if record == row:
        return None
    if record is None:
        return RowDifference("lost", key, "its last record deletes it" if lasts else "it has no record")
    if row is not None:
        return _of_cells(key, json.loads(row), json.loads(record), types)
    if any(change.may_be_delete for change in lasts):
        return RowDifference("undecided", key, "its last record has other fields than a row, and so may mean a delete")
    return RowDifference("phantom", key, "no record deletes it")


def _of_cells(key: str, row: Cells, record: Cells, types: Mapping[str, str]) -> RowDifference | None:
    differing = [column for column in record if record[column] != row.get(column)]
    rounded = [column for column in differing if _may_be_rounded(types[column], row.get(column), record[column])]
    replaced = [column for column in differing if _may_be_placeholder(row.get(column), record[column])]
    if wrong := [column for column in differing if column not in (*rounded, *replaced)]:
        return RowDifference("corrupted", key, _side_by_side(wrong, row, record))
    if replaced:
        says = f"{_side_by_side(replaced, row, record)}, which may stand for a TOASTed value"
        return RowDifference("undecided", key, says)
    absent = [column for column in row if column not in record and row[column] is not None]
    return RowDifference("unseen", key, ", ".join([*absent, *rounded])) if absent or rounded else None


def _may_be_rounded(type_name: str, stored: str | None, sent: str | None) -> bool:
    if type_name not in FRACTIONS or stored is None or sent is None:
        return False
    return math.isclose(float(stored), float(sent), rel_tol=1e-6 if type_name == "float4" else 1e-15)


def _may_be_placeholder(stored: str | None, sent: str | None) -> bool:
    return len(sent or "") < _TOASTED_LENGTH_MIN <= len(stored or "")


def _side_by_side(columns: Collection[str], row: Cells, record: Cells) -> str:
    def shown(text: str | None) -> str:
        return "null" if text is None else words.shortened(text, _VALUE_MAX)

    return words.listed(
        f"{column} is {shown(row.get(column))} in the table and {shown(record[column])} in the topic"
        for column in columns
    )
