"""Choose the replica of each partition by which an audit judges, and compare the replicas with each other.

    logs(copies)                (topic, partition) → broker → Log
    chosen(logs)                the broker whose replica has the latest leader epoch; of several, the one that reaches
                                furthest, without a damaged batch if possible

A log is judged behind its last missing offset, and not at all if a batch does not have its CRC.

A replica that is empty, stale or missing is thus passed over, and records that only a dead leader had are ignored.
Batches of the message formats 0 and 1 are only checked by their CRC, and compared between replicas.

A copy of stopped brokers may lack offsets of a partition that no `cleaner-offset-checkpoint` lists. Nothing is
concluded from what is missing there, and the verdict is `unknown` at best.
"""

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from pyspark.sql import Row
from pyspark.sql import functions as F

from onceproof.harness.base.text import counted
from onceproof.harness.record.results import Reason
from onceproof.verifiers.audit.checkpoints import Checkpoints, Place
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.evidence import fingerprints, replica_divergence
from onceproof.verifiers.evidence.findings import Sample
from onceproof.verifiers.evidence.fingerprints import NOTHING, Fingerprint
from onceproof.verifiers.evidence.tables import over_earlier
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.served.differences import Range, ranges_frame
from onceproof.verifiers.spark.frames import rows, small


@dataclass(frozen=True, kw_only=True)
class Log:
    """A replica's log: its first and last offset (an empty one ends before it begins), and how many batches it has.

    From `whole_from` on no offset is missing or there twice, and from `untouched_from` on the cleaner has not rewritten
    a batch either. `damaged` is the offset of the first batch that does not have its CRC. `epoch` is the leader epoch
    of its end, −1 if it is not known, and `last_ms` the timestamp of its last batch.
    """

    first: int = 0
    last: int = -1
    batches: int = 0
    whole_from: int = 0
    untouched_from: int = 0
    last_ms: int = 0
    damaged: int | None = None
    epoch: int = -1

    @property
    def rank(self) -> tuple[int, int, bool, int]:
        """The order of replicas: the one that is judged is the highest.

        A broker that died as the leader may have a longer log, which nobody else had accepted (KIP-101).
        """
        return self.epoch, self.last, self.damaged is None, self.batches

    @property
    def holed(self) -> bool:
        """Whether offsets are missing between its first and its last one."""
        return self.whole_from > self.first

    @property
    def whole(self) -> bool:
        """Whether it has every offset from its first to its last one, and every batch has its CRC."""
        return not self.holed and self.damaged is None


Held = Mapping[Place, Mapping[str, Log]]  # the log of each partition on each broker


def logs(copies: LogCopies) -> dict[Place, dict[str, Log]]:
    """Return the log of each replica."""
    found: dict[Place, dict[str, Log]] = defaultdict(dict)
    for (place, broker), noted in copies.noted.items():
        at = noted.base
        found[place][broker] = Log(first=at, last=at - 1, whole_from=at, untouched_from=at, epoch=noted.epoch(at))
    earlier = over_earlier(("topic", "partition", "broker"), "first")
    following = copies.batches.selectExpr("*", f"coalesce(max(last) {earlier} + 1, first) AS due")
    broken = "records != last - first + 1 OR first < due"
    whole_from = f"CASE WHEN {broken} THEN greatest(last + 1, due) WHEN first > due THEN first END"
    columns = (
        "min(first) AS first",
        "max(last) AS last",
        "max(first) AS last_batch",
        "count(*) AS batches",
        f"coalesce(max({whole_from}), min(first)) AS whole_from",
        "coalesce(max(IF(rewritten, last + 1, NULL)), 0) AS rewritten",
        "max_by(timestamp_ms, first) AS last_ms",
        "min(IF(intact = false, first, NULL)) AS damaged",
    )
    for row in rows(following.groupBy("topic", "partition", "broker").agg(*map(F.expr, columns))):
        place = row["topic"], row["partition"]
        found[place][row["broker"]] = _log(row, noted_of(copies, place, row["broker"]), stopped=copies.stopped)
    for of in found.values():
        if any(log.batches and log.epoch < 0 for log in of.values()):  # they cannot be compared then
            of.update({broker: replace(log, epoch=-1) for broker, log in of.items()})
        begins = max(log.first for log in of.values())  # a replica that ends before another one begins is stale
        of.update({broker: replace(log, epoch=-2) for broker, log in of.items() if log.last + 1 < begins})
    return found


