"""Read the inputs or the outputs of a reconciliation into a table of its folder, a range at a time.

A row has `place`, `timestamp_ms` and `id`, and with a model also key, value and header. `place` is one integer for the
number of the source or sink, the partition and the offset, so that Spark aggregates it fast; without the offset it is
the *log* of a record.
"""

import shutil
from collections.abc import Sequence
from functools import reduce
from pathlib import Path
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.described import Partition
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.pipeline import Endpoint, Sink, Source
from onceproof.verifiers.collect import database, schemas, selection
from onceproof.verifiers.collect import topics as source
from onceproof.verifiers.collect.parquet import write
from onceproof.verifiers.reconcile.topics import Offsets, Topics, ranges
from onceproof.verifiers.spark.frames import rows, small

OFFSET_BITS, _PARTITION_BITS = 44, 15
_SAMPLED = 100
_CONTENT = ("key", "value", "header")


def log_of(place: str) -> str:
    """Return the SQL for the log of a place."""
    return f"shiftright({place}, {OFFSET_BITS})"


def offset_of(place: str) -> str:
    """Return the SQL for the offset of a place."""
    return f"({place} & {(1 << OFFSET_BITS) - 1}L)"


class Records:
    """What has been read of some sources or sinks. `schemas` has the writers' schemas that their records name."""

    def __init__(
        self,
        spark: SparkSession,
        topics: Topics,
        endpoints: Sequence[Source] | Sequence[Sink],
        folder: Path,
        *,
        registry: str,
        contents: bool,
    ) -> None:
        self.topics, self.endpoints = topics, endpoints
        self.schemas: dict[int, Codec] = {}
        self.counts: dict[Path, int] = {}
        self._spark, self._folder, self._registry = spark, folder, registry
        self._columns = ["place", "timestamp_ms", "id", *(_CONTENT if contents else ())]
        self._schema = "place bigint, timestamp_ms bigint, id string, key binary, value binary, header binary"

    def read(self, starts: Offsets, ends: Offsets, *, tables: bool = False) -> None:
        """Add these ranges of the topics. With `tables`, the tables of databases are read, anew."""
        parts = {f"part-{len(self.counts)}": self._of_topics(starts, ends)}
        parts["rows"] = [self._of_table(each) for each in self.endpoints if each.kind == "table" and tables]
        # The last records of the partitions name all schemas, as a rule. If they do not, the topics are read for them.
        last = {place: max(start, ends.get(place, 0) - _SAMPLED) for place, start in starts.items()}
        self.schemas |= schemas.of_records(self._registry, self._of_topics(last, ends))
        for name, frames in ((name, frames) for name, frames in parts.items() if frames):
            self._write(self._folder / name, frames)
            if self._names_other_schemas(self._folder / name):
                self.schemas |= schemas.of_records(self._registry, frames)
                self._write(self._folder / name, frames)

    def _write(self, target: Path, frames: Sequence[tuple[Source | Sink, DataFrame]]) -> None:
        shutil.rmtree(target, ignore_errors=True)
        named = (
            self._identified(each, frame).select(
                *self._columns, schemas.names_another(each, self.schemas).alias("other")
            )
            for each, frame in frames
        )
        self.counts[target] = write(reduce(DataFrame.unionAll, named), target)

    def _names_other_schemas(self, table: Path) -> bool:
        if not any(map(schemas.parts_with_ids, self.endpoints)):
            return False
        return not self._spark.read.schema("other boolean").parquet(str(table)).where("other").isEmpty()

    def frame(self, *only: Endpoint) -> DataFrame:
        """Return the rows so far, of all sources or sinks or of these."""
        found = self._spark.read.schema(self._schema).parquet(*map(str, self.counts))
        numbers = [self._number(each) for each in only]
        return (
            found.where(F.expr(f"shiftright(place, {OFFSET_BITS + _PARTITION_BITS})").isin(numbers)) if only else found
        )

    def log(self, endpoint: Endpoint, partition: int) -> int:
        """Return the log of a partition."""
        return (self._number(endpoint) << _PARTITION_BITS) + partition

    def logs(self, offsets: Offsets) -> dict[int, int]:
        """Return offsets by the logs of their partitions."""
        topics = [each for each in self.endpoints if each.kind == "topic"]
        return {
            self.log(each, p): offset for (t, p), offset in offsets.items() for each in topics if each.location == t
        }

    def partition(self, log: int) -> Partition:
        """Return the topic or table and the partition of a log."""
        return self.endpoints[log >> _PARTITION_BITS].location, log & ((1 << _PARTITION_BITS) - 1)

    def located(self, frame: DataFrame) -> DataFrame:
        """Add topic, partition and offset to rows with a `place`."""
        names = F.array(*(F.lit(each.location) for each in self.endpoints))
        return frame.withColumns(
            {
                "topic": names[F.expr(f"int(shiftright(place, {OFFSET_BITS + _PARTITION_BITS}))")],
                "partition": F.expr(f"int({log_of('place')} & {(1 << _PARTITION_BITS) - 1})"),
                "offset": F.expr(offset_of("place")),
            }
        )

    def whole(self, wanted: DataFrame) -> DataFrame:
        """Return rows with topic, partition, offset, timestamp, id, and key and value unless these have expired."""
        wanted = wanted.select("place", "timestamp_ms", "id")
        spans = rows(wanted.groupBy(F.expr(log_of("place")).alias("log")).agg(F.min("place"), F.max("place")))
        mask = (1 << OFFSET_BITS) - 1
        first = {self.partition(log): low & mask for log, low, _ in spans}
        frames = self._of_topics(first, {self.partition(log): (high & mask) + 1 for log, _, high in spans})
        contents = [frame.select("place", "key", "value") for _, frame in frames]
        contents += [
            self.frame(each).select("place", "key", "value") for each in self.endpoints if each.kind == "table"
        ]
        found = reduce(DataFrame.unionAll, contents).join(wanted.select("place").distinct(), "place", "left_semi")
        timestamp = "timestamp_millis(timestamp_ms) AS timestamp"
        return self.located(wanted.join(found, "place", "left")).selectExpr(
            "topic", "partition", "offset", timestamp, "id", "key", "value"
        )

    def bounds(self, by_log: dict[int, int], name: str) -> DataFrame:
        """Return a small frame with `log` and an offset under this name."""
        return F.broadcast(small(self._spark, by_log.items(), f"log bigint, {name} bigint"))

    def _number(self, endpoint: Endpoint) -> int:
        return [each.name for each in self.endpoints].index(endpoint.name)

    def _place(self, endpoint: Endpoint) -> Column:
        return F.expr(f"shiftleft({self.log(endpoint, 0)}L + partition, {OFFSET_BITS}) + offset")

    def _of_topics(self, starts: Offsets, ends: Offsets) -> list[tuple[Source | Sink, DataFrame]]:
        pinned, frames = ranges(starts, ends), []
        for each in (each for each in self.endpoints if each.kind == "topic"):
            if not self.counts or any(one["topic"] == each.location for one in pinned):
                header = each.header if isinstance(each, Sink) else each.id.text if each.id else ""
                options: dict[str, Any] = {"named": header, "expiring": True}
                frame = source.read(
                    self._spark, self.topics.connection, each.location, pinned, "read_committed", **options
                )
                frames.append((each, frame.withColumn("place", self._place(each))))
        return frames

    def _of_table(self, sink: Source | Sink) -> tuple[Source | Sink, DataFrame]:
        self._columns = [*self._columns[:3], *_CONTENT]  # a row cannot be read again by its place
        frame = database.read(self._spark, sink.url, sink.location)
        return sink, frame.withColumns({"place": self._place(sink), "timestamp_ms": F.lit(None).cast("bigint")})

    def _identified(self, endpoint: Source | Sink, frame: DataFrame) -> DataFrame:
        selector = endpoint.input if isinstance(endpoint, Sink) else endpoint.id
        found = F.lit(None).cast("string") if selector is None else selection.text(selector, endpoint, self.schemas)
        try:
            return frame.withColumn("id", found)
        except AnalysisException as error:
            raise BadInput(f"the id of {endpoint.location}: {str(error).splitlines()[0][:300]}") from None
