"""Give what an application's model returns for the inputs of a run, in the types of its columns."""

from collections.abc import Iterable

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipelines.pipeline import Compare, Pipeline
from onceproof.verifiers.collect import model_query
from onceproof.verifiers.evidence import contents
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables


def compared(compare: Compare, columns: Iterable[str]) -> list[str]:
    """Return which columns of a model every output must have. Only the last outputs of keys may have `number` too."""
    own = ("topic", "number") if compare == "each" else ("topic", "number", "key")
    return [name for name in columns if name not in own]


def has_exact_position(pipeline: Pipeline) -> bool:
    """Return whether no output can be ahead of the recorded progress."""
    return pipeline.commits_in_transactions or pipeline.claim.acknowledges


@cached
def inputs(tables: Tables) -> DataFrame:
    """Return the rows of the load that the model is given, with their partition index and offset.

    If outputs are compared by key, these are the ones that may have been processed. Of a final state that is all of
    them, unless the offsets are committed with the outputs (`progress_range`).
    """
    pipeline, placed = tables.pipeline, tables.expected_inputs.select("number", "partition", "offset")
    if pipeline.expectation.compare != "each":
        wanted = F.expr("progress = 'processed'")
        if pipeline.expectation.of_state:
            exact = tables.of_source("partition", lambda each: each.tracked and has_exact_position(pipeline))
            wanted |= F.expr("progress = 'pending'") & ~exact
        placed = tables.with_progress(placed).where(wanted).drop("progress")
    found = contents.load(tables).drop("header").join(placed, "number")
    if not pipeline.expectation.of_state:
        return found
    return tables.gathered(model_query.prepared(pipeline, found, contents.schemas(tables)))  # speed: it is asked again


def of(tables: Tables, some: DataFrame) -> DataFrame:
    """Return the rows of the model for some of `inputs`, as `model_query.for_inputs` does."""
    return model_query.for_inputs(tables.pipeline, some, contents.schemas(tables))


@cached
def rows(tables: Tables) -> DataFrame:
    """Return the rows of the model for all of `inputs`."""
    return tables.gathered(of(tables, inputs(tables)))
