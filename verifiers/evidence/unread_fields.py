"""Give the fields of an application's outputs that neither `input` nor a column of its model reads.

    {"id": 7, "price": {"net": 10, "tax": 2}}     input = "json: $.id", columns = { net = "json: $.price.net" }
                                                  value.price.tax is unread

An array is one field. A selector in SQL counts as reading the fields whose names it contains.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from pyspark.sql import Column
from pyspark.sql import functions as F

from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.verifiers.collect import selection
from onceproof.verifiers.evidence import contents, model_groups, odd_outputs
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import rows

FieldPath = tuple[str, ...]  # begins with `key` or `value`
_STEP = re.compile(r"\.([^.\[]+)|\['([^']*)'\]|(\[[^\]]*\])")
_FIELDS_MAX = 10_000  # the names in a map may differ in each output


@dataclass(frozen=True, kw_only=True)
class Reading:
    """What some selectors read: the fields with these `paths`, and those with these `names` in SQL."""

    paths: frozenset[FieldPath]
    names: frozenset[str]

    @classmethod
    def of(cls, selectors: Sequence[Selector | None]) -> "Reading":
        """Return what these selectors read."""
        paths = set()
        names = set()
        for selector in filter(None, selectors):
            if selector.kind == "sql":
                names.update(re.findall(r"\w+", selector.text))
            else:
                paths.add((selector.kind, *("".join(step) for step in _STEP.findall(selector.text))))
        return cls(paths=frozenset(paths), names=frozenset(names))

    def covers(self, field: FieldPath) -> bool:
        """Return whether all of a field is read."""
        return field[-1] in self.names or any(field[: len(path)] == path for path in self.paths)

    def enters(self, field: FieldPath) -> bool:
        """Return whether something inside a field is read."""
        return any(path[: len(field)] == field for path in self.paths)


def of_sink(tables: Tables, sink: Sink) -> list[FieldPath]:
    """Return the unread fields of a sink that is compared with a query."""
    compared = model_groups.comparisons(tables)[sink.name]
    columns = list(compared.names)
    if tables.pipeline.expectation.compare != "each":
        columns.append("key")
    reading = Reading.of([sink.input, *map(compared.sink.column, columns)])
    waivers = tables.plan.scenario.effects.waive

    def is_divided(field: FieldPath) -> bool:
        return reading.enters(field) or any(f".{field[-1]}." in waiver for waiver in waivers)

    parts = ("key", "value") if sink.traits.log else ("value",)
    parents: list[FieldPath] = [(part,) for part in parts if (part,) not in reading.paths]
    unread: list[FieldPath] = []
    while parents:
        fields = [field for field in _members(tables, sink, parents) if not reading.covers(field)]
        parents = [field for field in fields if field not in parents and is_divided(field)]
        unread += [field for field in fields if field not in parents]
    return sorted(unread)


def _members(tables: Tables, sink: Sink, parents: Sequence[FieldPath]) -> list[FieldPath]:
    """Return the members that these fields have in any output, and the field itself where it is no object."""
    decoders = selection.decoders(sink, contents.schemas(tables))

    def names_in(index: int, parent: FieldPath) -> Column:
        part, *steps = parent
        text = values.as_json(decoders[part], F.col(part))
        if steps:
            text = F.get_json_object(text, "$" + "".join(f"['{step}']" for step in steps))
        itself = F.when(text.isNotNull(), F.array(F.lit(None).cast("string")))
        return F.struct(F.lit(index).alias("parent"), F.coalesce(F.json_object_keys(text), itself).alias("names"))

    outputs = odd_outputs.without(tables, contents.outputs(tables, sink))
    listed = outputs.select(F.inline(F.array(*(names_in(index, parent) for index, parent in enumerate(parents)))))
    found = rows(listed.select("parent", F.explode("names").alias("name")).distinct().limit(_FIELDS_MAX))
    return [parents[index] if name is None else (*parents[index], name) for index, name in found]
