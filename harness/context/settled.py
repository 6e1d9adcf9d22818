"""Queries that show whether a run has come to rest: consumer lag, last stable offsets and in-sync replicas."""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace

from onceproof.harness.base.deadlines import coded, until_none
from onceproof.harness.cluster import input_progress, protocols
from onceproof.harness.cluster.admin_api.described import INTERNAL_TOPICS, Partition
from onceproof.harness.cluster.input_progress.protocol import InputProgress, Reader
from onceproof.harness.cluster.network import topology
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.pipelines.pipeline import Stage
from onceproof.harness.model.workload import Claim
from onceproof.harness.record import share_states
from onceproof.harness.record.progress_ranges import first_offsets


def judged(context: FaultContext) -> list[Partition]:
    """Return all partitions of the run's topics, which are the judged partitions."""
    return context.names.pipeline.partitions(*context.names.topics)


def lag(context: FaultContext, only: str | None = None) -> int:
    """Return the lag of all stages, or of those that read the topic `only`, in offsets."""
    return sum(lags(context, only).values())


def lags(context: FaultContext, only: str | None = None, *, exact: bool = True) -> dict[Partition, int]:
    """Return the lag of each partition that has any, as for `lag`; `exact` is as for `InputProgress.lag`."""
    found = Counter[Partition]()
    for _, progress in _progress(context, only):
        found |= Counter(progress.lag(exact=exact))
    return dict(found)


def committed(context: FaultContext, topics: Collection[str], *, to_end: bool = True) -> dict[Partition, int]:
    """Return the first pending offset of those partitions of these topics of which all their groups have progress.

    Without `to_end`, that of a share group may be a moment old.
    """
    pipeline, found = context.names.pipeline, dict[Partition, list[int | None]]()
    for stage in pipeline.consumers:
        partitions = [each for each in pipeline.partitions(*stage.reads) if each[0] in topics]
        if partitions and (not pipeline.divided or pipeline.of_stage(stage).claim.records_progress):
            reader = replace(_reader(context, stage, partitions), to_end=to_end)
            pending = first_offsets(input_progress.of(Claim(), reader).ranges(), "processed", "rejected")
            for each in partitions:
                found.setdefault(each, []).append(pending.get(each))
    return {each: min(it or 0 for it in offsets) for each, offsets in found.items() if None not in offsets}


def positions(context: FaultContext) -> dict[Partition, tuple[int, int]]:
    """Return the first pending offset and the end of each partition that the workers read."""
    admin, found = context.cluster.admin, dict[Partition, tuple[int, int]]()
    for reader, progress in _progress(context, None):
        ends = admin.offsets(reader.partitions, "latest", "read_uncommitted")
        starts = admin.offsets(reader.partitions, "earliest", "read_uncommitted")
        pending = first_offsets(progress.ranges(), "processed", "rejected")
        for each in reader.partitions:
            own = max(starts[each], pending.get(each, 0)), ends[each]
            found[each] = min(own, found.get(each, own))
    return found


def _progress(context: FaultContext, only: str | None) -> Iterator[tuple[Reader, InputProgress]]:
    """Yield the progress of each stage that reads anything. A service that records none is left out."""
    pipeline = context.names.pipeline
    for stage in pipeline.consumers:
        claim = pipeline.of_stage(stage).claim
        partitions = [each for each in _read_by(context, stage) if only in (None, each[0])]
        if partitions and (claim.records_progress or not pipeline.divided):
            reader = _reader(context, stage, partitions)
            yield reader, input_progress.of(claim, reader)


def _reader(context: FaultContext, stage: Stage, partitions: list[Partition]) -> Reader:
    return Reader(
        admin=context.cluster.admin,
        connection=context.cluster.connection(topology.OBSERVER_LANE),
        group=stage.group,
        partitions=partitions,
        database=context.workers.processes.database,
        table=context.names.table("positions"),
        share=stage.share,
        share_log=context.share_log,
        all_topics=list(context.names.pipeline.on_cluster),
    )


def _read_by(context: FaultContext, stage: Stage) -> list[Partition]:
    """Return the partitions that a stage reads, and those of other topics of the run of which its group has offsets.

    An application may read topics that it writes itself, as those through which Kafka Streams repartitions.
    """
    admin, pipeline = context.cluster.admin, context.names.pipeline
    declared = pipeline.partitions(*stage.reads)
    if context.plan.scenario.app is None or stage.share:
        return declared
    others = {topic for topic, _ in admin.group_offsets(stage.group)} - set(pipeline.reads(stage))
    own = others & {*pipeline.on_cluster, *context.created.topics(admin)} if others else others
    return declared + [(topic, partition) for topic in sorted(own) for partition in admin.partitions(topic)]


def transactions(context: FaultContext) -> dict[str, str]:
    """Return the state of each transactional id of the run at its coordinator."""
    return {
        name: state for name, state in context.cluster.admin.transactional_ids("").items() if context.workers.owns(name)
    }


def own_internal_topics(context: FaultContext) -> tuple[str, ...]:
    """Return Kafka's internal topics; none on a shared cluster, where no fault touches them and they may be hidden."""
    of_shares = (share_states.TOPIC,) if context.names.pipeline.share_stages else ()
    return () if protocols.has_neighbours(context.cluster) else (*INTERNAL_TOPICS, *of_shares)


def own_offsets_partitions(context: FaultContext) -> list[Partition]:
    """Return the groups' partitions of `__consumer_offsets`; none if others may have transactions open in them."""
    groups = () if protocols.has_neighbours(context.cluster) else context.names.groups
    return list(map(context.cluster.patient_admin.offsets_partition, groups))


def lso_behind(context: FaultContext) -> dict[Partition, tuple[int, int]]:
    """Return the partitions whose last stable offset (LSO) is not their high watermark, with both: (LSO, HW).

    The judged partitions are queried, and `own_offsets_partitions`.
    """
    admin = context.cluster.admin
    partitions = [*judged(context), *own_offsets_partitions(context)]
    stable = admin.offsets(partitions, "latest", "read_committed")
    high = admin.offsets(partitions, "latest", "read_uncommitted")
    return {each: (stable[each], high[each]) for each in partitions if stable[each] != high[each]}


def not_in_sync(context: FaultContext) -> list[str]:
    """Return the partitions of the run's and the internal topics that have no leader or a replica out of sync."""
    return [f"{topic}/{partition}" for topic, partition in _out_of_sync(context)]


def _out_of_sync(context: FaultContext) -> list[Partition]:
    internal = context.cluster.admin.topics() & set(own_internal_topics(context))
    topics = (*context.names.topics.values(), *sorted(internal))
    return [
        (topic, partition)
        for topic in topics
        for partition, state in context.cluster.admin.partitions(topic).items()
        if state.leader is None or set(state.isr) != set(state.replicas)
    ]


def await_in_sync(context: FaultContext, what: str, *, deadline_s: float) -> None:
    """Wait until `not_in_sync` returns nothing. Raises DeadlineError after `deadline_s` seconds without a change."""
    last: list[Partition] = []

    def remaining() -> str:
        last[:] = _out_of_sync(context)
        return ", ".join(f"{topic}/{partition}" for topic, partition in last)

    with coded("replica-out-of-sync", lambda: last):
        until_none(what, remaining, deadline_s=deadline_s)
