"""The offsets that the program has committed, for a sender that must not block while it asks for them."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import Future
from typing import Any

from confluent_kafka import ConsumerGroupTopicPartitions
from confluent_kafka.admin import AdminClient

from onceproof.harness.base.connection import Connection
from onceproof.workloads.episodes.placement import Place

_EVERY_S = 0.05
_PATIENCE_S = 5
# librdkafka keeps looking for the coordinator of a request that has timed out, and aborts the process when it finds one
# (rd_kafka_admin_coord_request). So a request gets the longest time-out there is, and we only stop waiting for it.
_TIMEOUT_S = 3600


class Commits:
    """`groups` returns the consumer groups that commit offsets of a source, by its name."""

    def __init__(self, sources: Sequence[Mapping[str, Any]], groups: Callable[[str], Collection[str]]) -> None:
        self._admin = AdminClient({**Connection.from_json(sources[0]).librdkafka(), "log_level": 2})
        self._topics = {source["name"]: source["input"] for source in sources}
        self._groups = groups
        self._asked: dict[str, tuple[float, Future[Any]]] = {}
        self._offsets: dict[tuple[str, str, int], int] = {}

    def __call__(self, place: Place) -> int | None:
        """Return the lowest offset that the groups had committed at their last answers; None without a group."""
        name, partition = place
        groups = self._groups(name)
        for group in groups:
            self._refresh(group)
        return min((self._offsets.get((group, self._topics[name], partition), 0) for group in groups), default=None)

    def _refresh(self, group: str) -> None:
        if group in self._asked:
            asked_at, answer = self._asked[group]
            if time.monotonic() - asked_at < (_EVERY_S if answer.done() else _PATIENCE_S):
                return
            if answer.done() and not answer.exception():
                for committed in answer.result().topic_partitions:
                    self._offsets[group, committed.topic, committed.partition] = committed.offset
        request = ConsumerGroupTopicPartitions(group)
        answer = self._admin.list_consumer_group_offsets([request], request_timeout=_TIMEOUT_S)[group]
        self._asked[group] = time.monotonic(), answer
