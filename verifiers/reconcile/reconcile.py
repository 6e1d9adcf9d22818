"""Compare the inputs of a window with the outputs, while the pipeline runs.

    lost         an input that was processed has fewer outputs than it must
    duplicate    an input has more outputs than it may
    corrupted    an output is none of the model's rows for its input
    wrong-aggregate   the last output of a key is not the model's

An input was processed if it is below the group's committed offset, or, without a group, if a later input of its
partition has its outputs. The first look reads the window. Only if something is missing or surplus are the older
records read, and only if an output is missing does it wait for what may be in flight. Then all is counted again.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, reduce
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.model.pipeline import Sink
from onceproof.harness.model.reconciliation import Reconciliation
from onceproof.harness.record.results import Limit, Reason
from onceproof.verifiers.evidence.check import ALLOWED
from onceproof.verifiers.reconcile import counts, expiry, models, outcome
from onceproof.verifiers.reconcile.counts import Counts
from onceproof.verifiers.reconcile.outcome import Reconciled
from onceproof.verifiers.reconcile.reading import Options, Reading
from onceproof.verifiers.reconcile.records import log_of, offset_of
from onceproof.verifiers.reconcile.topics import Topics
from onceproof.verifiers.spark.frames import rows

_REUSED = 100  # if one in so many ids has several inputs, an id does not identify an input


@dataclass(kw_only=True)
class _Found:
    """The frames of what is wrong, by class, and the first and the last offset that is judged of each log of inputs."""

    frames: dict[str, list[DataFrame]] = field(default_factory=lambda: defaultdict(list))
    starts: dict[int, int] = field(default_factory=dict)
    ends: dict[int, int] = field(default_factory=dict)


def reconcile(
    spark: SparkSession, wanted: Reconciliation, inputs: Topics, outputs: Topics, folder: Path, options: Options
) -> Reconciled:
    """Compare, and write the tables into `folder`. Raises BadInput for a wrong model, and errors of Spark and Kafka."""
    try:
        reading = Reading(spark, wanted, inputs, outputs, folder / "tables", options)
        return _Comparison(spark, wanted, reading, options).run(folder)
    finally:
        spark.catalog.clearCache()


class _Comparison:
    def __init__(self, spark: SparkSession, wanted: Reconciliation, reading: Reading, options: Options) -> None:
        self._spark, self._wanted, self._reading, self._options = spark, wanted, reading, options
        self._inputs, self._outputs = reading.inputs, reading.outputs
        self._found, self._done = _Found(), Reconciled()

    def run(self, folder: Path) -> Reconciled:
        reading, found = self._reading, self._found
        if self._wanted.by_key:
            reading.settle()
        reading.window()
        found.starts, found.ends = dict(reading.starts), dict(reading.ends)
        if self._wanted.by_key:
            self._compare_keys()
        else:
            self._look()
        outcome.describe(self._done, self._inputs, self._outputs, found.starts, found.ends, by_key=self._wanted.by_key)
        outcome.add_findings(self._done, found.frames, self._inputs, self._outputs, folder)
        allowed = [each for each in self._done.findings if each.cls in ALLOWED[self._wanted.guarantee]]
        self._done.findings = [each for each in self._done.findings if each not in allowed]
        self._done.limits += [Limit(says=f"{self._wanted.guarantee} allows {each.line}") for each in allowed]
        return self._done

    @cached_property
    def _floors(self) -> dict[int, int]:
        return self._outputs.logs(self._outputs.topics.whole_from(self._spark))

    # By id

    def _look(self) -> None:
        groups = self._wanted.alternatives
        counted = [self._count(sinks) for sinks in groups]
        processed = list(map(self._processed, groups, counted))
        missing = any(map(self._missing, counted, processed))
        if missing or (self._options.since_ms and any(each.total("surplus") for each in counted)):
            self._reading.older()
            if missing:
                self._reading.settle()
                self._reading.later()
            counted = [self._count(sinks, kept=True) for sinks in groups]
        for sinks, each, ends in zip(groups, counted, processed, strict=True):
            self._compare_ids(sinks, each, ends)

    def _count(self, sinks: Sequence[Sink], *, kept: bool = False) -> Counts:
        inputs = self._inputs.frame(*(each for each in self._wanted.sources if each.name in sinks[0].sources))
        inputs = inputs.withColumn("log", F.expr(log_of("place")))
        for name, offsets in zip(("start", "end"), (self._reading.starts, self._reading.ends), strict=True):
            inputs = inputs.join(self._inputs.bounds(offsets, name), "log")
        inputs = inputs.withColumn("inside", F.expr(f"{offset_of('place')} >= start AND {offset_of('place')} < end"))
        if self._wanted.expectation.model:
            mine = models.rows(self._wanted, self._inputs).where(F.col("topic").isin([each.name for each in sinks]))
            given = mine.groupBy(F.col("number").alias("place")).agg(F.count("*").alias("given"))
            inputs = inputs.join(given, "place", "left").selectExpr(
                "*", *(f"coalesce(given, 0) AS {n}" for n in ("least", "most"))
            )
        else:
            least, most = min(each.least for each in sinks), max(each.most for each in sinks)
            inputs = inputs.withColumns({"least": F.lit(least), "most": F.lit(most)})
        return counts.count(inputs, self._outputs.frame(*sinks), kept=kept)

    def _processed(self, sinks: Sequence[Sink], counted: Counts) -> dict[int, int]:
        """Return the offset of each log of these sinks' inputs below which the inputs of the window are processed."""
        found: dict[int, int] = {}
        for source in (each for each in self._wanted.sources if each.name in sinks[0].sources):
            by_outputs = {log: last + 1 for log, last in counted.each("last_done").items()}
            committed = self._reading.committed
            ends = committed if committed is not None and source.tracked else by_outputs
            logs = (self._inputs.log(source, p) for t, p in self._inputs.topics.partitions if t == source.location)
            found |= {log: min(ends.get(log, 0), self._reading.ends[log]) for log in logs}
        return found

    @staticmethod
    def _missing(counted: Counts, processed: Mapping[int, int]) -> bool:
        return any(offset < processed[log] for log, offset in counted.each("first_missing").items())

    def _compare_ids(self, sinks: Sequence[Sink], counted: Counts, processed: dict[int, int]) -> None:
        name, done = sinks[0].location, self._done
        self._found.ends |= {log: min(end, self._found.ends[log]) for log, end in processed.items()}
        if not counted.total("matched"):
            self._unknown(f"no record of {name} has the id of an input; check the ids, the formats and the window")
            return
        if unmatched := counted.total("unmatched"):
            done.limits.append(
                Limit(classes=["phantom"], says=f"{unmatched:,} records of {name} are of inputs that were not read")
            )
        if sinks[0].least < sinks[0].most and not self._wanted.expectation.model:
            done.limits.append(
                Limit(classes=["lost"], says=f"an input has {sinks[0].least} to {sinks[0].most} outputs in {name}")
            )
        if repeated := counted.total("repeated"):
            says = f"{repeated:,} ids have several inputs, so that an output of one may hide the loss of another"
            if (self._options.since_ms or self._options.until_ms) and repeated * _REUSED > counted.total("ids"):
                self._unknown(f"{says}; allowed with a window: an id that only one input has")
            else:
                done.limits.append(Limit(classes=["lost"], says=says))
        if counted.total("surplus") and not self._ids_are_reused(sinks[0], counted):
            twice = counted.ids.where("inside AND outputs > most").selectExpr(
                "id", "input", "outputs - most AS surplus"
            )
            self._found.frames["duplicate"].append(counted.outputs.join(twice, "id").localCheckpoint())
        if self._wanted.expectation.model:
            single = counted.inputs.where("inside").join(counted.ids.where("inputs = 1").select("id"), "id")
            model = models.rows(self._wanted, self._inputs)
            wrong = (models.corrupted(self._wanted, model, single, self._outputs, each) for each in sinks)
            self._found.frames["corrupted"].append(reduce(DataFrame.unionAll, wrong).localCheckpoint())
        if self._missing(counted, processed):
            self._find_lost(sinks, counted, processed)

    def _ids_are_reused(self, sink: Sink, counted: Counts) -> bool:
        """Return whether surplus outputs may be those of inputs with the same id that are gone."""
        reused = counted.total("repeated") * _REUSED > counted.total("ids")
        whole = self._inputs.topics.whole_from(self._spark)
        starts = self._inputs.topics.starts()
        if not any(offset > (0 if reused else starts[place]) for place, offset in whole.items()):  # or compacted
            return False
        says = "earlier inputs with the same ids may be gone, by compaction or by retention"
        self._unknown(f"{counted.total('surplus'):,} ids have more outputs in {sink.location} than inputs, but {says}")
        return True

    def _find_lost(self, sinks: Sequence[Sink], counted: Counts, processed: dict[int, int]) -> None:
        name, bounds = sinks[0].location, self._inputs.bounds
        due = counted.inputs.where("inside").join(counted.ids.where("outputs < least").select("id"), "id")
        due = due.withColumn("log", F.expr(log_of("place"))).join(bounds(processed, "processed"), "log")
        names = {each.location for each in sinks}
        floors = {log: floor for log, floor in self._floors.items() if self._outputs.partition(log)[0] in names}
        safe = expiry.safe_from(counted, self._inputs, self._outputs, floors)
        # Without --since, nothing says that the pipeline ran before the first input that has an output.
        began_ms = -expiry.NEVER if self._options.since_ms else min(counted.each("first_done_ms").values())
        early = f"timestamp_ms <= {began_ms}L AND {offset_of('place')} < coalesce(first_done, {expiry.NEVER}L)"
        gone, below = f"safe = {expiry.NEVER}L", f"{offset_of('place')} < safe"
        due = (
            due.where(f"{offset_of('place')} < processed")
            .join(bounds(safe, "safe"), "log")
            .join(bounds(counted.each("first_done"), "first_done"), "log", "left")
            .selectExpr(
                "*",
                f"CASE WHEN {gone} THEN 'unbounded' WHEN {below} THEN 'expired' WHEN {early} THEN 'early' END AS why",
            )
        )
        missing = counts.short(due, counted.outputs).localCheckpoint()
        excused = (
            missing.where("why IS NOT NULL").groupBy("why", "log").agg(F.count("*"), F.max(F.expr(offset_of("place"))))
        )
        numbers: dict[str, int] = defaultdict(int)
        for why, log, count, last in rows(excused):
            numbers[why] += count
            self._found.starts[log] = max(self._found.starts[log], last + 1)
        if count := numbers["expired"]:
            says = "retention or compaction may have removed their outputs"
            self._done.limits.append(Limit(says=f"{count:,} inputs are before the window, since {says} from {name}"))
        if count := numbers["unbounded"]:
            says = "one of its partitions has expired so far that nothing tells whether they were there"
            self._unknown(f"{count:,} inputs have no output in {name}, but {says}")
        if count := numbers["early"]:
            says = "the pipeline may have started behind them; --since says from when on it ran"
            self._unknown(f"the first {count:,} inputs have no output in {name}: {says}")
        lost = missing.where("why IS NULL")
        if not (kept := self._reading.kept):
            self._found.frames["lost"].append(
                lost.select("id", "place", "timestamp_ms", F.lit(name).alias("missing_from"))
            )
        elif count := lost.count():
            self._unknown(f"{count:,} inputs have no output in {name}, which may still come: {kept}; see --wait")

    # By key

    def _compare_keys(self) -> None:
        committed, kept = self._reading.committed or {}, self._reading.kept
        self._found.ends |= {log: min(end, committed.get(log, 0)) for log, end in self._found.ends.items()}
        if any(self._inputs.topics.whole_from(self._spark).values()):
            self._unknown("inputs are gone from their topics, so the model cannot be computed")
        elif kept:
            self._unknown(f"outputs may still come: {kept}; see --wait")
        else:
            whole = not any(self._outputs.topics.starts().values())
            for sink in self._wanted.sinks:
                keys, wrong = models.wrong_keys(self._wanted, self._inputs, self._outputs, sink, committed, whole=whole)
                self._done.compared["keys"] = self._done.compared.get("keys", 0) + keys
                self._found.frames["wrong-aggregate"].append(wrong)
            if not self._done.compared["keys"]:
                self._unknown("every key has inputs in flight")

    def _unknown(self, says: str) -> None:
        self._done.reasons.append(Reason(kind="indeterminate", says=says))
