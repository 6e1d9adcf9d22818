"""Read the outputs that onceproof's own workers keep in a database."""

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.context import jdbc
from onceproof.harness.record.payload import NUMBER_DIGITS


def of_workers(spark: SparkSession, url: str, table: str) -> DataFrame:
    """Return the rows that onceproof's own workers wrote, as `topics.read` does; `offset` is the number of the row.

    Raises as `jdbc.find` does.
    """
    place, owner = (f"try_cast(cast(substring(header, {at}, 18) AS string) AS bigint)" for at in (1, 19))
    return jdbc.load(spark, url, jdbc.find(spark, url, table).sql).selectExpr(
        "partition",
        "cast(id AS bigint) AS offset",
        f"try_cast(cast(substring(value, 1, {NUMBER_DIGITS}) AS string) AS bigint) AS number",
        "xxhash64(key, value) AS digest",
        f"{place} AS told_0",
        f"{owner} AS told_1",
    )
