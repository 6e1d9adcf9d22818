"""A run's folder, of which single rows are read with PyArrow and its filters, without Spark."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.dataset as ds

from onceproof.harness.migration import pipeline_file
from onceproof.harness.migration.run_folder import Evidence
from onceproof.harness.record import history, long_history, results, snapshot

Row = Mapping[str, Any]
_BY_TOPIC = ds.partitioning(pa.schema([("topic", pa.string())]), flavor="hive")  # a name may look like a number


class Folder:
    """A run's folder with its tables. Raises BadInput when it has none, or damaged ones."""

    def __init__(self, path: Path, events: history.Events | None = None) -> None:
        """Open a folder; `events` is its history, if that was read already."""
        self.path = path
        self.evidence = Evidence(path)
        self.snapshot = snapshot.read(self.evidence.path)
        self.events = long_history.read(path / "history.jsonl") if events is None else events
        self.pipeline = pipeline_file.read(self.evidence.path)
        self.start = self.events[0].at if self.events else 0.0

    def rows(
        self, pattern: str, condition: Any = None, order: Sequence[str] = (), columns: Sequence[str] | None = None
    ) -> list[Row]:
        """Return the rows of a table's files for which a condition of PyArrow holds; all if it is None."""
        found = [row for table in self.tables(pattern, condition, columns) for row in table.to_pylist()]
        return sorted(found, key=lambda row: [row[name] for name in order]) if order else found

    def tables(self, pattern: str, condition: Any = None, columns: Sequence[str] | None = None) -> list[pa.Table]:
        """Return the same rows as columns, one table for each file or folder."""
        found = []
        for path in sorted(self.evidence.path.glob(pattern)):  # Spark writes a folder, with one for each topic in it
            by_folder = _BY_TOPIC if path.name == "outputs.parquet" else "hive"
            frame = ds.dataset(str(path), format="parquet", partitioning=by_folder)
            found.append(frame.to_table(filter=condition, columns=None if columns is None else list(columns)))
        return found

    def ordered(self, pattern: str, condition: Any, columns: Sequence[str]) -> Iterator[tuple[Any, ...]]:
        """Yield the values of some columns, in the order of these columns; for many rows it is faster than `rows`."""
        yield from zip(*(each.to_pylist() for each in self.sorted(pattern, condition, columns).columns), strict=True)

    def sorted(self, pattern: str, condition: Any, columns: Sequence[str]) -> pa.Table:
        """Return the same as one table."""
        nothing = pa.table(dict.fromkeys(columns, pa.array([], pa.int64())))
        whole = pa.concat_tables(self.tables(pattern, condition, columns) or [nothing], promote_options="permissive")
        return whole.sort_by([(name, "ascending") for name in columns])

    def topic(self, role: str) -> str:
        """Return the name on the cluster of a topic, from the workload's own name of it."""
        return self.pipeline.location(role)

    def role(self, topic: str) -> str:
        """Return the workload's own name of a topic, which may be followed by a slash and a partition."""
        name, slash, partition = topic.partition("/")
        return self.pipeline.name_of(name) + slash + partition

    def input_at(self, index: int) -> tuple[str, int]:
        """Return the name of the source and its partition for a partition index."""
        source, partition = self.pipeline.source_at(index)
        return source.name, partition

    @cached_property
    def leaders(self) -> Mapping[tuple[str, int], str | None]:
        """The brokers whose logs are those of the leaders, by the workload's own name of a topic, and partition."""
        return {(self.role(each.topic), each.partition): each.leader for each in self.snapshot.partitions}

    @cached_property
    def findings(self) -> Sequence[results.Finding]:
        """The findings of the verdict; none if there is no verdict."""
        file = self.path / "results.json"
        return results.read(file).findings if file.exists() else ()
