"""Copies records with Spark Structured Streaming: `copier.py transactions`, or `copier.py kafka-sink`.

Spark runs a micro-batch again, with the same id and the same inputs, if its checkpoint does not show it as complete.
The Kafka sink then writes the outputs twice. `TransactionalSink` recognises the id, and skips the batch.
"""

import os
import sys
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from pyspark.sql import DataFrame, SparkSession

BOOTSTRAP, TARGET, STATE = os.environ["BOOTSTRAP"], os.environ["TARGET"], Path(os.environ["STATE"])
DEADLINE_S = 60


class TransactionalSink:
    """Writes each micro-batch and its id in one transaction, from the driver. Any error ends the query."""

    def __init__(self, batches_topic: str) -> None:
        self._batches_topic = batches_topic
        self._producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": os.environ["TRANSACTIONAL_ID"]})
        # This comes first: it ends the transaction of an earlier process, which may have the last id.
        self._producer.init_transactions(DEADLINE_S)
        self._last_batch_id = self._read_last_batch_id()

    def _read_last_batch_id(self) -> int:
        consumer = Consumer(
            {
                "bootstrap.servers": BOOTSTRAP,
                "group.id": os.environ["GROUP"],  # the client requires one; this consumer does not join it
                "enable.auto.commit": False,
                "enable.partition.eof": True,
                "isolation.level": "read_committed",
            }
        )
        consumer.assign([TopicPartition(self._batches_topic, 0, OFFSET_BEGINNING)])
        last, deadline = -1, time.monotonic() + DEADLINE_S
        while (message := consumer.poll(max(0, deadline - time.monotonic()))) is not None:
            if (error := message.error()) is None:
                last = int(message.value())
            elif error.code() == KafkaError._PARTITION_EOF:
                consumer.close()
                return last
            else:
                raise KafkaException(error)
        raise TimeoutError(f"{self._batches_topic} was not read to its end in {DEADLINE_S} s; last batch id: {last}")

    def write(self, batch: DataFrame, batch_id: int) -> None:
        if batch_id <= self._last_batch_id or not (rows := batch.collect()):
            return
        self._producer.begin_transaction()
        for row in rows:
            self._producer.produce(TARGET, bytes(row.value), row.key and bytes(row.key), row.partition)
        self._producer.produce(self._batches_topic, str(batch_id), partition=0)
        self._producer.commit_transaction()
        self._last_batch_id = batch_id


def main(sink: str) -> None:
    os.chdir(STATE)  # Spark makes folders in the working folder
    spark = (
        SparkSession.builder.master("local[2]")
        .config("spark.driver.memory", "512m")
        .config("spark.driver.extraClassPath", os.environ["JARS"])
        .config("spark.driver.extraJavaOptions", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .config("spark.ui.enabled", "false")
        .config("spark.ui.showConsoleProgress", "false")
        .config("spark.local.dir", str(STATE / "scratch"))
        .getOrCreate()
    )
    writer = (
        spark.readStream.format("kafka")
        .option("kafka.bootstrap.servers", BOOTSTRAP)
        .option("kafka.isolation.level", "read_committed")
        .option("subscribe", os.environ["SOURCE"])
        .option("startingOffsets", "earliest")
        .load()
        .select("key", "value", "partition")
        .writeStream.option("checkpointLocation", str(STATE / "checkpoint"))
        .trigger(processingTime="2 seconds")
    )
    if sink == "transactions":
        writer = writer.foreachBatch(TransactionalSink(os.environ["BATCHES"]).write)
    else:
        writer = writer.format("kafka").option("kafka.bootstrap.servers", BOOTSTRAP).option("topic", TARGET)
    query = writer.start()
    while query.lastProgress is None and not query.awaitTermination(1):
        pass
    print("the first batch is complete", flush=True)  # noqa: T201
    query.awaitTermination()


if __name__ == "__main__":
    main(sys.argv[1])
