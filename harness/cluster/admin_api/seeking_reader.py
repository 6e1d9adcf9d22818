"""Read stretches of partitions under read_committed, by Kafka's Java consumer in the JVM of the Admin client."""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

import jpype

from onceproof.harness.base.connection import Connection
from onceproof.harness.cluster.admin_api.admin import start_jvm
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.network import topology
from onceproof.harness.record import payload

_POLL_MS, _CALL_MS = 50, 1_000
_BYTES = "org.apache.kafka.common.serialization.ByteArrayDeserializer"
_SETTINGS = {
    "key.deserializer": _BYTES,
    "value.deserializer": _BYTES,
    "isolation.level": "read_committed",
    "auto.offset.reset": "none",  # a reset would look like records that the broker has left out
    "allow.auto.create.topics": "false",
    "enable.metrics.push": "false",
    "fetch.max.wait.ms": "50",
    "max.poll.records": "100",
    "request.timeout.ms": "5000",
}


@dataclass(kw_only=True)
class Stretch:
    """What a consumer got from the leader `broker` until its position was `reached`, or was `refused` there."""

    reached: int
    broker: str = ""
    refused: bool = False
    offsets: list[int] = field(default_factory=list)
    digests: list[int] = field(default_factory=list)


class SeekingReader:
    """A consumer whose Fetches ask for so many bytes, and get one batch at least. One thread at a time may use it."""

    def __init__(self, connection: Connection, fetch_bytes: int) -> None:
        start_jvm()
        # A thread of Python has no class loader, and Snappy prints an error then.
        jpype.java.lang.Thread.currentThread().setContextClassLoader(jpype.java.lang.ClassLoader.getSystemClassLoader())
        self._kafka, settings = jpype.JPackage("org.apache.kafka"), jpype.java.util.Properties()
        own = {"client.id": f"onceproof-reader-{fetch_bytes}", "max.partition.fetch.bytes": str(fetch_bytes)}
        for setting in {**connection.java(), **_SETTINGS, **own}.items():
            settings.setProperty(*setting)
        self._consumer = self._kafka.clients.consumer.KafkaConsumer(settings)

    def read(self, place: Partition, offsets: range, *, silence_s: float, stopped: Callable[[], bool]) -> Stretch:
        """Read these offsets at least. It ends early on an error, or if the position stays for `silence_s` seconds."""
        consumer, found, millis = self._consumer, Stretch(reached=offsets.start), jpype.java.time.Duration.ofMillis
        consumer.assign(jpype.java.util.List.of(assigned := self._kafka.common.TopicPartition(*place)))
        consumer.seek(assigned, jpype.JLong(offsets.start))
        deadline = time.monotonic() + silence_s
        with suppress(jpype.JException):  # what it has got until then stands
            try:
                while found.reached < offsets.stop and time.monotonic() < deadline and not stopped():
                    for each in consumer.poll(millis(_POLL_MS)):
                        key, value = (None if it is None else bytes(it) for it in (each.key(), each.value()))
                        found.offsets.append(int(each.offset()))
                        found.digests.append(payload.digest(key, value))
                    if (position := int(consumer.position(assigned, millis(_CALL_MS)))) != found.reached:
                        found.reached, deadline = position, time.monotonic() + silence_s
            except self._kafka.clients.consumer.OffsetOutOfRangeException as error:
                found.reached = int(error.offsetOutOfRangePartitions().get(assigned))
                found.refused = not isinstance(error, self._kafka.clients.consumer.LogTruncationException)
            for each in consumer.partitionsFor(place[0], millis(_CALL_MS)):
                if each.partition() == place[1] and each.leader() is not None:
                    found.broker = topology.broker(int(each.leader().id()))
        return found

    def close(self) -> None:
        """Close the consumer, without waiting for a broker."""
        with suppress(jpype.JException):
            self._consumer.close(jpype.java.time.Duration.ZERO)
