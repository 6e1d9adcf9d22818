"""Decide whether batches that no marker follows, and that no known transaction explains, are a hung transaction.

They are if the logs end at one moment. In copies of running brokers, their transaction may have begun after the
coordinator's log was copied, or ended after the partition was. Then the times of markers and states must exclude both.
"""

import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.examination import iso
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import Copies
from onceproof.verifiers.audit.lanes import LANE, PARTITION
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.audit.states import States
from onceproof.verifiers.evidence.rules import Sample
from onceproof.verifiers.spark.frames import rows, small

Fate = Literal["hung", "recent", "undecided", "without-states"]
_MARGIN_MS = 5_000  # for the brokers' clocks
_ABORTED_WITHIN_MS = 10_000 + _MARGIN_MS  # transaction.abort.timed.out.transaction.cleanup.interval.ms
_TIMEOUT_MAX_MS = 900_000  # transaction.max.timeout.ms


@dataclass(frozen=True, kw_only=True)
class OpenSpans:
    """What open spans are judged by. `clocks` says whether the brokers' clocks can be relied on."""

    copies: Copies
    states: States
    batches: DataFrame
    settled: Collection[Place]
    logs: Mapping[Place, Log]
    clocks: bool

    def facts(self, samples: Sequence[Sample]) -> list[Mapping[str, Any]]:
        """Return what is known of the producer of each span, and the times of the markers around it and at the end."""
        if not samples:
            return []
        wanted = [(number, *(each[name] for name in LANE), each["offset"]) for number, each in enumerate(samples)]
        columns = "nth int, topic string, partition int, producer_id bigint, offset bigint"
        spans = small(self.batches.sparkSession, wanted, columns)
        markers = self.batches.where("control IS NOT NULL AND timestamp_ms > 0").select(
            *PARTITION, "first", "timestamp_ms"
        )
        times = (
            "max(IF(first < offset, timestamp_ms, NULL)) AS after_ms",
            "min(IF(first > offset, timestamp_ms, NULL)) AS before_ms",
            "max(timestamp_ms) AS end_ms",
        )
        around = markers.join(F.broadcast(spans), PARTITION).groupBy("nth").agg(*map(F.expr, times))
        known = spans.join(around, "nth", "left").join(self.states.producers, "producer_id", "left")
        return [row.asDict() for row in rows(known.orderBy("nth"))]

    def fate(self, sample: Sample, facts: Mapping[str, Any]) -> Fate:
        """Return what an open span is."""
        if facts["log"] is None and self.states.missing:
            return "without-states"
        logs = [(number, log) for number, log in self.states.logs.items() if facts["log"] in (None, number)]
        if (sample["topic"], sample["partition"]) in self.settled:
            below = self.copies.done_below  # the cleaner may have removed a decision while the logs were fetched
            return "undecided" if below and any(log.whole_from > below[n] for n, log in logs) else "hung"
        if sample["offset"] < self.logs[sample["topic"], sample["partition"]].whole_from:
            return "undecided"  # its marker may be in a segment that was replaced while it was copied
        ends = [log.last_ms for _, log in logs if log.batches] or [0]
        if self.clocks and facts["before_ms"] and _proved(sample, facts, min(ends), max(ends)):
            return "hung"
        begun_ms = max(facts["after_ms"] or 0, sample["timestamp_ms"])
        timeout_ms = (facts["timeout_ms"] or _TIMEOUT_MAX_MS) + _ABORTED_WITHIN_MS
        return "recent" if begun_ms > max(0, max(facts["end_ms"] or 0, *ends) - timeout_ms) else "undecided"

    def described(self, sample: Sample, facts: Mapping[str, Any]) -> Sample:
        """Return the sample of a hung transaction with its age, and the command that aborts it."""
        # The producer chose the timestamp of its batch; the markers around it have the time of the broker.
        begun_ms = max(facts["after_ms"] or 0, min(sample["timestamp_ms"], facts["before_ms"] or 1 << 62))
        ends = (self.copies.now_ms, facts["end_ms"] or 0, *(log.last_ms for log in self.states.logs.values()))
        age = {"since": iso(begun_ms), "age_s": max(0, max(ends) - begun_ms) // 1000} if iso(begun_ms) else {}
        place = "--topic", sample["topic"], "--partition", str(sample["partition"])
        server = "--bootstrap-server", self.copies.bootstrap or "HOST:PORT"
        command = shlex.join(
            ("kafka-transactions.sh", *server, "abort", *place, "--start-offset", str(sample["offset"]))
        )
        return {**{key: value for key, value in sample.items() if key != "timestamp_ms"}, **age, "abort": command}


def _proved(sample: Sample, facts: Mapping[str, Any], first_end_ms: int, last_end_ms: int) -> bool:
    """Return whether the times show a hung transaction; the ends are those of the logs that may have its states."""
    written_ms, end_ms = facts["before_ms"], facts["end_ms"]
    if facts["log"] is None:
        return bool(min(first_end_ms - _MARGIN_MS, end_ms - _MARGIN_MS) > written_ms) or bool(
            min(last_end_ms, end_ms) - _TIMEOUT_MAX_MS > written_ms
        )
    # No decision about it can have been compacted away after the partition was copied.
    decisions_known = not facts["partial"] or (facts["known_from"] or facts["last_at"]) < end_ms - _MARGIN_MS
    # Its coordinator would have recorded it, or would have aborted it.
    recorded = first_end_ms - _MARGIN_MS > written_ms
    timed_out = end_ms - written_ms > facts["timeout_ms"] + _ABORTED_WITHIN_MS
    return bool(decisions_known and (recorded or (timed_out and sample["highest_epoch"] <= facts["last_epoch"])))
