"""Turn a matching of markers into findings, reasons for `unknown`, and notes on what is outside of the window."""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import itemgetter

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from onceproof.harness.base.text import counted
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Limit, Reason
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.verifiers.markers import open_spans
from onceproof.verifiers.markers.logs import PARTITION, TransactionLogs
from onceproof.verifiers.markers.matching import Tally
from onceproof.verifiers.markers.open_spans import Fate, Sample
from onceproof.verifiers.spark.frames import rows

# The kind of a row of `Rules.java` → its class, and what it means.
KINDS = {
    "torn": ("torn-transaction", "markers contradict the PrepareCommit or PrepareAbort of their coordinator"),
    "hung": (
        "hung-transaction",
        "transactions lack their marker in a partition, or batches belong to no transaction that a coordinator knows",
    ),
    "zombie": ("zombie-write", "markers of an older coordinator, or batches of an older producer epoch, were accepted"),
}
UNALIGNED = "their partition has too many transactions that do not match the coordinators' log"
_ORDER = [*PARTITION, "offset"]
_OPEN_MAX = 100_000


@dataclass(frozen=True, kw_only=True)
class MarkerOutcome:
    """What the markers show."""

    findings: list[Finding]
    reasons: list[Reason]
    limits: list[Limit]


def judge(logs: TransactionLogs, matched: DataFrame, tally: Tally, *, samples_max: int = SAMPLES_MAX) -> MarkerOutcome:
    """Return what the rows of `matching.match` show."""
    samples: dict[str, list[Sample]] = defaultdict(list)
    counts: Counter[str] = Counter()
    for row in _anomalies(matched, tally, samples_max):
        samples[row["kind"]].append(_sample(row))
        counts[row["kind"]] = row["count"]
    fates: dict[Fate, list[Sample]] = defaultdict(list)
    unexplained = (
        rows(matched.where("kind = 'open'").orderBy(*_ORDER).limit(_OPEN_MAX)) if tally.anomalies else []
    )  # speed
    for span in open_spans.with_times(logs, list(map(_sample, unexplained))):
        fates[open_spans.fate(logs, span, clocks_agree=tally.clocks_agree)].append(span.sample)
    counts["hung"] += len(fates["hung"])
    hung = sorted(samples["hung"] + fates["hung"], key=itemgetter(*_ORDER))[:samples_max]
    still_open = open_spans.with_times(logs, [each for each in hung if "timestamp_ms" in each])
    samples["hung"] = [
        open_spans.hung_sample(logs, next(still_open)) if "timestamp_ms" in each else each for each in hung
    ]
    findings = [
        Finding(cls=KINDS[kind][0], count=counts[kind], says=KINDS[kind][1], samples=each)
        for kind, each in sorted(samples.items())
        if each
    ]
    reasons = list(_reasons(logs, tally, fates))
    limits = list(_limits(logs, matched, tally, len(fates["recent"])))
    if (alike := _alike(matched, tally)) and logs.of_run:  # whose history says how each transaction ended
        limits.append(Limit(classes=("torn-transaction", "hung-transaction"), says=alike))
    elif alike:
        reasons.append(
            unknown(
                f"{alike}; synchronised clocks would decide it, or leave these topics out with --topics",
                "clocks-disagree",
            )
        )
    return MarkerOutcome(findings=findings, reasons=reasons, limits=limits)


def unknown(says: str, code: str = "", partitions: Iterable[tuple[str, int]] = ()) -> Reason:
    """Return a reason for which the logs do not determine the answer."""
    return Reason(kind="indeterminate", code=code, says=says, partitions=sorted(set(partitions)))


def first_of(places: Sequence[str]) -> str:
    """Return the first three of some names."""
    return ", ".join(places[:3]) + (", …" if len(places) > 3 else "")


def _anomalies(matched: DataFrame, tally: Tally, samples_max: int) -> list[Row]:
    """Return the first rows of each kind that is a finding, in order, each with the `count` of its kind."""
    if not tally.anomalies and not tally.coordinator_changes:  # speed
        return []
    wrong = matched.where(F.col("kind").isin(*KINDS) & (F.lit(tally.clocks_agree) | ~F.col("by_clock")))
    wrong = wrong.select(*_ORDER, "kind", "sample").unionAll(_older_coordinators(matched))
    nth = f"row_number() OVER (PARTITION BY kind ORDER BY {', '.join(_ORDER)}, sample) AS nth"
    first = wrong.selectExpr("*", nth, "count(*) OVER (PARTITION BY kind) AS count").where(f"nth <= {samples_max}")
    return sorted(rows(first), key=itemgetter("nth"))


def _sample(row: Row) -> Sample:
    return {**{name: row[name] for name in _ORDER}, **json.loads(row["sample"])}


