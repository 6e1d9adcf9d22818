"""Where a run stands when it is at rest: the progress of its stages, and the transactions that are still open."""

from collections.abc import Collection
from functools import partial
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster import input_progress
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.cluster.admin_api.described import OPEN_STATES, Partition
from onceproof.harness.cluster.input_progress.protocol import Reader
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record import share_states
from onceproof.harness.record.progress_ranges import ProgressRange
from onceproof.harness.record.snapshot import OpenTransaction
from onceproof.verifiers.collect.source import RunSource

_TOLD_DEADLINE_S = 20.0


def progress(pipeline: Pipeline, source: RunSource) -> list[ProgressRange]:
    """Return the progress that the stages have recorded as offsets on the topics that they read."""
    readers = (
        Reader(
            admin=source.admin,
            connection=source.connection,
            group=stage.group,
            partitions=pipeline.partitions(*stage.reads),
            database=source.database,
            table=source.positions_table,
        )
        for stage in pipeline.consumers
        if not stage.share
    )
    return [each for reader in readers for each in input_progress.of(pipeline.claim, reader).ranges()]


def write_share_states(pipeline: Pipeline, source: RunSource, folder: Path) -> None:
    """Write the states of the share groups, if there are any. Raises as `ShareLog.follow` does."""
    read = {(it.group, each) for it in pipeline.share_stages for each in pipeline.partitions(*it.reads)}
    if read:
        source.share_log.follow(source.admin, source.connection, pipeline.on_cluster)
        share_states.write((each for it in sorted(read) for each in source.share_log.of(*it)), folder)


def open_transactions(
    pipeline: Pipeline, source: RunSource, partitions: list[Partition], committers: Collection[int] = ()
) -> list[OpenTransaction] | None:
    """Return the open transactions with what their coordinators know of them; None if the system does not tell.

    Where other runs commit offsets too, only the producer ids `committers` count in __consumer_offsets.
    """
    if source.on_hung is None:
        return None
    try:
        found = _open_transactions(pipeline, source, partitions, committers)
    except (AdminError, DeadlineError):
        if source.logs is None or not source.logs.fetched:
            raise
        return None  # an existing cluster may lack any of the three requests of KIP-664
    if any(each.known_as is None for each in found):
        source.on_hung()
    return found


def _open_transactions(
    pipeline: Pipeline, source: RunSource, partitions: list[Partition], committers: Collection[int]
) -> list[OpenTransaction]:
    stages = pipeline.consumers if committers or not source.shared else ()
    of_groups = [source.admin.offsets_partition(stage.group) for stage in stages]
    producers = [
        each
        for each in source.admin.open_producers([*partitions, *of_groups])
        if not source.shared or each.partition not in of_groups or each.producer_id in committers
    ]
    known = _known(source.admin) if producers else {}
    return [
        OpenTransaction(
            topic=each.partition[0],
            partition=each.partition[1],
            producer_id=each.producer_id,
            producer_epoch=each.producer_epoch,
            start_offset=each.start_offset,
            known_as=known.get((each.producer_id, each.partition)),
        )
        for each in producers
    ]


def _known(admin: Admin) -> dict[tuple[int, Partition], str]:
    """Return (producer id, partition) → transactional id, for every transaction that any coordinator still has to end.

    The epoch is not compared, since the coordinator already has the next one while markers are being written
    (KIP-890). Kafka's own search for hanging transactions compares the same two values (KIP-664).
    """
    known: dict[tuple[int, Partition], str] = {}
    for name, state in admin.transactional_ids("").items():
        if state in OPEN_STATES:  # speed: the answer for any other one is that it is not open
            told = until(f"the coordinator of {name}", partial(admin.transaction, name), deadline_s=_TOLD_DEADLINE_S)
            known |= {(told.producer_id, partition): name for partition in told.partitions if told.open}
    return known
