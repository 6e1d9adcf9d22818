"""The time-outs and habits of an application's clients, as their requests show them.

No description states them, and the deadlines of a run follow from them.

Session and rebalance time-outs come from JoinGroup and from heartbeats, or from the brokers' settings with KIP-848 and
KIP-1071. The transaction time-out comes from InitProducerId. A wait also allows for two commit intervals, and for the
scheduled rebalance delay in Connect's assignments.
"""

from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass, field
from statistics import median_high

from onceproof.harness.record import apis, memberships
from onceproof.harness.record.requests import Body

_INTERVALS = 50
FIRST_COMMIT_S = 65.0  # Kafka Connect commits once a minute
_NAMES_A_GROUP = (*memberships.JOINS, apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT)
# With these protocols a client asks for no session time-out: it is a setting of the brokers.
_SESSION_SETTINGS = {
    apis.CONSUMER_GROUP_HEARTBEAT: "group.consumer.session.timeout.ms",
    apis.STREAMS_GROUP_HEARTBEAT: "group.streams.session.timeout.ms",
    apis.SHARE_GROUP_HEARTBEAT: "group.share.session.timeout.ms",
}


@dataclass(kw_only=True)
class ClientProfile:
    """What is known so far. Each time is the longest of any client, in seconds, and 0 while none has shown it.

    `session_setting` names the brokers' setting for a session that the clients do not choose. `commit_interval_s` is
    the time between two commits of one process. `sends_offsets` is whether a transaction has had offsets, and `groups`
    has the groups that each worker has joined or committed offsets for; `last_groups` has those of its last
    process that had any.
    """

    session_timeout_s: float = 0.0
    session_setting: str = ""
    rebalance_timeout_s: float = 0.0
    transaction_timeout_s: float = 0.0
    commit_interval_s: float = 0.0
    sends_offsets: bool = False
    groups: dict[int, frozenset[str]] = field(default_factory=dict)
    last_groups: dict[int, frozenset[str]] = field(default_factory=dict)
    _restarted: set[int] = field(default_factory=set)
    _committed_at: dict[Hashable, float] = field(default_factory=dict)
    _intervals_s: deque[float] = field(default_factory=lambda: deque(maxlen=_INTERVALS))
    _offsets_at: dict[Hashable, float] = field(default_factory=dict)
    _offset_intervals_s: deque[float] = field(default_factory=lambda: deque(maxlen=_INTERVALS))

    def on_request(self, worker: int, api: int, body: Body) -> None:
        """Take a request of a worker."""
        if api == apis.PRODUCE:  # speed: it shows none of these, and is the most frequent one
            return
        self.session_timeout_s = max(self.session_timeout_s, body.get("sessionTimeoutMs", 0) / 1000)
        self.session_setting = _SESSION_SETTINGS.get(api, self.session_setting)
        self.rebalance_timeout_s = max(self.rebalance_timeout_s, body.get("rebalanceTimeoutMs", 0) / 1000)
        if api == apis.INIT_PRODUCER_ID and body.get("transactionalId"):
            self.transaction_timeout_s = max(self.transaction_timeout_s, body.get("transactionTimeoutMs", 0) / 1000)
        self.sends_offsets |= api == apis.TXN_OFFSET_COMMIT
        if api in _NAMES_A_GROUP and body.get("groupId"):
            self.groups[worker] = self.groups.get(worker, frozenset()) | {body["groupId"]}
            earlier = frozenset[str]() if worker in self._restarted else self.last_groups.get(worker, frozenset())
            self.last_groups[worker] = earlier | {body["groupId"]}
            self._restarted.discard(worker)

    def on_start(self, worker: int) -> None:
        """Note that a worker has a new process."""
        self._restarted.add(worker)

    def on_commit(self, process: Hashable, at: float) -> None:
        """Take the time at which a process, or a member of a group in it, has committed.

        Two threads that each commit twice a minute may do so at the same moment, which is no interval of either.
        """
        if process in self._committed_at:
            self._intervals_s.append(at - self._committed_at[process])
            self.commit_interval_s = max(self.commit_interval_s, self._intervals_s[-1])
        self._committed_at[process] = at

    def on_offset_commit(self, process: Hashable, at: float) -> None:
        """Take the time at which one of these has sent an OffsetCommit."""
        if process in self._offsets_at:
            self._offset_intervals_s.append(at - self._offsets_at[process])
        self._offsets_at[process] = at

    @property
    def offset_commit_wait_s(self) -> float:
        """How long offsets that are in no transaction may take to be committed: two intervals, once one is known."""
        if self.sends_offsets:
            return 0.0
        intervals_s = self._offset_intervals_s.copy()
        return 2 * median_high(intervals_s) if intervals_s else FIRST_COMMIT_S

    @property
    def usual_interval_s(self) -> float:
        """The median of the last times between two commits of one process, which faults do not lengthen."""
        return median_high(self._intervals_s.copy() or [0.0])

    @property
    def has_session(self) -> bool:
        """Whether a client is a member of a group, which gives it up when it falls silent."""
        return bool(self.session_timeout_s or self.session_setting)
