"""Turn matched lanes into findings, into reasons, and into what an audit says of its window."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import SAMPLES_MAX, Finding, Limit, Reason
from onceproof.verifiers.audit.lanes import PARTITION
from onceproof.verifiers.audit.logs import first_of, unknown
from onceproof.verifiers.audit.open_spans import Fate, OpenSpans
from onceproof.verifiers.evidence import rules
from onceproof.verifiers.evidence.rules import COORDINATORS, Sample
from onceproof.verifiers.spark.frames import rows

_ABORTED = "transactions were hung, and were aborted without a decision, as `kafka-transactions.sh abort` does"
# The kind of a row of `Rules.java` → its class, and what it means.
_KINDS = {
    "torn": ("torn-transaction", rules.SAYS["torn-transaction"]),
    "hung": ("hung-transaction", rules.SAYS["hung-transaction"]),
    "aborted": ("hung-transaction", _ABORTED),
    "zombie": ("zombie-write", rules.SAYS["zombie-write"]),
}
_CLASSES = ("torn-transaction", "hung-transaction")
_ORDER = [*PARTITION, "offset"]
_OPEN_MAX = 100_000
_IN_TIME_EACH = 10  # markers that speak for the clocks, for each one that speaks against them
_COUNTS = ("spans", "before", "after", "undecided", "unaligned", "in_time", "off_time")


@dataclass(kw_only=True)
class Transactions:
    """What the markers show. `tally` has the sums of the numbers of `Rules.java`."""

    tally: dict[str, Any]
    findings: list[Finding] = field(default_factory=list)
    reasons: list[Reason] = field(default_factory=list)
    limits: list[Limit] = field(default_factory=list)

    @property
    def clocks(self) -> bool:
        """Whether the brokers' clocks agree, by all markers."""
        return bool(self.tally["off_time"] * _IN_TIME_EACH <= self.tally["in_time"])


def tally(lanes: DataFrame) -> Transactions:
    """Return the numbers of matched lanes; `without_states` counts the transactions of producers that have no state."""
    columns = (
        *(f"coalesce(sum(tally.`{name}`), 0) AS `{name}`" for name in _COUNTS),
        "coalesce(sum(IF(tally.log < 0, tally.before, 0)), 0) AS without_states",
        "count_if(by_clock) AS by_clock",
        "min(tally.from_ms) AS from_ms",
        "max(tally.to_ms) AS to_ms",
    )
    return Transactions(tally=rows(lanes.agg(*map(F.expr, columns)))[0].asDict())


def judge(lanes: DataFrame, done: Transactions, spans: OpenSpans) -> None:
    """Add findings, reasons and limits to `done`."""
    wrong = lanes.where(F.col("kind").isin(*_KINDS) & (F.lit(done.clocks) | ~F.col("by_clock")))
    wrong = wrong.select(*_ORDER, "kind", "sample").unionAll(_older_coordinators(lanes))
    nth = f"row_number() OVER (PARTITION BY kind ORDER BY {', '.join(_ORDER)}, sample) AS nth"
    first = wrong.selectExpr("*", nth, "count(*) OVER (PARTITION BY kind) AS count").where(f"nth <= {SAMPLES_MAX}")
    samples: dict[str, list[Sample]] = defaultdict(list)
    counts: dict[str, int] = defaultdict(int)
    for row in rows(first):
        samples[row["kind"]].append(_sample(row))
        counts[row["kind"]] = row["count"]
    fates: dict[Fate, list[Sample]] = defaultdict(list)
    unexplained = list(map(_sample, rows(lanes.where("kind = 'open'").orderBy(*_ORDER).limit(_OPEN_MAX))))
    for sample, facts in zip(unexplained, spans.facts(unexplained), strict=True):
        fates[spans.fate(sample, facts)].append(sample)
    samples["hung"] += fates["hung"]
    counts["hung"] += len(fates["hung"])
    shown = {kind: sorted(each, key=_place)[:SAMPLES_MAX] for kind, each in samples.items() if each}
    _describe(shown, spans)
    done.findings += [
        Finding(cls=_KINDS[kind][0], count=counts[kind], says=_KINDS[kind][1], samples=each)
        for kind, each in sorted(shown.items())
    ]
    done.reasons += _reasons(done.tally, fates, missing=spans.states.missing)
    done.limits += _limits(done, len(fates["recent"]), missing=spans.states.missing)


