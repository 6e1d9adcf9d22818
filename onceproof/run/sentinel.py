"""Say whether the last input of each partition has its outputs. Inputs that need none are passed over.

Such inputs are those that a model filters out, those that repeat an id, and those that may wait for a window.
"""

from pathlib import Path

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record.examination import OffsetRange
from onceproof.run.source import source_of
from onceproof.verifiers.collect import model_query, records, schemas, selection
from onceproof.verifiers.evidence import late_outputs
from onceproof.verifiers.spark import session as sessions
from onceproof.verifiers.spark.frames import rows


class Sentinel:
    """Each call reads what has been committed to the outputs' topics since the one before.

    `repeats` is the number of inputs that need no output because an earlier one has their id. `due` has the inputs
    that need outputs.
    """

    def __init__(self, context: FaultContext, ledger: Path, master: str) -> None:
        self._context, self._ledger, self._pipeline = context, ledger, context.names.pipeline
        self._spark, self._source = sessions.session(master), source_of(context, ledger.parent)
        self._read: dict[Partition, int] = {}
        self.repeats = 0
        self.due = self._inputs_with_outputs()
        self._missing: dict[str, set[int]] = {}  # sinks that are alternatives share their set
        for sink in (each for each in self._pipeline.sinks if each.compared):
            self._missing[sink.name] = self._missing.setdefault(
                sink.instead_of or sink.name, self._last(self.due, sink)
            )

    def _inputs_with_outputs(self) -> DataFrame:
        """Return number, partition and offset of the inputs; with `topic`, if a model says where their outputs are."""
        pipeline, expectation = self._pipeline, self._pipeline.expectation
        every = self._spark.read.parquet(str(self._ledger.absolute() / "sent-*.parquet"))
        if not ((expectation.counted and expectation.model) or any(each.id for each in pipeline.sources)):
            return every
        sent = model_query.sent(self._spark, self._ledger)
        encoded = [(each, selection.of_source(sent, each)) for each in pipeline.sources]
        known = schemas.of_records(self._source.schema_registry, encoded)
        if expectation.counted and expectation.model:
            modelled = model_query.for_inputs(pipeline, sent, known)
            needed = modelled.select("topic", "number")
            if pipeline.emits_later:
                waiting = late_outputs.waiting(pipeline, sent, known, modelled)
                needed = needed.join(waiting, ["topic", "number"], "left_anti")
            return every.join(needed, "number")
        later = selection.repeated(pipeline, sent, known)
        self.repeats = 0 if later is None else later.count()
        return every if later is None else every.join(later, "number", "left_anti")

    def _last(self, inputs: DataFrame, sink: Sink) -> set[int]:
        """Return the numbers of the last inputs of the partitions that have outputs on a sink."""
        if "topic" in inputs.columns:
            inputs = inputs.where(F.col("topic").isin(*self._pipeline.alternatives(sink.name)))
        last = rows(inputs.groupBy("partition").agg(F.max_by("number", "offset").alias("number")))
        numbers = (each["number"] for each in last)
        return {each for each in numbers if self._pipeline.sources[each // STRIDE].name in sink.sources}

    def remaining(self) -> str:
        """Return what is still missing, in words; empty if nothing is."""
        if self.reached():
            return ""
        missing = len(set().union(*self._missing.values()))
        return f"{missing} last inputs without an output, in outputs that end at {sum(self._read.values()):,} in all"

    def reached(self) -> bool:
        """Return whether every one of them has been read by now."""
        pipeline = self._pipeline
        ends = self._context.cluster.admin.offsets(pipeline.partitions(*pipeline.judged), "latest", "read_committed")
        unread = [
            OffsetRange(topic=topic, partition=partition, start=self._read.get((topic, partition), 0), end=end)
            for (topic, partition), end in ends.items()
        ]
        if pipeline.expectation.counted and any(each.id for each in pipeline.sources):  # all outputs of an id count
            unread = [OffsetRange(topic=it.topic, partition=it.partition, start=0, end=it.end) for it in unread]
        frames = records.outputs(self._spark, pipeline, self._source, unread, "read_committed", self._ledger)
        for role, frame in frames.items():
            wanted = self._missing[role]
            found = frame.where(F.col("number").isin(list(wanted))).select("number").distinct()  # speed
            wanted -= {row["number"] for row in rows(found)}
        self._read = ends
        return not any(self._missing.values())
