"""The inputs that a trial has sent, and what the program has written: records of topics and rows of tables."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from onceproof.harness.codecs.codec import Codec
from onceproof.suite.drafting import samples
from onceproof.suite.drafting.samples import Samples, Varied
from onceproof.suite.drafting.topic_reads import Read


@dataclass(frozen=True, kw_only=True)
class Item:
    """An input, an output or a row. `fields` has the value of each selector, and `data` the bytes of its value.

    Of an input, `number` counts from 0 in its topic, and `sample` says what it was made of.
    """

    fields: Mapping[str, Any]
    data: bytes | None = None
    partition: int = 0
    offset: int = 0
    number: int = 0
    sample: int = 0


@dataclass(frozen=True, kw_only=True)
class Sent:
    """An input topic. A table that it is joined with is `preloaded`, and has just its samples."""

    topic: str
    samples: Samples
    varied: Varied
    items: list[Item]
    preloaded: bool = False

    @property
    def key_count(self) -> int:
        """How many different keys its records have."""
        keys = {repr([it for it in each.fields.items() if it[0].startswith("key")]) for each in self.items}
        return len(keys - {"[]"})


@dataclass(frozen=True, kw_only=True)
class Output:
    """A topic, or a table with the selectors of its `unique` columns and of those that the database numbers.

    `table` is the name of a table in its database, if that is not `name`.
    """

    name: str
    table: str = ""
    items: Sequence[Item]
    is_table: bool = False
    key: Codec = field(default_factory=Codec)
    value: Codec = field(default_factory=Codec)
    unique: Sequence[str] = ()
    numbered: Sequence[str] = ()


def of_topic(topic: str, read: Read) -> Output:
    """Return the output that has these records."""
    items = [
        Item(fields=samples.fields(content), data=record.value, partition=record.partition[1])
        for record, content in zip(read.records, read.contents, strict=True)
    ]
    return Output(name=topic, items=items, key=read.key, value=read.value)


def named_apart(outputs: Sequence[Output], inputs: Sequence[str]) -> list[Output]:
    """Give another name to each table that has the name of a topic."""
    topics = {*inputs, *(each.name for each in outputs if not each.is_table)}
    return [
        replace(each, name=f"{each.name}-table", table=each.name) if each.is_table and each.name in topics else each
        for each in outputs
    ]
