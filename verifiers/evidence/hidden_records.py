"""Read the records of aborted and of open transactions, and add those that bear on a finding to its samples.

`checks/hidden.py` has the table, and examples.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from pyspark.sql import DataFrame, Window
from pyspark.sql import functions as F

from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows

_SHOWN = 5
_COLUMNS = ("topic", "partition", "offset", "number", "worker", "incarnation", "transaction", "fate")
Sample = dict[str, Any]


@cached
def frame(tables: Tables) -> DataFrame | None:
    """Return the hidden records, with the columns of `tables.outputs`; None if they were not read and cannot be."""
    path = tables.folder / "tables" / "hidden.parquet"
    if not path.exists() and tables.look is not None:
        tables.look()
    return tables.read_outputs("tables/hidden.parquet") if path.exists() else None


def beside(tables: Tables, cls: str, samples: Sequence[Sample]) -> list[Sample]:
    """Return the samples of a finding, each with up to five hidden records that bear on it under the key `hidden`.

    Samples of a class to which hidden records say nothing are returned as they are.
    """
    conditions = {index: says for index, sample in enumerate(samples) if (says := _bears(tables, cls, sample))}
    hidden = frame(tables) if conditions else None
    if hidden is None:
        return list(samples)
    asked = F.array(*(F.when(F.expr(says), F.lit(index)) for index, says in conditions.items()))
    nth = F.row_number().over(Window.partitionBy("of").orderBy("topic", "partition", "offset"))
    bearing = hidden.withColumn("of", F.explode(F.array_compact(asked))).withColumn("nth", nth)
    few = bearing.where(F.col("nth") <= _SHOWN)
    inside = F.expr("h.topic = b.topic AND h.partition = b.partition AND h.offset BETWEEN b.first AND b.last")
    placed = few.alias("h").join(tables.log.alias("b"), inside, "left")
    found = rows(placed.select("of", *(f"h.{name}" for name in _COLUMNS[:-1]), "fate").orderBy("of", "h.offset"))
    return [
        {**sample, "hidden": [{name: row[name] for name in _COLUMNS} for row in found if row["of"] == index]}
        if index in conditions
        else sample
        for index, sample in enumerate(samples)
    ]


def _bears(tables: Tables, cls: str, sample: Mapping[str, Any]) -> str:
    """Return the condition, in Spark SQL, for hidden records that bear on a sample; empty if none do."""
    here = f"topic = '{tables.role(sample['topic'])}' AND partition = {sample['partition']}"
    if cls == "lost" and "missing_from" in sample:  # a missing batch names no input
        return f"topic = '{tables.role(sample['missing_from'])}' AND number = {sample['number']}"
    if cls == "torn-transaction":
        return f"{here} AND offset BETWEEN {sample['offset']} AND {sample['last']}"
    if cls == "hung-transaction":
        return f"{here} AND offset >= {sample['offset']}"
    header = sample.get("header", {})
    if cls == "aborted-read" and header.get("worker") is not None:
        return " AND ".join(f"{name} = {header[name]}" for name in ("worker", "incarnation", "transaction"))
    return ""
