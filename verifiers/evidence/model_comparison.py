"""Compare the outputs on one sink with rows of a model. It needs no folder, so a run that waits can ask too.

compared = ModelComparison.of(pipeline, sink, schemas, rows.schema, outputs)
groups = compared.groups(rows, steps.with_steps(compare, sink, compared.keyed(outputs)))
wrong = compared.different(groups)
"""

from dataclasses import dataclass, replace
from typing import Any

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from onceproof.harness.model.pipelines.pipeline import Pipeline, Sink
from onceproof.verifiers.collect import model_query, selection
from onceproof.verifiers.collect.selection import Schemas
from onceproof.verifiers.evidence import contents, model_rows, steps
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import is_empty


def options(pipeline: Pipeline, sink: Sink, known: Schemas) -> dict[str, Any]:
    """Return the arguments with which `values` matches the outputs of a group."""
    compare = pipeline.expectation.compare
    repeats = (
        pipeline.guarantee != "exactly-once"
        if compare == "each"
        else compare == "final-per-key" and (sink.traits.changelog or pipeline.guarantee == "at-least-once")
    )
    return {"tolerance": pipeline.expectation.tolerance, "repeats": repeats, **selection.decoders(sink, known)}


def unmatched(sink: Sink, groups: DataFrame, differences: Column) -> DataFrame:
    """Return what has no match in its group: `PLACE` (null if it is missing), key, step, expected, actual, fields."""
    each = groups.select(*steps.GROUP, "actual", F.explode(differences).alias("d"))
    at = (f"get(actual, d.index).{name} AS {name}" for name in ("partition", "offset"))
    found = each.selectExpr(*at, *steps.GROUP, "d.expected", "d.actual", "d.fields")
    return found.withColumn("topic", F.lit(sink.name))


@dataclass(frozen=True, kw_only=True, eq=False)
class ModelComparison:
    """`schema` is that of the model's rows (`model_rows`), and `names` are those of its columns that are compared."""

    pipeline: Pipeline
    sink: Sink
    known: Schemas
    schema: StructType
    names: tuple[str, ...]

    @classmethod
    def of(
        cls, pipeline: Pipeline, sink: Sink, known: Schemas, schema: StructType, outputs: DataFrame
    ) -> "ModelComparison":
        """Return the comparison for these outputs. The `number` of a final state is compared if any output has one."""
        names = sink.own_columns(model_rows.compared(pipeline.expectation.compare, schema.names))
        if pipeline.expectation.of_state and "number" in schema.names:
            there = selection.text(sink.column("number"), sink, known).isNotNull()
            names += ["number"] * ("number" in sink.columns or not is_empty(outputs.where(there)))
        if "key" in schema.names and (first := schema["key"].metadata.get(model_query.KEY_COLUMN)):
            sink = replace(sink, columns={**sink.columns, "key": sink.column(first)})
        return cls(pipeline=pipeline, sink=sink, known=known, schema=schema, names=tuple(names))

    @property
    def key(self) -> Column:
        """The key of a row of the model, as canonical text; null unless outputs are compared by key."""
        if self.pipeline.expectation.compare == "each":
            return F.lit(None).cast("string").alias("key")
        return values.key_of_model(F.col("key"), self.schema["key"].dataType).alias("key")

    @property
    def row(self) -> Column:
        """The compared columns of a row of the model."""
        return values.model_row(self.schema, self.names).alias("row")

    def own(self, rows: DataFrame) -> DataFrame:
        """Return the rows of the model that are this sink's."""
        return rows.where(F.col("topic") == self.sink.name)

    def keyed(self, outputs: DataFrame) -> DataFrame:
        """Return outputs with the columns of `contents.outputs` as `steps.keyed` does."""
        compare = self.pipeline.expectation.compare
        key_type = None if compare == "each" else self.schema["key"].dataType
        return steps.with_keys(outputs, compare, self.sink, self.known, self.names, key_type)

    def groups(self, rows: DataFrame, actual: DataFrame) -> DataFrame:
        """Return key, step, and the arrays `expected` and `actual`, for rows of the model and `steps.stepped` outputs.

        In `steps`, the outputs at the places of the rows that one input gives for a key are one group.
        """
        compare = self.pipeline.expectation.compare
        step = F.lit(0) if compare == "final-per-key" else F.col("number")
        expected = self.own(rows).select(self.key, step.cast("bigint").alias("step"), self.row)
        if compare == "steps":
            nth = "cast(row_number() OVER (PARTITION BY key ORDER BY step) AS bigint) AS nth"
            places = expected.selectExpr("key", nth, "step")
            actual = steps.join(actual.withColumnRenamed("step", "nth"), places, "left", on=["key", "nth"]).drop("nth")
        expected = expected.groupBy(*steps.GROUP).agg(F.collect_list("row").alias("expected"))
        return steps.join(steps.grouped(actual, "actual"), expected, "inner" if compare == "each" else "full")

    @property
    def differences(self) -> Column:
        """What has no match in the arrays `expected` and `actual`, as `values.differences` says it."""
        return values.differences(
            F.col("expected"),
            F.col("actual"),
            schema=StructType([self.schema[name] for name in self.names]),
            locators={name: contents.locator(self.sink, name) for name in self.names},
            **options(self.pipeline, self.sink, self.known),
        )

    def different(self, groups: DataFrame) -> DataFrame:
        """Return what has no match in these groups, as `unmatched` does."""
        return unmatched(self.sink, groups, self.differences)
