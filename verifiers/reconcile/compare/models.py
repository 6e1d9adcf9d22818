"""Compare the outputs of a reconciliation with its model, as the check `model` does in a run."""

from collections.abc import Callable, Mapping
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import DataFrame
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.model.scenarios.reconciliation import Reconciliation
from onceproof.verifiers.collect import model_query, selection
from onceproof.verifiers.evidence import contents, model_rows
from onceproof.verifiers.reconcile.compare.places import log_of, offset_of
from onceproof.verifiers.reconcile.read.records import Records
from onceproof.verifiers.spark import values, views


def rows(
    wanted: Reconciliation, inputs: Records, only: Callable[[DataFrame], DataFrame] = lambda all_: all_
) -> DataFrame:
    """Return the rows of the model, with `topic`; `number` is the place of an input. Raises BadInput for wrong SQL."""
    named = {}
    for each in wanted.sources:
        frame = only(inputs.frame(each)) if each.tracked else inputs.frame(each)
        frame = inputs.located(frame).withColumnRenamed("place", "number")
        if "age" in frame.columns:  # `needs_last_values_only`
            frame = frame.withColumns({name: F.expr(f"{name} - (bigint(age) << 44)") for name in ("number", "offset")})
        named[each.view] = model_query.view(frame, each, inputs.schemas)
    first = next(iter(named.values()))
    try:
        found = views.query(
            first.sparkSession, wanted.expectation.model.rstrip().rstrip(";"), **{"inputs": first, **named}
        )
    except PySparkException as error:
        raise BadInput(f"model.sql: {str(error).splitlines()[0][:300]}") from None
    if (needed := "key" if wanted.by_key else "number") not in found.columns:
        raise BadInput(
            f"model.sql: a required column is missing: it returns {', '.join(found.columns)}; allowed: a query that "
            f"also returns the column {needed}"
        )
    if (deleted := wanted.expectation.deleted) and dict(found.dtypes).get(deleted) != "boolean":
        raise BadInput(
            f"model.deleted: {deleted} is missing from the query's result, or is not boolean; allowed: a boolean "
            "column of model.sql"
        )
    found = model_query.without_deleted(wanted.expectation, found)
    return found if "topic" in found.columns else found.withColumn("topic", F.lit(wanted.sinks[0].name))


def needs_last_values_only(wanted: Reconciliation, inputs: Records) -> bool:
    """Return whether the model stays the same if each input is preceded by older ones with its key.

    One has its value, and one that of another input.
    """

    def with_older(frame: DataFrame) -> DataFrame:
        other = "lead(value) IGNORE NULLS OVER (PARTITION BY shiftright(place, 16) ORDER BY place)"
        both = frame.selectExpr("*", f"array(value, coalesce({other}, value)) AS older")
        older = both.withColumn("older", F.explode("older"))
        return frame.withColumn("age", F.lit(0)).unionByName(
            older.withColumns({"value": F.col("older"), "timestamp_ms": F.lit(1), "age": F.lit(1)}).drop("older")
        )

    real, aged = rows(wanted, inputs), rows(wanted, inputs, with_older)
    compared = (
        each.select("key", "topic", values.model_row(each.schema, _compared(wanted, each).names))
        for each in (real, aged)
    )
    before, after = compared
    return before.exceptAll(after).unionAll(after.exceptAll(before)).isEmpty()


def corrupted(wanted: Reconciliation, model: DataFrame, inputs: DataFrame, outputs: Records, sink: Sink) -> DataFrame:
    """Return the outputs of these inputs that are none of the model's rows: place, id, model, output, differs_in."""
    mine = model.where(F.col("topic") == sink.name)
    schema = _compared(wanted, model)
    given = mine.select(F.col("number").alias("place"), values.model_row(model.schema, schema.names).alias("row"))
    expected = (
        given.join(inputs.select("place", "id"), "place").groupBy("id").agg(F.collect_list("row").alias("expected"))
    )
    actual = _records(outputs, sink, schema).groupBy("id").agg(F.collect_list("record").alias("actual"))
    return _different(wanted, expected.join(actual, "id"), outputs, sink, schema).where("place IS NOT NULL")


def wrong_keys(
    wanted: Reconciliation, inputs: Records, outputs: Records, sink: Sink, committed: Mapping[int, int], *, whole: bool
) -> tuple[int, DataFrame]:
    """Return the number of keys that no input in flight changes, and those whose last output is not the model's.

    Unless the outputs are `whole`, a key may have none.
    """

    def where(condition: str) -> Callable[[DataFrame], DataFrame]:
        bounds = inputs.bounds(dict(committed), "committed")
        return lambda frame: (
            frame.withColumn("log", F.expr(log_of("place"))).join(bounds, "log", "left").where(condition)
        )

    done = f"{offset_of('place')} < coalesce(committed, 0)"
    below, above, every = (rows(wanted, inputs, where(each)) for each in (done, f"NOT {done}", "true"))
    schema, key_type = _compared(wanted, below), below.schema["key"].dataType

    def keyed(model: DataFrame) -> DataFrame:
        key, row = values.key_of_model(F.col("key"), key_type), values.model_row(model.schema, schema.names)
        return model.where(F.col("topic") == sink.name).select(key.alias("id"), row.alias("row"))

    before, after = keyed(below), keyed(every)
    busy = keyed(above).unionAll(before.exceptAll(after)).unionAll(after.exceptAll(before)).select("id")
    decoders = selection.decoders(sink, outputs.schemas)
    key = values.key_of_output(
        key_type, contents.locator(sink, "key"), decoders["key"], decoders["value"], F.col("record")
    )
    last = f"place = max(place) OVER (PARTITION BY id, partition) OR {not sink.traits.changelog} AS last"
    found = (
        _records(outputs, sink, schema, "key")
        .withColumn("id", key)
        .selectExpr("*", last)
        .where("last AND value IS NOT NULL")
    )
    actual = found.groupBy("id").agg(F.collect_list("record").alias("actual"))
    expected = before.groupBy("id").agg(F.collect_list("row").alias("expected"))
    groups = expected.join(actual, "id", "full" if whole else "right").join(busy, "id", "left_anti").persist()
    return groups.count(), _different(wanted, groups, outputs, sink, schema)


def _compared(wanted: Reconciliation, model: DataFrame) -> StructType:
    return StructType([model.schema[name] for name in model_rows.compared(wanted.expectation.compare, model.columns)])


def _records(outputs: Records, sink: Sink, schema: StructType, *more: str) -> DataFrame:
    return contents.records(outputs.located(outputs.frame(sink)), sink, [*schema.names, *more])


def _different(
    wanted: Reconciliation, groups: DataFrame, outputs: Records, sink: Sink, schema: StructType
) -> DataFrame:
    options: dict[str, Any] = {"tolerance": wanted.expectation.tolerance, **selection.decoders(sink, outputs.schemas)}
    schema = StructType([schema[name] for name in sink.own_columns(schema.names)])
    locators = {name: contents.locator(sink, name) for name in schema.names}
    repeats = sink.traits.changelog or not wanted.by_key
    found = values.differences(
        F.col("expected"), F.col("actual"), schema=schema, locators=locators, repeats=repeats, **options
    )
    at = (f"coalesce(get(actual, d.index).{name}, -1) AS {name}" for name in ("partition", "offset"))
    return (
        groups.select("id", "actual", F.explode(found).alias("d"))
        .selectExpr(
            *at,
            "IF(d.index < 0, NULL, d.index) AS place",
            "id",
            "d.expected AS model",
            "d.actual AS output",
            "d.fields AS differs_in",
        )
        .withColumn("topic", F.lit(sink.location))
    )
