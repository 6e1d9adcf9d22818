"""Rows that an application has written to SQLite."""

import sqlite3
from contextlib import closing

import pytest

from onceproof.verifiers.collect import database
from onceproof.verifiers.spark.frames import rows


@pytest.mark.long
@pytest.mark.parametrize("kind", ["bigint", "numeric(9,0)"])
def test_the_first_column_may_be_a_number_that_is_null(spark, tmp_path, kind):
    with closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as written:
        written.execute(f"CREATE TABLE t (number {kind}, text text)")
        assert database.read(spark, f"jdbc:sqlite:{tmp_path / 'db'}", "t").count() == 0
        written.execute("INSERT INTO t VALUES (1, 'a'), (NULL, 'b')")
    read = database.read(spark, f"jdbc:sqlite:{tmp_path / 'db'}", "t").select("partition", "offset", "value")
    assert list(map(tuple, rows(read))) == [(0, 0, b'{"number":1,"text":"a"}'), (0, 1, b'{"text":"b"}')]


@pytest.mark.long
def test_a_query_may_need_only_some_columns_of_rows_with_nulls(spark, tmp_path):
    with closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as written:
        written.execute("CREATE TABLE t (amount bigint, key bigint)")
        written.execute("INSERT INTO t VALUES (NULL, NULL), (5, 7)")
    read = database.read(spark, f"jdbc:sqlite:{tmp_path / 'db'}", "t")
    whole = rows(read)
    assert [(row["key"], row["value"]) for row in whole] == [(b"7", b'{"amount":5,"key":7}'), (None, b"{}")]
    for name in ("key", "value", "digest", "offset"):
        assert {str(row[name]) for row in rows(read.select(name))} == {str(row[name]) for row in whole}
        for condition, at in (("key IS NULL", 1), ("get_json_object(string(value), '$.amount') IN ('5', '6')", 0)):
            assert [row[name] for row in rows(read.where(condition).select(name))] == [whole[at][name]]
