"""Keep what an audit has read in its folder, so that it is judged as a run's folder is, and can be judged again.

tables/batches.parquet, states.parquet, damage.parquet     no key and no value of any record is in them,
tables/differences.parquet                                 nor in this one, which is there if replicas differ
tables/transaction_index.parquet                           if the log directories, or the run, have indexes
tables/logs.json                                           `LogSnapshot`
manifest.json
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.record import documents, manifest
from onceproof.harness.record.results import Limit, Reason
from onceproof.harness.record.tables import (
    BATCHES,
    DAMAGE,
    DIFFERENCES,
    READ_AS_THEY_ARE,
    SCHEMA_VERSION,
    STATES,
    TRANSACTION_INDEX,
)
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.audit.checkpoints import Checkpoints
from onceproof.verifiers.audit.copies import LogCopies, Start
from onceproof.verifiers.collect import parquet

_TABLES = {
    "batches": BATCHES,
    "state_rows": STATES,
    "damage": DAMAGE,
    "differences": DIFFERENCES,
    "index_entries": TRANSACTION_INDEX,
}


@dataclass(frozen=True, kw_only=True)
class LogSnapshot:
    """The content of logs.json: what was audited, by which command, and the fields of `LogCopies` that are no frames.

    `replicas` has topic, partition, broker and checkpoints of each. `differ` says that there is a table `differences`.
    """

    __pydantic_config__ = ConfigDict(extra="forbid")
    schema_version: int = SCHEMA_VERSION
    subject: str
    command: str
    replicas: Sequence[tuple[str, int, str, Checkpoints]]
    size: int
    stopped: bool
    unsettled: Sequence[str]
    done_below: Mapping[int, int] | None
    own: bool
    committers: Sequence[int]
    removed: Mapping[int, int]
    bootstrap: str
    now_ms: int
    reasons: list[Reason]
    limits: list[Limit]
    keys: int = 0
    overwritten: int = 0
    differ: bool = False
    command_config: str = ""
    indexed: Sequence[IndexedRange] | None = None


_SHARED = {each.name for each in fields(LogSnapshot)} & {each.name for each in fields(LogCopies)}


def write(copies: LogCopies, folder: Path, *, subject: str, command: str) -> None:
    """Write and seal the tables of an audit. Raises OSError, and whatever Spark raises."""
    for name, table in _TABLES.items():
        if (frame := getattr(copies, name)) is not None:
            parquet.write(frame.select(*table.columns), folder.absolute() / "tables" / f"{table.name}.parquet")
    replicas = [(*place, broker, checkpoints) for (place, broker), checkpoints in copies.noted.items()]
    own = {name: getattr(copies, name) for name in _SHARED}
    found = LogSnapshot(
        subject=subject, command=command, replicas=replicas, differ=copies.differences is not None, **own
    )
    (folder / manifest.AUDIT).write_text(json.dumps(asdict(found)) + "\n")
    manifest.seal(folder)


def snapshot(folder: Path) -> LogSnapshot:
    """Return the content of logs.json. Raises BadInput when it is missing, damaged or too new."""
    missing, older = "`onceproof audit` writes it", READ_AS_THEY_ARE[:-1]
    raw = documents.read(folder / manifest.AUDIT, schema_version=SCHEMA_VERSION, missing=missing, older=older)
    return documents.parse(folder / manifest.AUDIT, raw, TypeAdapter(LogSnapshot))


def read(folder: Path, found: LogSnapshot, start: Start, *, at: str) -> LogCopies:
    """Return the logs in a folder, which Spark reads below the URI `at`. Raises BadInput when a table is damaged."""
    indexed = found.indexed is not None or any(each.indexed_from is not None for *_, each in found.replicas)
    absent = {"damage": found.own, "differences": not found.differ, "index_entries": not indexed}
    tables = {name: table for name, table in _TABLES.items() if not absent.get(name)}
    footers = {name: table.check([folder / "tables" / f"{table.name}.parquet"]) for name, table in tables.items()}
    spark = start(records=sum(each.num_rows for each in footers["batches"].values()))
    frames: dict[str, Any] = {
        name: spark.read.schema(each.spark).parquet(f"{at}/tables/{each.name}.parquet") for name, each in tables.items()
    }
    noted = {((topic, partition), broker): checkpoints for topic, partition, broker, checkpoints in found.replicas}
    return LogCopies(**frames, noted=noted, **{name: getattr(found, name) for name in _SHARED})
