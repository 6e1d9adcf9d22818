"""Move the rows of frames between Spark and Python.

for row in each_row(frame): …                              few rows, or in parts
firsts, markers = columns(frame.select("first", "marker")) some hundred thousand rows, as lists of values
frame = small(spark, [("t-input", 0)], "topic string, partition int")
"""

import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
from numpy.typing import NDArray
from pyspark.sql import Column, DataFrame, Row, SparkSession
from pyspark.sql import functions as F

from onceproof.verifiers.spark.session import has_shortcuts, in_one_process

if TYPE_CHECKING:
    from onceproof.verifiers.spark.shortcuts.queries import Query

_ROWS_AT_ONCE = 10_000
_ARROW = {"string": pa.string(), "int": pa.int32(), "bigint": pa.int64()}


def _shortcuts(frame: DataFrame) -> "Query | None":
    if not has_shortcuts(frame.sparkSession):
        return None
    from onceproof.verifiers.spark.shortcuts.queries import Query

    return Query(frame)


def _ignore_open_sockets() -> None:
    """PySpark leaves the socket of a result to the garbage collector, which warns. pytest resets the filters."""
    warnings.filterwarnings("ignore", r"unclosed <socket.*raddr=\('(127\.0\.0\.1|::1)'", ResourceWarning, "socket$")


def rows(frame: DataFrame) -> list[Row]:
    """Return the rows of a small frame."""
    return list(each_row(frame))


def each_row(frame: DataFrame) -> Iterator[Row]:
    """Return the rows of a frame; with the shortcuts, a part of them is in the memory of Python at a time."""
    if query := _shortcuts(frame):
        return query.each_row()
    _ignore_open_sockets()
    return iter(frame.collect())


def columns(frame: DataFrame) -> list[list[Any]]:
    """Return the values of each column of a frame: numbers, strings or booleans. The order of the rows is any.

    They come as Arrow data, which takes Python a tenth of the time that `each_row` takes for its rows.
    """
    parts = record_batches(frame)
    return [list(chain.from_iterable(part.column(i).to_pylist() for part in parts)) for i in range(len(frame.columns))]


def integers(frame: DataFrame) -> list[NDArray[np.int64]]:
    """Return the same as arrays, of a frame that has only integers and no nulls."""
    parts, none = record_batches(frame), np.empty(0, dtype=np.int64)
    return [np.concatenate([none, *(part.column(i).to_numpy() for part in parts)]) for i in range(len(frame.columns))]


def record_batches(frame: DataFrame) -> Sequence[pa.RecordBatch]:
    """Return the rows of a frame as Arrow data, in any order."""
    if query := _shortcuts(frame):
        return query.record_batches()
    _ignore_open_sockets()
    return list(frame.toArrow().to_batches())


def checkpoint(frame: DataFrame) -> DataFrame:
    """Compute a frame, and return it without its origin. Executors must be in the driver's process."""
    return query.checkpoint() if (query := _shortcuts(frame)) else frame.localCheckpoint()


def kept(frame: DataFrame, *, few: bool = False) -> DataFrame:
    """Return a frame that is computed once, and in one partition if it has `few` rows. Its files must stay.

    An executor of another process may be lost with its part of a checkpoint, so there it is only cached.
    """
    frame = frame.repartition(1) if few else frame
    if not in_one_process(frame.sparkSession):
        return frame.persist()
    return checkpoint(frame) if few else frame.localCheckpoint()


def frozen(frame: DataFrame, folder: Path | None = None) -> DataFrame:
    """Compute a frame whose origin may change, and return one that keeps its rows if an executor is lost.

    Executors of other processes write them to `folder`, which the caller removes. Without one, the driver holds them.
    """
    spark = frame.sparkSession
    if in_one_process(spark):
        return frame.localCheckpoint()
    if folder is None:
        _ignore_open_sockets()
        return spark.createDataFrame(frame.toArrow(), frame.schema)
    frame.write.mode("overwrite").parquet(str(folder))
    return spark.read.schema(frame.schema).parquet(str(folder))


def summed(frame: DataFrame, keys: Iterable[str], aggregates: Iterable[str]) -> DataFrame:
    """Return aggregates that cannot overflow, by keys. Each of both is one line of Spark SQL."""
    if query := _shortcuts(frame):
        return query.summed(keys, aggregates)
    return frame.groupBy(*map(F.expr, keys)).agg(*map(F.expr, aggregates))


def is_empty(frame: DataFrame) -> bool:
    """Return whether a frame has no rows."""
    return query.is_empty() if (query := _shortcuts(frame)) else frame.isEmpty()


def may_read(frame: DataFrame, alias: str) -> bool:
    """Return False if a frame is known not to be made from one with this alias."""
    return query.reads(alias) if (query := _shortcuts(frame)) else True


def unless_empty(kept: DataFrame) -> DataFrame | None:
    """Return a frame that is kept in memory; None, and it is kept no longer, if it has no rows."""
    if not is_empty(kept):
        return kept
    kept.unpersist()
    return None


def among(value: str, texts: Iterable[str]) -> Column:
    """Return whether the Spark SQL `value` is one of these texts. `isin` would call the JVM for each of them."""
    listed = literals(texts)
    return F.expr(f"{value} IN ({listed})" if listed else "false")


def literals(texts: Iterable[str]) -> str:
    """Return texts as Spark SQL, with commas between them. They are in hexadecimal, so nothing needs an escape."""
    return ", ".join(f"string(X'{each.encode().hex()}')" for each in texts)


def parsed_json(texts: DataFrame, options: Mapping[str, str]) -> DataFrame:
    """Return the objects in a column of JSON, with the inferred columns that a file of these lines would have."""
    spark: Any = texts.sparkSession
    lines = getattr(texts._jdf, "as")(spark._jvm.org.apache.spark.sql.Encoders.STRING())
    return DataFrame(spark._jsparkSession.read().options(dict(options)).json(lines), spark)


def small(spark: SparkSession, rows: Iterable[Sequence[Any]], columns: str) -> DataFrame:
    """Return a small frame from rows in Python, with `columns` as in "topic string, partition int, start bigint".

    The rows go to Spark as Arrow data, which becomes part of the query plan up to 256 KiB and is sent to tasks beyond
    that; a list would cost a job of its own.
    """
    schema = pa.schema([(name, _ARROW[kind]) for name, kind in (column.split() for column in columns.split(", "))])
    left, parts = iter(rows), list[pa.RecordBatch]()
    while part := list(islice(left, _ROWS_AT_ONCE)):
        arrays = zip(zip(*part, strict=True), schema.types, strict=True)
        parts.append(pa.record_batch([pa.array(values, kind) for values, kind in arrays], schema))
    return spark.createDataFrame(pa.Table.from_batches(parts, schema).combine_chunks())
