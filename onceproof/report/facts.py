"""What the witnesses of a run say of the records at a range of offsets.

    input/3    0 to 31    log       batch 0 to 31 of input/3: producer 1000 epoch 0, sequence 0, visible, on broker1
    input/3    0 to 60    worker    worker-0.1 reported ok for transaction 1, which read input/3 0 to 60
    input/3    0 to 60    group     61 was committed by worker-0.1 in a transaction of producer 1 epoch 0, …

A run has few of these facts for its number of records, so a report contains all of them, and finds the story of a
record in them without the tables.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow.compute as pc
import pyarrow.dataset as ds

from onceproof.harness.record.events import Invoked, Outcome, PositionReset, RecordsDeleted, TopicRecreated
from onceproof.report.stored_run import Row, StoredRun

Place = tuple[str, int, int]  # the workload's own name of a topic, partition, offset
_ANY_OFFSET = (1 << 53) - 1  # the largest integer that the page keeps exactly


@dataclass(frozen=True, kw_only=True)
class Fact:
    """What a witness says of the records at the offsets `first` to `last` of a partition; `topic` is the workload's.

    `at` is in seconds since the start of the run, and None if the witness has no clock.
    """

    topic: str
    partition: int
    first: int
    last: int
    witness: str
    says: str
    at: float | None = None

    def tells_of(self, place: Place) -> bool:
        """Return whether it is about the record at a place."""
        topic, partition, offset = place
        return (topic, partition) == (self.topic, self.partition) and self.first <= offset <= self.last


def of(folder: StoredRun, place: Place | None = None, *, observed: bool = True) -> list[Fact]:
    """Return the facts about the record at a place, or all facts of a run, in the order in which a story tells them.

    Without `observed`, what the observers read is left out, which has a row for each output.
    """
    told = [
        *_log(folder, place),
        *_deleted(folder),
        *_read(folder),
        *(observed_at(folder, place) if observed else ()),
        *_covered(folder, place),
    ]
    if recreated := folder.events.first(TopicRecreated):
        told = [*(each for each in told if each.topic != recreated.topic), *_ambiguous(recreated)]
    return [each for each in told if place is None or each.tells_of(place)]


def _ambiguous(event: TopicRecreated) -> Iterator[Fact]:
    """Yield what stands for all facts about the offsets of a topic that was created again."""
    says = f"{event.topic} was created again for input {event.first_number} and later ones, so no offset is followed"
    for partition in range(len(event.ends)):
        yield Fact(topic=event.topic, partition=partition, first=0, last=_ANY_OFFSET, witness="group", says=says)


def producer(row: Row) -> str:
    """Return the producer of a row in words."""
    if row["producer_id"] < 0:
        return "no producer id"
    return f"producer {row['producer_id']} epoch {row['producer_epoch']}"


def _log(folder: StoredRun, place: Place | None) -> Iterator[Fact]:
    """Yield the batches of the leaders' logs."""
    condition: Any = None
    if place is not None:
        inside = (ds.field("first") <= place[2]) & (ds.field("last") >= place[2])
        condition = _at(folder, place) & inside
    for batch in folder.rows("tables/batches.parquet", condition, ("topic", "partition", "first")):
        topic, partition = folder.role(batch["topic"]), batch["partition"]
        if (topic, partition) not in folder.leaders or folder.leaders[topic, partition] != batch["broker"]:
            continue
        kind = (
            f"{batch['control']} marker, " if batch["control"] else "transactional, " if batch["transactional"] else ""
        )
        ends = f", and the marker at {batch['marker']}" if batch["marker"] is not None else ""
        says = (
            f"batch {batch['first']} to {batch['last']} of {topic}/{partition}: {producer(batch)}, sequence "
            f"{batch['sequence']}, {kind}{batch['fate']}{ends}, on {batch['broker']}"
        )
        at = {"first": batch["first"], "last": batch["last"]}
        yield Fact(topic=topic, partition=partition, **at, witness="log", says=says)


def _deleted(folder: StoredRun) -> Iterator[Fact]:
    """Yield the deletions of records."""
    for event in folder.events.of(RecordsDeleted):
        for each in event.partitions:
            says = f"removed: the log of {event.topic}/{each.partition} starts at {each.low_watermark} now"
            yield Fact(
                topic=event.topic,
                partition=each.partition,
                first=0,
                last=each.low_watermark - 1,
                witness="log",
                says=says,
                at=event.at - folder.start,
            )


