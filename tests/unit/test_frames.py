"""Rows of frames reach Python as they are in Spark."""

import re

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from onceproof.verifiers.collect.parquet import write
from onceproof.verifiers.spark.frames import columns, rows, small
from tests.unit import source_trees


def test_columns_have_the_values_of_the_rows(spark: SparkSession) -> None:
    frame = spark.range(25_000).selectExpr(
        "id", "IF(id % 3 = 0, NULL, cast(id AS string)) AS name", "id % 2 = 0 AS even"
    )
    assert sorted(zip(*columns(frame), strict=True)) == sorted(tuple(row) for row in rows(frame))


def test_columns_of_a_frame_without_rows(spark: SparkSession) -> None:
    assert columns(spark.range(0).selectExpr("id", "id AS same")) == [[], []]


def test_an_error_of_the_job_is_raised(spark: SparkSession) -> None:
    frame = spark.range(3).selectExpr("IF(id = 2, raise_error('no such marker'), id) AS id")
    with pytest.raises(PySparkException, match="no such marker"):
        columns(frame)


@pytest.mark.parametrize(("count", "in_the_plan"), [(100, True), (45_000, False)])
def test_only_few_rows_become_part_of_a_plan(spark: SparkSession, count: int, in_the_plan: bool) -> None:
    given = [(number, None if number % 3 else str(number)) for number in range(count)]
    frame = small(spark, given, "number bigint, name string")
    assert frame.isLocal() == in_the_plan
    assert sorted(zip(*columns(frame), strict=True)) == given


def test_strings_of_a_written_table_are_read_back(spark, tmp_path):
    names = [(f"orders-{i // 70}-{'input' if i % 3 else 'output'}", i) for i in range(3_000)]
    write(small(spark, names, "topic string, offset bigint"), tmp_path / "table")
    assert [tuple(row) for row in rows(spark.read.parquet(str(tmp_path / "table")).orderBy("offset"))] == names


def test_no_other_module_fetches_rows():
    """PySpark leaves the socket of a result open, which fails a user's test if warnings are errors."""
    fetch = re.compile(r"(?<!gc)\.(collect|toArrow|toPandas|toLocalIterator)\(\)")
    with_spark = {path: source for path, source in source_trees.sources().items() if "from pyspark" in source}
    found = {path for path, source in with_spark.items() if fetch.search(source)}
    # The second is the benchmark's peer, in a process of its own.
    assert found == {"verifiers/spark/frames.py", "onceproof/bench/stock_job.py"}
