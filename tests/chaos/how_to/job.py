"""The Spark job of docs/how-to/spark.md and lake.md. It writes invoices to a topic, or with --table to that table."""

import argparse

from pyspark.sql import SparkSession
from pyspark.sql import functions as F


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--bootstrap", required=True)
    parser.add_argument("--checkpoint", required=True)
    parser.add_argument("--table")
    options = parser.parse_args()
    brokers = {"kafka.bootstrap.servers": options.bootstrap}
    invoices = (
        SparkSession.builder.getOrCreate()
        .readStream.format("kafka")
        .options(**brokers, subscribe="orders", startingOffsets="earliest")
        .option("kafka.isolation.level", "read_committed")
        .load()
        .select(F.from_json(F.col("value").cast("string"), "id STRING, cents BIGINT").alias("order"))
        .select(F.col("order.id").alias("order_id"), "order.cents")
    )
    rows = invoices if options.table else invoices.select(F.to_json(F.struct("*")).alias("value"))
    writer = rows.writeStream.option("checkpointLocation", options.checkpoint).trigger(processingTime="2 seconds")
    if options.table:
        query = writer.format("iceberg").toTable(options.table)
    else:
        query = writer.format("kafka").options(**brokers, topic="invoices").start()
    query.awaitTermination()


if __name__ == "__main__":
    main()
