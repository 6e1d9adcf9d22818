"""Writes tables with Delta's own plug-in of Spark, and what that reads in them: delta_tables.py FOLDER CLASSPATH."""

import sys
from pathlib import Path

from pyspark.sql import SparkSession

ROWS = "SELECT id AS n, concat('k', id % 3) AS key, IF(id % 4 = 0, NULL, concat('a/b ', id % 2)) AS day FROM range(20)"
TABLES = {
    "deletion-vectors": [
        f"CREATE TABLE @ USING delta TBLPROPERTIES (delta.enableDeletionVectors = true) AS {ROWS}",
        "DELETE FROM @ WHERE n IN (3, 4)",
        "UPDATE @ SET key = 'new' WHERE n = 7",
    ],
    "mapped-and-changed": [
        f"CREATE TABLE @ USING delta PARTITIONED BY (day) TBLPROPERTIES (delta.columnMapping.mode = 'name') AS {ROWS}",
        "ALTER TABLE @ RENAME COLUMN day TO `the day`",
        "ALTER TABLE @ DROP COLUMN key",
        "ALTER TABLE @ ADD COLUMNS (key string, more struct<a: array<int>, m: map<string, int>>)",
        "INSERT INTO @ VALUES (20, 'x', 'again', named_struct('a', array(1, 2), 'm', map('b', 3)))",
        "ALTER TABLE @ RENAME COLUMN more.a TO renamed",
    ],
    "compacted": [
        f"CREATE TABLE @ USING delta PARTITIONED BY (day) TBLPROPERTIES (delta.checkpointInterval = 2) AS {ROWS}",
        f"INSERT INTO @ {ROWS}",
        "OPTIMIZE @",
    ],
}

if __name__ == "__main__":
    settings = {
        "spark.driver.extraClassPath": sys.argv[2],
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        "spark.driver.host": "127.0.0.1",
        "spark.ui.enabled": "false",
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
        "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
        "spark.databricks.delta.snapshotPartitions": "1",
    }
    spark = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()
    for name, statements in TABLES.items():
        folder = Path(sys.argv[1], name)
        for each in statements:
            spark.sql(each.replace("@", f"delta.`{folder}`"))
        rows = spark.sql(f"SELECT to_json(struct(*)) FROM delta.`{folder}`").collect()
        folder.with_suffix(".jsonl").write_text("\n".join(each[0] for each in rows))
