"""Compare the transaction indexes that the replicas of a run have at rest with their markers (`served/indexes.py`)."""

from collections.abc import Sequence

import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.harness.record.results import Finding, Reason
from onceproof.harness.record.tables import AT_REST, BATCHES, TRANSACTION_INDEX
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.served import indexes
from onceproof.verifiers.served.differences import REPLICA
from onceproof.verifiers.spark.frames import among

_FILE = "tables/transaction_index.parquet"


def judge(tables: Tables) -> tuple[list[Finding], list[Reason]]:
    """Return where they disagree; nothing if the run could not read the brokers' files."""
    ranges = tables.snapshot.indexed or ()
    compacted = {each.name for each in tables.snapshot.compacted or ()}
    if not compacted and ranges:  # speed: what follows finds nothing in the other replicas
        ranges = _differing(tables, ranges)
    if not ranges:
        return [], []
    batches = tables.parquet("tables/batches.parquet", BATCHES.spark)
    if compacted:  # `batches` has these as they were written
        at_rest = tables.parquet("tables/at_rest.parquet", AT_REST.spark)
        batches = batches.where(~among("concat(topic, '/', partition)", sorted(compacted))).unionByName(
            at_rest, allowMissingColumns=True
        )
    entries = tables.parquet(_FILE, TRANSACTION_INDEX.spark)
    return indexes.judge(batches, entries, ranges, samples_max=tables.samples_max)


def _differing(tables: Tables, ranges: Sequence[IndexedRange]) -> list[IndexedRange]:
    """Return the replicas whose entries are not exactly their aborted transactions. It starts no job of Spark."""
    span = [*REPLICA, "producer_id", "marker"]
    aborted = pq.read_table(
        tables.folder / "tables/batches.parquet", columns=[*span, "first"], filters=pc.field("fate") == "aborted"
    )
    spans = aborted.group_by(span).aggregate([("first", "min")])
    both = spans.join(pq.read_table(tables.folder / _FILE), span, join_type="full outer")
    same = (pc.field("first_min") == pc.field("first")) & (pc.field("first") == pc.field("found_from"))
    latest = both.filter(~same | same.is_null()).group_by(REPLICA).aggregate([("marker", "max")])
    markers = {(row["topic"], row["partition"], row["broker"]): row["marker_max"] for row in latest.to_pylist()}
    return [each for each in ranges if markers.get((each.topic, each.partition, each.broker), -1) >= each.start]
