"""Read a table of a database that an application or a worker writes, as a Spark frame.

    read(spark, "jdbc:postgresql://127.0.0.1:5432/shop?user={env:SHOP_USER}", "op_1a2b3c4d_7_totals")
    of_workers(spark, "jdbc:sqlite:/tmp/runs/database-1/database.sqlite", "op_1a2b3c4d_7_results")

A row of an application becomes a record: its value is a JSON object with a field for each column, and its column
`key`, if there is one, is the key. Rows have no order, so `offset` only numbers them, in the order of their values. A
PostgreSQL column `numeric` without a scale, of which Spark makes a decimal with 18 places, has no zeros at its end.
A column `json` or `jsonb` is nested in the object, and a `timestamp` without a zone is taken to be in UTC.
`sqlite_rows` has the rules for SQLite.
"""

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.record.payload import NUMBER_DIGITS
from onceproof.verifiers.collect import jdbc, row_json, sqlite_rows
from onceproof.verifiers.spark.frames import rows

_DOCUMENTS = ("json", "jsonb", "_json", "_jsonb")  # the name of the type of an array begins with _
_IN_UTC = """'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'"""
_TIMESTAMP = f"CASE WHEN isfinite(@) AND @ >= '0001-01-01' THEN to_char(@, {_IN_UTC}) ELSE @::text END"
# What PostgreSQL is asked for in place of a column @. The driver and Spark would convert times in the JVM's zone.
_SELECTED = {
    "timestamp": _TIMESTAMP,
    "timestamptz": _TIMESTAMP,
    "time": f"to_char(DATE '1970-01-01' + @, {_IN_UTC})",
    "_timestamp": "@::timestamptz[]",
    "_time": "@::text[]",
    **dict.fromkeys(_DOCUMENTS, "to_json(@)::text"),
}


def read(spark: SparkSession, url: str, table: str) -> DataFrame:
    """Return the rows of a table: partition (0), offset, key, value, digest, header, told_0 and told_1 (null).

    `table` may be `schema.table`. Raises WorkloadError when the database has no such table, and HarnessError when it
    does not answer or refuses.
    """
    found = jdbc.find(spark, url, table)
    frame = (sqlite_rows.read if jdbc.is_sqlite(url) else _of_postgresql)(spark, url, found)
    return frame.withColumn("value", F.col("value").cast("binary")).selectExpr(
        "0 AS partition",
        "cast(row_number() OVER (ORDER BY value) - 1 AS bigint) AS offset",
        "key",
        "value",
        "xxhash64(key, value) AS digest",
        "cast(NULL AS binary) AS header",
        "cast(NULL AS bigint) AS told_0",
        "cast(NULL AS bigint) AS told_1",
    )


def _of_postgresql(spark: SparkSession, url: str, table: jdbc.Table) -> DataFrame:
    selected = (_SELECTED.get(kind, "@").replace("@", jdbc.quoted(name)) for name, kind in table.types.items())
    columns = ", ".join(f"{each} AS c{at}" for at, each in enumerate(selected))  # Spark escapes no quote in a name
    frame = jdbc.load(spark, url, f"(SELECT {columns} FROM {table.sql}) AS source").toDF(*table.types)
    kinds = dict(frame.dtypes)
    key = "NULL" if "key" not in kinds else "key" if kinds["key"] == "binary" else "cast(key AS string)"
    value = row_json.of_columns(kinds, {name for name, kind in table.types.items() if kind in _DOCUMENTS})
    return frame.select(F.expr(key).cast("binary").alias("key"), value.alias("value"))


def of_workers(spark: SparkSession, url: str, table: str) -> DataFrame:
    """Return the rows that onceproof's own workers wrote, as `topics.read` does; `offset` is the number of the row.

    Raises as `read` does.
    """
    place, owner = (f"try_cast(cast(substring(header, {at}, 18) AS string) AS bigint)" for at in (1, 19))
    return _table(spark, url, table).selectExpr(
        "partition",
        "cast(id AS bigint) AS offset",
        f"try_cast(cast(substring(value, 1, {NUMBER_DIGITS}) AS string) AS bigint) AS number",
        "xxhash64(key, value) AS digest",
        f"{place} AS told_0",
        f"{owner} AS told_1",
    )


def positions(spark: SparkSession, url: str, table: str) -> dict[int, int]:
    """Return the positions that workers keep in the table `table`: input partition → offset. Raises as `read` does."""
    found = _table(spark, url, table).selectExpr("partition", "cast(next AS bigint) AS next")  # SQLite's is a decimal
    return {row["partition"]: row["next"] for row in rows(found)}


def _table(spark: SparkSession, url: str, table: str) -> DataFrame:
    return jdbc.load(spark, url, jdbc.find(spark, url, table).sql)