def _progress(event: Invoked | Outcome, inputs: str, *, is_invoked: bool) -> str:
    """Return what a worker did with some inputs. A success without a call of commit was no transaction."""
    who = f"{event.source}.{event.incarnation}"
    if isinstance(event, Outcome) and event.type == "ok" and not is_invoked:
        return f"{who} marked {inputs} as processed, without a transaction"
    told = "is about to commit" if isinstance(event, Invoked) else f"reported {event.type} for"
    return f"{who} {told} transaction {event.transaction}, which read {inputs}"


def _read(folder: StoredRun) -> Iterator[Fact]:
    """Yield the transactions that read inputs, and resets of a position that passed some."""
    invoked = {(each.process, each.transaction) for each in folder.events.of(Invoked)}
    for event in folder.events:
        if isinstance(event, Invoked | Outcome) and event.source.startswith("worker-"):
            if not folder.pipeline.reads_input(event.worker):
                continue
            is_invoked = (event.process, event.transaction) in invoked
            for index, (first, after) in event.sources.items():
                topic, partition = folder.input_at(int(index))
                yield Fact(
                    topic=topic,
                    partition=partition,
                    first=first,
                    last=after - 1,
                    witness="worker",
                    says=_progress(event, f"{topic}/{partition} {first} to {after - 1}", is_invoked=is_invoked),
                    at=event.at - folder.start,
                )
        if isinstance(event, PositionReset):
            says = f"{event.source}.{event.incarnation} was reset from {event.expected} to {event.found}, past it"
            yield Fact(
                topic=folder.pipeline.sources[0].name,
                partition=event.partition,
                first=event.expected,
                last=event.found - 1,
                witness="worker",
                says=says,
                at=event.at - folder.start,
            )


def observed_at(folder: StoredRun, place: Place | None) -> Iterator[Fact]:
    """Yield what the observers read during the run; offsets that one poll returned are one fact."""
    condition = None if place is None else _at(folder, place) & (ds.field("offset") == place[2])
    read = folder.sorted("ledger/*/observed-*.parquet", condition, ("topic", "partition", "offset", "at"))
    offsets = read["offset"].to_numpy()
    new = np.diff(offsets) != 1
    for column in (read[name] for name in ("topic", "partition", "at")):
        new |= pc.not_equal(column[1:], column[:-1]).to_numpy()
    ends = np.flatnonzero(np.append(new, True)[: len(read)])
    for row, count in zip(read.take(ends).to_pylist(), np.diff(ends, prepend=-1).tolist(), strict=True):
        yield Fact(
            topic=folder.role(row["topic"]),
            partition=row["partition"],
            first=row["offset"] - count + 1,
            last=row["offset"],
            witness="observer",
            says="read it under read_committed",
            at=row["at"] - folder.start,
        )


def _covered(folder: StoredRun, place: Place | None) -> Iterator[Fact]:
    """Yield, for each range of inputs, the first visible commit that covers it."""
    condition = ds.field("topic").isin([each.location for each in folder.pipeline.sources]) & (
        ds.field("fate") == "visible"
    )
    if place is not None:
        condition = condition & (ds.field("partition") == place[1])
    covered: dict[tuple[str, int], int] = {}
    for row in folder.rows("tables/commits.parquet", condition, ("log", "offset")):
        topic, partition, position = folder.role(row["topic"]), row["partition"], row["position"]
        before = covered.get((topic, partition), 0)
        if position <= before:
            continue
        covered[topic, partition] = position
        who = "" if row["worker"] is None else f" by worker-{row['worker']}.{row['incarnation']}"
        how = f"in a transaction of {producer(row)}" if row["transactional"] else "outside of a transaction"
        at = f"__consumer_offsets/{row['log']} offset {row['offset']}"
        yield Fact(
            topic=topic,
            partition=partition,
            first=before,
            last=position - 1,
            witness="group",
            says=f"{position} was committed on {topic}/{partition}{who} {how}, at {at}, so it counts as processed",
        )


def _at(folder: StoredRun, place: Place) -> Any:
    return (ds.field("topic") == folder.topic(place[0])) & (ds.field("partition") == place[1])


def without_cover(folder: StoredRun) -> bool:
    """Return whether an input that no commit covers is worth a word: the pipeline commits its positions in a group."""
    return folder.pipeline.claim.commits_offsets


def ids_of(folder: StoredRun) -> Sequence[tuple[str, str]]:
    """Return each record of the coordinators' logs: the transactional id, and what the record says."""
    return [
        (
            row["transactional_id"],
            f"__transaction_state/{row['log']} offset {row['offset']}: {row['state']}, {producer(row)}"
            + (f", {', '.join(sorted(map(folder.role, row['partitions'])))}" if row["partitions"] else ""),
        )
        for row in folder.rows("tables/states.parquet", None, ("log", "offset"))
    ]
