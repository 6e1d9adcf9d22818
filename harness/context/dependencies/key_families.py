"""Split the keys of a store such as Redis into tables by their prefixes, so that a cache can be waived by itself.

    shop:order:17    shop.order
    seen_17          seen
    alice:last       keys, if alice is a value of the samples

A key must stay in its table when its ids are renamed. So a prefix ends before digits, and before such values.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import replace
from itertools import takewhile

from onceproof.harness.base.grouping import grouped
from onceproof.harness.record.written import Written

_SEGMENT = re.compile(r"[A-Za-z][A-Za-z_.-]{0,39}")
_FIRST_WORD = re.compile(r"(?![a-fA-F]{8}-)[A-Za-z]{1,40}(?=[_./-])")  # a UUID may begin with letters
_SEGMENTS_MAX = 3
_NOTHING = re.compile("(?!)")


def split(table: Written, sample_values: Collection[str]) -> Iterator[Written]:
    """Yield the families of a table, whose name comes before theirs. The `sample_values` are in lower case."""
    words = [re.escape(value) for value in sample_values if _SEGMENT.fullmatch(value)]
    of_samples = re.compile(rf"(?i)(?<![a-z])(?:{'|'.join(words) or '(?!)'})(?![a-z])")
    for family, rows in grouped((_family(row["key"], of_samples), row) for row in table.items).items():
        yield replace(table, name=table.name + family, items=rows)


def label_of(key: str) -> str:
    """Return the family of a key without knowing the samples. Without a digit, any later segment may be a value."""
    has_id = any(map(str.isdigit, key))
    return _family(key if has_id else key.partition(":")[0], _NOTHING)


def _family(key: str, of_samples: re.Pattern[str]) -> str:
    def is_fixed(segment: str) -> bool:
        return bool(_SEGMENT.fullmatch(segment)) and not of_samples.search(segment)

    if prefix := list(takewhile(is_fixed, key.split(":")[:_SEGMENTS_MAX])):
        return ".".join(prefix)
    first = _FIRST_WORD.match(key)
    return first[0] if first and is_fixed(first[0]) else "keys"
