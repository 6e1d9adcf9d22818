"""Find the batches, committed offsets and outputs of producers and group members that had a successor.

`checks/zombies.py` has the rules, with examples.
"""

import math
from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from functools import reduce
from itertools import chain

from pyspark.sql import DataFrame, Window
from pyspark.sql import functions as F

from onceproof.harness.record.events import Assigned, Began, Invoked
from onceproof.harness.record.snapshot import OFFSETS
from onceproof.verifiers.evidence import sent_batches
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION, Tables, over_earlier
from onceproof.verifiers.spark.frames import is_empty, rows, small

OWNER = ["worker", "incarnation"]


@cached
def by_epoch(tables: Tables) -> DataFrame | None:
    """Return committed batches that follow a higher epoch of their producer id in their partition; None without any.

    Columns: those of `tables.log` with `first` renamed to offset, and `highest`, the highest epoch before the batch.
    The client protocol promises nothing of a marker's epoch, so the proof by it compares only what producers have sent.
    """
    earlier = over_earlier(("topic", "partition", "producer_id"), "first")
    log = tables.log.where("control IS NULL") if tables.snapshot.narrower else tables.log
    found = tables.unless_empty(
        log.selectExpr("*", f"max(producer_epoch) {earlier} AS highest")
        .where("producer_epoch < highest AND fate = 'visible'")
        .withColumnRenamed("first", "offset")
    )
    return None if found is None or sent_batches.rewritten(tables) else found


@cached
def late_offsets(tables: Tables) -> DataFrame | None:
    """Return offsets that zombies committed, as rows of `tables.commits`; None if there are none.

    They were committed by members that had a successor, or by producers of an older epoch.
    """
    found = [each for each in (_by_group(tables), _by_epoch_of_offsets(tables)) if each is not None]
    return tables.gathered(reduce(DataFrame.unionByName, found).distinct()) if found else None


@cached
def all_offsets(tables: Tables) -> DataFrame | None:
    """Return the places (log, offset) of all offsets that the transactions of `late_offsets` committed, or None.

    In some of a zombie's partitions, its successor may commit only after it.
    """
    late = late_offsets(tables)
    if late is None:
        return None
    beside = tables.all_commits.join(late.select(*TRANSACTION).distinct(), TRANSACTION, "left_semi")
    return tables.gathered(late.select("log", "offset").union(beside.select("log", "offset")).distinct())


def _by_epoch_of_offsets(tables: Tables) -> DataFrame | None:
    """Return visible commits that follow a higher epoch of their producer id in the group's log; None without any."""
    markers = tables.leader_batches(tables.snapshot.of_internal(OFFSETS)).where("control IS NOT NULL")  # speed
    epochs = ["log", "offset", "producer_id", "producer_epoch"]
    everything = markers.selectExpr("partition AS log", "first AS offset", "producer_id", "producer_epoch").unionByName(
        tables.commits.select(*epochs)
    )
    earlier = over_earlier(("log", "producer_id"), "offset")
    late = everything.selectExpr("*", f"max(producer_epoch) {earlier} AS highest").where("producer_epoch < highest")
    if is_empty(late):  # speed: what follows finds nothing then
        return None
    return tables.unless_empty(tables.commits.where("fate = 'visible'").join(late.select(*epochs), epochs, "left_semi"))


def _by_group(tables: Tables) -> DataFrame | None:
    """Return visible commits of members that had a successor; None if there are none."""
    order = Window.partitionBy("partition").orderBy("offset")
    owner = F.struct(*OWNER)
    seen = tables.commits.where("fate = 'visible' AND worker IS NOT NULL")
    if tables.pipeline.wiring.assignment != "group":
        return _by_incarnation(tables, seen)
    following = seen.withColumn("before", F.lag(owner).over(order))
    turns = following.where(~F.col("before").eqNullSafe(owner))  # speed: further commits of one owner are no new turn
    late: list[tuple[int, int, int | None]] = []
    runs: dict[int, list[Turn]] = {}
    told = {(partition, *owner) for partition, each in assignments(tables).items() for _, owner in each}
    judged = [
        row
        for row in rows(turns.select("partition", "offset", *TRANSACTION).orderBy("partition", "offset"))
        # else it reported no assignment of this partition, so it is not known when it had a successor
        if (row["partition"], row["worker"], row["incarnation"]) in told
        # else the history lacks some of what this member reported
        and (row["worker"], row["incarnation"]) not in tables.untold
    ]
    transactions = [(row["worker"], row["incarnation"], row["transaction"]) for row in judged]
    read = _read_at(tables, set(transactions))
    for row, transaction in zip(judged, transactions, strict=True):
        turn = Turn(offset=row["offset"], owner=transaction[:2], read=read.get(transaction, math.inf))
        runs.setdefault(row["partition"], []).append(turn)
    for partition, taken in runs.items():
        if partition in assignments(tables):  # otherwise no worker reported an assignment of it
            late += [(partition, *span) for span in _late(taken, assignments(tables)[partition])]
    if not late:  # speed: what follows finds nothing then
        return None
    spans = small(tables.spark, late, "partition int, from bigint, until bigint")
    inside = seen.join(F.broadcast(spans), "partition").where("offset >= from AND (until IS NULL OR offset < until)")
    return tables.gathered(inside.drop("from", "until"))


