"""Measure what an increment of `onceproof reconcile --state` costs, in time and in bytes of its state.

    onceproof bench increments --records 1_000_000

A pipeline with random ids gets so many inputs eleven times. Its outputs have other values and other partitions, and its
last inputs are in flight. The last batch is then judged in turns: without a state, by a state that has seen one batch,
and by one that has seen ten. All passes run in one process, as with `--every`, so that no start of a JVM hides a
difference.
"""

import os
import secrets
import shutil
import statistics
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from onceproof.bench.verify import SPEC
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.report.table import Bold, Table
from onceproof.run import ready

_BATCHES, _PARTITIONS, _AT_ONCE = 10, 6, 50_000
_IN_FLIGHT = 1_000  # one input in so many
_FLUSH_DEADLINE_S = 120.0
_ORDER = b'{"id": "%b", "customer": "customer-004711", "sku": "sku-0815", "quantity": 3, "cents": 12999, "%b": true}'


@dataclass(frozen=True, kw_only=True)
class IncrementCosts:
    """The median seconds for `records` inputs, and the bytes of the long state for each input that it has matched."""

    records: int
    stateless_s: float
    short_s: float
    long_s: float
    bytes_each: float

    @property
    def targets(self) -> list[tuple[str, float, float]]:
        """What is measured, its figure, and the most that it may be."""
        return [
            ("an increment, to a pass without a state", self.short_s / self.stateless_s, 2),
            (f"after {_BATCHES * self.records:,} inputs, to after {self.records:,}", self.long_s / self.short_s, 1.3),
            ("bytes of the state for each input", self.bytes_each, 40),
        ]

    @property
    def met(self) -> bool:
        """Whether all figures are within their targets."""
        return all(figure <= most for _, figure, most in self.targets)


class _Pipeline:
    """Two topics and a group. Each batch takes the place of the last one, but for the inputs that were in flight."""

    def __init__(self, cluster: Cluster, records: int) -> None:
        self.group, self._admin, self._records = f"bench-{secrets.token_hex(4)}", cluster.patient_admin, records
        self.topics = [f"{self.group}-{each}" for each in ("orders", "invoices")]
        self._settings = cluster.connection(topology.OBSERVER_LANE).librdkafka()
        self._waiting, self._sent, self.processed = list[bytes](), 0, 0
        self._admin.create_topics(self.topics, partitions=_PARTITIONS, replicas=1, config={})
        ready.await_leaders(self._admin, self.topics, partitions=_PARTITIONS, replicas=1)

    def next_batch(self) -> None:
        """Write, process and commit a batch."""
        outputs = [(self.topics[1], each) for each in range(_PARTITIONS)]
        ends = self._admin.offsets(outputs, "latest", "read_uncommitted")
        self._admin.delete_records(ends | {(self.topics[0], n): at for n, at in enumerate(self._committed)})
        producer, behind = Producer({**self._settings, "enable.idempotence": True}), self._records // _IN_FLIGHT
        for first in range(0, self._records, _AT_ONCE):
            random = os.urandom(16 * min(_AT_ONCE, self._records - first)).hex().encode()
            for at in range(0, len(random), 32):
                self._waiting.append(id_ := random[at : at + 32])
                producer.produce(self.topics[0], _ORDER % (id_, b"paid"), id_, self._sent % _PARTITIONS)
                self._sent += 1
            self._flush(producer)
            done = max(0, len(self._waiting) - behind)
            for id_ in self._waiting[:done]:
                producer.produce(self.topics[1], _ORDER % (id_, b"billed"), id_)
            self._flush(producer)
            self._waiting, self.processed = self._waiting[done:], self.processed + done
        with closing(Consumer({**self._settings, "group.id": self.group})) as consumer:
            offsets = [TopicPartition(self.topics[0], n, at) for n, at in enumerate(self._committed)]
            consumer.commit(offsets=offsets, asynchronous=False)

    @property
    def _committed(self) -> list[int]:
        return [len(range(each, self.processed, _PARTITIONS)) for each in range(_PARTITIONS)]

    def _flush(self, producer: Producer) -> None:
        if producer.flush(_FLUSH_DEADLINE_S):
            raise HarnessError(
                f"{self.group}: the benchmark's records were not acknowledged within {_FLUSH_DEADLINE_S:g} s by the "
                "brokers"
            )


def measure(reconcile: Callable[..., Any], *, records: int, rounds: int, progress: Progress) -> IncrementCosts:
    """Return the costs. `reconcile` is that of the Python API. Raises HarnessError when a pass is wrong."""
    with pool.lease(SPEC.cluster, keep=False, say=progress.say) as cluster, tempfile.TemporaryDirectory() as temporary:
        pipeline, folder, before = _Pipeline(cluster, records), Path(temporary), 0
        inputs, outputs = pipeline.topics
        described = {"app": {"group": pipeline.group}, "inputs": {inputs: {}}}
        described["outputs"] = {outputs: {"input": "json: $.id"}}
        bootstrap = cluster.bootstrap(topology.OBSERVER_LANE)

        def timed(state: Path | None) -> float:
            began = time.monotonic()
            found = reconcile(described, bootstrap=bootstrap, runs=folder / "runs", state=state).results
            seconds = time.monotonic() - began
            if found.verdict != "valid" or found.counts["inputs"] != pipeline.processed - before:
                raise HarnessError(
                    f"the benchmark stopped, because a pass of `reconcile` over {records:,} inputs has an unexpected "
                    f"result: {found.headline}, with {found.counts}"
                )
            shutil.rmtree(folder / "runs")
            return seconds

        def of_a_copy(state: Path) -> float:
            shutil.rmtree(folder / "copy", ignore_errors=True)
            return timed(shutil.copytree(state, folder / "copy", copy_function=os.link))

        for batch in range(_BATCHES + 1):
            progress.phase(f"batch {batch + 1} of {_BATCHES + 1}")
            before = pipeline.processed
            pipeline.next_batch()
            for state in ("long", "short")[: (batch < _BATCHES) + (batch == _BATCHES - 1)]:
                timed(folder / state)
        progress.phase("measure the last batch")
        size = sum(each.stat().st_size for each in (folder / "long").rglob("*") if each.is_file())
        turns = [(timed(None), of_a_copy(folder / "short"), of_a_copy(folder / "long")) for _ in range(rounds)]
    stateless_s, short_s, long_s = map(statistics.median, zip(*turns, strict=True))
    return IncrementCosts(
        records=records, stateless_s=stateless_s, short_s=short_s, long_s=long_s, bytes_each=size / before
    )


def table(found: IncrementCosts) -> str:
    """Return the medians and the targets as tables in Markdown."""
    heads = "without a state", f"after {found.records:,}", f"after {_BATCHES * found.records:,}"
    seconds = (f"{each:.1f}" for each in (found.stateless_s, found.short_s, found.long_s))
    times = Table((f"{found.records:,} inputs", *heads), [("seconds", *seconds)])
    rows = [
        (name, f"{it:.2f}", f"{most:g}", "met" if it <= most else Bold("missed")) for name, it, most in found.targets
    ]
    return f"{times.markdown()}\n{Table(('target', 'figure', 'at most', 'result'), rows).markdown()}"
