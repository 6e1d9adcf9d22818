"""What the groups have assigned to the members of each process, as the responses to these members say.

    protocol    request                   what is assigned
    consumer    SyncGroup                 partitions (the classic protocol)
    consumer    ConsumerGroupHeartbeat    partitions (KIP-848)
    streams     StreamsGroupHeartbeat     tasks, each with a partition of its subtopology's source topics (KIP-1071)
    share       ShareGroupHeartbeat       partitions, which several members may have at once (KIP-932)
    connect     SyncGroup                 tasks of connectors (KIP-415)

A member of a group with another protocol is known, and its assignment is not read. A process may have any number of
members. A member keeps what it was assigned until it gets a new assignment, another member gets the same partition or
task, or its process ends.
"""

import struct
import threading
from dataclasses import dataclass, field

from onceproof.harness.record import assignments
from onceproof.harness.record.apis import (
    CONSUMER_GROUP_HEARTBEAT,
    JOIN_GROUP,
    SHARE_GROUP_HEARTBEAT,
    STREAMS_GROUP_HEARTBEAT,
    SYNC_GROUP,
)
from onceproof.harness.record.requests import Body, Process

HEARTBEATS = (CONSUMER_GROUP_HEARTBEAT, STREAMS_GROUP_HEARTBEAT, SHARE_GROUP_HEARTBEAT)  # these also join and assign
JOINS = (JOIN_GROUP, *HEARTBEATS)
APIS = (JOIN_GROUP, SYNC_GROUP, *HEARTBEATS)
CONSUMER, STREAMS, CONNECT, SHARE = "consumer", "streams", "connect", "share"
_PROTOCOLS = {STREAMS_GROUP_HEARTBEAT: STREAMS, SHARE_GROUP_HEARTBEAT: SHARE}
Share = tuple[str, int]  # a topic and its partition, or a connector and its task


@dataclass
class _Member:
    process: Process
    group: str
    shares: set[Share] = field(default_factory=set)


class Memberships:
    """The members of all groups that the workers of a run have joined. It is safe to use from several threads.

    `protocols` has the protocol of each group, and `member_ids` the ids that each worker has used. `delay_s` is the
    longest time for which a Connect group has left the tasks of a lost worker unassigned.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._members: dict[tuple[Process, str, str], _Member] = {}
        self._source_topics: dict[tuple[str, str], list[str]] = {}  # of each group and subtopology
        self._ended: set[Process] = set()
        self.protocols: dict[str, str] = {}
        self.member_ids: dict[int, set[str]] = {}
        self.delay_s = 0.0

    def on_request(self, process: Process, api: int, body: Body) -> None:
        """Take a request of one of `APIS`."""
        group = body.get("groupId", "")
        with self._lock:
            if api == JOIN_GROUP:
                self.protocols[group] = body.get("protocolType", CONSUMER)
                return
            self.member_ids.setdefault(process[0], set()).add(body.get("memberId", ""))
            if api != SYNC_GROUP:
                self.protocols[group] = _PROTOCOLS.get(api, CONSUMER)
            for each in (body.get("topology") or {}).get("subtopologies", ()):
                repartitioned = [topic["name"] for topic in each.get("repartitionSourceTopics", ())]
                self._source_topics[group, each["subtopologyId"]] = [*each.get("sourceTopics", ()), *repartitioned]

    def on_response(self, process: Process, api: int, body: Body, response: Body) -> bool:
        """Take the response to such a request. Returns whether it has an assignment."""
        if api == JOIN_GROUP and response.get("memberId"):
            with self._lock:
                self.member_ids.setdefault(process[0], set()).add(response["memberId"])
        if response.get("errorCode") or process in self._ended:
            return False
        group = body.get("groupId", "")
        key = process, group, response.get("memberId") or body.get("memberId", "")
        with self._lock:
            member = self._members.get(key) or _Member(process, group)
            shares = self._assigned(member, api, response)
            if shares is None:
                return False
            for other in (
                each for each in self._members.values() if each.group == group and api != SHARE_GROUP_HEARTBEAT
            ):
                other.shares -= shares
            member.shares = shares
            self._members[key] = member
        return True

    def _assigned(self, member: _Member, api: int, response: Body) -> set[Share] | None:
        """Return all that a member has after a response; None if the response does not say."""
        if api == STREAMS_GROUP_HEARTBEAT:
            if (tasks := response.get("activeTasks")) is None:
                return None
            return {
                (topic, partition)
                for each in tasks
                for topic in self._source_topics.get((member.group, each["subtopologyId"]), ())
                for partition in each["partitions"]
            }
        protocol = self.protocols.get(member.group, CONSUMER)
        assignment = response.get("assignment")
        if assignment is None or protocol not in (CONSUMER, CONNECT, SHARE):
            return None
        try:
            if protocol != CONNECT:
                given = assignments.assigned(assignment) if assignment else {}
                return {(topic, partition) for topic, partitions in given.items() for partition in partitions}
            change = assignments.of_connect(assignment)
        except (struct.error, ValueError):  # the bytes are the leader's own, and no broker checks them
            return None
        self.delay_s = max(self.delay_s, change.delay_ms / 1000)
        return change.assigned | (member.shares - change.revoked if change.incremental else set())

    def ended(self, process: Process) -> None:
        """Forget the members of a process that has ended."""
        with self._lock:
            self._ended.add(process)
            self._members = {key: each for key, each in self._members.items() if each.process != process}

    def of_process(self, process: Process) -> set[Share]:
        """Return the partitions that the members of a process have."""
        with self._lock:
            mine = (each for each in self._members.values() if each.process == process)
            return {share for each in mine if self.protocols.get(each.group) != CONNECT for share in each.shares}

    def assigned_topics(self) -> set[str]:
        """Return the topics of which any member has a partition."""
        with self._lock:
            consumers = (member for member in self._members.values() if self.protocols.get(member.group) != CONNECT)
            return {topic for member in consumers for topic, _ in member.shares}

    def groups_assigning(self, topic: str) -> set[str]:
        """Return the groups in which a member has a partition of a topic."""
        with self._lock:
            return {member.group for member in self._members.values() if topic in dict(member.shares)}

    def by_worker(self) -> dict[int, set[Share]]:
        """Return the partitions and tasks of each worker whose process has an assignment, even an empty one."""
        found: dict[int, set[Share]] = {}
        with self._lock:
            for each in self._members.values():
                found.setdefault(each.process[0], set()).update(each.shares)
        return found