def _log(row: Row, noted: Checkpoints, *, stopped: bool) -> Log:
    last, whole_from, damaged = row["last"], row["whole_from"], row["damaged"]
    if not stopped and damaged == row["last_batch"] >= max(noted.base, noted.hw or 0):  # it was being written
        last, damaged = damaged - 1, None
    if noted.base > last + 1:  # the end of a segment is missing
        last, whole_from = noted.base - 1, noted.base
    return Log(
        first=row["first"],
        last=last,
        batches=row["batches"],
        whole_from=min(whole_from, last + 1),
        untouched_from=max(whole_from, row["rewritten"]),
        last_ms=0 if row["damaged"] is not None else max(0, row["last_ms"]),
        damaged=damaged,
        epoch=noted.epoch(last),
    )


def noted_of(copies: LogCopies, place: Place, broker: str) -> Checkpoints:
    """Return what is noted of a replica; a run's tables note nothing."""
    return copies.noted.get((place, broker), Checkpoints())


def ranked(held: Mapping[str, Log]) -> list[str]:
    """Return the brokers that hold a replica, the one whose replica is judged first."""
    return sorted(held, key=lambda broker: held[broker].rank, reverse=True)


def chosen(held: Mapping[str, Log]) -> str:
    """Return the broker whose replica is judged."""
    return ranked(held)[0]


def compared(copies: LogCopies, held: Mapping[Place, Mapping[str, Log]]) -> Iterator[Range]:
    """Yield what can be compared: each replica below the high watermark that its broker noted.

    Each broker cleans a compacted log by itself, so batches are compared from where no cleaner has been.
    """
    for place, of in held.items():
        before = 0
        for end, among in levels({broker: limit(copies, place, broker, log) for broker, log in of.items()}):
            begins = [max(of[each].untouched_from, noted_of(copies, place, each).cleaned or 0) for each in among]
            if max(before, *begins) < end:
                yield Range(place=place, start=max(before, *begins), end=end, brokers=among)
            before = end


def levels(ends: Mapping[str, int | None]) -> Iterator[tuple[int, tuple[str, ...]]]:
    """Yield each of the ends of replicas that at least two of them reach, in order, with the brokers of those."""
    known = {broker: end for broker, end in ends.items() if end is not None}
    for end in sorted(set(known.values())):
        if len(among := tuple(broker for broker, own in known.items() if own >= end)) > 1:
            yield end, among


def limit(copies: LogCopies, place: Place, broker: str, log: Log) -> int | None:
    """Return the offset up to which a replica can be compared with others; None if that is not known."""
    noted = noted_of(copies, place, broker)
    if noted.hw is None and not copies.stopped:
        return None
    return log.last + 1 if noted.hw is None else min(noted.hw, log.last + 1)