def _by_incarnation(tables: Tables, seen: DataFrame) -> DataFrame | None:
    """Return the visible commits of transactions that came after one of a later incarnation of the same worker.

    A transaction that did so in one partition is a zombie's in all of its partitions. None if there are none.
    """
    earlier = over_earlier(("partition", "worker"), "offset")
    late = seen.selectExpr("*", f"max(incarnation) {earlier} AS latest").where("incarnation < latest")
    return tables.unless_empty(
        seen.join(late.select(*TRANSACTION).distinct(), TRANSACTION, "left_semi").select(*seen.columns)
    )


@dataclass(frozen=True, kw_only=True)
class Turn:
    """A sequence of commits by one member: its first offset in the log, and when its inputs had been read (s)."""

    offset: int
    owner: tuple[int, int]
    read: float


def _late(taken: Sequence[Turn], assigned: Sequence[tuple[float, tuple[int, int]]]) -> Iterator[tuple[int, int | None]]:
    """Yield the ranges (first offset, end) of the group's log in which a member committed without an assignment.

    Each turn must have an assignment that is later than that of the previous turn, and no later than when the inputs of
    the turn's first transaction had been read. A turn without one is a zombie's, and the next turn is compared with the
    last turn that had one. The end is the offset at which the next turn begins; None if there is none.
    """
    place = 0
    for index, turn in enumerate(taken):
        mine = [at for at in range(place, len(assigned)) if assigned[at][1] == turn.owner]
        following = next((at for at in mine if assigned[at][0] <= turn.read), None)
        if following is None:
            yield turn.offset, taken[index + 1].offset if index + 1 < len(taken) else None
        else:
            place = following


def _read_at(tables: Tables, wanted: Set[tuple[int, int, int]]) -> dict[tuple[int, int, int], float]:
    """Return when each of these transactions had read its inputs: (worker, incarnation, transaction) → seconds.

    Our own workers begin a transaction then. An application may be assigned partitions, and read from them, while its
    transaction is open, but before it sends their offsets.
    """
    began = (((each.worker, each.incarnation, each.transaction), each.t) for each in tables.events.each(Began))
    sent = (((each.worker, each.incarnation, each.transaction), each.sent) for each in tables.events.each(Invoked))
    return {each: at for each, at in chain(began, sent) if at is not None and each in wanted}  # speed


@cached
def assignments(tables: Tables) -> dict[int, list[tuple[float, tuple[int, int]]]]:
    """Return when each input partition was assigned to which member (worker, incarnation), as the member learned it."""
    found: dict[int, list[tuple[float, tuple[int, int]]]] = {}
    for event in sorted(tables.events.of(Assigned), key=lambda each: each.t):
        for partition in event.partitions:
            found.setdefault(partition, []).append((event.t, (event.worker, event.incarnation)))
    return found


def outputs(tables: Tables) -> list[DataFrame]:
    """Return the outputs that zombies wrote, each frame with the columns of `tables.outputs`."""
    late, positions = by_epoch(tables), late_offsets(tables)
    found = [] if late is None else [in_batches(tables, late)]
    return found if positions is None else [*found, beside_offsets(tables, positions)]


def in_batches(tables: Tables, late: DataFrame) -> DataFrame:
    """Return the outputs in the batches of `by_epoch`."""
    places = late.select("topic", "partition", F.explode(F.expr("sequence(offset, last)")).alias("offset"))
    return tables.outputs.join(places, PLACE, "left_semi")


def beside_offsets(tables: Tables, positions: DataFrame) -> DataFrame:
    """Return the outputs of the transactions that committed `late_offsets`."""
    return tables.outputs.join(positions.select(*TRANSACTION).distinct(), TRANSACTION, "left_semi")


def moved(tables: Tables) -> set[int]:
    """Return the input partitions whose last committed offset was committed by a zombie."""
    positions = late_offsets(tables)
    if positions is None:
        return set()
    last = tables.commits.where("fate = 'visible'").groupBy("partition").agg(F.max("offset").alias("offset"))
    return {row["partition"] for row in rows(positions.join(last, ["partition", "offset"]).select("partition"))}
