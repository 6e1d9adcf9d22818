"""Use a model in increments, which have only the new inputs. Each input must decide its outputs by itself.

A model of `each` output does so if it only filters, splits and transforms. One by key does if the last input of an id
gives its row, as in CDC. It is then evaluated for each input alone, which gives that input's content or makes it a
delete, and the comparison is that of the shape `last-per-key`.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql import types as T

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.pipelines.pipeline import Sink, Source
from onceproof.harness.model.scenarios.reconciliation import Reconciliation
from onceproof.verifiers.collect import model_query, selection
from onceproof.verifiers.collect.selection import Schemas
from onceproof.verifiers.reconcile.snapshot import DELETE, IGNORED, NO_CONTENT, NO_ROW, PLAIN, TOMBSTONE
from onceproof.verifiers.spark import views
from onceproof.verifiers.spark.frames import frozen, kept

_ALLOWED = (
    "allowed with --state: a model in which each output depends on one input, or each row on the last input with its id"
)
_BY_ROW = {"Project", "Filter", "Generate", "Union", "SubqueryAlias", "View", "WithCTE", "CTERelationDef", "Sort"}
_CONSTANT = {"LocalRelation", "OneRowRelation", "Range"}
_EXACT = (T.StringType, T.IntegralType, T.DecimalType, T.BooleanType)  # types whose equal values have one text
_TRIED = 10_000  # inputs
_EMPTY = ("0L AS place", "0 AS partition", "0L AS offset", "0L AS timestamp_ms", "X'' AS key", "X'' AS value")


def require_by_row(model: DataFrame) -> None:
    """Raise BadInput if the rows for one input can depend on another one."""
    plan: Any = model._jdf.queryExecution().analyzed()
    if step := next(_across_inputs(plan), ""):
        raise BadInput(
            f"model.sql: its {step} combines several inputs, so the query cannot be applied to the new records "
            f"alone; {_ALLOWED}"
        )


def _children(plan: Any) -> list[Any]:
    children = plan.children()
    return [children.apply(n) for n in range(children.size())]


def _reads_inputs(plan: Any) -> bool:
    children = _children(plan)
    return any(map(_reads_inputs, children)) if children else plan.nodeName() not in _CONSTANT


def _across_inputs(plan: Any) -> Iterator[str]:
    name, children, subqueries = plan.nodeName(), _children(plan), plan.subqueries()
    reading = [each for each in children if _reads_inputs(each)]
    if any(_reads_inputs(subqueries.apply(n)) for n in range(subqueries.size())):
        yield "subquery"
    # A table of constants may be joined, unless its rows also come without an input.
    is_lookup = (
        name == "Join" and len(reading) == 1 and plan.joinType().sql() in _joins_from(children.index(reading[0]))
    )
    if reading and name not in _BY_ROW and not is_lookup:
        yield {"Aggregate": "GROUP BY", "Window": "window function"}.get(name, name.lower())
    for each in reading:
        yield from _across_inputs(each)


def _joins_from(side: int) -> tuple[str, ...]:
    return "INNER", "CROSS", *(("LEFT OUTER", "LEFT SEMI", "LEFT ANTI"), ("RIGHT OUTER",))[side]


class LastValues:
    """A model by key, which gives inputs and outputs their `digest` and `kind`. Some columns stay `uncompared`."""

    def __init__(self, spark: SparkSession, wanted: Reconciliation, staged: Path) -> None:
        """Raises BadInput for wrong SQL."""
        assert wanted.last_values is not None
        self._expectation, self._source, self._staged = wanted.last_values, wanted.sources[0], staged
        self._sql = self._expectation.model.rstrip().rstrip(";")
        schema = self._query(self._sql, self._view(spark.range(0).selectExpr(*_EMPTY), {})).schema
        if (deleted := self._expectation.deleted) and (deleted, T.BooleanType()) not in (
            (it.name, it.dataType) for it in schema
        ):
            raise BadInput(
                f"model.deleted: {deleted} is missing from the query's result, or is not boolean; allowed: a boolean "
                "column of model.sql"
            )
        others = [each for each in schema if each.name not in ("key", "topic", "number", deleted)]
        self._columns = [each for each in others if isinstance(each.dataType, _EXACT)]
        self.uncompared = [each.name for each in others if each not in self._columns]
        self._frozen = 0

    def __call__(self, endpoint: Source | Sink, frame: DataFrame, schemas: Schemas) -> DataFrame:
        """Return records that have their ids. Raises BadInput if the model needs more than the last input of an id."""
        if isinstance(endpoint, Sink):
            texts = (
                selection.text(endpoint.column(it.name), endpoint, schemas).try_cast(it.dataType)
                for it in self._columns
            )
            return frame.withColumn("digest", F.when(F.col("id").isNull(), F.col("digest")).otherwise(_digest(*texts)))
        self._frozen += 1
        frame = frozen(frame, self._staged / f"changes-{self._frozen}")
        alone = self._alone(self._view(frame.where("id IS NOT NULL"), schemas))
        without_row = f"IF(kind IN ({TOMBSTONE}, {DELETE}), kind, {IGNORED if self._expectation.deleted else NO_ROW})"
        own = {
            "digest": f"CASE WHEN id IS NULL THEN digest WHEN NOT deletes THEN content ELSE {NO_CONTENT}L END",
            "kind": f"CASE WHEN id IS NULL THEN kind WHEN deletes THEN {DELETE} WHEN NOT deletes THEN {PLAIN} "
            f"ELSE {without_row} END",
        }
        found = frame.join(alone, "place", "left").withColumns({name: F.expr(sql) for name, sql in own.items()})
        found = frozen(found.select(*frame.columns), self._staged / f"decided-{self._frozen}")
        self._require_last(found, schemas)
        return found

    def _view(self, frame: DataFrame, schemas: Schemas) -> DataFrame:
        return model_query.view(frame.withColumn("number", F.col("place")), self._source, schemas)

    def _query(self, sql: str, view: DataFrame) -> DataFrame:
        try:
            return views.query(
                view.sparkSession, sql, **dict.fromkeys(("inputs", self._source.view, "each_input"), view)
            )
        except PySparkException as error:
            raise BadInput(f"model.sql: {str(error).splitlines()[0][:300]}; {_ALLOWED}") from None

    def _decided(self, rows: DataFrame, *more: str) -> DataFrame:
        deletes = F.expr(f"`{self._expectation.deleted}` <=> true" if self._expectation.deleted else "false")
        content = _digest(*(F.col(f"`{each.name}`") for each in self._columns))
        return rows.select(*more, content.alias("content"), deletes.alias("deletes"))

    def _alone(self, view: DataFrame) -> DataFrame:
        """Return the row that the model gives for each input as if it were the only one."""
        one = ", ".join(f"each_input.`{name}` AS `{name}`" for name in view.columns)
        named = ", ".join(f"`{name}` AS (SELECT {one})" for name in dict.fromkeys(("inputs", self._source.view)))
        lateral = f"LATERAL (WITH {named} SELECT * FROM (\n{self._sql}\n)) AS model"
        rows = self._query(f"SELECT each_input.number AS place, model.* FROM each_input, {lateral}", view)
        return self._decided(rows, "place").dropDuplicates(["place"])

    def _require_last(self, found: DataFrame, schemas: Schemas) -> None:
        """Try the model on some inputs, each twice, in their order and in the opposite one. Repeated ids come first."""
        repeats = found.where("id IS NOT NULL").selectExpr("*", "count(*) OVER (PARTITION BY id) > 1 AS repeats")
        sample = kept(repeats.orderBy(F.desc("repeats"), "id", "place").limit(_TRIED), few=True)
        for order in ("place", "place DESC"):
            twice = sample.selectExpr("*", "explode(array(0, 1)) AS copy")
            nth = F.expr(f"bigint(row_number() OVER (PARTITION BY 0 ORDER BY {order}, copy))")
            made_up = twice.withColumns(dict.fromkeys(("place", "offset", "timestamp_ms"), nth))
            last = (
                made_up.where(f"kind != {IGNORED}").groupBy("id").agg(F.expr("max_by(struct(digest, kind), place) it"))
            )
            expected = last.where(f"it.kind = {PLAIN}").select("it.digest")
            rows = self._decided(self._query(self._sql, self._view(made_up, schemas))).where("NOT deletes")
            actual = rows.select("content")
            if not expected.exceptAll(actual).unionAll(actual.exceptAll(expected)).isEmpty():
                raise BadInput(
                    "model.sql: a row depends on more than the last input with its id, so the query cannot be "
                    f"applied to the new records alone; {_ALLOWED}"
                )


def _digest(*columns: Column) -> Column:
    return F.xxhash64(F.to_json(F.array(F.lit(""), *(each.cast("string") for each in columns))))
