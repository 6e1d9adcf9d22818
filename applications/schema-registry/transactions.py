"""The loop that the pipelines share: consume, transform and produce, with the offsets in the transaction."""

import os
import signal
import threading
from collections.abc import Callable

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.serialization import MessageField, SerializationContext

SOURCE, TARGET = os.environ["SOURCE"], os.environ["TARGET"]
FROM_SOURCE = SerializationContext(SOURCE, MessageField.VALUE)
TO_TARGET = SerializationContext(TARGET, MessageField.VALUE)
REGISTRY = SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY"]})
COMMON = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
CONSUMER = {
    **COMMON,
    "group.id": os.environ["GROUP"],
    "enable.auto.commit": False,
    "auto.offset.reset": "earliest",
    "isolation.level": "read_committed",
    "session.timeout.ms": 6000,
    "heartbeat.interval.ms": 1000,
}
TIMEOUT_S = 30


def start_producer() -> Producer:
    """Return a transactional producer. What an earlier process of this instance left open is aborted by then."""
    producer = Producer({**COMMON, "transactional.id": os.environ["TRANSACTIONAL_ID"], "transaction.timeout.ms": 10000})
    producer.init_transactions(TIMEOUT_S)
    return producer


def run(producer: Producer, transform: Callable[[bytes], tuple[str, bytes]]) -> None:
    """Write the key and value that `transform` returns for each input's value, until SIGTERM.

    An error ends the process. The next one goes on from the committed offsets.
    """
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda _signal, _frame: stopping.set())
    consumer = Consumer(CONSUMER)
    consumer.subscribe([SOURCE])
    while not stopping.is_set():
        records = [each for each in consumer.consume(200, 0.3) if each.error() is None]
        if not records:
            continue
        producer.begin_transaction()
        for each in records:
            key, value = transform(each.value())
            producer.produce(TARGET, value, key)
        ends = {each.partition(): each.offset() + 1 for each in records}
        offsets = [TopicPartition(SOURCE, partition, offset) for partition, offset in ends.items()]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT_S)
        producer.commit_transaction(TIMEOUT_S)
    consumer.close()
