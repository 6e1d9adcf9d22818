"""Rows that an application has written to SQLite."""

import sqlite3
from contextlib import closing

import pytest

from onceproof.verifiers.collect import database
from onceproof.verifiers.spark.frames import rows

TIME = '"2026-03-29T02:30:00.000000Z"'
# A declared type, and what is stored in it with the field that it must give.
VALUES = {
    "INTEGER": [
        (2**53 + 1, "9007199254740993"),
        (-(2**63), str(-(2**63))),
        (1.5, "1.5"),
        ("abc", '"abc"'),
        (b"7", "7"),
    ],
    "FLOAT": [(1234567.891, "1234567.891"), (0.1 + 0.2, "0.30000000000000004"), (2, "2.0"), ("n/a", '"n/a"')],
    "CHAR(5)": [("ab", '"ab"'), ('[é"]', '"[é\\"]"'), (5, '"5"'), (b"ab", '"ab"'), (b"\xff", '"/w=="'), ("", '""')],
    "BLOB": [(b"\xff" * 60, f'"{"/" * 80}"'), ("ab", '"YWI="'), (b"", '""')],
    "BOOLEAN": [(1, "true"), (0, "false"), (2, "2")],
    "DATETIME": [
        ("2026-03-29 02:30:00", TIME),
        ("2026-03-29T04:30:00+02:00", TIME),
        (1_774_751_400_000, TIME),
        ("2026-03-29 02:30:00.123456", '"2026-03-29T02:30:00.123456Z"'),
        ("2026-03-29 02:30:00.123456789", '"2026-03-29 02:30:00.123456789"'),
        ("02:30", '"02:30"'),
        (2**62, str(2**62)),
    ],
    "DATE": [("2026-03-29", '"2026-03-29"'), (1_774_742_400_000, '"2026-03-29"'), (20260329, "20260329")],
    "DECIMAL(10,2)": [(12.5, "12.50"), (0.1 + 0.2, "0.30"), (3, "3.00"), (23.7881, "23.7881"), ("free", '"free"')],
    "NUMERIC": [(12.5, '"12.5"'), (100, '"100"'), (1e-30, "1.0E-30")],
    "": [(5, '"5"'), ("007", '"007"'), (b"ab", '"YWI="')],
    "json": [('{"a":1}', '{"a":1}'), ('1,"id":2', '"1,\\"id\\":2"')],
    "UUID": [("a-b", '"a-b"')],
}


def test_a_value_loses_nothing_to_the_declared_type_of_its_column(spark, tmp_path):
    expected = []
    with closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as written:
        written.execute(f"CREATE TABLE t ({', '.join(f'c{at} {kind}' for at, kind in enumerate(VALUES))})")
        for at, values in enumerate(VALUES.values()):
            written.executemany(f"INSERT INTO t (c{at}) VALUES (?)", [(stored,) for stored, _ in values])
            expected += [f'{{"c{at}":{field}}}' for _, field in values]
    read = rows(database.read(spark, f"jdbc:sqlite:{tmp_path / 'db'}", "t"))
    assert sorted(row["value"].decode() for row in read) == sorted(expected)


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "stored", "key"),
    [("INTEGER", 2**32 + 1, b"4294967297"), ("TEXT", b"\xff", b"\xff"), ("", 5, b"5"), ("UUID", "a-b", b"a-b")],
)
def test_the_column_key_gives_the_key(spark, tmp_path, kind, stored, key):
    with closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as written:
        written.execute(f'CREATE TABLE t (key {kind}, "a ""@"" b" TEXT)')
        written.execute("INSERT INTO t VALUES (?, 'c')", (stored,))
    [row] = rows(database.read(spark, f"jdbc:sqlite:{tmp_path / 'db'}", "t"))
    assert row["key"] == key
    assert row["value"].endswith(rb',"a \"@\" b":"c"}')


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
