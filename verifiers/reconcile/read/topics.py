"""The topics of a reconciliation on their clusters: their offsets, and the waits for what is in flight."""

import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, DeadlineError, suggestion
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.external.permissions import readable
from onceproof.verifiers.audit import logs
from onceproof.verifiers.audit.checkpoints import Checkpoints
from onceproof.verifiers.audit.copies import LogCopies, frames
from onceproof.verifiers.collect import fetched, segments
from onceproof.verifiers.collect import topics as source
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.spark.frames import rows, small

Offsets = Mapping[Partition, int]


class NoOffsets(BadInput):
    """What should record a pipeline's position has none."""


@dataclass(frozen=True)
class Topics:
    """Some topics of one cluster. The methods raise AdminError when it does not answer.

    `deleted` has the partitions that a state has read and that no longer exist, with the offsets at their ends.
    """

    connection: Connection
    admin: Admin
    partitions: Sequence[Partition]
    deleted: Offsets = field(default_factory=dict)

    @classmethod
    def of(cls, connection: Connection, admin: Admin, names: Iterable[str]) -> "Topics":
        """Return topics. Raises BadInput when one does not exist, or may not be read."""
        return cls(connection, admin, [place for name in names for place in readable(admin, name).partitions])

    def starts(self) -> Offsets:
        """Return the log start offsets."""
        return {**self.deleted, **self.admin.offsets(self.partitions, "earliest", "read_uncommitted")}

    def stable(self) -> Offsets:
        """Return the last stable offsets."""
        return {**self.deleted, **self.admin.offsets(self.partitions, "latest", "read_committed")}

    def high(self) -> Offsets:
        """Return the high watermarks."""
        return {**self.deleted, **self.admin.offsets(self.partitions, "latest", "read_uncommitted")}

    def at(self, timestamp_ms: int, otherwise: Offsets) -> Offsets:
        """Return the offsets of the first records from a time on, but none above `otherwise`."""
        found = self.admin.offsets_at(self.partitions, max(0, timestamp_ms))
        return {place: min(end, found.get(place, end)) for place, end in otherwise.items()}

    def committed(self, group: str, also: Iterable[Partition] = ()) -> Offsets:
        """Return the committed offsets of a group.

        Raises BadInput when it has none of these partitions, nor of those in `also`, or may not be described.
        """
        try:
            found = self.admin.committed(group)
        except AdminError as error:
            if not str(error).startswith("GroupAuthorization"):
                raise
            raise BadInput(
                f"group {group[:250]}: you are not authorised to read its offsets; allowed: a principal with the ACL "
                f"Describe on Group {group[:250]}"
            ) from None
        if found.keys().isdisjoint([*self.partitions, *also]):
            alike = suggestion(group, self.admin.groups() - {group})
            raise NoOffsets(f"group {group[:250]}: it has no committed offsets of {self.partitions[0][0]}{alike}")
        return found

    def offsets_without_records(
        self, spark: SparkSession, first: Offsets, ends: Offsets
    ) -> dict[Partition, tuple[int, int]]:
        """Return the least and the most offsets of each range that have no committed record, by reading its batches.

        Markers have none. Records of a producer that has aborted a transaction may be aborted.
        """
        starts, high = self.starts(), self.high()
        spans = {place: (max(first[place], starts[place]), end) for place, end in ends.items() if starts[place] < end}
        spans = {place: span for place, span in spans.items() if span[0] < span[1]}
        found = {place: (0, end - first[place]) for place, end in ends.items()}
        ranges = [fetched.Range(topic=t, partition=p, start=at, end=high[t, p]) for (t, p), (at, _) in spans.items()]
        if not ranges:
            return found
        bounds = small(
            spark, ((*at, *span) for at, span in spans.items()), "topic string, partition int, lo bigint, hi bigint"
        )
        batches = segments.log_rows(spark, fetched.options(spark, self.connection, ranges)).where("first IS NOT NULL")
        beyond = "greatest(lo - first, 0L) + greatest(last + 1 - hi, 0L)"
        by_producer = batches.join(F.broadcast(bounds), ["topic", "partition"]).groupBy(
            "topic", "partition", F.expr("IF(transactional, producer_id, -1L)")
        )
        of_producer = (
            "count_if(control IS NOT NULL AND first >= lo AND first < hi) AS markers",
            f"sum(IF(control IS NULL, greatest(records - ({beyond}), 0L), 0L)) AS records",
            "count_if(lower(control) = 'abort') AS aborts",
        )
        sums = by_producer.agg(*map(F.expr, of_producer)).groupBy("topic", "partition")
        for topic, partition, markers, records in rows(
            sums.agg(F.sum("markers"), F.expr("sum(IF(aborts > 0, 0L, records))"))
        ):
            found[topic, partition] = markers, found[topic, partition][1] - records
        return found

    def records_from(self, offsets: Offsets) -> int:
        """Return how many offsets the partitions have from these on."""
        starts = self.starts()
        return sum(max(0, end - max(starts[place], offsets.get(place, 0))) for place, end in self.high().items())

    def ids(self) -> dict[str, str]:
        """Return the id of each topic."""
        return {name: each.id for name, each in self.admin.describe({topic for topic, _ in self.partitions}).items()}

    def grown(self) -> list[str]:
        """Return the topics that have more partitions by now."""
        found = self.admin.describe({topic for topic, _ in self.partitions})
        return sorted(name for name, each in found.items() if not set(each.partitions) <= set(self.partitions))

    def compacted(self) -> set[str]:
        """Return the topics that are not known to be free of compaction."""
        names = {topic for topic, _ in self.partitions}
        with suppress(AdminError):  # the principal may not describe configurations
            names = {name for name in names if self.admin.topic_setting(name, "cleanup.policy") != "delete"}
        return names

    def retention(self, topic: str) -> tuple[int | None, bool]:
        """Return the age at which the records of a topic expire, or None, and whether they may also expire by size."""
        with suppress(AdminError, ValueError):
            age_ms, size = (int(self.admin.topic_setting(topic, f"retention.{each}")) for each in ("ms", "bytes"))
            if "delete" in self.admin.topic_setting(topic, "cleanup.policy"):
                return age_ms if age_ms >= 0 else None, size >= 0
        return None, False

    def whole_from(self, spark: SparkSession, first: Offsets | None = None) -> Offsets:
        """Return the offset of each partition below which retention or compaction may have removed records.

        The batches of a topic are read for it, from the offsets `first` on, unless it is known not to be compacted.
        """
        names, starts = (
            self.compacted(),
            {place: max(at, (first or {}).get(place, 0)) for place, at in self.starts().items()},
        )
        ends = {place: end for place, end in self.high().items() if place[0] in names and starts[place] < end}
        ranges = [fetched.Range(topic=t, partition=p, start=starts[t, p], end=end) for (t, p), end in ends.items()]
        if not ranges:
            return starts
        noted = {(place, fetched.BROKER): Checkpoints(base=end) for place, end in ends.items()}
        read = frames(spark, fetched.options(spark, self.connection, ranges))
        held = logs.logs(LogCopies(**read, size=0, noted=noted, stopped=True))
        return {
            place: max(start, held[place][fetched.BROKER].whole_from if place in held else 0)
            for place, start in starts.items()
        }


