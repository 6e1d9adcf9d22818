"""Refuse the Spark SQL of a workload unless it is a query on the inputs.

A run folder may come from anyone, and Spark SQL can do more than query: `ADD JAR` and `CREATE FUNCTION` load code,
`TRANSFORM … USING` starts a program, `reflect` calls any Java method, and a path can stand in the place of a table. So
the parsed SQL may only consist of relational operators, over `inputs` and the query's own tables, and the functions
that call Java methods are taken out of the session.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from py4j.protocol import Py4JError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.pipelines.pipeline import Pipeline

_CALL_JAVA = ("reflect", "java_method", "try_reflect")
_OPERATORS = frozenset(
    {
        "Aggregate",
        "Deduplicate",
        "Distinct",
        "Except",
        "Filter",
        "Generate",
        "GlobalLimit",
        "Intersect",
        "Join",
        "LateralJoin",
        "LocalLimit",
        "LocalRelation",
        "Offset",
        "OneRowRelation",
        "Pivot",
        "Project",
        "Sort",
        "SubqueryAlias",
        "UnresolvedHaving",
        "UnresolvedHint",
        "UnresolvedInlineTable",
        "UnresolvedRelation",
        "UnresolvedSubqueryColumnAliases",
        "UnresolvedTVFAliases",
        "UnresolvedTableValuedFunction",
        "UnresolvedWith",
        "Union",
        "Unpivot",
        "WithWindowDefinition",
    }
)


def require_queries(spark: SparkSession, pipeline: Pipeline, folder: Path) -> None:
    """Raise BadInput, with the file and the key, unless all SQL that a verdict executes is a query on the inputs."""
    state: Any = spark._jsparkSession.sessionState()
    functions = state.functionRegistry().listFunction()  # newer versions of Spark qualify them: system.builtin.reflect
    for index, name in enumerate(functions.mkString("\n").split("\n")):
        if name.rpartition(".")[2] in _CALL_JAVA:
            state.functionRegistry().dropFunction(functions.apply(index))
    for key, sql in _queries(pipeline).items():
        if problem := problem_of(spark, sql):
            raise BadInput(f"{pipeline_file.path(folder)}: {key}: not a query on the inputs: {problem}")


def problem_of(spark: SparkSession, sql: str) -> str:
    """Return why SQL is not a mere query; empty if it is one. Call `require_queries` before you execute it."""
    try:
        return _problem(spark._jsparkSession.sessionState().sqlParser().parsePlan(sql))
    except (PySparkException, Py4JError) as error:
        return " ".join(str(error).split())[:300]


def _queries(pipeline: Pipeline) -> Mapping[str, str]:
    """Return the SQL that a verdict executes, by key; an expression is put into a query."""
    expectation = pipeline.expectation
    selectors = {f"{each.name}.id": each.id for each in pipeline.sources}
    selectors |= {f"{sink.name}.columns.{name}": each for sink in pipeline.sinks for name, each in sink.columns.items()}
    expressions = {key: each.text for key, each in selectors.items() if each is not None and each.kind == "sql"}
    if expectation.aggregate is not None:
        expressions |= {"aggregate.amount": expectation.aggregate.amount, "aggregate.over": expectation.aggregate.over}
    queries = {"expected": expectation.outputs, "model": expectation.model}
    queries |= {key: f"SELECT (\n{sql}\n) FROM inputs" for key, sql in expressions.items()}
    return {key: sql for key, sql in queries.items() if sql}


def _problem(plan: Any) -> str:
    """Return what in a parsed query is not allowed, in words; empty if everything is."""
    operator: str = plan.getClass().getSimpleName()
    if operator not in _OPERATORS:
        return f"{operator} is not allowed"
    if operator == "UnresolvedRelation" and plan.multipartIdentifier().size() > 1:
        return f"the table {plan.tableName()} is not allowed"
    return next(filter(None, map(_problem, _parts(plan))), "")


def _parts(plan: Any) -> Iterator[Any]:
    """Yield the children of an operator, its common table expressions, and the subqueries in its expressions."""
    tables = plan.innerChildren() if plan.getClass().getSimpleName() == "UnresolvedWith" else None
    for each in filter(None, (plan.children(), plan.subqueries(), tables)):
        yield from (each.apply(index) for index in range(each.size()))
