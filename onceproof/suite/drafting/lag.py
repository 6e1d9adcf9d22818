"""The consumer lag of a group that a trial has seen."""

from collections.abc import Collection

from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.input_progress.group_offsets import GroupOffsets
from onceproof.harness.cluster.input_progress.protocol import Reader
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.suite.drafting.traffic import Traffic


def of_group(cluster: Cluster, traffic: Traffic, group: str, topics: Collection[str]) -> dict[Partition, int]:
    """Return the lag of each partition of these topics in which the group has records left."""
    connection = cluster.connection(topology.OBSERVER_LANE)
    reader = Reader(admin=cluster.admin, connection=connection, group=group, partitions=partitions(cluster, topics))
    may_end_with_marker = not traffic.in_transactions.isdisjoint(topics)
    return GroupOffsets(reader).lag(exact=may_end_with_marker)


def partitions(cluster: Cluster, topics: Collection[str]) -> list[Partition]:
    """Return all partitions of these topics."""
    return [(topic, number) for topic in topics for number in cluster.admin.partitions(topic)]