def divergence(copies: LogCopies, ranges: Sequence[Range], most: int) -> tuple[int, list[Sample]]:
    """Return the number of batches that not all replicas in a range hold, and the first of them, at `most`."""
    if not ranges:  # speed
        return 0, []
    spark, lane = copies.batches.sparkSession, ["topic", "partition", "broker"]
    inside = copies.batches.join(ranges_frame(spark, ranges), lane).where("first >= start AND last < high")
    made = inside.groupBy(*lane, "start").agg(*fingerprints.aggregates(*fingerprints.fingerprint(fingerprints.BATCH)))
    by_range: dict[tuple[Place, int], dict[str, Fingerprint]] = defaultdict(dict)
    for row in rows(made):
        by_range[(row["topic"], row["partition"]), row["start"]][row["broker"]] = fingerprints.read(row)
    differ = [
        (*each.place, each.start)
        for each in ranges
        if len({by_range[each.place, each.start].get(broker, NOTHING) for broker in each.brokers}) > 1
    ]
    if not differ:  # speed
        return 0, []
    places = F.broadcast(small(spark, differ, "topic string, partition int, start bigint"))
    wrong = replica_divergence.different(inside.join(places, ["topic", "partition", "start"])).persist()
    first = wrong.orderBy("topic", "partition", "first").limit(most)
    return wrong.count(), list(map(replica_divergence.sample, rows(first)))


def uncompared(copies: LogCopies, held: Mapping[Place, Mapping[str, Log]], ranges: Sequence[Range]) -> Iterator[Reason]:
    """Yield why replicas are not, or not wholly, compared: what is not known of them, or what they have lost."""
    silent = []
    for place, of in sorted(held.items()):
        if len(of) > 1 and any(limit(copies, place, broker, log) is None for broker, log in of.items()):
            silent.append(place)
        for broker, log in sorted(of.items()):
            hw, where = noted_of(copies, place, broker).hw, f"{place[0]}/{place[1]} on {broker}"
            if copies.stopped and hw is not None and hw > log.last + 1:
                yield unknown(
                    f"{where} ends at {log.last + 1}, below its high watermark {hw}", "log-too-short", [place]
                )
            # A finding has it if it was compared, and `reasons` if the partition would be judged by it.
            if log.damaged is not None and broker != chosen(of) and not _inside(ranges, place, broker, log.damaged):
                says = f"{where} offset {log.damaged}: the batch does not match its CRC"
                yield unknown(says, "damaged-batch", [place])
    if silent:
        says = f"replicas of {counted(len(silent), 'partition')} were not compared, since it is not known how far"
        yield unknown(f"{says}: {_first_places(silent)}", "replicas-not-compared", silent)


def _first_places(places: Sequence[Place]) -> str:
    return first_of([f"{topic}/{partition}" for topic, partition in places])


def _inside(ranges: Sequence[Range], place: Place, broker: str, offset: int) -> bool:
    return any(each.place == place and broker in each.brokers and each.start <= offset < each.end for each in ranges)


def with_losses(copies: LogCopies, held: Mapping[Place, Mapping[str, Log]]) -> list[Place]:
    """Return the partitions with missing offsets that neither a running broker nor a cleaner explains."""

    def cleaned(place: Place) -> bool:
        return place[0].startswith("__") or any(
            noted_of(copies, place, each).cleaned is not None for each in held[place]
        )

    holed = (place for place, of in sorted(held.items()) if any(log.holed for log in of.values()))
    return [place for place in holed if copies.stopped and not cleaned(place)]


def reasons(held: Mapping[Place, Mapping[str, Log]], judged: Container[Place]) -> Iterator[Reason]:
    """Yield why partitions cannot be judged: the best replica of each has damaged batches, or offsets are missing.

    Offsets may be missing in partitions that are not in `judged`.
    """
    best = {place: of[chosen(of)] for place, of in sorted(held.items())}
    for (topic, partition), log in best.items():
        if log.damaged is not None:
            says = f"{topic}/{partition} offset {log.damaged}: the batch does not match its CRC"
            yield unknown(says, "damaged-batch", [(topic, partition)])
    with_holes = (place for place in best if place in judged and any(log.holed for log in held[place].values()))
    if holed := list(with_holes):
        says = "offsets are missing, and no cleaner-offset-checkpoint shows that compaction removed them"
        those = counted(len(holed), "partition|partitions was|were")
        yield unknown(f"{those} judged only in part, since {says}: {_first_places(holed)}", "offsets-missing", holed)
