"""The functions of the verifiers that took a `Declaration` in the place of a pipeline."""

from collections.abc import Sequence
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.compat.model.declarations import pipeline_of
from onceproof.harness.model.pipeline import Level, Pipeline
from onceproof.harness.model.workload import Declaration
from onceproof.harness.record.results import CheckResult
from onceproof.verifiers import levels
from onceproof.verifiers.evidence import sql_guard


def level(workload: Pipeline | Declaration) -> Level:
    """Return the level of proof that a pipeline allows."""
    return pipeline_of(workload).level


def classes(workload: Pipeline | Declaration, checks: Sequence[CheckResult]) -> dict[str, str]:
    """Return how far each class was judged, by class."""
    return levels.by_class(pipeline_of(workload), checks)


def check(spark: SparkSession, declared: Pipeline | Declaration, folder: Path) -> None:
    """Raise BadInput unless all SQL of a workload that a verdict executes is a query on the inputs."""
    sql_guard.require_queries(spark, pipeline_of(declared), folder)
