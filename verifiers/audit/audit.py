"""Judge transactions from the logs alone: what the coordinators decided, and what the partitions hold.

    torn-transaction      a marker ends a transaction although its coordinator decided nothing, or something else
    hung-transaction      a decision has no marker in a partition, or a batch belongs to no transaction
    zombie-write          a marker or a batch of an older epoch was accepted
    lost, duplicate       the sequence numbers of a producer have a gap, or repeat
    replica-divergence    replicas hold different batches, or bytes that do not have their CRC, below the high watermark
    aborted-read, lost, returned-key, hung-transaction
                          a replica of a compacted partition serves something else than the others (`last_values`)
    aborted-read, lost    the transaction index of a replica disagrees with its markers (`indexes`)

`verifiers/markers` has the rules. Neither history nor ledger is used, so nothing is said about the records' content,
nor about commits that the client never asked for (KAFKA-17754): the log is consistent then.

The verdict is about a window. In each log it begins behind the last offset that retention or compaction has removed,
and it ends where the log was read. What is outside is counted in `limits`, and is no reason for `unknown`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from onceproof.harness.base.text import counted
from onceproof.harness.record.examination import OffsetRange, Window, iso
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Limit, Reason, Verdict, decide
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.verifiers.audit import coordinators, indexes, last_values, logs, sequences
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import LEADERS_ONLY, LogCopies, with_reasons_of_topics
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.evidence import replica_divergence
from onceproof.verifiers.markers import findings as markers
from onceproof.verifiers.markers import matching
from onceproof.verifiers.markers.findings import first_of, unknown
from onceproof.verifiers.markers.logs import PRODUCER, DataLog, TransactionLogs
from onceproof.verifiers.spark.frames import among, rows, small
from onceproof.verifiers.spark.session import SMALL, adapt

CLAIM = (
    "each marker matches a PrepareCommit or PrepareAbort of its coordinator, no marker is missing, and no batch is "
    "missing or repeated"
)
_ROWS_EACH = 20  # nothing is kept in a hash table for each row, so a task takes so many times the usual number


@dataclass(kw_only=True)
class Audit:
    """The outcome of an audit: findings, reasons, what was compared, and a row for each transactional id.

    `window` is what the verdict is about, and `limits` says what is outside of it or undecided.
    """

    findings: list[Finding] = field(default_factory=list)
    reasons: list[Reason] = field(default_factory=list)
    compared: dict[str, int] = field(default_factory=dict)
    ids: list[dict[str, Any]] = field(default_factory=list)
    limits: list[Limit] = field(default_factory=list)
    window: Window = field(default_factory=Window)

    @property
    def verdict(self) -> Verdict:
        """The verdict that follows from findings and reasons."""
        return decide(self.findings, self.reasons)


def audit(copies: LogCopies) -> Audit:
    """Judge what was read. Raises whatever Spark raises when it cannot read the logs."""
    spark = copies.batches.sparkSession
    try:
        count = copies.batches.count()
        adapt(spark, rows=count // _ROWS_EACH, few=count <= SMALL)
        return _audit(recorded(copies), count)
    finally:
        spark.catalog.clearCache()


def recorded(copies: LogCopies) -> LogCopies:
    """Return the copies with all that takes the cluster or the log directories, so that frames and data are left."""
    return last_values.with_differences(_without_unread(with_reasons_of_topics(copies)))


def _without_unread(copies: LogCopies) -> LogCopies:
    """Leave out the replicas whose brokers have stopped answering, and say so."""
    if not copies.bootstrap or copies.damage is None or not (found := rows(copies.damage.where("rest < 0"))):
        return copies
    unread = {((row["topic"], row["partition"]), row["broker"]) for row in found}
    names = sorted(f"{topic}/{number} on {broker}" for (topic, number), broker in unread)
    those = counted(len(names), "replica|replicas was|were")
    says = f"{those} not read ({first_of(names)}): {found[0]['damage']}; {LEADERS_ONLY}"
    others = ~among("concat(topic, '/', partition, ' on ', broker)", names)
    return replace(
        copies,
        batches=copies.batches.where(others),
        damage=copies.damage.where(others),
        noted={replica: each for replica, each in copies.noted.items() if replica not in unread},
        reasons=[*copies.reasons, unknown(says, "replicas-not-compared", (place for place, _ in unread))],
    )


def _audit(copies: LogCopies, count: int) -> Audit:
    held = logs.logs(copies)
    damage = _damage(copies, held)
    undecodable = {(each["topic"], each["partition"]) for each in damage if each["rest"] is None}
    torn = {(each["topic"], each["partition"]) for each in damage}
    chosen = {place: (logs.chosen(of), of[logs.chosen(of)]) for place, of in held.items() if place not in undecodable}
    best = {place: each for place, each in chosen.items() if each[1].damaged is None}
    if any(topic == COORDINATORS for topic, _ in torn):
        copies = replace(copies, stopped=False)
    with_losses = set(logs.with_losses(copies, held))
    torn |= with_losses
    judged = {place: log for place, (_, log) in best.items() if place[0] != COORDINATORS}
    settled = {place for place in judged if copies.stopped and place not in torn and place[0] not in copies.unsettled}
    of_data = {place: best[place] for place in judged}
    of_states = {number: each for (topic, number), each in best.items() if topic == COORDINATORS}
    batches, states = _whole_parts(copies, of_data), coordinators.states(copies, of_states)
    ids = coordinators.ids(states)
    transactions = TransactionLogs(
        batches=_with_open(copies, batches, of_data),
        states=states,
        partitions={
            place: DataLog(whole_from=log.whole_from, ends_early=place not in settled) for place, log in judged.items()
        },
        coordinators=coordinators.logs(copies, of_states),
        stopped=copies.stopped,
        missing=not copies.own and coordinators.missing(ids, sorted(of_states)),
        of_run=copies.own,
        committers=copies.committers,
        bootstrap=copies.bootstrap,
        command_config=copies.command_config,
        now_ms=copies.now_ms,
    )
    matched = matching.match(transactions)
    tally = matching.tally(matched)
    found = markers.judge(transactions, matched, tally)
    findings = found.findings + sequences.findings(batches, matched, own=copies.own)
    ranges = list(logs.compared(copies, held))
    differ, first = logs.divergence(copies, ranges, SAMPLES_MAX)
    if differ:
        findings.append(Finding(cls="replica-divergence", count=differ, says=replica_divergence.SAYS, samples=first))
    served, undecided, unkeyed = last_values.judge(copies, held, coordinators.whole(states, of_states))
    misindexed, unsettled, indexed = indexes.judge(copies, held)
    findings += served + misindexed
    reasons = [
        *copies.reasons,
        *undecided,
        *unsettled,
        *found.reasons,
        *logs.reasons(held, with_losses),
        *logs.uncompared(copies, held, ranges),
    ]
    reasons += coordinators.overdue(transactions)
    limits = [
        *found.limits,
        *_compacted(judged),
        *unkeyed,
        *copies.limits,
        *indexes.unread(copies),
        *_ids_left_out(ids),
    ]
    if any(log.holed for log in judged.values()) and all(log.whole_from > log.last for log in judged.values()):
        says = "no marker and no sequence number was judged, since each partition has been compacted up to its end"
        if copies.keys:
            limits.append(Limit(says=f"{says}; only the last value of each key was judged"))
        else:
            reasons.append(unknown(f"{says}; audit again after further writes", "all-cleaned"))
    reasons += [unknown(f"damaged: {each['segment']}: {each['damage']}", "damaged-segment") for each in damage]
    return Audit(
        findings=sorted(findings, key=lambda each: each.cls),
        reasons=reasons,
        compared={
            "spans": tally.spans,
            "decisions": tally.decisions,
            "partitions": len(judged),
            "replicas": len({(each.place, broker) for each in ranges for broker in each.brokers}),
            "batches": count,
            "keys": copies.keys,
            **({"transaction indexes": indexed} if indexed else {}),
        },
        ids=[{key: value for key, value in each.items() if key != "log"} for each in ids],
        limits=limits,
        window=_window(judged, tally),
    )


def _damage(copies: LogCopies, held: Mapping[Place, Mapping[str, Log]]) -> list[Row]:
    """Return the first damage of each segment. A running broker may have been writing the end of its last one."""
    if copies.damage is None:
        return []
    names = "topic", "partition", "broker", "segment", "rest"
    found = rows(copies.damage.groupBy(*names).agg(F.min("damage").alias("damage")).orderBy("segment", "rest"))

    def being_written(row: Row) -> bool:
        place = row["topic"], row["partition"]
        last = f"{logs.noted_of(copies, place, row['broker']).base:020}.log"
        return not copies.stopped and row["rest"] is not None and place in held and row["segment"].endswith(last)

    return [each for each in found if not being_written(each)]


def _whole_parts(copies: LogCopies, chosen: Mapping[Place, tuple[str, Log]]) -> DataFrame:
    """Return the batches of one replica of each partition, from the `start` behind which no offset is missing."""
    wanted = [(*place, broker, log.whole_from, log.last) for place, (broker, log) in chosen.items()]
    columns = "topic string, partition int, broker string, start bigint, final bigint"
    one = F.broadcast(small(copies.batches.sparkSession, wanted, columns))
    return copies.batches.join(one, ["topic", "partition", "broker"]).where("first BETWEEN start AND final")


def _with_open(copies: LogCopies, whole: DataFrame, chosen: Mapping[Place, tuple[str, Log]]) -> DataFrame:
    """Add the earlier batches that no marker follows: the cleaner also removes aborted batches behind an open one."""
    holed = [
        (*place, broker, logs.noted_of(copies, place, broker).stable, log.whole_from)
        for place, (broker, log) in chosen.items()
        if log.holed
    ]
    if not holed:  # speed
        return whole
    ranges = small(whole.sparkSession, holed, "topic string, partition int, broker string, stable bigint, start bigint")
    mine = copies.batches.where("transactional OR control IS NOT NULL").join(
        F.broadcast(ranges), ["topic", "partition", "broker"]
    )
    last_markers = mine.where("control IS NOT NULL").groupBy(*PRODUCER).agg(F.max("first").alias("ended"))
    earlier = mine.where("control IS NULL AND records > 0 AND first >= stable AND first < start").join(
        last_markers, PRODUCER, "left"
    )
    return whole.unionByName(
        earlier.where("first > coalesce(ended, -1)").drop("ended", "stable"), allowMissingColumns=True
    )


def _compacted(judged: Mapping[Place, Log]) -> Iterator[Limit]:
    if holed := [f"{topic}/{partition}" for (topic, partition), log in sorted(judged.items()) if log.holed]:
        says = "markers judged only after the last missing offset, since compaction removes batches and markers"
        yield Limit(says=f"{counted(len(holed), 'partition|partitions has|have its|their')} {says}: {first_of(holed)}")


def _ids_left_out(ids: Sequence[object]) -> Iterator[Limit]:
    if len(ids) == coordinators.IDS_MAX:
        yield Limit(says=f"all transactional ids are judged, but only the latest {coordinators.IDS_MAX:,} are listed")


def _window(judged: Mapping[Place, Log], tally: matching.Tally) -> Window:
    ranges = [
        OffsetRange(topic=topic, partition=partition, start=log.whole_from, end=log.last + 1)
        for (topic, partition), log in sorted(judged.items())
    ]
    return Window(since=iso(tally.from_ms), until=iso(tally.to_ms), partitions=ranges)
