"""Read the topics of a reconciliation in an order that holds while the pipeline runs.

The committed offsets are taken first, then the ends of the outputs, and then those of the inputs. So a processed input
has its outputs in what is read, unless they are in flight, and an output has its input.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.model.reconciliation import Reconciliation
from onceproof.verifiers.reconcile.records import Records
from onceproof.verifiers.reconcile.topics import Offsets, Topics, settle

_EARLIER_MS = 3_600_000  # the first look begins so long before the window
_TRANSACTION_S = 90.0  # the default transaction.timeout.ms, and the time that a coordinator takes to abort


@dataclass(frozen=True, kw_only=True)
class Options:
    """The window by the inputs' timestamps (0: as far as they reach), and how long an output may be in flight."""

    since_ms: int = 0
    until_ms: int = 0
    wait_s: float = 30.0
    say: Callable[[str], None] = lambda _: None


class Reading:
    """What has been read so far.

    `committed`, and `starts` and `ends` of the window, are by the logs of the inputs. `kept` says what has kept outputs
    from being readable, after `settle`.
    """

    def __init__(
        self,
        spark: SparkSession,
        wanted: Reconciliation,
        inputs: Topics,
        outputs: Topics,
        tables: Path,
        options: Options,
    ) -> None:
        self._spark, self._wanted, self._options = spark, wanted, options
        registry, contents = wanted.schema_registry, bool(wanted.expectation.model)
        self.inputs = Records(spark, inputs, wanted.sources, tables / "inputs", registry=registry, contents=contents)
        self.outputs = Records(spark, outputs, wanted.sinks, tables / "outputs", registry=registry, contents=contents)
        self.committed = self.inputs.logs(inputs.committed(wanted.group)) if wanted.group else None
        self.starts: dict[int, int] = {}
        self.ends: dict[int, int] = {}
        self.kept = ""
        self._pinned_at = time.monotonic()
        self._read: dict[Records, tuple[Offsets, Offsets]] = {}

    def window(self) -> None:
        """Read the window, and a little before it. A model gets all inputs, since it may look at earlier ones."""
        since_ms, until_ms = self._options.since_ms, self._options.until_ms
        for records in (self.outputs, self.inputs):
            topics = records.topics
            ends, whole = topics.stable(), not since_ms or (records is self.inputs and self._wanted.expectation.model)
            self._read[records] = topics.starts() if whole else topics.at(since_ms - _EARLIER_MS, ends), ends
            records.read(*self._read[records], tables=True)
        topics, (starts, ends) = self.inputs.topics, self._read[self.inputs]
        self.starts = self.inputs.logs(topics.at(since_ms, ends) if since_ms else starts)
        self.ends = self.inputs.logs(topics.at(until_ms, ends) if until_ms else ends)

    def older(self) -> None:
        """Read what is before that."""
        if self._options.since_ms:
            self._options.say("reading the records before the window, which may explain what was found")
            for records, (starts, _) in self._read.items():
                records.read(records.topics.starts(), starts)

    def settle(self) -> None:
        """Wait until the outputs of the processed inputs can be read."""
        wait_s, topics = self._options.wait_s, (self.inputs.topics, self.outputs.topics)
        self._options.say(f"waiting up to {wait_s:g} s for outputs that may be in flight")
        until, deadline_s = self._pinned_at + wait_s, max(wait_s, _TRANSACTION_S)
        self.kept = settle(self._spark, *topics, self._wanted.group, until=until, deadline_s=deadline_s)

    def later(self) -> None:
        """Read what has come since the window was read."""
        for records, (_, ends) in self._read.items():
            records.read(ends, records.topics.stable(), tables=True)
