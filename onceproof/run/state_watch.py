"""Wait until the state of an application is what its model gives for the inputs so far, or has stopped changing.

The size of a table does not show an update, and the last input may be a delete. So the rows themselves are compared, as
the verdict will compare them. A state that differs is given the more time, the less it looks wrong for good.
"""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark.sql import functions as F

from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.settled import lags
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.examination import OffsetRange
from onceproof.harness.record.tables import RESTED
from onceproof.run import rest
from onceproof.run.source import source_of
from onceproof.verifiers.collect import model_query, records, schemas, selection
from onceproof.verifiers.evidence import progress_range, steps
from onceproof.verifiers.evidence.final_state import FinalState
from onceproof.verifiers.evidence.model_comparison import ModelComparison
from onceproof.verifiers.evidence.replay import Replay
from onceproof.verifiers.spark import session as sessions
from onceproof.verifiers.spark.frames import columns

_FIELDS = [name for name in RESTED.columns if name != "topic"]
_REPLAY_S = 10.0  # that it takes at least to replay the model, if many keys differ


def can_watch(pipeline: Pipeline) -> bool:
    """Return whether a query gives the state of a pipeline, and its outputs can be read while it runs."""
    return pipeline.expectation.of_state and not pipeline.read_after_stop


class StateWatch:
    """Compares the outputs with the inputs that are in the ledger of the run `folder`; no further one may be sent.

    `rows` has the outputs of the last look, as the table `rested` has them, and `absent` how many keys had none.
    """

    def __init__(self, context: FaultContext, folder: Path, master: str) -> None:
        self._context, self._ledger, self._master = context, folder / "ledger", master
        self._source = source_of(context, folder)
        self.rows: list[dict[str, Any]] = []
        self.absent = self._differing = 0
        self._digest, self._since = 0, time.monotonic()
        self._states: list[FinalState] = []
        self._wrong: bool | None = None

    def reached(self) -> bool:
        """Look again, and return whether the state is the model's."""
        states, rows, differing, absent = list(self._read()), list[dict[str, Any]](), 0, 0
        for state in states:
            differs = F.size(state.compared.differences) > 0
            each = state.groups.select(differs.alias("differs"), F.explode_outer("actual").alias("record"))
            for wrong, *values in zip(
                *columns(each.select("differs", *(f"record.{it}" for it in _FIELDS))), strict=True
            ):
                row = dict(zip(_FIELDS, values, strict=True), topic=state.compared.sink.name)
                rows += [row] * (row["offset"] is not None)
                differing, absent = differing + wrong, absent + (row["offset"] is None)
        if (digest := sum(hash((each["key"], each["value"])) for each in rows)) != self._digest:
            self._digest, self._since, self._wrong = digest, time.monotonic(), None
        self._states, self.rows, self._differing, self.absent = states, rows, differing, absent
        return not differing

    def remaining(self) -> str:
        """Look again, and return what is still awaited, in words; empty if nothing is."""
        context, pipeline = self._context, self._context.names.pipeline
        if self.reached():
            return ""
        says = f"{self._differing:,} keys differ from the model, among {len(self.rows):,} rows"
        if pipeline.claim.records_progress and (lag := sum(lags(context).values())):
            self._since = time.monotonic()
            return f"{says}, with a lag of {lag:,}"
        shortest_s, longest_s = rest.state_patience_s(context)
        quiet_s = time.monotonic() - self._since
        in_windows = (pipeline.expectation.windowed or pipeline.emits_later) and self.absent == self._differing
        if quiet_s >= longest_s or (quiet_s >= shortest_s and in_windows):
            return ""
        is_worth_asking = quiet_s >= shortest_s and longest_s - quiet_s > _REPLAY_S
        return "" if is_worth_asking and self._is_wrong() else says

    def _is_wrong(self) -> bool:
        if self._wrong is None:
            self._wrong = any(progress_range.wrong(each, {}) for each in self._states)
        return self._wrong

    def _read(self) -> Iterator[FinalState]:
        """Nothing is kept in Spark's memory, which the verdict of another run may clear at any time."""
        pipeline, spark, source = self._context.names.pipeline, sessions.session(self._master), self._source
        ends = self._context.cluster.admin.offsets(pipeline.partitions(*pipeline.judged), "latest", "read_committed")
        ranges = [OffsetRange(topic=topic, partition=at, start=0, end=end) for (topic, at), end in ends.items()]
        frames = records.outputs(spark, pipeline, source, ranges, "read_committed", self._ledger)
        inputs = model_query.sent(spark, self._ledger)
        encoded = [(each, selection.of_source(inputs, each)) for each in pipeline.sources]
        known = schemas.of_records(
            source.schema_registry, [*encoded, *((pipeline.sink(k), v) for k, v in frames.items())]
        )
        rows, replay = model_query.for_inputs(pipeline, inputs, known), Replay(pipeline, inputs, known)
        for name, frame in frames.items():
            outputs = frame.withColumn("topic", F.lit(name))
            compared = ModelComparison.of(pipeline, pipeline.sink(name), known, rows.schema, outputs)
            actual = steps.with_steps("final-per-key", compared.sink, compared.keyed(outputs))
            yield FinalState(compared=compared, replay=replay, groups=compared.groups(rows, actual))
