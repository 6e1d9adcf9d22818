"""Let retention remove every record of a topic, including the last batch of each producer (KIP-360).

    [[faults]]
    name = "retention"
    topic = "middle"                 # the intermediate topic of a chain
    when = { worker = 0, phase = "begun", count = 20 }

The worker that writes the topic waits at a phase of its transaction, before it sends anything. When the group has read
the whole topic, the fault sets `retention.ms` to 1 until the brokers have removed all segments, and then back to -1.
The producer then continues with its next sequence number, in a partition that has none of its earlier records. Up to
Kafka 2.4, the broker had forgotten the producer by then, and refused it with UNKNOWN_PRODUCER_ID (KAFKA-7190). Since
2.5, brokers forget a producer only after a time-out.
"""

from collections.abc import Sequence
from typing import Annotated, ClassVar

from onceproof.harness.context import settled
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
    until,
)
from onceproof.harness.record.events import DeletedTo, RecordsDeleted

_DEADLINE_S = 30.0
_KEY, _NEVER = "retention.ms", "-1"


class RetentionSpec(FaultSpec):
    """The key of `retention`.

    - `topic`: the intermediate topic of a chain. You cannot name the input, because the load never stops writing to it.
    """

    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")]

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the intermediate topic, which a group reads and a worker that can wait writes."""
        return [each.name for each in workload.traced]


class Retention:
    """Retention removes every record of a topic."""

    name: ClassVar = "retention"
    about: ClassVar = (
        "Lets retention remove all records of a topic that has been read, including each producer's last batch."
    )
    params: ClassVar = RetentionSpec
    needs: ClassVar = frozenset({"settings"})

    def traits(self, spec: RetentionSpec, /) -> FaultTraits:
        """Return which topic loses records."""
        return FaultTraits(topic=spec.topic, deletes_records=True, moves_offsets=True)

    def inject(self, context: FaultContext, fault: PlannedFault[RetentionSpec]) -> Undo:
        """Wait until the topic has been read, and let retention remove its records.

        Raises DeadlineError when the group has not read the topic, or the brokers have not removed it, within 30 s.
        """
        admin, role = context.cluster.admin, fault.spec.topic
        topic = context.names.topic(role)
        partitions = context.names.pipeline.partitions(role)
        until(f"the group to have read {topic}", lambda: settled.lag(context, topic) == 0, deadline_s=_DEADLINE_S)
        stable = settled.committed(context, [topic])
        starts = admin.offsets(partitions, "earliest", "read_uncommitted")
        ends = admin.offsets(partitions, "latest", "read_uncommitted")
        try:
            admin.set_topic_config(topic, _KEY, "1")
            until(
                f"retention to remove all records of {topic}",
                lambda: admin.offsets(partitions, "earliest", "read_uncommitted") == ends,
                deadline_s=_DEADLINE_S,
            )
        finally:
            admin.set_topic_config(topic, _KEY, _NEVER)
        context.note(
            RecordsDeleted(
                fault=fault.id,
                to=_KEY,
                topic=role,
                partitions=[
                    DeletedTo(
                        partition=place[1],
                        position=stable.get(place, 0),
                        start=starts[place],
                        low_watermark=ends[place],
                        end=ends[place],
                    )
                    for place in partitions
                ],
            )
        )
        return lambda: admin.set_topic_config(topic, _KEY, _NEVER)

    def hold(self, context: FaultContext, fault: PlannedFault[RetentionSpec], _undo: Undo) -> None:
        """Return at once, since the records are not restored."""

    def missing(self, fault: PlannedFault[RetentionSpec], events: Events) -> str | None:
        """Return a message unless records were removed."""
        marks = [mark for event in events.of(RecordsDeleted, fault=fault.id) for mark in event.partitions]
        return None if any(mark.low_watermark > mark.start for mark in marks) else "no record was removed"


FAULT = Retention()
