"""Read batch headers from the log segments, by Spark's tasks; a consumer does not show them.

There is one row for each batch of every replica: producer id and epoch, base sequence, whether the batch is
transactional, and for a control batch its type (commit or abort) and its coordinator epoch. Only the header of a batch
is read, and the one record of a control batch (`spark/java/onceproof/Segment.java`).

    topic  partition  broker  first  last  records  producer_id  producer_epoch  sequence  transactional  control
    crc  coordinator_epoch  marker  intact  fate  timestamp_ms  leader_epoch  rewritten

`control` is "commit", "abort" or null; a producer_id of −1 means that the producer is not idempotent. The next marker
of its producer in its partition decides what became of a transactional batch: `marker` is its offset, and `fate` is
visible, aborted, control, or open if no marker follows. The batches of one producer with the same marker are a span.

`intact` says whether the bytes of the batch have the CRC that its header names; it is null if they were not read.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record.tables import AT_REST, BATCHES, STATES

_TASK_BYTES = 64 << 20  # a small run has one task then


@dataclass(frozen=True, kw_only=True)
class Replica:
    """A replica of a partition: the broker that has it, and the folder with its segments, as executors see it.

    The CRCs of its batches are checked if `crcs` is true.
    """

    topic: str
    partition: int
    broker: str
    folder: Path
    crcs: bool = True


def read(spark: SparkSession, replicas: Iterable[Replica]) -> DataFrame:
    """Return the batches of these replicas, with the columns of the table `batches`.

    A segment ends at the first batch that is not complete, or that has an unknown message format. Raises BadInput
    for a folder with a tab or a line break in its path.
    """
    return spark.read.format("onceproof.SegmentSource").options(**options(replicas)).load().select(*BATCHES.columns)


def log_rows(spark: SparkSession, options: Mapping[str, str]) -> DataFrame:
    """Return the rows of `LogSource.java` for its options: batches, states of transactional ids, and damage."""
    return spark.read.format("onceproof.LogSource").options(**options).load()


def with_contents(spark: SparkSession, options: Mapping[str, str]) -> DataFrame:
    """Return `log_rows` with the keys of each batch, and without states."""
    return log_rows(spark, {**options, "contents": "true"}).select(*AT_REST.columns, "log_start", "rest", "damage")


def states(log: DataFrame) -> DataFrame:
    """Return the states among `log_rows`, with the columns of that table."""
    renamed = {"log": "partition", "producer_id": "state_producer_id", "producer_epoch": "state_epoch"}
    return log.where("state IS NOT NULL").selectExpr(
        *(f"{renamed.get(name, name)} AS {name}" for name in STATES.columns)
    )


def options(replicas: Iterable[Replica]) -> dict[str, str]:
    """Return the options with which a data source reads these replicas. Raises BadInput as `read` does."""
    return {"replicas": "\n".join(map(_line, replicas)), "task_bytes": str(_TASK_BYTES)}


def _line(replica: Replica) -> str:
    told = (replica.topic, replica.partition, replica.broker, int(replica.crcs), replica.folder.resolve())
    line = "\t".join(map(str, told))
    if line.count("\t") >= len(told) or len(line.splitlines()) > 1:
        raise BadInput(
            f"{replica.folder}: this partition's folder cannot be read, because its path has a tab or a line break; "
            "allowed: a path without tabs and line breaks"
        )
    return line
