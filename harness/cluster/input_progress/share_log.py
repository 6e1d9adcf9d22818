"""Follows __share_group_state with an ordinary consumer, and decodes its records with Kafka's own classes.

Brokers prune that topic, by default every five minutes. So it is read while a run lasts, and not at its end.
"""

import base64
import threading
import time
from collections.abc import Iterable, Mapping
from typing import Any

import jpype
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, TopicPartition

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import UndecodableRecord
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.record.share_states import TOPIC, UNCHANGED, ShareState, StateBatch

_POLL_S, _AT_ONCE = 0.05, 10_000
_DEADLINE_S = 20.0  # without a further record
_SNAPSHOT, _UPDATE, _VERSION = b"\0\0", b"\0\1", b"\0\0"


class ShareLog:
    """The records about some topics, of any group. It is safe to use from several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._consumer: Consumer | None = None
        self._topics: dict[bytes, str] = {}  # by their ids
        self._next: dict[Partition, int] = {}
        self._states: dict[tuple[str, Partition], list[ShareState]] = {}

    def follow(self, admin: Admin, connection: Connection, topics: Iterable[str], *, to_end: bool = True) -> None:
        """Read on to the high watermarks, or what has arrived. The topics of the first call count for all.

        Raises AdminError when the cluster does not answer, and UndecodableRecord for a record of an unknown format.
        """
        if self._consumer is None and not self._begin(admin, connection, topics):
            return
        ends = admin.offsets(list(self._next), "latest", "read_uncommitted") if to_end else {}
        deadline = time.monotonic() + _DEADLINE_S
        while True:
            if self._poll():
                deadline = time.monotonic() + _DEADLINE_S
            if not (behind := [number for (_, number), end in ends.items() if self._next[TOPIC, number] < end]):
                return
            if time.monotonic() > deadline:
                raise AdminError(f"waited {_DEADLINE_S:g} s for the last records of the partitions {behind} of {TOPIC}")

    def of(self, group: str, partition: Partition) -> list[ShareState]:
        """Return the records that were read about a partition in a group, in their order."""
        with self._lock:
            return list(self._states.get((group, partition), ()))

    def close(self) -> None:
        """Close the consumer. This call is idempotent."""
        with self._lock:
            consumer, self._consumer, self._next = self._consumer, None, {}
        if consumer is not None:
            consumer.close()

    def _begin(self, admin: Admin, connection: Connection, topics: Iterable[str]) -> bool:
        """Return False if no share group has had a state yet."""
        described = admin.describe([TOPIC, *topics])
        state = described.pop(TOPIC)
        if not state.exists:
            return False
        if not state.readable:
            raise AdminError(f"judging a share group needs the ACL Read on Topic {TOPIC}")
        starts = admin.offsets(state.partitions, "earliest", "read_uncommitted")
        settings = {"group.id": "onceproof-share-log", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        settings |= {"fetch.wait.max.ms": 100, "reconnect.backoff.max.ms": 1000, "log_level": 0}
        with self._lock:
            if self._consumer is None:
                self._topics = {base64.urlsafe_b64decode(f"{each.id}=="): name for name, each in described.items()}
                self._next, self._consumer = starts, Consumer({**connection.librdkafka(), **settings})
                self._consumer.assign([TopicPartition(*each, OFFSET_BEGINNING) for each in starts])
        return True

    def _poll(self) -> bool:
        with self._lock:
            messages = self._consumer.consume(_AT_ONCE, _POLL_S) if self._consumer else []
            for message in messages:
                if (error := message.error()) is None:
                    self._take(message)
                elif error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED:
                    raise AdminError(f"{TOPIC} cannot be read: {error.str()}")
        return any(each.error() is None for each in messages)

    def _take(self, message: Message) -> None:
        key, value = message.key() or b"", message.value()
        topic = next((name for id_, name in self._topics.items() if id_ and id_ in key), None)
        if topic is not None and value is not None:  # a tombstone follows the deletion of a group or topic
            state = _decoded(topic, message, key, value)
            self._states.setdefault((state.group_id, (topic, state.partition)), []).append(state)
        self._next[TOPIC, message.partition() or 0] = (message.offset() or 0) + 1


def _decoded(topic: str, message: Message, key: bytes, value: bytes) -> ShareState:
    place: Mapping[str, Any] = {"log": message.partition(), "offset": message.offset()}
    if key[:2] not in (_SNAPSHOT, _UPDATE) or value[:2] != _VERSION:
        says = f"has the type {key[:2].hex()} and the version {value[:2].hex()}, which the reader does not know"
        raise UndecodableRecord(f"the record at {TOPIC}/{place['log']} offset {place['offset']} {says}")
    serde = jpype.JClass("org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde")()
    record = serde.deserialize(*(jpype.java.nio.ByteBuffer.wrap(jpype.JArray(jpype.JByte)(it)) for it in (key, value)))
    of, told = record.key(), record.value().message()
    return ShareState(
        **place,
        group_id=str(of.groupId()),
        topic=topic,
        partition=int(of.partition()),
        timestamp_ms=message.timestamp()[1],
        state_epoch=int(told.stateEpoch()) if key[:2] == _SNAPSHOT else None,
        leader_epoch=int(told.leaderEpoch()),
        start_offset=max(UNCHANGED, int(told.startOffset())),
        batches=tuple(
            StateBatch(int(it.firstOffset()), int(it.lastOffset()), int(it.deliveryState()), int(it.deliveryCount()))
            for it in told.stateBatches()
        ),
    )
