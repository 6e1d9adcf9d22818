"""Where the generator writes the inputs of a source: to a topic with its producer, or to another store."""

from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from typing import Any, cast

import xxhash
from confluent_kafka import KafkaError, Producer

from onceproof.harness.model import registry
from onceproof.harness.model.stores.input_store import Destination, Loadable, Stored
from onceproof.workloads.load import Record
from onceproof.workloads.processes.renewed_producer import RenewedProducer

_KEYS_REMEMBERED = 100_000
_MASK = 0xFFFFFFFF


def destination(source: Mapping[str, Any], producer: Producer | RenewedProducer) -> Destination:
    """Return the destination of a source's configuration."""
    if source["traits"]["log"] or source["traits"].get("called"):  # calls write nothing there, and poll the producer
        return Topic(source, producer)
    return cast(Loadable, registry.store(source["kind"])).destination(source)


def murmur2(data: bytes) -> int:
    """Return the positive hash of a key by which the default partitioner of Kafka's Java producer chooses."""
    factor, whole = 0x5BD1E995, len(data) // 4 * 4
    hashed = 0x9747B28C ^ len(data)
    for at in range(0, whole, 4):
        word = int.from_bytes(data[at : at + 4], "little") * factor & _MASK
        hashed = (hashed * factor ^ (word ^ word >> 24) * factor) & _MASK
    if rest := data[whole:]:
        hashed = (hashed ^ int.from_bytes(rest, "little")) * factor & _MASK
    hashed = (hashed ^ hashed >> 13) * factor & _MASK
    return (hashed ^ hashed >> 15) & 0x7FFFFFFF


class Topic:
    """A topic. An application's keys are where the Java producer puts them, as joins after a repartition assume."""

    def __init__(self, source: Mapping[str, Any], producer: Producer | RenewedProducer) -> None:
        self._topic, self._producer, self._source = source["input"], producer, source
        self._hash: Callable[[bytes], int] = lru_cache(_KEYS_REMEMBERED)(
            murmur2 if source["load"] else xxhash.xxh64_intdigest
        )

    def partition(self, number: int, record: Record) -> int:
        """Return the partition of an input."""
        partitions: int = self._source["partitions"]
        return (number if record.key is None else self._hash(record.key)) % partitions

    def write(self, number: int, record: Record, timestamp_ms: int, stored: Stored, /) -> None:
        """Send an input to its partition."""
        self.write_to(self.partition(number, record), record, timestamp_ms, stored)

    def write_to(self, partition: int, record: Record, timestamp_ms: int, stored: Stored) -> None:
        """Send a record to this partition."""
        told, headers = partial(_delivered, stored, partition), list(record.headers)
        while True:  # until `message.timeout.ms` has made room, at the latest
            try:
                self._producer.produce(
                    self._topic,
                    record.value,
                    record.key,
                    partition,
                    on_delivery=told,
                    timestamp=timestamp_ms,
                    headers=headers,
                )
                return
            except BufferError:
                self._producer.poll(0.1)

    def flush(self) -> None:
        """Pass on the acknowledgements that have come."""
        self._producer.poll(0)


def _delivered(stored: Stored, partition: int, error: KafkaError | None, message: Any) -> None:
    # A batch that the broker already had is acknowledged without its offset. The log then shows where it is.
    known = error is None and message.offset() >= 0
    stored(partition, message.offset() if known else None, error is None)
