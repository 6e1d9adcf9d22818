"""Restart all brokers while a tiered topic has the same segments in both tiers, and its uploads are paused.

    [[faults]]
    name = "cold-retention"
    topic = "output"                 # under retention by size: `aged = ["tiered", "retention-size"]`
    at_s = 0

A broker learns how far a partition has been uploaded from its task as a follower, or from its copy task as the leader.
If it leads as soon as it has started, its retention races that copy task. This fault lets retention come first every
time. It keeps the topic's local segments until more than half of `retention.bytes` is in both tiers, and sets
`remote.log.copy.disable`. Then it stops all brokers cleanly and starts them again. It ends when retention has deleted a
remote segment, which a correct broker does once the load has filled the partition. Uploads then resume.

The load slows down until the uploads have caught up. It and the workers are stopped during the restart, and go on with
new clients, since librdkafka 2.16.0 sometimes does not recover after all brokers were stopped.
"""

from collections.abc import Sequence
from functools import partial
from typing import Annotated, ClassVar

from onceproof.faults.brokers._node import not_in_state, strike_node
from onceproof.harness.cluster.storage.tiers import Tiers
from onceproof.harness.context import aged_topics, settled
from onceproof.harness.context.fault import (
    TOPIC,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Pipeline,
    PlannedFault,
    Undo,
    topology,
    until,
)
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.record.events import Noted

RETENTION_RAN = "retention-ran"
_LOCAL_RETENTION, _AS_THE_TOPIC = "local.retention.ms", "-2"  # Kafka pauses uploads only with this value
_NO_UPLOADS = "remote.log.copy.disable"
# Shares of retention.bytes.
_SHARE_STORED = 0.7
_SHARE_IN_BOTH_TIERS = 0.6
_SHARE_ONLY_LOCAL = 0.2
_LAG_MAX = 100  # inputs, whose outputs may still come when the load has stopped
_FOLLOWERS_S = 2.0  # several intervals of their task, so that no follower takes over with an outdated offset
_DEADLINE_S = 120.0


class ColdRetentionSpec(FaultSpec):
    """The key of `cold-retention`.

    - `topic`: an output that no worker reads.
    """

    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")]

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics that can be under retention by size."""
        return ageing.expiring(("retention-size",), workload)


class ColdRetention:
    """Retention runs on brokers that have just started."""

    name: ClassVar = "cold-retention"
    about: ClassVar = "Restarts all brokers with a tiered topic's uploads paused, so that its retention runs first."
    params: ClassVar = ColdRetentionSpec
    needs: ClassVar = frozenset({"node-stops", "log-access", "settings"})
    aged: ClassVar = ("tiered", "retention-size")

    def traits(self, _spec: ColdRetentionSpec, /) -> FaultTraits:
        """Return that no partition takes writes for a while, and that the load goes on with a new producer."""
        return FaultTraits(stops_commits=True, breaks_producers=True)

    def inject(self, context: FaultContext, fault: PlannedFault[ColdRetentionSpec]) -> Undo:
        """Keep the local segments of the topic; the returned function restores its settings and the clients."""
        configure = partial(context.cluster.admin.set_topic_config, context.names.topic(fault.spec.topic))
        configure(_LOCAL_RETENTION, _AS_THE_TOPIC)

        def undo() -> None:
            _resume_clients(context, fault)
            configure(_NO_UPLOADS, None)
            configure(_LOCAL_RETENTION, None)

        return undo

    def hold(self, context: FaultContext, fault: PlannedFault[ColdRetentionSpec], _undo: Undo) -> None:
        """Pause the uploads, restart the brokers, and wait for retention. A wait ends after 120 s without progress."""
        admin, name = context.cluster.patient_admin, fault.spec.topic
        topic = context.names.topic(name)
        tiers = [aged_topics.tiers(context, place) for place in context.names.pipeline.partitions(name)]
        _fill_both_tiers(context, fault, tiers)
        _stop_workers(context)
        admin.set_topic_config(topic, _NO_UPLOADS, "true")
        context.aborted.wait(_FOLLOWERS_S)
        brokers = [topology.broker(number) for number in context.cluster.brokers]
        for node in brokers:
            strike_node(context, fault, node, context.node_control.stop)
        uploaded = [segment for each in tiers for segment in each.uploaded(".log")]
        in_both = min(each.in_both() for each in tiers)
        for node in brokers:
            context.node_control.start(node)
        settled.await_in_sync(context, "the restarted brokers to be in sync", deadline_s=_DEADLINE_S)
        _resume_clients(context, fault)
        until(
            f"retention to delete a remote segment of {name}",
            lambda: not all(segment.exists() for segment in uploaded),
            deadline_s=_DEADLINE_S,
            abort=context.check_aborted,
        )
        context.note(Noted(fault=fault.id, what=RETENTION_RAN, data={"bytes_in_both_tiers": in_both}))

    def missing(self, fault: PlannedFault[ColdRetentionSpec], events: Events) -> str | None:
        """Return a message unless all brokers were restarted, and their retention then deleted a remote segment."""
        if events.first(Noted, fault=fault.id, what=RETENTION_RAN) is None:
            return "retention deleted no remote segment after the restart"
        return not_in_state("exited", fault, events, times=len(topology.BROKERS))


def _fill_both_tiers(context: FaultContext, fault: PlannedFault[ColdRetentionSpec], tiers: Sequence[Tiers]) -> None:
    """Stop the load when each partition has enough bytes in both tiers, of which retention cannot take too many.

    On a busy machine, uploads fall behind the load, and retention deletes each segment as soon as it is uploaded. So
    the load slows down first. It goes on until the uploads have caught up, since only a new record rolls a segment.
    A broker that is stopped while its retention deletes a segment may wait 30 s for `__remote_log_metadata`.
    """
    name = fault.spec.topic
    processes = context.workers.processes
    retention_bytes = int(context.cluster.patient_admin.topic_setting(context.names.topic(name), "retention.bytes"))
    wait = partial(until, deadline_s=_DEADLINE_S, abort=context.check_aborted)

    def is_stored(partition: Tiers) -> bool:
        return partition.in_both() + partition.only_local() > _SHARE_STORED * retention_bytes

    def is_uploaded(partition: Tiers) -> bool:
        is_enough = partition.in_both() > _SHARE_IN_BOTH_TIERS * retention_bytes
        return is_enough and partition.only_local() < _SHARE_ONLY_LOCAL * retention_bytes

    wait(f"the load to fill most of retention.bytes of {name}", lambda: all(map(is_stored, tiers)))
    processes.trickle_load(trickles=True)
    try:
        wait(
            f"the workers and the uploads of {name} to catch up",
            lambda: settled.lag(context) < _LAG_MAX and all(map(is_uploaded, tiers)),
            progress=lambda: tuple(max(partition.uploaded(".log")) for partition in tiers),
        )
        processes.hold_load(fault.id, {}, rests=True)
    finally:
        processes.trickle_load(trickles=False)


def _stop_workers(context: FaultContext) -> None:
    incarnations = context.workers.incarnations
    for worker in incarnations.workers:
        incarnations.keep_down(worker)
        incarnations.leave(worker)

    def have_ended() -> bool:
        return not any(incarnations.process(worker).running for worker in incarnations.workers)

    until("the workers to end", have_ended, deadline_s=_DEADLINE_S, abort=context.check_aborted)


def _resume_clients(context: FaultContext, fault: PlannedFault[ColdRetentionSpec]) -> None:
    incarnations = context.workers.incarnations
    for worker in incarnations.workers:
        incarnations.release(worker)
    context.workers.processes.resume_load(fault.id)


FAULT = ColdRetention()
