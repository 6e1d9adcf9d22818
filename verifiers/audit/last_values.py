"""Compare the replicas of the partitions that a cleaner has been at, by what a read_committed consumer gets of them.

    with_differences(copies)      reads these partitions again, now with their keys
    judge(copies, held, states)   needs only what that has kept

A running cluster goes on cleaning while it is read, so one reading can show a record without the tombstone that has
since replaced it. A difference counts if three readings in a row show it: the third one proves that the record was
there throughout the second one, which ends behind all that the cleaners had used during the first one.

A difference is only a note if the key was overwritten after the audited range. It is `unknown` if a tombstone that was
not yet fetched could explain it, or a segment that was replaced during the copy. If every partition is cleaned to its
end, only these last values are judged, and the verdict is `unknown` if no key was compared.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.base.text import counted
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Limit, Reason
from onceproof.harness.record.tables import DIFFERENCES
from onceproof.verifiers.audit import logs
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import LogCopies, Reading
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.served import differences, findings
from onceproof.verifiers.served.differences import REPLICA, Range
from onceproof.verifiers.served.findings import Doubt
from onceproof.verifiers.spark.frames import frozen, rows, small

_READINGS = 3
_SAME = ["topic", "partition", "kind", "offset"]


def with_differences(copies: LogCopies) -> LogCopies:
    """Return the copies with `differences` and the numbers of keys, so that judging them needs no key."""
    read, copies = copies.read_keys, replace(copies, read_keys=None)
    if read is None or len({broker for _, broker in copies.noted}) < 2:
        return copies
    held = logs.logs(copies)
    wanted = {place: sorted(of) for place, of in held.items() if len(of) > 1 and _cleaned(copies, place, of)}
    found: DataFrame | None = None
    reasons: list[Reason] = []
    for nth in range(_READINGS if copies.bootstrap else 1):
        if not wanted:
            break
        reading = read(wanted)
        reading.log.persist()
        ranges, unread = _ranges(copies, held, reading, wanted)
        compared = differences.compare(reading.log, ranges)
        reasons += unread
        if nth == 0:
            copies = replace(copies, keys=compared.keys, overwritten=compared.overwritten)
        if not compared.differ:
            return replace(copies, reasons=[*copies.reasons, *reasons])
        again = compared.differences if found is None else found.join(compared.differences, _SAME, "left_semi")
        found = frozen(again.select(*DIFFERENCES.columns))  # it must not be read anew
        reading.log.unpersist()
        differing = rows(found.select("topic", "partition").distinct())
        wanted = {(topic, number): wanted[topic, number] for topic, number in differing}
    return replace(copies, differences=found if wanted else None, reasons=[*copies.reasons, *reasons])


def _cleaned(copies: LogCopies, place: Place, of: Mapping[str, Log]) -> bool:
    """Return whether a cleaner may have been at a replica, so that `logs.compared` does not begin at its start."""
    noted = {broker: logs.noted_of(copies, place, broker) for broker in of}
    return any(log.untouched_from > noted[broker].start or noted[broker].cleaned for broker, log in of.items())


def _ranges(
    copies: LogCopies, held: logs.Held, reading: Reading, wanted: Mapping[Place, list[str]]
) -> tuple[list[Range], list[Reason]]:
    """Return what can be compared of a reading, and why replicas cannot be."""
    # A running broker may have been writing the end of a copied segment.
    unreadable = "coalesce(damage, IF(intact, NULL, concat('offset ', first, ' does not have its CRC')))"
    columns = "max(log_start)", f"min({unreadable if copies.stopped else 'IF(rest IS NULL, damage, NULL)'})"
    starts, broken = {}, {}
    for topic, number, broker, start, why in rows(reading.log.groupBy(*REPLICA).agg(*map(F.expr, columns))):
        starts[(topic, number), broker] = start or 0
        if why:
            broken[(topic, number), broker] = why
    ranges = []
    for place, brokers in wanted.items():
        ends = {
            broker: reading.ends.get(place, logs.limit(copies, place, broker, held[place][broker]))
            for broker in brokers
            if (place, broker) not in broken and held[place][broker].damaged is None
        }
        for end, among in logs.levels(ends):
            start = max(max(starts.get((place, each), 0), logs.noted_of(copies, place, each).start) for each in among)
            ranges += [Range(place=place, start=start, end=end, brokers=among)] * (start < end)
    names = [f"{topic}/{number} on {broker}: {why}" for ((topic, number), broker), why in sorted(broken.items())]
    says = f"the keys of {counted(len(names), 'replica')} were not compared: {first_of(names)}"
    return ranges, [unknown(says, "keys-not-compared", (place for place, _ in broken))] * bool(names)


def judge(copies: LogCopies, held: logs.Held, states: DataFrame) -> tuple[list[Finding], list[Reason], list[Limit]]:
    """Return what the differences show. `states` are those behind which none is missing."""
    says = (
        f"{counted(copies.overwritten, 'key|keys is|are')} not compared, since each was written again after the "
        "audited range"
    )
    limits = [Limit(says=says)] * bool(copies.overwritten)
    if copies.differences is None:
        return [], [], limits
    doubts = list(_doubts(copies, held, copies.differences))
    return *findings.judge(copies.differences, samples_max=SAMPLES_MAX, states=states, doubts=doubts), limits


def _doubts(copies: LogCopies, held: logs.Held, found: DataFrame) -> Iterator[Doubt]:
    replicas = rows(found.groupBy("topic", "partition", "high").agg(F.collect_set("broker")))
    gaps = {} if copies.stopped else _gaps_between_segments(copies, {(row[0], row[1]) for row in replicas})
    for topic, number, high, brokers in replicas:
        place = topic, number
        yield Doubt(
            place=place,
            high=high,
            cleaned_behind=any(held[place][each].whole_from > high for each in brokers),
            copied_from=max(gaps.get((place, each), 0) for each in brokers),
        )


def _gaps_between_segments(copies: LogCopies, places: set[Place]) -> dict[tuple[Place, str], int]:
    """Return the base offset of the last segment of each replica that does not begin where the one before it ends."""
    bases = [
        (*place, broker, base - 1)
        for (place, broker), noted in copies.noted.items()
        if place in places
        for base in noted.bases[1:]
    ]
    due = small(copies.batches.sparkSession, bases, "topic string, partition int, broker string, last bigint")
    gaps = due.join(copies.batches, [*REPLICA, "last"], "left_anti").groupBy(*REPLICA).agg(F.max("last"))
    return {((topic, number), broker): last + 1 for topic, number, broker, last in rows(gaps)}
