"""Records reach a window after its grace has passed, and are dropped.

    an instance is away; the others go on writing to a repartition topic, whose event time advances; then its backlog
    arrives, 30 s behind

Either the application says so in its log, as Kafka Streams and Quix Streams do; or the model has a `window`, and a
batch of a repartition topic, or an input, is behind an earlier one of its partition by more than its size and grace.
"""

import re
from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

import pyarrow.dataset as ds

from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Partition, Process, Run, counted
from onceproof.verifiers.causes.symptoms import numbered_ledger

_DROPPED = re.compile(rb"Skipping (record for expired|window processing for the (closed|expired)) (window|segment)")
_LOG = re.compile(r"worker-(\d+)\.(\d+)\.")


class _Late(NamedTuple):
    """Records that were `by_ms` behind an earlier one of their partition. `at` is when an instance sent them."""

    by_ms: int
    topic: str
    at: float | None


def _late(run: Run) -> Iterator[_Late]:
    """Yield the batches of the topics that the application reads back, and the inputs, with how late they were."""
    own = (e for e in run.clients.batches if e.offset is not None and e.topic in run.clients.fetched_topics)
    rows: list[tuple[Partition, int | None, int, float | None]] = [
        ((e.topic, e.partition), e.offset, e.timestamp_ms, e.at) for e in own if "changelog" not in e.topic
    ]
    load = ds.dataset(list(map(str, run.facts.folder.glob("ledger/load-*.parquet")))).to_table(
        ["number", "timestamp_ms"]
    )
    for row in numbered_ledger(run.facts).join(load, "number", join_type="inner").to_pylist():
        source, partition = run.pipeline.source_at(row["partition"])
        rows.append(((source.name, partition), row["offset"], row["timestamp_ms"], None))
    for (topic, _), batches in groupby(sorted(rows, key=lambda each: each[:2]), key=lambda each: each[0]):
        newest_ms = 0
        for _, _, timestamp_ms, at in batches:
            newest_ms = max(newest_ms, timestamp_ms)
            yield _Late(newest_ms - timestamp_ms, topic, at)


def _logged(run: Run) -> dict[Process, int]:
    """Return how many dropped records each process has logged."""
    found = {}
    for path in sorted(run.facts.folder.glob("processes/worker-*")):
        if (named := _LOG.match(path.name)) and int(named[1]) in (run.pipeline.workers or [int(named[1])]):
            with path.open("rb") as lines:
                found[Process(int(named[1]), int(named[2]))] = sum(bool(_DROPPED.search(each)) for each in lines)
    return {process: count for process, count in found.items() if count}


def _otherwise(run: Run, _: Finding) -> Episode | None:
    expectation = run.pipeline.expectation
    if not run.pipeline.sources[0].load:
        return None
    logged, span_ms = _logged(run), expectation.window_ms + expectation.grace_ms
    if not (logged or span_ms):
        return None
    late = [each for each in _late(run) if each.by_ms > (expectation.grace_ms if logged else span_ms)]
    if not (logged or late):
        return None
    says = "Records came after their windows had closed, and were dropped as late."
    if logged:
        says += (
            f" The log of {', '.join(dict.fromkeys(map(str, logged)))} says so {counted(sum(logged.values()), 'time')}."
        )
    if worst := max(late, key=lambda each: each.by_ms, default=None):
        when = "" if worst.at is None else f" at {run.time(worst.at)}"
        says += f" Records of {worst.topic} were {worst.by_ms / 1000:,.1f} s behind the time of their partition{when}."
    return Episode(says, logged, [worst.at] if worst and worst.at is not None else [])


MISTAKE = Mistake(
    name="dropped-as-late",
    about="Kafka Streams or Quix Streams logs that it drops late records, or records lag behind their partition's "
    "time by more than the model's `window`.",
    advice="Make the grace period longer than the longest outage of an instance, or do not repartition before the "
    "window.",
    explains=("lost", "wrong-aggregate"),
    precedence=40,
    otherwise=_otherwise,
)
