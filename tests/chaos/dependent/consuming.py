"""What the programs of this folder share. Each has one mistake, unless the variable FIXED is set."""

import json
import os
from contextlib import suppress

from confluent_kafka import Consumer, KafkaException

IS_FIXED = "FIXED" in os.environ


def batches(is_stopping=lambda: False, session_ms=6_000):
    """Yield lists of events, each with its `place`, and commit after each list."""
    settings = {"group.id": "shop", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    settings |= {"session.timeout.ms": session_ms, "heartbeat.interval.ms": 500}
    consumer = Consumer({**settings, "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
    consumer.subscribe(["payments"])
    while not is_stopping():
        records = [record for record in consumer.consume(100, 0.2) if not record.error()]
        events = []
        for record in records:
            with suppress(ValueError, TypeError):
                events.append((json.loads(record.value()), f"{record.partition()}/{record.offset()}"))
        if events:
            yield events
        if records:
            with suppress(KafkaException):
                consumer.commit(asynchronous=False)
    consumer.close()
