"""Give what an application's model returns for the inputs of a run, in the types of its columns."""

from collections.abc import Iterable

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipeline import Compare, Pipeline
from onceproof.verifiers.collect import selection
from onceproof.verifiers.collect.selection import Schemas
from onceproof.verifiers.evidence import contents
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark import views


def compared(compare: Compare, columns: Iterable[str]) -> list[str]:
    """Return which columns of a model are compared with the outputs."""
    own = ("topic", "number") if compare == "each" else ("topic", "number", "key")
    return [name for name in columns if name not in own]


def query(pipeline: Pipeline, inputs: DataFrame, known: Schemas) -> DataFrame:
    """Return the result of the model for rows of the load with their partition index and offset.

    A view has `timestamp` only if the query has that word, so that `*` gives the columns that it has always given.
    """
    sql = pipeline.expectation.model
    timestamps = "timestamp" in sql.lower()
    named = {
        each.view: contents.view(selection.of_source(inputs, each), each, known, timestamps=timestamps)
        for each in pipeline.sources
    }
    return views.query(
        inputs.sparkSession,
        f"SELECT * FROM (\n{sql.rstrip().rstrip(';')}\n)",
        **{"inputs": next(iter(named.values())), **named},
    )


def inputs(tables: Tables) -> DataFrame:
    """Return the rows of the load that the model is given, with their partition index and offset.

    If outputs are compared by key, these are the ones that were processed: others are still to be processed.
    """
    placed = tables.expected_inputs.select("number", "partition", "offset")
    if tables.pipeline.expectation.compare != "each":
        placed = tables.with_progress(placed).where("progress = 'processed'").drop("progress")
    return contents.load(tables).join(placed, "number")


def of(tables: Tables, some: DataFrame) -> DataFrame:
    """Return the rows of the model for some of `inputs`, with `topic`; for a service, those of its own outputs."""
    pipeline = tables.pipeline
    found = query(pipeline, some, contents.schemas(tables))
    found = found if "topic" in found.columns else found.withColumn("topic", F.lit(pipeline.compared[0]))
    return found.where(F.col("topic").isin(*pipeline.compared)) if pipeline.service_name else found


@cached
def rows(tables: Tables) -> DataFrame:
    """Return the rows of the model for all of `inputs`."""
    return tables.gathered(of(tables, inputs(tables)))
