"""Read the `.txnindex` files of replicas into the table `transaction_index`. They are small, so the driver does."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from onceproof.harness.record import transaction_index
from onceproof.harness.record.snapshot import OFFSETS, PartitionSnapshot
from onceproof.harness.record.tables import TRANSACTION_INDEX, write_rows
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.collect.segments import Replica


def rows(replica: Replica) -> Iterator[dict[str, Any]]:
    """Yield the rows of a replica. Raises as `transaction_index.entries` does.

    Where a Fetch response ends does not matter for `__consumer_offsets`: its coordinator goes by the markers, and the
    cleaner asks the index for whole segments.
    """
    place = {"topic": replica.topic, "partition": replica.partition, "broker": replica.broker}
    for each in transaction_index.entries(replica.folder):
        yield place | each._asdict() | ({"found_from": each.first} if replica.topic == OFFSETS else {})


def write(replicas: Sequence[Replica], partitions: Iterable[PartitionSnapshot], tables: Path) -> list[IndexedRange]:
    """Write the table of in-sync replicas at rest, and return what of them can be compared.

    A replica has indexed what is below the high watermark. Call it before the segments are read: a cleaner removes an
    entry no earlier than its batches.
    """
    write_rows(
        (row for each in replicas for row in rows(each)), TRANSACTION_INDEX, tables / "transaction_index.parquet"
    )
    offsets, found = {each.place: each for each in partitions}, []
    for each in replicas:
        if (start := transaction_index.indexed_from(each.folder)) is not None:
            partition = offsets[each.topic, each.partition]
            found.append(
                IndexedRange(
                    topic=each.topic,
                    partition=each.partition,
                    broker=each.broker,
                    start=max(start, partition.start),
                    end=partition.high_watermark,
                    settled_start=0,
                    settled_end=partition.high_watermark,
                )
            )
    return found
