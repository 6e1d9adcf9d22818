"""Say which inputs have their outputs so far, while the run still has its cluster."""

from functools import reduce
from pathlib import Path

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.model.pipelines.pipeline import Pipeline, Sink
from onceproof.harness.record.examination import OffsetRange
from onceproof.run.kept_rows import DueInput
from onceproof.run.sentinel import Sentinel
from onceproof.run.source import source_of
from onceproof.verifiers.collect import model_query, records, schemas, selection
from onceproof.verifiers.evidence.tables import IS_ODD
from onceproof.verifiers.spark import session as sessions
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import each_row, is_empty


def required_sinks(pipeline: Pipeline) -> list[Sink]:
    """Return the sinks on which inputs need outputs. The first of several alternatives stands for all."""
    firsts = [sink for sink in pipeline.sinks if sink.compared and sink.input and not sink.instead_of]
    return [sink for sink in firsts if sink.least or pipeline.expectation.counted]


class Deliveries:
    """The inputs of the run in `folder`, whose load has ended."""

    def __init__(self, context: FaultContext, folder: Path, master: str) -> None:
        self._context = context
        self._pipeline = context.names.pipeline
        self._ledger = folder / "ledger"
        self._spark = sessions.session(master)
        self._source = source_of(context, folder)
        self._due = Sentinel(context, self._ledger, master).due.where(f"offset IS NOT NULL AND NOT {IS_ODD}")

    def of_incomplete_sinks(self) -> dict[str, list[DueInput]]:
        """Read all outputs, and return the inputs of each sink that lacks some."""
        outputs = self._read_outputs()
        found = {}
        for sink in required_sinks(self._pipeline):
            alternatives = [outputs[name].select("number") for name in self._pipeline.alternatives(sink.name)]
            written = reduce(DataFrame.unionAll, alternatives).groupBy("number").count()
            counts = self._needed(sink).join(written, "number", "left")
            inputs = counts.selectExpr("number", "coalesce(count, 0) >= needed AS is_delivered")
            if is_empty(inputs.where("NOT is_delivered")):
                continue
            due = self._with_contents(inputs)
            if any(one.is_delivered for one in due) or is_empty(written.where("number IS NULL")):
                found[sink.name] = due  # otherwise the outputs are there, and `input` does not find their ids
        return found

    def _read_outputs(self) -> dict[str, DataFrame]:
        pipeline = self._pipeline
        ends = self._context.cluster.admin.offsets(pipeline.partitions(*pipeline.judged), "latest", "read_committed")
        ranges = [OffsetRange(topic=topic, partition=number, start=0, end=end) for (topic, number), end in ends.items()]
        return records.outputs(self._spark, pipeline, self._source, ranges, "read_committed", self._ledger)

    def _needed(self, sink: Sink) -> DataFrame:
        """Return the `number` of each input of a sink, and how many outputs are `needed` for it."""
        if "topic" in self._due.columns:
            modelled = self._due.where(F.col("topic").isin(*self._pipeline.alternatives(sink.name)))
            return modelled.groupBy("number").agg(F.count("*").alias("needed"))
        own = [
            selection.of_source(self._due, source) for source in self._pipeline.sources if source.name in sink.sources
        ]
        return reduce(DataFrame.unionAll, own).select("number", F.lit(max(1, sink.least)).alias("needed"))

    def _with_contents(self, inputs: DataFrame) -> list[DueInput]:
        sent = model_query.sent(self._spark, self._ledger)
        loads = [(source, selection.of_source(sent, source)) for source in self._pipeline.sources]
        known = schemas.of_records(self._source.schema_registry, loads)
        frames = []
        for source, load in loads:
            own_number = F.col("number") if source.load == "json" else F.col("number") % STRIDE
            identity = selection.text(source.id, source, known) if source.id else own_number.cast("string")
            decoders = selection.decoders(source, known)
            parts = [values.as_json(decoder, F.col(part)).alias(part) for part, decoder in decoders.items()]
            content = F.struct(*parts, (F.col("partition") - source.first_index).alias("partition"))
            frames.append(load.select("number", identity.alias("id"), content.alias("content")))
        described = reduce(DataFrame.unionAll, frames).where("id IS NOT NULL").join(inputs, "number")
        return [DueInput(**row.asDict(recursive=True)) for row in each_row(described)]
