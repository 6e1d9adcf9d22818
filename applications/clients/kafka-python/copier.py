"""Copies a topic in transactions with kafka-python.

It relies on the README and on the API documentation of KafkaProducer and KafkaConsumer:

- commit_transaction makes no promise about failed sends, and the README's transaction waits for the future of its send.
  So every future is checked before the commit.
- Fencing, a missing authorization and an unsupported version or format are fatal. Any other KafkaError may be
  abortable: the transaction is aborted, and the consumer goes back to the committed offsets. If the error was fatal
  after all, abort_transaction raises.
- init_transactions may be called again after a timeout. The other transactional calls have no timeout.
- The group metadata fences a member that has lost its partitions. No transaction spans a poll, and the documentation
  asks for no rebalance listener.
"""

import logging
import os
import signal
import threading
import time

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition, errors
from kafka.consumer.fetcher import ConsumerRecord

SOURCE, TARGET = os.environ["SOURCE"], os.environ["TARGET"]
INTERVAL_MS, RECORDS_MAX = 100, 200
TIMEOUT_MS, CLOSE_TIMEOUT_MS, ATTEMPTS = 5000, 1000, 6
COMMON = {
    "bootstrap_servers": os.environ["BOOTSTRAP"].split(","),
    "request_timeout_ms": 4000,
    "reconnect_backoff_max_ms": 300,
}
FATAL = (
    errors.ProducerFencedError,
    errors.AuthorizationError,
    errors.UnsupportedVersionError,
    errors.UnsupportedForMessageFormatError,
)


def initialize(producer: KafkaProducer) -> None:
    """Initialize transactions, and try again after a timeout."""
    for attempt in range(1, ATTEMPTS + 1):
        try:
            producer.init_transactions()
            return
        except errors.KafkaTimeoutError:
            if attempt == ATTEMPTS:
                raise


def copy(consumer: KafkaConsumer, producer: KafkaProducer, batches: dict[TopicPartition, list[ConsumerRecord]]) -> None:
    """Copy records in one transaction, or abort it and go back to the committed offsets."""
    producer.begin_transaction()
    try:
        futures = [
            producer.send(TARGET, value=each.value, key=each.key, partition=each.partition)
            for batch in batches.values()
            for each in batch
        ]
        for future in futures:
            future.get()  # delivery_timeout_ms is its deadline
        offsets = {partition: OffsetAndMetadata(batch[-1].offset + 1) for partition, batch in batches.items()}
        producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
        producer.commit_transaction()
    except FATAL:
        raise
    except errors.KafkaError as error:
        logging.warning("aborting: %r", error)
        producer.abort_transaction()
        rewind(consumer)


def rewind(consumer: KafkaConsumer) -> None:
    """Go back to the committed offsets."""
    for partition in consumer.assignment():
        if (offset := consumer.committed(partition, timeout_ms=TIMEOUT_MS)) is None:
            consumer.seek_to_beginning(partition)
        else:
            consumer.seek(partition, offset)


def main() -> None:
    """Copy until SIGTERM."""
    logging.basicConfig()
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    producer = KafkaProducer(
        **COMMON,
        transactional_id=os.environ["TRANSACTIONAL_ID"],
        transaction_timeout_ms=5000,
        delivery_timeout_ms=TIMEOUT_MS,
        max_block_ms=TIMEOUT_MS,
    )
    initialize(producer)
    consumer = KafkaConsumer(
        SOURCE,
        **COMMON,
        group_id=os.environ["GROUP"],
        isolation_level="read_committed",
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        session_timeout_ms=6000,
        heartbeat_interval_ms=300,
        fetch_max_wait_ms=100,
    )
    try:
        while not stopping.is_set():
            next_poll = time.monotonic() + INTERVAL_MS / 1000
            if batches := consumer.poll(INTERVAL_MS, RECORDS_MAX):
                copy(consumer, producer, batches)
                time.sleep(max(0, next_poll - time.monotonic()))
    finally:
        producer.close(timeout=CLOSE_TIMEOUT_MS / 1000)
        consumer.close(timeout_ms=CLOSE_TIMEOUT_MS)


if __name__ == "__main__":
    main()
