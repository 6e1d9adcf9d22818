"""Sends JSON events to the Kafka cluster that KAFKA_BOOTSTRAP_SERVERS names."""

import functools
import json
import os
import time
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer

DELIVERY_TIMEOUT_S = 10


class PublishError(Exception):
    """The broker did not confirm the event. It may or may not be in the topic."""


@functools.cache
def shared_producer() -> Producer:
    return Producer(
        {
            "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
            "enable.idempotence": True,
            "linger.ms": 0,
            "delivery.timeout.ms": DELIVERY_TIMEOUT_S * 1000,
            "reconnect.backoff.max.ms": 1000,
        }
    )


def publish(topic: str, key: str, event: dict[str, Any]) -> None:
    """Send an event and wait for its delivery report. Raises PublishError unless the broker confirmed it."""
    producer = shared_producer()
    reports: list[KafkaError | None] = []
    deadline = time.monotonic() + DELIVERY_TIMEOUT_S + 2
    try:
        producer.produce(topic, key=key, value=json.dumps(event), on_delivery=lambda error, _: reports.append(error))
        while not reports and time.monotonic() < deadline:
            producer.poll(0.01)
    except (KafkaException, BufferError) as error:
        # A producer is useless after a fatal error, so the next event gets a new one.
        shared_producer.cache_clear()
        raise PublishError(error) from error
    if not reports:
        raise PublishError(f"no delivery report from {topic} in time")
    if reports[0] is not None:
        raise PublishError(reports[0])


def publish_without_waiting(topic: str, key: str, event: dict[str, Any]) -> None:
    """Put an event in the producer's buffer. Nobody learns whether it arrives."""
    producer = shared_producer()
    producer.produce(topic, key=key, value=json.dumps(event))
    producer.poll(0)


def flush() -> None:
    """Wait for the events that are still in the producer's buffer."""
    shared_producer().flush(DELIVERY_TIMEOUT_S)
