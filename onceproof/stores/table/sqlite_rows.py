"""Read the values of an SQLite table, in which any column can hold any value.

The driver converts a value to the declared type of its column whatever that loses: it cuts an INTEGER to 32 bits, and
drops the time of a DATETIME. So each value is fetched as it is stored, and gets the declared type only if it fits:

    declared    stored               as JSON
    INTEGER     1790000000000        1790000000000
    INTEGER     'none'               "none"
    BOOLEAN     1                    true
    DATETIME    '2026-03-29 02:30'   "2026-03-29T02:30:00.000000Z"

Declared types are case-insensitive. The affinities INTEGER, REAL, TEXT and BLOB give a 64-bit integer, a double, text
and Base64. A TIMESTAMP or DATETIME is ISO 8601, also with a space, or epoch milliseconds. A DATE is its text, or the
date of a UTC midnight in milliseconds. DECIMAL(10,2) and NUMERIC(10,2) get that scale if rounding changes less than a
thousandth of the last place. Without digits, or without a type, a number becomes text.
"""

from dataclasses import dataclass

from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.context import jdbc
from onceproof.stores.table import row_json

# A column @ is fetched as one column for each of SQLite's storage classes, of which one at most is not NULL, and as
# one more for text that is JSON. Each has its condition, and its type in Spark.
_FETCHED = {
    "integer": ("typeof(@) = 'integer'", "bigint"),
    "real": ("typeof(@) = 'real'", "double"),
    "text": ("typeof(@) = 'text'", "string"),
    "blob": ("typeof(@) = 'blob'", "binary"),
    "document": ("typeof(@) = 'text' AND json_valid(@)", "string"),
}
_DATE_AND_TIME = r"\A\d{4}-\d\d-\d\d[ T]\d\d:\d\d(:\d\d(\.\d{1,6})?)?(Z|[+-]\d\d:\d\d)?\z"
_ERROR_MAX = 0.001  # of a decimal's last place
_DAY_MS = 86_400_000
_LAST_MS = 253_402_300_799_999  # of the year 9999


@dataclass(frozen=True, kw_only=True)
class _Stored:
    integer: Column
    real: Column
    text: Column
    blob: Column
    document: Column

    def as_text(self) -> Column:
        """Return the value as text; NULL for a BLOB that is not UTF-8."""
        decoded = F.try_validate_utf8(self.blob.cast("string"))
        return F.coalesce(self.integer.cast("string"), self.real.cast("string"), self.text, decoded)

    def as_bytes(self) -> Column:
        return F.coalesce(self.blob, self.as_text().cast("binary"))


def read(spark: SparkSession, url: str, table: jdbc.Table) -> DataFrame:
    """Return the rows as `key` (binary) and `value` (a JSON object, as text)."""
    fetched = {
        f"{part}{at}": (f"CASE WHEN {condition} THEN @ END".replace("@", jdbc.quoted(name)), kind)
        for at, name in enumerate(table.types)
        for part, (condition, kind) in _FETCHED.items()
    }
    columns = ", ".join(f"{sql} AS {name}" for name, (sql, _) in fetched.items())
    schema = ", ".join(f"{name} {kind}" for name, (_, kind) in fetched.items())
    frame = jdbc.load(spark, url, f"(SELECT {columns} FROM {table.sql}) AS source", customSchema=schema)
    key, members = F.lit(None).cast("binary"), []
    for at, (name, declared) in enumerate(table.types.items()):
        stored = _Stored(**{part: F.col(f"{part}{at}") for part in _FETCHED})
        typed = _typed(stored, declared, table.scales.get(name))
        nested = [stored.document] if declared == "JSON" else []
        values = map(_json, (typed, stored.integer, stored.real, stored.text, stored.blob))
        members.append(row_json.member(name, F.coalesce(*nested, *values)))
        if name == "key":
            key = F.coalesce(stored.blob, typed.cast("string").cast("binary"), stored.as_bytes())
    return frame.select(key.alias("key"), row_json.of_members(members).alias("value"))


def _typed(stored: _Stored, declared: str, scale: int | None) -> Column:
    """Return a value as the declared type of its column, and NULL if it is none of that type."""
    text = stored.as_text()
    # A JDBC program stores a time as milliseconds since 1970.
    moment = F.when(stored.integer.between(0, _LAST_MS), F.timestamp_millis(stored.integer))
    timestamp = F.coalesce(moment, F.when(text.rlike(_DATE_AND_TIME), text.try_cast("timestamp")))
    by_word = {  # the first eight are in the order of SQLite's rules for the affinity of a column
        "INT": text.try_cast("bigint"),
        **dict.fromkeys(("CHAR", "CLOB", "TEXT"), text),
        "BLOB": stored.as_bytes(),
        **dict.fromkeys(("REAL", "FLOA", "DOUB"), text.try_cast("double")),
        "BINARY": stored.as_bytes(),
        "BOOL": F.when(stored.integer.isin(0, 1), stored.integer == 1),
        **dict.fromkeys(("TIMESTAMP", "DATETIME"), timestamp),
        "DATE": F.when(stored.integer % _DAY_MS == 0, moment.cast("date")),
        **dict.fromkeys(("NUMERIC", "DECIMAL"), _decimal(stored, scale)),  # the driver says NUMERIC for no type too
    }
    return next((value for word, value in by_word.items() if word in declared), F.lit(None).cast("string"))


def _decimal(stored: _Stored, scale: int | None) -> Column:
    """Return a number as PostgreSQL's `numeric` is read: with its scale, and as text if it has none."""
    if scale is not None:  # SQLite does not round, so only what floating point adds may be taken away
        text = stored.as_text()
        rounded = text.try_cast(f"decimal(38,{min(scale, 38)})")
        return F.when(F.abs(rounded.cast("double") - text.try_cast("double")) < _ERROR_MAX / 10**scale, rounded)
    digits = row_json.plain(stored.real.try_cast(row_json.UNSCALED))
    return F.coalesce(stored.integer.cast("string"), F.when(digits.cast("double") == stored.real, digits))


def _json(value: Column) -> Column:
    return F.when(value.isNotNull(), F.regexp_replace(row_json.written(F.array(value)), r"\A\[|\]\z", ""))