def settle(spark: SparkSession, inputs: Topics, outputs: Topics, group: str, *, until: float, deadline_s: float) -> str:
    """Wait until the outputs of processed inputs can be read, and return what kept them; empty if nothing did.

    A model by key needs this, since no id says which keys a record in flight will change. That is until the time
    `until` of the monotonic clock, for producers that retry; until a group has processed the topics that it writes for
    itself, as Kafka Streams does; and until the transactions that are then open have ended.
    """
    time.sleep(max(0.0, until - time.monotonic()))
    try:
        own = (
            {topic for topic, _ in inputs.admin.group_offsets(group) if topic.startswith(f"{group}-")}
            if group
            else set()
        )
        own -= {topic for topic, _ in inputs.partitions}
        between = Topics.of(inputs.connection, inputs.admin, sorted(own))
        for _ in own:  # a record may pass each of them
            behind = partial(_behind, spark, between, group, between.high())
            until_none(f"the group {group} to process its own topics", behind, deadline_s=deadline_s, every_s=1)
        ends = outputs.high()
        until_none("open transactions to end", partial(_unstable, outputs, ends), deadline_s=deadline_s, every_s=1)
    except (DeadlineError, BadInput) as error:
        return str(error)
    return ""


def _unstable(topics: Topics, ends: Offsets) -> str:
    held = [(place, offset) for place, offset in sorted(topics.stable().items()) if offset < ends[place]]
    return first_of([f"{topic}/{partition} is open from offset {offset}" for (topic, partition), offset in held])


def _behind(spark: SparkSession, topics: Topics, group: str, ends: Offsets) -> str:
    """Return a topic in which a group still has a record to process, below these ends."""
    if unstable := _unstable(topics, ends):
        return unstable
    committed = topics.admin.committed(group)
    left = ranges({place: max(start, committed.get(place, 0)) for place, start in topics.starts().items()}, ends)
    for topic in sorted({each["topic"] for each in left}):
        if not source.read(spark, topics.connection, topic, left, "read_committed", expiring=True).isEmpty():
            return f"{topic} has records above the committed offsets"
    return ""


def ranges(starts: Offsets, ends: Offsets) -> list[dict[str, Any]]:
    """Return the ranges that are not empty, as `collect.topics.read` takes them."""
    return [
        {"topic": topic, "partition": partition, "start": starts[topic, partition], "end": end}
        for (topic, partition), end in sorted(ends.items())
        if starts[topic, partition] < end
    ]
