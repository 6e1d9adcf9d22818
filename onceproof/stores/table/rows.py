"""Read a table of a database that an application writes, as a Spark frame.

    read(spark, "jdbc:postgresql://127.0.0.1:5432/shop?user={env:SHOP_USER}", "op_1a2b3c4d_7_totals")

A row of an application becomes a record: its value is a JSON object with a field for each column, and its column
`key`, if there is one, is the key. A PostgreSQL column `numeric` without a scale, of which Spark makes a decimal with
18 places, has no zeros at its end.
A column `json` or `jsonb` is nested in the object, and a `timestamp` without a zone is taken to be in UTC.
`sqlite_rows` has the rules for SQLite.

A `uuid` is lower-case text, and `bytea` is Base64. A binary column `key` gives the key its raw bytes.
"""

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.context import jdbc
from onceproof.harness.model.stores.databases import is_sqlite
from onceproof.stores.table import row_json, sqlite_rows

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
    """Return the rows of a table, which may be `schema.table`, as `key` and `value`. Raises as `jdbc.find` does."""
    found = jdbc.find(spark, url, table)
    frame = (sqlite_rows.read if is_sqlite(url) else _of_postgresql)(spark, url, found)
    return frame.withColumn("value", F.col("value").cast("binary"))


def _of_postgresql(spark: SparkSession, url: str, table: jdbc.Table) -> DataFrame:
    selected = (_SELECTED.get(kind, "@").replace("@", jdbc.quoted(name)) for name, kind in table.types.items())
    columns = ", ".join(f"{each} AS c{at}" for at, each in enumerate(selected))  # Spark escapes no quote in a name
    frame = jdbc.load(spark, url, f"(SELECT {columns} FROM {table.sql}) AS source").toDF(*table.types)
    kinds = dict(frame.dtypes)
    key = "NULL" if "key" not in kinds else "key" if kinds["key"] == "binary" else "cast(key AS string)"
    value = row_json.of_columns(kinds, {name for name, kind in table.types.items() if kind in _DOCUMENTS})
    return frame.select(F.expr(key).cast("binary").alias("key"), value.alias("value"))
