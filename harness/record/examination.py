"""What an audit or a reconciliation has judged of a cluster that onceproof did not run: the file examination.json.

Its folder has the verdict as results.json, as that of a run does, and neither a plan nor a history.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Literal

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.base import files
from onceproof.harness.base.text import counted
from onceproof.harness.record import documents
from onceproof.harness.record.balance import Balance, Incident, Items, Lag, PartitionTotal

FILE = "examination.json"
SCHEMA_VERSION = 4
_MS_MAX = 253_402_300_799_000  # the end of the year 9999


@dataclass(frozen=True, kw_only=True)
class OffsetRange:
    """The range of offsets that was judged in one partition.

    - `topic`: its topic.
    - `partition`: the number of the partition.
    - `start`: the first offset that was judged.
    - `end`: the offset after the last one that was judged.
    """

    topic: str
    partition: int
    start: int
    end: int


@dataclass(frozen=True, kw_only=True)
class Window:
    """The range of times and offsets that a verdict covers.

    - `since`: the time of the first marker or input that was judged, in ISO 8601. It is empty if that is not known.
    - `until`: the time of the last marker or input that was judged.
    - `partitions`: the range of offsets that was judged in each partition.
    """

    since: str = ""
    until: str = ""
    partitions: Sequence[OffsetRange] = ()

    @property
    def line(self) -> str:
        """The window in one line."""
        times = f"{self.since} to {self.until}, " if self.since else ""
        offsets = sum(each.end - each.start for each in self.partitions)
        return f"{times}{counted(offsets, 'offset')} of {counted(len(self.partitions), 'partition')}"


@dataclass(frozen=True, kw_only=True)
class Examination:
    """The content of examination.json. `subject` says what was read.

    An audit has a row for each transactional id in `ids`, and a reconciliation has the fields after it.
    """

    __pydantic_config__ = ConfigDict(extra="forbid")
    kind: Literal["audit", "reconciliation"]
    subject: str
    window: Window
    ids: Sequence[dict[str, Any]] = ()
    balances: Sequence[Balance] = ()
    incidents: Sequence[Incident] = ()
    lags: Sequence[Lag] = ()
    totals: Sequence[PartitionTotal] = ()
    items: Sequence[Items] = ()
    schema_version: int = SCHEMA_VERSION

    def write(self, folder: Path) -> None:
        """Write the file into a folder."""
        files.write(folder / FILE, json.dumps(asdict(self), indent=1) + "\n")


def read(folder: Path) -> Examination:
    """Read the file of a folder. Raises BadInput when it is missing, damaged or of an unknown schema version."""
    missing = "`audit` and `reconcile` write it"
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing=missing, older=[1, 2, 3])
    return documents.parse(folder / FILE, {**raw, "schema_version": SCHEMA_VERSION}, TypeAdapter(Examination))


def iso(timestamp_ms: int | None) -> str:
    """Return a timestamp of Kafka in ISO 8601, to the second; empty if it is none."""
    if timestamp_ms is None or not 0 < timestamp_ms <= _MS_MAX:
        return ""
    return datetime.fromtimestamp(timestamp_ms / 1000, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
