"""Let Spark's Python workers execute a function of record batches, which needs no pandas.

doubled = mapped(frame, double, pa.schema([("id", pa.int64())]))
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any

import pyarrow as pa
from pyspark.sql import DataFrame
from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema

from onceproof.verifiers.spark.session import has_shortcuts

Task = Callable[[Iterator[pa.RecordBatch]], Iterator[pa.RecordBatch]]
_ROWS_AT_ONCE = 10_000


def mapped(frame: DataFrame, task: Task, schema: pa.Schema) -> DataFrame:
    """Return the rows that `task` yields for the batches of each partition. They have this `schema`."""
    _silence_accumulators(frame.sparkSession.sparkContext)
    if has_shortcuts(frame.sparkSession):
        from onceproof.verifiers.spark.shortcuts.arrow_map import map_in_arrow

        return map_in_arrow(frame, task, from_arrow_schema(schema))
    given = to_arrow_schema(frame.schema)

    def of_rows(rows: Iterable[Any]) -> Iterator[tuple[Any, ...]]:
        remaining = iter(rows)
        parts = iter(lambda: list(islice(remaining, _ROWS_AT_ONCE)), [])
        batches = (pa.record_batch(list(map(list, zip(*part, strict=True))), schema=given) for part in parts)
        for batch in task(batches):
            yield from zip(*(column.to_pylist() for column in batch.columns), strict=True)

    results = frame.rdd.mapPartitions(of_rows)
    return frame.sparkSession.createDataFrame(results, from_arrow_schema(schema), verifySchema=False)


def _silence_accumulators(context: Any) -> None:
    """After a Python task, the JVM keeps a connection to their server, which prints a traceback when the JVM ends."""
    if server := getattr(context, "_accumulatorServer", None):
        server.handle_error = lambda *_: None