def _older_coordinators(matched: DataFrame) -> DataFrame:
    """Return the markers that stand behind another producer's marker of a higher epoch of the same coordinator.

    A marker that an old coordinator sent may come in behind the first one of its successor. But the successor then
    sends it again, since the old one can no longer record that it is written. So a marker is only wrong if no successor
    repeats it, and the coordinator has recorded that the markers are written. One that ends no batch is never wrong
    here: a copy of a marker may come at any time, since a broker compares coordinator epochs for each producer.
    """
    markers = matched.where("kind = 'markers' AND markers.log >= 0").select(*_ORDER, "sample", "markers.*")
    firsts = markers.groupBy(*PARTITION, "log", F.col("epoch").alias("newer")).agg(F.min("offset").alias("since"))
    behind = markers.join(firsts, [*PARTITION, "log"]).where("newer > epoch AND since < last")
    highest = behind.groupBy(*PARTITION, "last", "sample").agg(F.max("newer").alias("highest"))
    sample = """concat(left(sample, length(sample) - 1), ',"highest_coordinator_epoch":', highest, '}') AS sample"""
    return highest.selectExpr(*PARTITION, "last AS offset", "'zombie' AS kind", sample)


def _reasons(logs: TransactionLogs, tally: Tally, fates: Mapping[Fate, Sequence[Sample]]) -> Iterator[Reason]:
    if count := tally.without_states * logs.missing + len(fates["without-states"]):
        why = f"states of transactional ids are missing, since not all of {COORDINATORS} could be read"
        yield _not_judged("states-unread", count, why, fates["without-states"])
    elif tally.before and logs.of_run:  # the window of a run is all of it
        removed = sum(log.removed for log in logs.coordinators.values())
        why = f"compaction removed {counted(removed, 'record')} of {COORDINATORS}"
        yield _not_judged("states-gone", tally.before, why)
    elif tally.before and not tally.spans:
        says = f"no transaction can be judged: the states of all {tally.before:,} are gone from {COORDINATORS}"
        yield unknown(says, "states-gone")
    if tally.unaligned:
        yield _not_judged("markers-unaligned", tally.unaligned, UNALIGNED)
    if undecided := fates["undecided"]:
        why = (
            "the ends of the logs may be missing, since a segment is cut off or brokers were running while the logs "
            "were read"
        )
        yield _not_judged("log-ends-missing", len(undecided), why, undecided)


def _not_judged(code: str, count: int, why: str, still_open: Sequence[Sample] = ()) -> Reason:
    places = [f"{each['topic']}/{each['partition']} offset {each['offset']}" for each in still_open]
    where = f"; open, and perhaps hung: {first_of(places)}" if places else ""
    says = f"{counted(count, 'transaction')} cannot be judged: {why}{where}"
    return unknown(says, code, ((each["topic"], each["partition"]) for each in still_open))


def _limits(logs: TransactionLogs, matched: DataFrame, tally: Tally, recent: int) -> Iterator[Limit]:
    if (before := tally.before - tally.without_states * logs.missing) and not logs.of_run:
        why = f"compaction has removed their states from {COORDINATORS}, or they were not read"
        yield Limit(says=f"{counted(before, 'transaction')} ended before the audited range: {why}")
    if after := tally.after + recent:
        those = counted(after, "transaction|transactions ends|end")
        yield Limit(
            says=f"{those} after the audited range: such transactions were still in flight when the logs were read, "
            "so their markers were not judged"
        )
    if tally.aborted:
        first = matched.where("kind = 'aborted'").select(*_ORDER).orderBy(*_ORDER).limit(4)
        places = [f"{topic}/{number} offset {offset}" for topic, number, offset in rows(first)]
        how = "hung until an abort marker that no coordinator had logged, such as `kafka-transactions.sh abort` writes"
        yield Limit(says=f"{counted(tally.aborted, 'transaction')} {how}: {first_of(places)}")


def _alike(matched: DataFrame, tally: Tally) -> str:
    """Return how many transactions neither order nor timestamps decide, and where; empty if there are none."""
    if not (undecided := tally.undecided + tally.by_clock * (not tally.clocks_agree)):
        return ""
    doubtful = matched.where(f"tally.undecided > 0 OR by_clock AND {not tally.clocks_agree}").select(*PARTITION)
    places = [f"{topic}/{number}" for topic, number in rows(doubtful.distinct().orderBy(*PARTITION).limit(4))]
    return (
        f"it cannot be decided whether a marker is surplus or missing among {counted(undecided, 'transaction')} in "
        f"{first_of(places)}: without transaction version 2 their markers look alike, a log may lack its beginning or "
        "its end, and no timestamps link markers to the coordinators' log"
    )
