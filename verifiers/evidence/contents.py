"""Give the keys and values of an application's inputs and outputs, and the outputs that their formats refuse."""

from collections.abc import Sequence
from functools import reduce

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record.tables import CONTENTS, LOAD
from onceproof.verifiers.collect import schemas as stored
from onceproof.verifiers.collect import selection
from onceproof.verifiers.collect.selection import Schemas
from onceproof.verifiers.evidence import odd_outputs
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.spark import values

OUTPUTS = "outputs.parquet"


@cached
def schemas(tables: Tables) -> Schemas:
    """Return the schemas that the records name, by id."""
    return stored.read(tables.folder)


def load(tables: Tables) -> DataFrame:
    """Return what the generator sent, bait included: number, key, value, timestamp_ms, header."""
    return tables.parquet("ledger/load-*.parquet", LOAD.spark)


def outputs(tables: Tables, sink: Sink, table: str = OUTPUTS) -> DataFrame:
    """Return the outputs on a sink, of the run or of a reference run: `PLACE`, key, value, header, number."""
    return tables.parquet(f"tables/{table}", f"{CONTENTS.spark}, number bigint").where(F.col("topic") == sink.name)


def records(frame: DataFrame, sink: Sink, columns: Sequence[str]) -> DataFrame:
    """Add `record` to outputs: the struct that `values` takes, with partition, offset and these columns of a model."""
    sql = {name: at.text for name in columns if (at := sink.column(name)).kind == "sql"}
    parts = [F.col(name) for name in ("partition", "offset", "key", "value", "header")]
    if not sql:
        return frame.withColumn("record", F.struct(*parts))
    own = frame.select(
        F.struct("*").alias("output"), *(F.expr(f"(\n{text}\n)").alias(name) for name, text in sql.items())
    )
    computed = own.select("output.*", values.computed_row(own.schema, sql).alias("computed"))
    return computed.withColumn("record", F.struct(*parts, "computed")).drop("computed")


def locator(sink: Sink, column: str) -> values.Locator:
    """Return where `values` finds a column of a model in a record of `records`."""
    at = sink.column(column)
    assert at.kind != "payload"  # no column is
    return values.Locator(at.kind, at.text if at.kind in ("key", "value") else "")


@cached
def undecodable(tables: Tables) -> DataFrame | None:
    """Return outputs that are not in the format of their sink: `PLACE`, number, problem, bytes; None without any."""
    frames = []
    for sink in (each for each in tables.pipeline.sinks if each.compared and each.encoded):
        decoders = selection.decoders(sink, schemas(tables))
        said = {
            part: F.concat(F.lit(f"{part}: "), values.problem(each, F.col(part))) for part, each in decoders.items()
        }
        of_store = [F.expr("get_json_object(cast(header AS string), '$.problem')")] * sink.traits.located
        mine = odd_outputs.without(tables, outputs(tables, sink))
        found = mine.withColumn("problem", F.coalesce(*of_store, *said.values())).where("problem IS NOT NULL")
        begins = "hex(substring(IF(startswith(problem, 'key'), key, value), 1, 64)) AS bytes"
        frames.append(found.selectExpr(*PLACE, "number", "problem", begins))
    return tables.unless_empty(reduce(DataFrame.unionAll, frames)) if frames else None
