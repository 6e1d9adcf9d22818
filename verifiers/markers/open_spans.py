"""Decide whether batches that no marker follows, and that no known transaction explains, are a hung transaction.

They are if the logs end at one moment. In copies of running brokers, their transaction may have begun after the
coordinator's log was copied, or ended after the partition was. Then the times of markers and states must exclude both.
"""

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from pyspark.sql import functions as F

from onceproof.harness.record.examination import iso
from onceproof.verifiers.markers.logs import PARTITION, TransactionLogs
from onceproof.verifiers.spark.frames import rows, small

Sample = dict[str, Any]
Fate = Literal["hung", "recent", "undecided", "without-states"]
_MARGIN_MS = 5_000  # for the brokers' clocks
_ABORTED_WITHIN_MS = 10_000 + _MARGIN_MS  # transaction.abort.timed.out.transaction.cleanup.interval.ms
_TIMEOUT_MAX_MS = 900_000  # transaction.max.timeout.ms


@dataclass(frozen=True, kw_only=True)
class OpenSpan:
    """The sample of an open span, and the times of the markers before it, behind it and at the end; 0 without one."""

    sample: Sample
    after_ms: int
    before_ms: int
    end_ms: int


def with_times(logs: TransactionLogs, samples: Sequence[Sample]) -> Iterator[OpenSpan]:
    """Yield the open span of each sample."""
    if not samples:  # speed
        return
    wanted = [(nth, each["topic"], each["partition"], each["offset"]) for nth, each in enumerate(samples)]
    spans = small(logs.batches.sparkSession, wanted, "nth int, topic string, partition int, offset bigint")
    markers = logs.batches.where("control IS NOT NULL AND timestamp_ms > 0").select(*PARTITION, "first", "timestamp_ms")
    times = (f"max(IF({where}, timestamp_ms, 0L))" for where in ("first < offset", "true"))
    following = "coalesce(min(IF(first > offset, timestamp_ms, NULL)), 0L)"
    around = markers.join(F.broadcast(spans), PARTITION).groupBy("nth").agg(*map(F.expr, (*times, following)))
    found = {nth: values for nth, *values in rows(around)}
    for nth, sample in enumerate(samples):
        after_ms, end_ms, before_ms = found.get(nth, (0, 0, 0))
        yield OpenSpan(sample=sample, after_ms=after_ms, before_ms=before_ms, end_ms=end_ms)


def fate(logs: TransactionLogs, span: OpenSpan, *, clocks_agree: bool) -> Fate:
    """Return what an open span is."""
    sample, producer = span.sample, span.sample["producer"]
    if producer["log"] is None and logs.missing:
        return "without-states"
    coordinators = [log for number, log in logs.coordinators.items() if producer["log"] in (None, number)]
    partition = logs.partitions[sample["topic"], sample["partition"]]
    if not partition.ends_early:  # the cleaner may have removed a decision while the logs were fetched
        return "undecided" if any(log.whole_from > log.done_below for log in coordinators) else "hung"
    if sample["offset"] < partition.whole_from:
        return "undecided"  # its marker may be in a segment that was replaced while it was copied
    ends = [log.end_ms for log in coordinators if log.end_ms is not None] or [0]
    if clocks_agree and span.before_ms and _proved(span, min(ends), max(ends)):
        return "hung"
    begun_ms = max(span.after_ms, sample["timestamp_ms"])
    timeout_ms = (producer["timeout_ms"] or _TIMEOUT_MAX_MS) + _ABORTED_WITHIN_MS
    return "recent" if begun_ms > max(0, max(span.end_ms, *ends) - timeout_ms) else "undecided"


def hung_sample(logs: TransactionLogs, span: OpenSpan) -> Sample:
    """Return the sample of a hung transaction with its age, and the command that aborts it."""
    sample = span.sample
    # The producer chose the timestamp of its batch; the markers around it have the time of the broker.
    begun_ms = max(span.after_ms, min(sample["timestamp_ms"], span.before_ms or 1 << 62))
    now_ms = max(logs.now_ms, span.end_ms, *(log.end_ms or 0 for log in logs.coordinators.values()))
    age = {"since": iso(begun_ms), "age_s": max(0, now_ms - begun_ms) // 1000} if iso(begun_ms) else {}
    place = "--topic", sample["topic"], "--partition", str(sample["partition"]), "--start-offset", str(sample["offset"])
    access = ["--bootstrap-server", logs.bootstrap or "HOST:PORT"]
    access += ["--command-config", logs.command_config] if logs.command_config else []
    command = shlex.join(("kafka-transactions.sh", *access, "abort", *place))
    kept = {key: value for key, value in sample.items() if key not in ("timestamp_ms", "producer")}
    return {**kept, **age, "abort": command}


def _proved(span: OpenSpan, first_end_ms: int, last_end_ms: int) -> bool:
    """Return whether the times show a hung transaction; the ends are those of the logs that may have its states."""
    producer, written_ms, end_ms = span.sample["producer"], span.before_ms, span.end_ms
    if producer["log"] is None:
        return max(min(first_end_ms, end_ms) - _MARGIN_MS, min(last_end_ms, end_ms) - _TIMEOUT_MAX_MS) > written_ms
    # No decision about it can have been compacted away after the partition was copied.
    decisions_known = not producer["partial"] or producer["known_from"] < end_ms - _MARGIN_MS
    # Its coordinator would have recorded it, or would have aborted it.
    recorded = first_end_ms - _MARGIN_MS > written_ms
    timed_out = end_ms - written_ms > producer["timeout_ms"] + _ABORTED_WITHIN_MS
    known_epoch = span.sample["highest_epoch"] <= producer["last_epoch"]
    return bool(decisions_known and (recorded or (timed_out and known_epoch)))
