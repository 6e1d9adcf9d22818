"""Read a few records without Spark, by Kafka's Java consumer in the JVM of the Admin client.

It takes every security setting that the Admin client does, which librdkafka does not.
"""

import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import jpype

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import DeadlineError, HarnessError
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.admin_api.admin import start_jvm
from onceproof.harness.cluster.admin_api.described import Isolation, Partition

_POLL_MS, _SILENCE_S = 100, 60.0
_BYTES = "org.apache.kafka.common.serialization.ByteArrayDeserializer"
_SETTINGS = {
    "client.id": "onceproof",
    "key.deserializer": _BYTES,
    "value.deserializer": _BYTES,
    "allow.auto.create.topics": "false",
    "auto.offset.reset": "earliest",
    "fetch.max.wait.ms": "10",
}


@dataclass(frozen=True, kw_only=True)
class Record:
    """A key or a value that is null is empty here, and `nulls` has `key` or `value` then."""

    partition: Partition
    key: bytes
    value: bytes
    nulls: frozenset[str] = frozenset()
    headers: tuple[tuple[str, bytes | None], ...] = ()
    offset: int = 0
    timestamp_ms: int = -1


def records(
    connection: Connection, ranges: Mapping[Partition, tuple[int, int]], isolation: Isolation
) -> Iterator[Record]:
    """Yield the records from the first offset of each range up to but not including the second, unless they expired.

    Raises HarnessError when the cluster refuses, or gives nothing for a minute.
    """
    if not (ranges := {place: each for place, each in ranges.items() if each[0] < each[1]}):
        return
    start_jvm()
    kafka, settings = jpype.JPackage("org.apache.kafka"), jpype.java.util.Properties()
    for setting in {**connection.java(), **_SETTINGS, "isolation.level": isolation}.items():
        settings.setProperty(*setting)
    try:
        with kafka.clients.consumer.KafkaConsumer(settings) as consumer:
            for place, (position, end) in ranges.items():
                consumer.assign(jpype.java.util.List.of(assigned := kafka.common.TopicPartition(*place)))
                consumer.seek(assigned, jpype.JLong(position))
                deadline = time.monotonic() + _SILENCE_S
                while position < end:
                    for each in consumer.poll(jpype.java.time.Duration.ofMillis(_POLL_MS)):
                        if each.offset() < end:
                            yield _record(place, each)
                    if position != (position := int(consumer.position(assigned))):
                        deadline = time.monotonic() + _SILENCE_S
                    elif time.monotonic() > deadline:
                        raise DeadlineError(f"waited {_SILENCE_S:g} s for offset {position} of {place[0]}/{place[1]}")
    except jpype.JException as error:
        says = Redaction(connection.security).text(f"{error.getClass().getSimpleName()}: {error.getMessage()}")
        raise HarnessError(f"the topic {next(iter(ranges))[0]} cannot be read: {says}") from None


def _record(place: Partition, read: Any) -> Record:
    parts = {"key": read.key(), "value": read.value()}
    key, value = (b"" if each is None else bytes(each) for each in parts.values())
    nulls = frozenset(name for name, each in parts.items() if each is None)
    headers = tuple((str(it.key()), None if it.value() is None else bytes(it.value())) for it in read.headers())
    return Record(
        partition=place,
        key=key,
        value=value,
        nulls=nulls,
        headers=headers,
        offset=int(read.offset()),
        timestamp_ms=int(read.timestamp()),
    )
