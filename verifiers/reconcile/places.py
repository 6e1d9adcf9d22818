"""A `place` is one integer for a source or sink, a partition and an offset, so that Spark aggregates it fast.

Without the offset it is the *log* of a record. Sources and sinks are numbered apart, each from 0.
"""

from collections.abc import Sequence

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.cluster.described import Partition

OFFSET_BITS, _PARTITION_BITS = 44, 15


def log(endpoint: int, partition: int) -> int:
    """Return the log of a partition of the source or sink with this number."""
    return (endpoint << _PARTITION_BITS) + partition


def endpoint(log: int) -> int:
    """Return the number of the source or sink of a log."""
    return log >> _PARTITION_BITS


def partition(names: Sequence[str], log: int) -> Partition:
    """Return the topic or table and the partition of a log; `names` are those of the sources, or of the sinks."""
    return names[endpoint(log)], log & ((1 << _PARTITION_BITS) - 1)


def in_words(names: Sequence[str], place: int) -> str:
    """Return a place as `orders/2 offset 17`."""
    topic, number = partition(names, place >> OFFSET_BITS)
    return f"{topic}/{number} offset {place & ((1 << OFFSET_BITS) - 1)}"


def log_of(place: str) -> str:
    """Return the SQL for the log of a place."""
    return f"shiftright({place}, {OFFSET_BITS})"


def offset_of(place: str) -> str:
    """Return the SQL for the offset of a place."""
    return f"({place} & {(1 << OFFSET_BITS) - 1}L)"


def endpoint_of(place: str) -> str:
    """Return the SQL for the number of the source or sink of a place."""
    return f"int(shiftright({place}, {OFFSET_BITS + _PARTITION_BITS}))"


def located(names: Sequence[str], frame: DataFrame) -> DataFrame:
    """Add topic, partition and offset to rows with a `place`."""
    return frame.withColumns(
        {
            "topic": F.array(*map(F.lit, names))[F.expr(endpoint_of("place"))],
            "partition": F.expr(f"int({log_of('place')} & {(1 << _PARTITION_BITS) - 1})"),
            "offset": F.expr(offset_of("place")),
        }
    )