def _sample(row: Any) -> Sample:
    return {**{name: row[name] for name in _ORDER}, **json.loads(row["sample"])}


def _place(sample: Sample) -> tuple[Any, ...]:
    return tuple(sample[name] for name in _ORDER)


def _describe(shown: Mapping[str, list[Sample]], spans: OpenSpans) -> None:
    """Add transactional ids to the samples, and to those of open spans their age and the command that aborts them."""
    hung = shown.get("hung", [])
    still_open = [index for index, each in enumerate(hung) if "timestamp_ms" in each]
    for index, facts in zip(still_open, spans.facts([hung[index] for index in still_open]), strict=True):
        hung[index] = spans.described(hung[index], facts)
    every = [sample for each in shown.values() for sample in each]
    names = spans.states.names({each["producer_id"] for each in every})
    for each in (each for each in every if each["producer_id"] in names):
        each["transactional_id"] = names[each["producer_id"]]


def _older_coordinators(lanes: DataFrame) -> DataFrame:
    """Return markers behind one of a higher epoch of the same coordinator, as `rules.older_coordinators` describes."""
    markers = lanes.where("kind = 'markers' AND markers.log >= 0").select(*_ORDER, "sample", "markers.*")
    firsts = markers.groupBy(*PARTITION, "log", F.col("epoch").alias("newer")).agg(F.min("offset").alias("since"))
    behind = markers.join(firsts, [*PARTITION, "log"]).where("newer > epoch AND since < last")
    highest = behind.groupBy(*PARTITION, "last", "sample").agg(F.max("newer").alias("highest"))
    sample = """concat(left(sample, length(sample) - 1), ',"highest_coordinator_epoch":', highest, '}') AS sample"""
    return highest.selectExpr(*PARTITION, "last AS offset", "'zombie' AS kind", sample)


def _reasons(counts: Mapping[str, int], fates: Mapping[Fate, Sequence[Sample]], *, missing: bool) -> Iterator[Reason]:
    if count := counts["without_states"] * missing + len(fates["without-states"]):
        says = f"states of transactional ids are missing, since not all of {COORDINATORS} could be read"
        yield unknown(f"{count:,} transactions cannot be judged: {says}{_open_at(fates['without-states'])}")
    elif counts["before"] and not counts["spans"]:
        yield unknown(
            f"no transaction can be judged: the states of all {counts['before']:,} are gone from {COORDINATORS}"
        )
    if counts["unaligned"]:
        yield unknown(f"{counts['unaligned']:,} transactions cannot be judged: {rules.UNALIGNED}")
    if undecided := fates["undecided"]:
        says = "the ends of the logs may be missing, since a segment is cut off or brokers ran when they were read"
        yield unknown(f"{len(undecided):,} transactions cannot be judged: {says}{_open_at(undecided)}")


def _open_at(samples: Sequence[Sample]) -> str:
    places = [f"{each['topic']}/{each['partition']} offset {each['offset']}" for each in samples]
    return f"; open, and perhaps hung: {first_of(places)}" if places else ""


def _limits(done: Transactions, recent: int, *, missing: bool) -> Iterator[Limit]:
    counts = done.tally
    if before := counts["before"] - counts["without_states"] * missing:
        says = (
            f"ended before the window: compaction has removed their states from {COORDINATORS}, or they were not read"
        )
        yield Limit(says=f"{before:,} transactions {says}")
    if after := counts["after"] + recent:
        yield Limit(says=f"{after:,} transactions end after the window: they were in flight when the logs were read")
    if undecided := counts["undecided"] + counts["by_clock"] * (not done.clocks):
        yield Limit(
            classes=_CLASSES,
            says=f"it is undecided whether a marker is surplus or missing among {undecided:,} transactions: without "
            "transaction version 2 they are alike, a log is cut, and no timestamps match markers and states",
        )
