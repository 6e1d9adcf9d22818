"""Look for the evidence that a run has reached the path of its scenario's bug (`[[bug.reached]]`)."""

from collections.abc import Mapping

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios.bug import BugSpec
from onceproof.harness.record.results import CheckResult, Limit
from onceproof.harness.record.tables import REQUESTS, STATES
from onceproof.verifiers.evidence import sql_guard
from onceproof.verifiers.evidence.check import Check, Judged
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows, small

_REQUESTS = "tables/requests.parquet"
_EVENT = "at double, event string, source string, fault string, transaction bigint"


def check_of(bug: BugSpec) -> Check:
    """Return a check whose limits are the steps for which the run has no evidence."""

    def run(tables: Tables) -> Judged:
        frames = {"history": _events(tables.spark.read.text(tables.at("history.jsonl"))), "states": tables.states}
        if (tables.folder / _REQUESTS).exists():
            frames["requests"] = tables.parquet(_REQUESTS, REQUESTS.spark)
        lacking = [step for step in bug.reached if not rows(query(tables.spark, step.sql, frames))]
        return Judged(compared={"steps": len(bug.reached)}, limits=[Limit(says=step.says) for step in lacking])

    return Check(name="bug.reached", claim=f"the run has reached the path of {bug.issue}", run=run)


def unseen(result: CheckResult) -> list[str] | None:
    """Return the steps without evidence, or None if the check came to no result."""
    if result.reasons:
        return None
    return [limit.says for limit in result.limits]


def query(spark: SparkSession, sql: str, frames: Mapping[str, DataFrame]) -> DataFrame:
    """Return a frame with a row if a step's SQL has any. A table that is not in `frames` is empty.

    Raises BadInput if the SQL is more than a query, and PySparkException if Spark cannot resolve it.
    """
    if problem := sql_guard.problem_of(spark, sql):
        raise BadInput(f"not a query: {problem}")
    views = {
        "history": _events(small(spark, [], "value string")),
        "states": spark.createDataFrame(STATES.arrow.empty_table()),
        "requests": spark.createDataFrame(REQUESTS.arrow.empty_table()),
        **frames,
    }
    try:
        for name, frame in views.items():
            frame.createOrReplaceTempView(name)
        return spark.sql(sql).limit(1).selectExpr("1")
    finally:
        for name in views:
            spark.catalog.dropTempView(name)


def _events(lines: DataFrame) -> DataFrame:
    return lines.selectExpr(f"inline(array(from_json(value, '{_EVENT}')))", "value AS json")
