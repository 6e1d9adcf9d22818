"""Give Spark the outputs that the driver reads: the calls of a service that took effect, and the rows of files."""

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.model.pipeline import Sink
from onceproof.harness.record.tables import CALLS, Table, write_rows
from onceproof.verifiers.collect import file_rows
from onceproof.verifiers.collect.source import RunSource

_ROWS = Table("rows", {"offset": "bigint", "key": "binary", "value": "binary", "header": "binary"})


def read(spark: SparkSession, source: RunSource, sink: Sink, folder: Path) -> DataFrame:
    """Return what a service or a folder of files has now, with the columns of `database.read`.

    The rows pass through a file in the run folder `folder`, which executors can read, and which the next call replaces.
    Raises as `file_rows.read` does.
    """
    rows: Iterable[Mapping[str, Any]]
    if sink.kind == "service":
        taken = (each for each in source.calls[sink.name]() if each.effect)
        rows = ({"offset": each.number, "key": each.key, "value": each.value} for each in taken)
    else:
        rows = file_rows.read(sink.name, source.folders[sink.name])
    staged = folder.absolute() / "state" / "rows" / f"{sink.name}.parquet"
    staged.parent.mkdir(parents=True, exist_ok=True)
    write_rows(rows, _ROWS, staged)
    frame = spark.read.schema(_ROWS.spark).parquet(str(staged))
    told = (f"cast(NULL AS bigint) AS {name}" for name in ("told_0", "told_1"))
    return frame.selectExpr("0 AS partition", *_ROWS.columns, "xxhash64(key, value) AS digest", *told)


def write_calls(source: RunSource, target: Path) -> None:
    """Write the table `calls`."""
    own = [column for column in CALLS.columns if column != "output"]
    rows = (
        {"output": name, **{column: getattr(call, column) for column in own}}
        for name, calls in source.calls.items()
        for call in calls()
    )
    write_rows(rows, CALLS, target)
