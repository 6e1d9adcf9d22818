"""Match the partitions' markers with the coordinators' decisions, in Spark's tasks (`spark/java/onceproof/audit`).

A lane is what one producer id wrote into one partition. Its batches and decisions go to one task, behind a row that
says how far the logs reach.
"""

from collections.abc import Collection, Mapping
from functools import reduce
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import Copies
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.audit.states import NEVER, States
from onceproof.verifiers.spark.frames import small

PARTITION = ["topic", "partition"]
LANE = [*PARTITION, "producer_id"]
_COLUMNS = (*LANE, "kind", "offset", "epoch", "at", "commit", "evidence", "decision", "marker")
_EVIDENCE, _ONGOING, _DECISION, _BATCH = range(4)
_EPOCH_MAX = 1 << 15


def judge(
    copies: Copies, states: States, batches: DataFrame, logs: Mapping[Place, Log], settled: Collection[Place]
) -> DataFrame:
    """Return the rows of `Rules.java` for the partitions `logs`, whose whole parts are in `batches`.

    Nothing is missing at the end of those in `settled`.
    """
    spark = batches.sparkSession
    facts = [(*place, int(log.whole_from > 0), int(place not in settled)) for place, log in logs.items()]
    partitions = small(spark, facts, "topic string, partition int, cut int, ends_early int")
    written = batches.where("transactional OR control IS NOT NULL")
    decisions, ongoing = (
        each.join(F.broadcast(partitions), PARTITION, "left_semi") for each in (states.decisions, states.ongoing)
    )
    lanes = written.select(*LANE).unionAll(decisions.select(*LANE)).distinct()
    times = marker_times(batches)
    evidence = (
        lanes.join(F.broadcast(partitions), PARTITION)
        .join(F.broadcast(times), PARTITION, "left")
        .join(states.producers, "producer_id", "left")
    )
    parts = (
        evidence.selectExpr(*LANE, f"{_EVIDENCE} AS kind", _evidence(copies, states)),
        ongoing.join(lanes, LANE, "left_semi").selectExpr(*LANE, f"{_ONGOING} AS kind"),
        decisions.selectExpr(
            *LANE, f"{_DECISION} AS kind", "offset", "epoch", "at", "commit", "(version, done, done_at) AS decision"
        ),
        written.selectExpr(
            *LANE,
            f"{_BATCH} AS kind",
            "first AS offset",
            "producer_epoch AS epoch",
            "timestamp_ms AS at",
            "control = 'commit' AS commit",
            "IF(control IS NULL, NULL, (coalesce(coordinator_epoch, -1), leader_epoch)) AS marker",
        ),
    )
    every = reduce(lambda one, other: one.unionByName(other, allowMissingColumns=True), parts).select(*_COLUMNS)
    ordered = every.repartition(*LANE).sortWithinPartitions(*LANE, "kind", "offset")
    jvm: Any = spark._jvm
    judged = DataFrame(jvm.onceproof.audit.Lanes.judge(ordered._jdf), spark)
    if copies.own:  # other runs' producers have committed offsets there
        others = judged.where("startswith(topic, '__')").join(states.producers, "producer_id", "left_anti")
        judged = judged.persist().join(others.select(*LANE), LANE, "left_anti")
    return judged.persist()


def marker_times(batches: DataFrame) -> DataFrame:
    """Return the time of the first and of the last marker of each partition that has any."""
    times = "min_by(timestamp_ms, first) AS first_marker_at", "max_by(timestamp_ms, first) AS last_marker_at"
    return batches.where("control IS NOT NULL").groupBy(*PARTITION).agg(*map(F.expr, times))


def _evidence(copies: Copies, states: States) -> str:
    """Return the SQL of `Lane.Evidence`. The states of a producer id that has none may have been in any partition."""
    partial = states.missing or any(log.whole_from > 0 for log in states.logs.values())
    end = min((log.last_ms for log in states.logs.values() if log.batches), default=0)
    fields = (
        "coalesce(log, -1)",
        f"coalesce(partial, {partial})",
        f"coalesce(known_epoch, {_EPOCH_MAX})",
        f"coalesce(known_from, {NEVER}L)",
        "coalesce(last_epoch, -1)",
        str(not copies.stopped),
        f"coalesce(states_end, {end}L)",
        "cut = 1",
        f"coalesce(first_marker_at, {NEVER}L)",
        "ends_early = 1",
        "coalesce(last_marker_at, 0L)",
    )
    return f"struct({', '.join(fields)}) AS evidence"
