"""Which topics and groups an application's clients use, as their requests show it.

A run compares this with the description (`harness/judge/contradictions.py`).
"""

import struct
from collections.abc import Hashable, Iterable
from contextlib import suppress
from dataclasses import dataclass

from onceproof.harness.record import apis, assignments, memberships
from onceproof.harness.record.requests import Body, partition_entries


@dataclass(kw_only=True)
class ClientUsage:
    """What is known so far, of all instances together. Values are replaced, so that another thread may read them.

    `named` has each topic that a request has named, even if it does not exist. `subscribed` and `written` are parts of
    it. `fetching` has each open connection with each topic that it has fetched, and `committed` each group with each
    topic of which it has committed offsets. `seeks_group` is whether a client has looked for the coordinator of a
    group, and `consumes` whether one has joined a group that assigns partitions, which that of Connect does not.
    """

    connected: bool = False
    seeks_group: bool = False
    consumes: bool = False
    named: frozenset[str] = frozenset()
    subscribed: frozenset[str] = frozenset()
    written: frozenset[str] = frozenset()
    fetching: frozenset[tuple[Hashable, str]] = frozenset()
    committed: frozenset[tuple[str, str]] = frozenset()

    def on_metadata(self, topics: Iterable[str]) -> None:
        """Take the topics that a client has asked for."""
        self.connected = True
        self.named |= set(topics) - {""}

    def on_request(self, connection: Hashable, api: int, body: Body) -> None:
        """Take a request."""
        if api == apis.PRODUCE:
            self._on_produce(body)
            return
        topics = set[str]()
        if api == apis.FETCH:
            topics = {topic for (topic, _), _ in partition_entries(body)}
            self.fetching |= {(connection, each) for each in topics}
        elif api in (apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT):
            self.committed |= {(body.get("groupId", ""), topic) for (topic, _), _ in partition_entries(body)}
        elif api == apis.FIND_COORDINATOR:
            self.seeks_group |= not body.get("keyType")
        elif api in memberships.JOINS and body.get("protocolType") != memberships.CONNECT:
            topics, self.consumes = _subscription(body), True
            self.subscribed |= topics
        self.on_metadata(topics)

    def _on_produce(self, body: Body) -> None:
        self.connected = True
        for batch in body.get("batches", ()):
            topic = batch.get("topic")
            if topic and topic not in self.written:
                self.written |= {topic}
                self.named |= {topic}

    def on_close(self, connection: Hashable) -> None:
        """Note that a connection is closed."""
        self.fetching = frozenset(each for each in self.fetching if each[0] != connection)


def _subscription(body: Body) -> set[str]:
    """Return the topics with which a member joins its group, in any protocol."""
    found = set(body.get("subscribedTopicNames") or ())
    for each in (body.get("topology") or {}).get("subtopologies", ()):
        found.update(each.get("sourceTopics", ()))
    for each in body.get("protocols", ()) if body.get("protocolType") == memberships.CONSUMER else ():
        with suppress(struct.error, ValueError):  # no broker checks these bytes
            found.update(assignments.subscribed(each.get("metadata", "")))
    return found
