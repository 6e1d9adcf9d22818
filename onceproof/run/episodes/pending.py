"""The episodes that a program has not got through, since it has crashed for good.

The verdict leaves their differences open, so a control run for them would decide nothing.
"""

from collections.abc import Iterable, Mapping
from pathlib import Path

import pyarrow.parquet as pq

from onceproof.harness.context import settled
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.record.events import WorkloadFailed


def after_crash(context: FaultContext, folder: Path, sent: Iterable[Copy]) -> set[int]:
    """Return those that have a step at or above a committed offset; none if the program has not crashed."""
    pipeline = context.names.pipeline
    if not (context.history.events().first(WorkloadFailed) and pipeline.claim.commits_offsets):
        return set()
    first_indexes = {source.location: source.first_index for source in pipeline.sources if source.tracked}
    committed = settled.committed(context, first_indexes)
    by_index = {first_indexes[topic] + partition: offset for (topic, partition), offset in committed.items()}
    return beyond(by_index, folder / "ledger", sent)


def beyond(committed: Mapping[int, int], ledger: Path, sent: Iterable[Copy]) -> set[int]:
    """Return the episodes with a step at or above the offset that is `committed` for its partition index."""
    numbers = set()
    for part in ledger.glob("sent-*.parquet"):
        for row in pq.read_table(part, columns=["number", "partition", "offset"]).to_pylist():
            first_pending = committed.get(row["partition"])
            if first_pending is not None and row["offset"] is not None and row["offset"] >= first_pending:
                numbers.add(row["number"])
    return {copy.episode for copy in sent if not numbers.isdisjoint(copy.numbers)}
