"""Writes for each order how many its customer has placed so far, in Avro. It runs as a single instance.

The counts are in memory, and are restored from the output topic at the start. With RESTORE=no they begin at 0 again,
which no run without a restart shows.
"""

import os
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path

import transactions  # type: ignore[import-not-found]
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

decode = AvroDeserializer(transactions.REGISTRY)
encode = AvroSerializer(transactions.REGISTRY, Path("order-count.avsc").read_text())
counts: Counter[str] = Counter()


def restore() -> None:
    topic = transactions.TARGET
    reader = Consumer({**transactions.CONSUMER, "group.id": f"{topic}-restore", "enable.partition.eof": True})
    left = set(reader.list_topics(topic, transactions.TIMEOUT_S).topics[topic].partitions)
    reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in left])
    while left:
        record = reader.poll(transactions.TIMEOUT_S)
        if record is None:
            raise TimeoutError(f"the end of {topic} was not reached in the partitions {sorted(left)}")
        if record.error() is None:
            counts[record.key().decode()] = decode(record.value(), transactions.TO_TARGET)["orders"]
        elif record.error().code() == KafkaError._PARTITION_EOF:
            left.discard(record.partition())
    reader.close()


def count(value: bytes) -> tuple[str, bytes]:
    order = decode(value, transactions.FROM_SOURCE)
    counts[order["customer"]] += 1
    output = {"id": order["id"], "orders": counts[order["customer"]], "processed_at": datetime.now(UTC)}
    return order["customer"], encode(output, transactions.TO_TARGET)


if __name__ == "__main__":
    producer = transactions.start_producer()  # first, so that the last transaction of an earlier process has ended
    if os.environ["RESTORE"] == "yes":
        restore()
    transactions.run(producer, count)
