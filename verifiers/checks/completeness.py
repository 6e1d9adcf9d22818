"""Check that the tables hold each partition completely; only there may a missing record be called lost.

In each partition, end − start = visible + aborted + control offsets: the batches account for every offset, and collect
read as many records as the log shows as visible. No record may be above the end: an LSO below the high watermark hides
records that may still become visible.

    output/3   end 1040   visible 1000 (read: 1000)   aborted 30   control 10      complete
    output/4   end 1040   visible 1000 (read:  999)   aborted 30   control 10      incomplete: no findings by absence

An input partition may start at the low watermark that a fault's delete-records returned, and no further. The group's
committed offsets must be the last ones that its partition of __consumer_offsets shows as committed, and compaction
must not have removed any record of that partition.

The client protocol allows gaps between offsets. Under the proof by it, the leader was asked for each offset, so a gap
in a topic that is not compacted is one for every reader, and the partition is complete.

Ledger mode does not read the input topic, so the batches alone decide whether its partitions are complete.
"""

from collections.abc import Iterable

from pyspark.sql import functions as F

from onceproof.harness.base.grouping import grouped
from onceproof.verifiers.evidence import incomplete_partitions
from onceproof.verifiers.evidence.check import LOG, OFFSETS_TOPIC, Check, Judged, Limit, Reason, Tables, counted, rows

CLAIM = "every offset of every judged partition is accounted for as a visible, an aborted or a control record"


def _judge(tables: Tables) -> Judged:
    reasons = [
        _reason(code, f"the records that were read of a partition are incomplete: {each.name}: {says}", each.place)
        for each, code, says in incomplete_partitions.problems(tables)
    ]
    reasons += [
        _reason("offsets-moved", f"the offsets of a partition moved, so somebody wrote while it was read: {moved}")
        for moved in tables.snapshot.moved
    ]
    reasons += [
        _reason(
            "unexplained-deletion",
            f"{each.name} starts at offset {each.start}, but no fault deleted its records beyond {to}",
            each.place,
        )
        for each in tables.input_partitions.values()
        if each.start > (to := incomplete_partitions.deleted_to(tables, tables.role(each.topic), each.partition))
    ]
    compared = tables.sizes("partitions", "offsets", "batches", "commits")
    why = tables.snapshot.narrower
    limits = (
        [
            Limit(
                says="only what Kafka clients can see was checked, not the coordinators' state or the followers' "
                f"replicas, since {why}"
            )
        ]
        if why
        else []
    )
    return Judged(compared=compared, reasons=reasons + _positions(tables), limits=limits)


def _reason(code: str, says: str, *partitions: tuple[str, int]) -> Reason:
    return Reason(kind="indeterminate", code=code, says=says, partitions=partitions)


def _listed(offsets: Iterable[tuple[tuple[str, int], int]]) -> dict[tuple[str, int], str]:
    """Return the different offsets of each partition as a text."""
    return {place: " and ".join(map(str, sorted(set(found)))) for place, found in grouped(offsets).items()}


def _positions(tables: Tables) -> list[Reason]:
    """Return reasons if the group's committed offsets are not the last ones in its log, or if that log was compacted.

    In the first case one of the two was read wrongly. In the second case the commits of single transactions are
    missing, on which other checks rely.
    """
    place = F.struct("offset", "position")
    visible = tables.all_commits.where("fate = 'visible'")
    last = visible.groupBy("topic", "partition", "group_id").agg(F.max(place).alias("last"))
    in_log = _listed(((row["topic"], row["partition"]), row["last"]["position"]) for row in rows(last))
    # A partition that several groups read has the ranges of each, and no single offset.
    pending = [
        ((span.topic, span.partition), span.first) for span in tables.snapshot.ranges or () if span.state == "pending"
    ]
    shown = _listed([*tables.snapshot.committed.items(), *(pair for pair in pending if pair[0] in in_log)])
    gone = tables.gone_from("__consumer_offsets")
    compacted = f"the group's log was compacted: {counted(gone, 'of its records is|are')} gone"
    reasons = [_reason("group-log-compacted", compacted)] if gone else []
    reasons += [
        _reason(
            "lso-behind",
            f"the LSO {each.end} of {each.name} is below the high watermark {each.high_watermark}",
            each.place,
        )
        for each in tables.snapshot.internal or ()
        if each.end != each.high_watermark
    ]
    of_group = not tables.pipeline.in_database and OFFSETS_TOPIC.met(tables)
    reasons += [
        _reason(
            "positions-differ",
            f"the group's committed offset on {topic}/{partition} is {shown.get((topic, partition))}, but the last "
            f"one in its log is {in_log.get((topic, partition))}",
            (topic, partition),
        )
        for topic, partition in sorted(shown.keys() | in_log.keys())
        if of_group and shown.get((topic, partition)) != in_log.get((topic, partition))
    ]
    return reasons + _damaged(tables)


def _damaged(tables: Tables) -> list[Reason]:
    """Return a reason if the bytes of batches from which this run is judged do not have the CRC of their header."""
    wrong = tables.leader_batches(tables.snapshot.logs).where("NOT intact")
    found = rows(wrong.select("topic", "partition", "first").orderBy("topic", "partition", "first"))
    if not found:
        return []
    first = f"the first in {found[0]['topic']}/{found[0]['partition']} at offset {found[0]['first']}"
    says = f"the bytes of {counted(len(found), 'batch|batches')} do not match their CRC, {first}"
    return [_reason("damaged-batch", says, *sorted({(each["topic"], each["partition"]) for each in found}))]


CHECK = Check(name="completeness", claim=CLAIM, run=_judge, needs=(LOG,))
