"""Say which transaction of an application wrote each output and each committed offset, from its requests.

The outputs of onceproof's own workers name their input and their transaction in a header, and their commits do so in
the metadata. An application writes neither. So the number in an output's payload gives the input, and the producer id,
epoch and sequence number of its batch the request that sent it (`TransactionTracker`).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pyarrow.dataset as ds
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.spilled import SpilledDict
from onceproof.harness.record import provenance
from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.harness.record.tables import LEDGER, parts
from onceproof.harness.record.transaction_state import Owner
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.verifiers.spark.frames import is_empty, small

_COLUMNS = [
    *("topic", "partition", "broker", "first", "last"),
    *("producer_id", "producer_epoch", "sequence", "crc"),
]


def senders(
    tracker: TransactionTracker, batches: Path, partitions: Iterable[PartitionSnapshot], topic: str
) -> Iterator[tuple[int, int, int, int]]:
    """Yield partition, first and last offset, and `told_1`, of each batch of a topic that has a known sender.

    `batches` is the table of the run's batches, and `topic` a name on the cluster.
    """
    leaders = {each.place: each.leader for each in partitions}
    wanted = ds.field("control").is_null() & (ds.field("topic") == topic)
    data = (part.filter(wanted) for part in parts(batches, [*_COLUMNS, "control"]))
    for row in (row for part in data for row in part.to_pylist()):
        if leaders.get((row["topic"], row["partition"])) != row["broker"]:
            continue
        key = row["producer_id"], row["producer_epoch"], row["topic"], row["partition"], row["sequence"]
        if by_crc := tracker.batches.get(key):
            # A broker that compresses batches anew, or sets their times, changes their CRC.
            packed = provenance.packed_owner(*by_crc.get(row["crc"], next(iter(by_crc.values()))))
            yield row["partition"], row["first"], row["last"], packed


def places(spark: SparkSession, ledger: Path, inputs: Callable[[], DataFrame]) -> DataFrame:
    """Return number and `told_0` of each input whose place is known.

    An input whose acknowledgement had no offset is where the records of the input topic have it first. `inputs` returns
    them. It is called only if there is such an input, in ledger mode as well.
    """
    sent = spark.read.schema(LEDGER.spark).parquet(str(ledger.absolute() / "sent-*.parquet"))
    packed = provenance.packed_place_sql("partition", "offset")
    placed = sent.where("offset IS NOT NULL").selectExpr("number", f"{packed} AS told_0")
    unplaced = sent.where("offset IS NULL").select("number")
    if is_empty(unplaced):  # speed
        return placed
    first = inputs().join(F.broadcast(unplaced), "number", "left_semi").groupBy("number")
    return placed.unionAll(first.agg(F.expr(f"min({packed}) AS told_0")))


def named(
    spark: SparkSession, outputs: DataFrame, batches: Iterable[tuple[int, int, int, int]], places: DataFrame
) -> DataFrame:
    """Return the outputs of a topic with `told_0` and `told_1` as if they had the provenance header.

    `told_0` is null if the place of the input with the output's number is not known, and `told_1` if no known request
    sent the batch. `places` is what the function of that name returns.
    """
    of_batch = small(spark, batches, "partition int, first bigint, last bigint, told_1 bigint")
    of_offset = of_batch.selectExpr("partition", "explode(sequence(first, last)) AS offset", "told_1")
    bare = outputs.drop("told_0", "told_1")
    return bare.join(of_offset, ["partition", "offset"], "left").join(F.broadcast(places), "number", "left")


def of_commits(narrator: TransactionTracker, rows: Iterable[Mapping[str, Any]]) -> Iterator[dict[str, Any]]:
    """Yield the rows of the table `commits` with worker, incarnation and transaction.

    If an offset was sent in several transactions of one producer id and epoch, they are taken in their order. Rows
    with the same marker are those of one transaction, whose client repeated a request. If the log has fewer of them
    than sent the offset, those are left out that no response has confirmed.
    """
    keyed, markers = SpilledDict[int, tuple[Any, Mapping[str, Any]]](), SpilledDict[Any, set[int | None]]()
    for nth, row in enumerate(rows):
        keyed[nth] = (key := _offset_key(narrator, row)), row
        markers.setdefault(key, set()).add(row["marker"])
    waiting = SpilledDict[Any, list[Owner]]()
    waiting.update((key, list(owners)) for key, owners in narrator.positions.each())
    for key, sender in sorted(narrator.unconfirmed, key=lambda each: each[1]):
        if sender in waiting[key] and len(waiting[key]) > len(markers.get(key, ())):
            waiting[key].remove(sender)
    last = SpilledDict[Any, tuple[object, tuple[int | None, ...]]]()
    for _, (key, row) in keyed.each():
        owners, (marker, owner) = waiting.get(key, []), last.get(key, (None, (None, None, None)))
        if marker is None or marker != row["marker"]:
            owner = owners.pop(0) if len(owners) > 1 else next(iter(owners), (None, None, None))
        last[key] = row["marker"], owner
        yield {**row, **dict(zip(("worker", "incarnation", "transaction"), owner, strict=True))}


def _offset_key(tracker: TransactionTracker, row: Mapping[str, Any]) -> tuple[Any, ...]:
    index = tracker.partition_index(row.get("topic", ""), row["partition"])
    return row["producer_id"], row["producer_epoch"], index, row["position"]
