"""What a table or a topic holds at one moment, decoded."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal


@dataclass(frozen=True, kw_only=True)
class Written:
    """The rows of a table, or the records of a topic as `key`, `value` and `headers`, in each partition's order.

    Of a table, `key` has the columns of its primary key or else of its first unique index, `numbered` those that a
    sequence fills, and `references` the table and the column to which each foreign key points. Of a topic, `places` has
    the partition and the offset of each record. `widths` has the most characters that a column takes. `has_had_rows` is
    whether an empty table has had some. `types` has the type of each column, if the table is PostgreSQL's.

    The responses to one kind of request are a table that `answers` writes or reads. `marks` then says to which episode
    each row belongs, if its request did. `is_partial` is whether a read has failed, so that rows may be missing.
    """

    name: str
    items: Sequence[Mapping[str, Any]]
    places: Sequence[tuple[int, int]] = ()
    is_table: bool = False
    key: tuple[str, ...] = ()
    numbered: tuple[str, ...] = ()
    widths: Mapping[str, int] = field(default_factory=dict)
    types: Mapping[str, str] = field(default_factory=dict)
    references: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    has_had_rows: bool = field(default=False, compare=False)
    answers: Literal["", "writes", "reads"] = ""
    marks: Sequence[int] = ()
    is_partial: bool = False

    def renamed(self, names: Mapping[str, str]) -> "Written":
        """Return it with other names for itself and for the tables to which it refers."""
        references = {
            column: (names.get(parent, parent), target) for column, (parent, target) in self.references.items()
        }
        return replace(self, name=names.get(self.name, self.name), references=references)
