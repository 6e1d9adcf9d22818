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
            found = _read_together(consumer, ranges)
    except jpype.JException as error:
        says = Redaction(connection.security).text(f"{error.getClass().getSimpleName()}: {error.getMessage()}")
        raise HarnessError(f"the topic {next(iter(ranges))[0]} cannot be read: {says}") from None
    for place in ranges:
        yield from found[place]


def _read_together(consumer: Any, ranges: Mapping[Partition, tuple[int, int]]) -> dict[Partition, list[Record]]:
    """All partitions share their fetches, since each change of the assignment costs several round trips."""
    kafka = jpype.JPackage("org.apache.kafka")
    unfinished = {place: kafka.common.TopicPartition(*place) for place in ranges}
    positions = {place: first for place, (first, _) in ranges.items()}
    found: dict[Partition, list[Record]] = {place: [] for place in ranges}
    consumer.assign(jpype.java.util.ArrayList(list(unfinished.values())))
    for place, assigned in unfinished.items():
        consumer.seek(assigned, jpype.JLong(positions[place]))
    deadline = time.monotonic() + _SILENCE_S
    while unfinished:
        if time.monotonic() > deadline:
            topic, number = next(iter(unfinished))
            raise DeadlineError(f"waited {_SILENCE_S:g} s for offset {positions[topic, number]} of {topic}/{number}")
        polled = consumer.poll(jpype.java.time.Duration.ofMillis(_POLL_MS))
        for place, assigned in list(unfinished.items()):
            end = ranges[place][1]
            found[place] += [_record(place, read) for read in polled.records(assigned) if read.offset() < end]
            position = int(consumer.position(assigned))
            if position != positions[place]:
                positions[place] = position
                deadline = time.monotonic() + _SILENCE_S
            if position >= end:
                consumer.pause(jpype.java.util.List.of(unfinished.pop(place)))
    return found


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
