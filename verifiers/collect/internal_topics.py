"""Decide which of Kafka's internal topics a run is judged by, each by itself.

    it can be read, and tells of the run      it is evidence
    an ACL hides it                           it is `unread`, and the verdict is `unknown` at best
    it is missing or tells nothing of it      the broker has its own ways, so the proof is by the client protocol

Apache Kafka creates `__transaction_state` for its first transactional id, so it may lack that topic too, but only if
the run has no transaction.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from pyspark.sql import SparkSession

from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS, PartitionSnapshot
from onceproof.verifiers.collect import internal, segments, states
from onceproof.verifiers.collect.source import RunSource
from onceproof.verifiers.spark.frames import is_empty


@dataclass(frozen=True, kw_only=True)
class Internals:
    """The `partitions` to read. `unread` and `narrower` are as in a snapshot.

    `doubtful` says that nothing shows yet that the broker is Apache Kafka, so that what it refuses is no failure.
    """

    partitions: Sequence[Partition] = ()
    unread: Sequence[str] = ()
    narrower: str = ""
    doubtful: bool = False


def without(why: str) -> Internals:
    """Return those of a run that is judged by the client protocol alone."""
    return Internals(unread=(OFFSETS, COORDINATORS), narrower=why)


def probe(pipeline: Pipeline, source: RunSource) -> Internals:
    """Return the groups' partitions of __consumer_offsets and all of __transaction_state, where they can be read."""
    if source.by_protocol:
        return without("the scenario asks for it")
    described = source.admin.describe([OFFSETS, COORDINATORS])
    offsets, coordinators = described[OFFSETS], described[COORDINATORS]
    fetched = source.logs is not None and source.logs.fetched
    if fetched and not offsets.exists:
        return without(f"the cluster has no {OFFSETS}" + f" and no {COORDINATORS}" * (not coordinators.exists))
    if fetched and not coordinators.exists and pipeline.claim.transactional:
        return without(f"the cluster has no {COORDINATORS}")
    unread = [name for name in (OFFSETS, COORDINATORS) if fetched and described[name].exists > described[name].readable]
    of_groups = (source.admin.offsets_partition(consumer.group) for consumer in pipeline.consumers)
    groups = () if OFFSETS in unread else sorted(set(of_groups))
    return Internals(
        partitions=[*groups, *(() if COORDINATORS in unread else coordinators.partitions)],
        unread=unread,
        doubtful=fetched and not coordinators.exists,
    )


def foreign(
    spark: SparkSession,
    pipeline: Pipeline,
    source: RunSource,
    internals: Internals,
    own: Sequence[PartitionSnapshot],
    found: Sequence[PartitionSnapshot],
) -> str:
    """Return why the internal partitions that were `found` and fetched are not Kafka's; empty if they may be.

    They are not if they tell nothing of the transactions that have markers in the run's `own` partitions, or nothing of
    the offsets that its groups have committed. Raises ValueError when a record cannot be decoded.
    """
    logs = source.logs
    assert logs is not None
    offsets, coordinators = ([logs.replica(it) for it in found if it.topic == each] for each in (OFFSETS, COORDINATORS))
    markers = segments.read(spark, map(logs.replica, own)).where("control IS NOT NULL")
    if COORDINATORS not in internals.unread and not is_empty(markers):
        if internals.doubtful:
            return f"the cluster has no {COORDINATORS}"
        if is_empty(states.of_topics(spark, coordinators, pipeline.on_cluster, ())):
            return f"{COORDINATORS} has none of the run's transactions"
    groups = {consumer.group for consumer in pipeline.consumers if not consumer.share}
    told = (record for each in offsets for record in internal.offsets(each.folder, groups, release=logs.release))
    if offsets and not sum("key" in each for each in told) and any(map(source.admin.group_offsets, groups)):
        return f"{OFFSETS} has none of the run's committed offsets"
    return ""
