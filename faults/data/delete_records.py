"""Delete records from a topic that a group reads, up to a point before, at or after the group's committed offsets.

    [[faults]]
    name = "delete-records"
    to = "behind"                # or "up-to", or "past"; with `reassign`, "up-to" or "end"
    topic = "input"              # default; or the intermediate topic of a chain
    at_s = 6
    reassign = false             # default

In each partition, `to = "behind"` deletes half of the records below the committed offset. `to = "up-to"` deletes all of
them, as Kafka Streams does with its repartition topics. The pipeline must lose nothing in either case. `to = "past"`
also deletes half of the records between the committed offset and the end of the log. A consumer that fetches from its
committed offset then gets OFFSET_OUT_OF_RANGE and follows `auto.offset.reset`, and the run must report `reset-skip`.

If several groups read the topic, the lowest of their offsets is used. For a share group, it is the offset of the first
input that is still to be processed. `behind` and `up-to` wait up to 30 s until the log has records below that offset. A
run in which the fault deletes nothing is vacuous.

The history records the committed offsets before the deletion, and the low watermarks that the brokers returned. Only
inputs between these two can be reported as `reset-skip` or `reset-reprocess`. The deletion is not undone.

With `reassign = true`, the fault tests a leader that has never seen the topic's producer. That producer is made to
wait; it is the load generator or, for an intermediate topic, the worker that `when` names. Once the group has read
everything, the records are deleted, and each leader is replaced by a new replica, which copies none of the producer's
batches. `to = "up-to"` keeps the marker of the last transaction, and `to = "end"` deletes that marker too.

Such a run is vacuous unless two things are seen. DescribeProducers must show that the new leader does not know the
producer's sequence number or, with `end`, the producer at all. And that leader must then accept or refuse the
producer's next batch.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Any, ClassVar, Literal

from onceproof.faults._cases import first_input, plan
from onceproof.faults.data import _new_leaders
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context import settled
from onceproof.harness.context.fault import (
    TOPIC,
    Case,
    Chance,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    HarnessError,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
    until,
)
from onceproof.harness.model.system import Capability
from onceproof.harness.record.events import DeletedTo, RecordsDeleted

_OFFSETS_DEADLINE_S = 30.0


class DeleteRecordsSpec(FaultSpec):
    """The keys of `delete-records`.

    - `to`: how far records are deleted: `behind`, `up-to` or `past` the committed offset. With `reassign`, you can also
      delete to the `end` of the log.
    - `topic`: the topic, by the name that the scenario uses for it. This is `input` (default), or the intermediate
      topic of a chain.
    - `reassign`: whether a new replica, which does not know the topic's producer, becomes the leader after the
      deletion. For an intermediate topic, `when` must name the worker that writes it, at the phase `polled` or `begun`.
    """

    to: Literal["behind", "up-to", "past", "end"]
    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")] = "input"
    reassign: bool = False
    _later_keys = ("from_start", "reassign")

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics that a group reads; others have no committed offset to delete up to."""
        return workload.read_topics

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Refuse an application that commits no offsets, and keys with which the producer would not wait."""
        if app and not pipeline.claim.records_progress:
            return f"name: {self.name}: this fault needs an application that commits its offsets in a consumer group"
        if not self.reassign:
            return "to: end; allowed without reassign: behind, up-to, past" if self.to == "end" else ""
        if self.to not in ("up-to", "end"):
            return f"to: {self.to}; allowed with reassign: up-to, end"
        if self.topic in (each.name for each in pipeline.sources):
            return (
                "when: cannot be combined with reassign on an input topic, which the workers must read to its end"
                if self.when
                else ""
            )
        if app:
            return f"topic: {self.topic}; allowed with reassign and [app]: an input"
        waits = self.when is not None and self.when.phase in ("polled", "begun")
        return "" if waits else f"reassign: needs when, with the worker that writes {self.topic} at polled or begun"


class DeleteRecords:
    """Records are deleted relative to the committed offsets."""

    name: ClassVar = "delete-records"
    about: ClassVar = "Deletes the records of a topic up to a point before, at or after the committed offset."
    params: ClassVar = DeleteRecordsSpec

    def traits(self, spec: DeleteRecordsSpec, /) -> FaultTraits:
        """Return which topic loses records."""
        needs: tuple[Capability, ...] = ("settings", "transaction-state") if spec.reassign else ()
        return FaultTraits(needs=needs, topic=spec.topic, deletes_records=True, moves_offsets=True)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the deletion of processed inputs, if a group tells which these are."""
        keys = {"to": "behind", "topic": first_input(observed), "at_s": 5}
        does = "Records of an input that had been committed were deleted."
        yield plan("delete-records", 200, keys, suits=observed.pipeline.sources[0].tracked, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[DeleteRecordsSpec]) -> Undo:
        """Delete the records; with `reassign`, replace the leaders' replicas before the producer goes on."""
        if not fault.spec.reassign:
            self._delete(context, fault)
            return lambda: None
        with _new_leaders.producer_waiting(context, fault, fault.spec.topic):
            self._delete(context, fault)
            _new_leaders.replace(context, fault.id, fault.spec.topic, wholly=fault.spec.to == "end")
        return lambda: None

    def _delete(self, context: FaultContext, fault: PlannedFault[DeleteRecordsSpec]) -> None:
        """Delete the records, and record the low watermarks that the brokers returned.

        Raises DeadlineError when the group has no committed offset 30 s after the workers' own time-outs, and
        HarnessError when no group reads the topic.
        """
        admin, topic = context.cluster.patient_admin, context.names.topic(fault.spec.topic)
        group = next((group for group, read in context.names.read if read == topic), None)
        if group is None:
            raise HarnessError(
                f"delete-records: no group reads the topic {fault.spec.topic}, and this fault needs a consumer group's "
                "committed offsets; choose a topic that the pipeline reads"
            )
        partitions = context.names.pipeline.partitions(fault.spec.topic)

        def committed() -> dict[Partition, int]:
            return settled.committed(context, [topic])

        def deletable() -> dict[Partition, int]:
            found, first = committed(), admin.offsets(partitions, "earliest", "read_uncommitted")
            least = 2 if fault.spec.to == "behind" else 1
            return found if any(offset - first[each] >= least for each, offset in found.items()) else {}

        deadline_s = context.patient(_OFFSETS_DEADLINE_S)
        stable = until(f"committed offsets of the group {group}", committed, deadline_s=deadline_s)
        if fault.spec.to != "past":  # an earlier deletion, or retention, may have left nothing below them
            with suppress(DeadlineError):  # `missing` reports it
                what, abort = "records below a committed offset", context.check_aborted
                stable = until(what, deletable, deadline_s=_OFFSETS_DEADLINE_S, abort=abort)
        starts = admin.offsets(partitions, "earliest", "read_uncommitted")
        ends = admin.offsets(partitions, "latest", "read_uncommitted")
        before = {
            each: {
                "behind": (starts[each] + position) // 2,
                "up-to": position,
                "past": position + (ends[each] - position + 1) // 2,
                "end": ends[each],
            }[fault.spec.to]
            for each, position in stable.items()
        }
        low = admin.delete_records(before)
        context.note(
            RecordsDeleted(
                fault=fault.id,
                to=fault.spec.to,
                topic=fault.spec.topic,
                partitions=[
                    DeletedTo(
                        partition=p, position=stable[t, p], start=starts[t, p], low_watermark=mark, end=ends[t, p]
                    )
                    for (t, p), mark in sorted(low.items())
                ],
            )
        )

    def hold(self, context: FaultContext, fault: PlannedFault[DeleteRecordsSpec], _undo: Undo) -> None:
        """Return at once, since a deletion is not undone; with `reassign`, when the producer has written again."""
        if fault.spec.reassign:
            _new_leaders.await_producer(context, fault, fault.spec.topic)

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return the keys of a random deletion: always `up-to`, which must harm no pipeline.

        None if the group commits no offsets, up to which records could be deleted.
        """
        first = chance.workload.sources[0].name
        return None if chance.workload.in_database else {"to": "up-to", "topic": first}

    def missing(self, fault: PlannedFault[DeleteRecordsSpec], events: Events) -> str | None:
        """Return a message unless records were deleted, for `past` beyond a committed offset, or as `reassign` says."""
        marks = [mark for event in events.of(RecordsDeleted, fault=fault.id) for mark in event.partitions]
        if fault.spec.to == "past":
            if not any(mark.low_watermark > mark.position for mark in marks):
                return "no partition's low watermark passed its committed offset"
        elif not any(mark.low_watermark > mark.start for mark in marks):
            return "no record was deleted"
        return _new_leaders.missing(fault.id, events) if fault.spec.reassign else None


FAULT = DeleteRecords()
