"""Analyse the Spark SQL of a workload before it runs: names, types and syntax, without any data.

SELECT 'output' AS topic, partition, numbr, digest, input FROM inputs
→ workload 'orders': expected: A column with name `numbr` cannot be resolved. Did you mean …? [`number`, …]
"""

import re
from collections.abc import Callable
from functools import partial
from typing import TypeVar

import pyspark
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.verifiers.collect import model_query, selection
from onceproof.verifiers.evidence import bug_path, contents, model_rows
from onceproof.verifiers.spark import value_paths, values

_BY_FORMAT = "a value_format with a schema, and `json: $.PATH` for its fields"
T = TypeVar("T")
_PLACE = re.compile(r"[.;]? \(?line [0-9]+,? pos [0-9]+\)?;?$")  # in the SQL around the workload's
_INPUTS = "partition int, offset bigint, number bigint, digest bigint, grouping bigint, least int, input struct<{}>"
_INPUT = "partition: int, offset: bigint, least: int"
_OUTPUT = "topic string, partition int, number bigint, key binary, value binary"
_CONTENT = "key binary, value binary, header binary"
_LOAD = "number bigint, partition int, offset bigint, key binary, value binary, timestamp_ms bigint"
_WHOLE = ("tinyint", "smallint", "int", "bigint")
_EXPECTED = {
    "topic": ("string",),
    "partition": _WHOLE,
    "number": _WHOLE,
    "digest": _WHOLE,
    "input": (f"struct<{_INPUT}>".replace(": ", ":").replace(", ", ","),),
}


def analyse(spark: SparkSession, scenario: Scenario) -> None:
    """Raise BadInput with the part of a scenario's workload that Spark does not accept, and the reason."""
    apart = spark.newSession()  # with views of its own
    for number, step in enumerate(scenario.bug.reached if scenario.bug else ()):
        _analysed(f"bug.reached[{number}].", "sql", partial(bug_path.query, apart, step.sql, {}))
    if scenario.outputs:
        values.register(apart)
        _analyse_application(apart, scenario.pipeline, bool(scenario.inputs))
    else:
        _analyse_workload(apart, f"workload {scenario.workload.name!r}: ", scenario.pipeline)


def _analyse_workload(apart: SparkSession, named: str, pipeline: Pipeline) -> None:
    workload = pipeline.expectation
    empty = apart.createDataFrame([], _INPUTS.format(_INPUT))
    empty.createOrReplaceTempView("inputs")
    outputs = apart.createDataFrame([], _OUTPUT)
    expected = _analysed(named, "expected", lambda: apart.sql(f"SELECT * FROM (\n{workload.outputs}\n)"))
    types = dict(expected.dtypes)
    if sorted(expected.columns) != sorted(_EXPECTED):
        allowed = ", ".join(_EXPECTED)
        raise BadInput(
            f"{named}expected: the query returns the columns {', '.join(expected.columns)}; allowed: {allowed}"
        )
    for column, allowed_types in _EXPECTED.items():
        _require(named, f"expected: {column}", types[column], allowed_types)
    parts: dict[str, tuple[str, tuple[str, ...]]] = {"identity": (workload.identity, _WHOLE)}
    if workload.aggregate is not None:
        parts["aggregate.total"] = (workload.aggregate.total, _WHOLE)
        parts["aggregate.amount"] = (workload.aggregate.amount, _WHOLE)
        parts["aggregate.over"] = (workload.aggregate.over, ())
    for name, (sql, allowed_types) in parts.items():
        found = _analysed(named, name, lambda sql=sql: outputs.selectExpr("partition", f"{sql} AS it"))  # type: ignore[misc]
        _require(named, name, dict(found.dtypes)["it"], allowed_types)


def _analyse_application(apart: SparkSession, pipeline: Pipeline, named_inputs: bool) -> None:
    """Raise BadInput when Spark does not accept the SQL of the tables `[inputs]`, `[outputs]` and `[model]`."""
    outputs, load = apart.createDataFrame([], _CONTENT), apart.createDataFrame([], _LOAD)
    for source in pipeline.sources:
        if source.id is not None and source.id.kind != "header":
            key = f"inputs.{source.name}." if named_inputs else "load."
            _analysed(key, "id", partial(load.select, selection.text(source.id, source, {})))
    for sink in pipeline.sinks:
        for name, each in {"input": sink.input, **{f"columns.{name}": at for name, at in sink.columns.items()}}.items():
            if each is not None and each.kind == "sql":
                _analysed(f"outputs.{sink.name}.", name, partial(outputs.selectExpr, f"(\n{each.text}\n)"))
    compare = pipeline.expectation.compare
    for path in pipeline.expectation.ignore:
        _analysed("model.", "ignore", partial(value_paths.parse, path, ["key", "value"]))
    if not pipeline.expectation.model:
        return
    found = _analysed("model.", "sql", partial(model_query.query, pipeline, load, {}))
    if (deleted := pipeline.expectation.deleted) and dict(found.dtypes).get(deleted) != "boolean":
        raise BadInput(
            f"model.deleted: {deleted} is not a boolean column of the query's result; allowed: a boolean column "
            f"among {', '.join(found.columns)}"
        )
    found = model_query.without_deleted(pipeline.expectation, found)
    in_topic = any(each.traits.changelog for each in pipeline.sinks if each.compared)
    needed = ["number"] if compare == "each" else ["number", "key"] if compare == "steps" else ["key"] * in_topic
    needed += ["topic"] if len(pipeline.compared) > 1 else []
    compared = model_rows.compared(compare, found.columns)
    if not compared or set(needed) - set(found.columns) or len(set(found.columns)) < len(found.columns):
        first = ", ".join(needed) or "the key"
        allowed = f"{first}, and at least one column that is compared with the outputs, each name once"
        raise BadInput(f"model.sql: the query returns the columns {', '.join(found.columns)}; allowed: {allowed}")
    for sink in pipeline.sinks:
        for name in compared:
            _analysed(f"outputs.{sink.name}.columns.", name, partial(contents.locator, sink, name))
    _analysed("model.", "sql", lambda: found.select(values.model_row(found.schema, compared)))


def _analysed(named: str, name: str, make: Callable[[], T]) -> T:
    try:
        return make()
    except (PySparkException, BadInput) as error:
        told = _PLACE.sub("", str(error).strip().splitlines()[0])
        if "_NOT_LOADED_SQL_FUNCTIONS_UNUSABLE" in told:
            told = f"this module of Spark {pyspark.__version__} could not be downloaded; allowed: {_BY_FORMAT}"
        raise BadInput(f"{named}{name}: {told[:300]}") from None


def _require(named: str, name: str, kind: str, allowed: tuple[str, ...]) -> None:
    if allowed and kind not in allowed:
        raise BadInput(f"{named}{name}: type {kind}; allowed: {', '.join(allowed)}")
