"""The sets of fields that can be renamed together, and the first guess among them.

Fields that share a value form a *class*, as `from_account` and `to_account` do. Small numbers are equal by chance (user
1, quantity 1), so a class has *parts*: the fields that are equal in every sample.
"""

import re
from collections.abc import Callable, Collection, Sequence

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import is_named_id
from onceproof.harness.episodes.fields import Step, list_fields
from onceproof.harness.episodes.masking import is_time
from onceproof.harness.episodes.renaming import Field, Renaming, can_rename
from onceproof.harness.record.written import Written

Fields = frozenset[Field]
_FRACTION = re.compile(r"-?\d+(\.\d+)+")
_CODE = re.compile(r"\S*[\d@]\S*")
_SMALL = re.compile(r"-?\d{1,3}")


class Candidates:
    """`can_send` says whether formats and columns take a renaming. `known` are values that the program has."""

    def __init__(self, steps: Sequence[Step], can_send: Callable[[Fields], bool], known: Collection[str]) -> None:
        fields = ((step.source, path, value) for step in steps for path, value in list_fields(step.record))
        columns = grouped(((source, path), str(value)) for source, path, value in fields if can_rename(value))
        self._columns = {
            field: values
            for field, values in columns.items()
            if not any(is_time(value) or (_FRACTION.fullmatch(value) and not is_key(field)) for value in values)
            and _name_of(field) != "partition"  # a proxy would wait for a partition that does not exist
            and can_send(frozenset([field]))
        }
        self._known = known
        self.has_requests = any(step.call and not step.call.is_sql for step in steps)
        self.parts = [
            frozenset(part) for part in grouped((tuple(v), field) for field, v in self._columns.items()).values()
        ]
        self.classes = self._joined(self.values)

    def values(self, fields: Fields) -> set[str]:
        """Return what the samples have in some fields."""
        return {value for field in fields for value in self._columns[field]}

    def is_unique(self, fields: Fields) -> bool:
        """Return whether one of the fields differs in all samples."""
        return any(len(set(self._columns[field])) == len(self._columns[field]) for field in fields)

    def is_name(self, fields: Fields) -> bool:
        """Return whether the fields have a text that differs in all samples, as a login in a unique column does."""
        return self.is_unique(fields) and not any(value.lstrip("-").isdecimal() for value in self.values(fields))

    def may_be_amount(self, fields: Fields) -> bool:
        """Return whether the fields have only numbers, and none of them is the key."""
        return not any(map(is_key, fields)) and all(value.lstrip("-").isdecimal() for value in self.values(fields))

    def has_amount(self, fields: Fields) -> bool:
        """Return whether any part of the fields is a number for which nothing says that it is an id."""
        return any(self.may_be_amount(part) and not self.is_surely_id(part) for part in self.parts if part <= fields)

    def is_surely_id(self, fields: Fields) -> bool:
        """Return whether more than their digits speaks for it: one of them is the key, or is named as an id."""
        return any(is_key(field) or is_named_id(field[1]) for field in fields)

    def likely(self) -> list[Fields]:
        """Return the classes that look like ids, without those whose values the program knows already."""
        classes = self._joined(lambda part: {value for value in self.values(part) if not _SMALL.fullmatch(value)})
        unknown = (fields for fields in classes if not self._is_known(fields))
        return [fields for fields in unknown if any(map(self._looks_like_id, fields))]

    def _is_known(self, fields: Fields) -> bool:
        values = self.values(fields)
        return 2 * sum(value in self._known for value in values) > len(values)

    def _looks_like_id(self, field: Field) -> bool:
        values = self._columns[field]
        if is_key(field):
            return True
        has_digits = all(_CODE.fullmatch(value) for value in values)
        if len(set(values)) == 1 < len(values):  # a tenant, a version or the name of a type
            return has_digits and is_named_id(field[1]) and not _SMALL.fullmatch(values[0])
        if is_named_id(field[1]) or _name_of(field) == "key":
            return True
        return has_digits and not all(value.lstrip("-").isdecimal() for value in values)

    def _joined(self, values: Callable[[Fields], set[str]]) -> list[Fields]:
        classes: list[tuple[Fields, set[str]]] = []
        for part in self.parts:
            own = values(part)
            related = [known for known in classes if known[1] & own]
            joined = part.union(*(fields for fields, _ in related)), own.union(*(texts for _, texts in related))
            classes = [*(known for known in classes if known not in related), joined]
        return [fields for fields, _ in classes]


def _name_of(field: Field) -> str:
    return field[1].rpartition(".")[2]


def is_own_id(fields: Fields) -> bool:
    """Return whether one of the fields names the sample itself, and not something to which it refers."""
    return any(is_key(field) or field[1] in ("value.id", "value._id") for field in fields)


def is_key(field: Field) -> bool:
    """Return whether a field is the key of the records or a part of it, or the header with an idempotency key."""
    part, _, name = field[1].partition(".")
    return part == "key" or (part == "headers" and name.endswith("idempotency-key"))


def stored_values(tables: Sequence[Written]) -> set[str]:
    """Return the texts and the unique numbers in some rows, such as the products that a migration has put there."""
    found: set[str] = set()
    for table in tables:
        for column, values in grouped(cell for row in table.items for cell in row.items()).items():
            is_unique = column in table.key or 1 < len(values) == len(set(map(str, values)))
            found.update(str(value) for value in values if is_unique or isinstance(value, str))
    return found


def fits_columns(renaming: Renaming, tables: Sequence[Written]) -> bool:
    """Return whether each new value is short enough for the columns that have the sample's value."""
    lengths = {
        str(old): len(str(new))
        for step in renaming.steps
        for (_, old), (_, new) in zip(list_fields(step.record), list_fields(renaming.copy(step, 0, {})), strict=False)
        if old != new
    }
    cells = ((row[column], width) for table in tables for row in table.items for column, width in table.widths.items())
    return all(lengths.get(str(value).rstrip(), 0) <= width for value, width in cells)
