"""Find gaps and repetitions in the sequence numbers of an audit's batches, and batches of older epochs.

The numbers of one producer and epoch are contiguous in each partition. They begin with 0 if the log shows an earlier
epoch, and a producer that the broker has forgotten may begin with 0 again. A producer without transactions never
returns to an older epoch.
"""

from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import SAMPLES_MAX, Finding
from onceproof.harness.record.snapshot import OFFSETS
from onceproof.verifiers.evidence import sequence_numbers
from onceproof.verifiers.evidence.findings import Sample
from onceproof.verifiers.evidence.tables import PLACE, over_earlier
from onceproof.verifiers.markers.logs import PRODUCER
from onceproof.verifiers.spark.frames import rows

_OLDER = "batches without a transaction come after a batch of a higher epoch of the same producer id"
_IDLE_MS = 1_000


def findings(batches: DataFrame, lanes: DataFrame, *, own: bool) -> list[Finding]:
    """Return the findings in the whole parts of logs, whose batches have the `start` of that part.

    The first batch of an epoch must have the number 0 if the log shows an earlier epoch; `own` says that the logs are
    those of a run, where it always must unless the log is cut. A group coordinator does not number its batches. A
    zombie's batch of an older epoch need not have the next sequence number of that epoch, and has one class only,
    which `lanes` has: the rows of `matching.match`.
    """
    earlier = over_earlier(PRODUCER, "first")
    known = "coalesce(least(highest, written) < producer_epoch, false)"
    known = f"{known} OR start = 0 AND highest IS NOT NULL OR {sequence_numbers.FROM_THE_FIRST}" if own else known
    of_producers = (
        batches.where(f"producer_id >= 0 AND topic != '{OFFSETS}'")
        .selectExpr(
            "*",
            f"max(producer_epoch) {earlier} AS highest",
            f"max(IF(control IS NULL, producer_epoch, NULL)) {earlier} AS written",
            f"max(IF(control IS NULL, timestamp_ms, NULL)) {earlier} AS latest_ms",
        )
        .where("control IS NULL")
        .selectExpr(
            "*", f"{known} AS known", "NOT transactional AND coalesce(producer_epoch < highest, false) AS older"
        )
    )
    older = of_producers.where("older").selectExpr(
        "*", "cast(NULL AS bigint) AS expected", "'zombie-write' AS cls", "first AS offset"
    )
    # A producer may begin at 0 again once the broker has forgotten it. A repeated batch keeps its timestamp.
    anew = "false" if own else f"sequence = 0 AND latest_ms > 0 AND timestamp_ms > latest_ms + {_IDLE_MS}"
    wrong = sequence_numbers.out_of_sequence(of_producers.where("NOT older")).where(f"NOT coalesce({anew}, false)")
    wrong = _but_zombies(wrong, lanes).unionByName(older).persist()
    return [
        Finding(
            cls=row["cls"],
            count=row["count"],
            says=sequence_numbers.SEQUENCES.get(row["cls"], _OLDER),
            samples=list(
                map(_sample, rows(wrong.where(F.col("cls") == row["cls"]).orderBy(*PLACE).limit(SAMPLES_MAX)))
            ),
        )
        for row in rows(wrong.groupBy("cls").count())
    ]


def _but_zombies(wrong: DataFrame, matched: DataFrame) -> DataFrame:
    """Return the batches in `wrong` that are not in transactions with batches of an older epoch."""
    late = matched.where("kind = 'zombie'").selectExpr(
        *PRODUCER, "offset", "bigint(get_json_object(sample, '$.last')) AS last"
    )
    same = [F.col(f"wrong.{name}") == F.col(f"late.{name}") for name in PRODUCER]
    inside = F.expr("wrong.first >= late.offset AND wrong.first < late.last")
    return wrong.alias("wrong").join(late.alias("late"), [*same, inside], "left_anti")


def _sample(row: Any) -> Sample:
    where = {name: row[name] for name in PLACE}
    if row["cls"] != "zombie-write":
        return {**where, **sequence_numbers.of_sequence(row)}
    told = {"producer_id": row["producer_id"], "producer_epoch": row["producer_epoch"]}
    return {**where, **told, "highest_epoch_before": row["highest"]}
