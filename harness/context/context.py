"""The fault context: the cluster, processes, names and history of a run, and the resolution of roles to nodes.

A scenario names the target of a fault by its role, which is resolved when the fault is injected:

    broker-2  controller-1                     the node of that number (broker-random: the plan chooses the number)
    leader:input/0  leader:output/3            the leader of that partition
    follower-1:output/3  follower-2:output/3   its other replicas, by their numbers
    transaction-coordinator:worker-0           the coordinator of that worker's transactional id
    group-coordinator                          the coordinator of the workers' group
    share-coordinator:input/0                  the coordinator of that partition's state in their share group
    controller-leader                          the leader of the KRaft quorum
    database                                   PostgreSQL as a node of the cluster
    worker-1                                   a worker

The brokers of an existing cluster are numbered from 1 in the order of their ids, and from the first again if there are
fewer than three.
"""

import re
import threading
import time
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar

from onceproof.harness.base.deadlines import Seconds, until
from onceproof.harness.base.errors import DeadlineError, HarnessError
from onceproof.harness.base.text import counted
from onceproof.harness.cluster import protocols
from onceproof.harness.cluster.admin_api import plain_requests
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.input_progress.share_log import ShareLog
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster, NodeControl, Nodes
from onceproof.harness.context.journal import Journal
from onceproof.harness.context.owned_resources import OwnedResources
from onceproof.harness.context.store import Opened
from onceproof.harness.context.visible_rows import NO_ROWS, VisibleRows
from onceproof.harness.context.worker_set import WorkerSet
from onceproof.harness.model.pipelines.names import Names
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record import share_states
from onceproof.harness.record.events import Event, FaultTarget, Finished, Outcome, Stalled
from onceproof.harness.record.history import History

_RESOLVE_DEADLINE_S = 20
_WRITING_S, _UNCOMMITTED_S = 3.0, 20.0
_HUNG = "the application is hung"
E = TypeVar("E", bound=Event)


@dataclass
class Sweeper:
    """A run of episodes sets `sweep` once it has its standard. It takes the planned fault, and then its keys."""

    sweep: Callable[..., None] = lambda *_, **__: None


@dataclass
class Arrival:
    """A run sets `watch`. Called while the load rests, it returns a query for what the outputs still lack, in words."""

    watch: Callable[[], Callable[[], str]] = lambda: lambda: "outputs that this run cannot read"


@dataclass(frozen=True, kw_only=True)
class FaultContext:
    """Everything that a fault may use during a run.

    `requests` has what the workers' clients asked the brokers for, if the scenario wants it recorded, and `created`
    what the run has created on the cluster. `aborted` is set when the run is given up; waits then end at once.
    `stores` has each output in its store, by name, and `visible` follows those whose rows may come after the offsets.
    `share_log` has the states of its share groups. `starting` is set while instances that have a backlog get ready.
    """

    plan: Plan
    cluster: Cluster
    workers: WorkerSet
    names: Names
    history: History
    requests: Journal = field(default_factory=Journal)
    created: OwnedResources = field(default_factory=OwnedResources)
    aborted: threading.Event = field(default_factory=threading.Event)
    stores: Mapping[str, Opened] = field(default_factory=dict)
    visible: VisibleRows = field(default_factory=VisibleRows)
    share_log: ShareLog = field(default_factory=ShareLog)
    starting: threading.Event = field(default_factory=threading.Event)
    sweeper: Sweeper = field(default_factory=Sweeper)
    arrival: Arrival = field(default_factory=Arrival)

    @property
    def nodes(self) -> Nodes:
        """The nodes of the cluster, for a fault that has `nodes` among its `needs`."""
        return protocols.nodes(self.cluster)

    @property
    def node_control(self) -> NodeControl:
        """The same for a fault that needs only `node-kills`, `node-stops` or `node-pauses`, which commands can give."""
        return protocols.node_control(self.cluster)

    def note(self, event: E) -> E:
        """Append an event to the history with the source `nemesis`, and return it as written."""
        return self.history.append("nemesis", event)

    def note_worker(self, fault: str, worker: int, **facts: Any) -> int:
        """Record that a fault hits the current incarnation of a worker (`FaultTarget`), and return its number."""
        incarnation = self.workers.incarnations.number(worker)
        self.note(FaultTarget(fault=fault, role=f"worker-{worker}", incarnation=incarnation, **facts))
        return incarnation

    def wait(
        self,
        what: str,
        kind: type[E] | tuple[type[E], ...],
        match: Callable[[E], bool] = lambda _: True,
        *,
        deadline_s: Seconds,
        since: int = 0,
        progress: Callable[[], Hashable] | None = None,
    ) -> E:
        """Wait for the first event of a kind that matches, from index `since` of the history on.

        Raises DeadlineError after `deadline_s` seconds, or within half a second of the run being given up; `what`
        names the event in the message. `progress` extends the deadline (`deadlines.Deadline`).
        """

        def given_up() -> None:
            if self.aborted.is_set():
                raise DeadlineError(f"waited for {what}, which did not occur before the run was given up")

        return self.history.wait(
            what, kind, match, deadline_s=deadline_s, since=since, abort=given_up, progress=progress
        )

    def check_aborted(self) -> None:
        """Raise DeadlineError if the run has been given up."""
        if self.aborted.is_set():
            raise DeadlineError("the run was given up")

    def note_hung(self, error: DeadlineError) -> bool:
        """Record that an application is hung, because a commit has not come, and return whether it is.

        It is not if the run was given up, or if the load has ended, so that there may be nothing left to commit.
        """
        events = self.history.events()
        if self.aborted.is_set() or events.first(Finished, source="generator"):
            return False
        if events.first(Stalled) is None:
            says = f"{self.standstill(error)}: {error}; {self.workers.whereabouts()}"
            self.note(Stalled(reason=says, code=error.code or "no-commit", since=error.since))
        return True

    def standstill(self, error: DeadlineError | None = None) -> str:
        """Return in words what an application does whose commits do not come, or whose rows, as `error` says."""
        if error is not None and error.code == NO_ROWS:
            return "the application reads its inputs, but its rows do not become visible"
        if self.workers.failures.has_crash_loop:
            return "the application exits again and again"
        return "the application still writes outputs, but has stopped committing" if self.writing else _HUNG

    @property
    def writing(self) -> bool:
        """Whether a broker has acknowledged outputs of an application in the last seconds, outside of transactions."""
        tracker = self.workers.tracker
        if tracker is None or self.names.pipeline.claim.transactional:
            return False
        return time.monotonic() - tracker.last_requests.written_at < _WRITING_S

    def unless_only_writing(self) -> Callable[[], None]:
        """Return the `abort` of a wait for a commit, which raises DeadlineError if the run was given up.

        It does so too if an application has been `writing` for 20 s, and for three times its time between two commits.
        """
        silent_at = time.monotonic()
        looked = len(self.history)

        def check() -> None:
            nonlocal silent_at, looked
            self.check_aborted()
            new = self.history.since(looked)
            looked += len(new)
            has_committed = any(isinstance(each, Outcome) and each.type == "ok" for each in new)
            tracker = self.workers.tracker
            interval_s = tracker.profile.usual_interval_s if tracker and self.writing else 0.0
            if not interval_s or has_committed:  # of another instance, whose writes these may be
                silent_at = time.monotonic()
            elif (seconds := time.monotonic() - silent_at) > max(_UNCOMMITTED_S, 3 * interval_s):
                raise DeadlineError(f"it has written for {seconds:.0f} s without a commit")

        return check

    def patient(self, seconds: float, *, paused: bool = False) -> Seconds:
        """Return a deadline of `seconds` more than the workers' own time-outs may keep them from committing.

        With `paused`, the open transaction of a worker that still lives may have to time out as well.
        """
        workers, visible = self.workers, self.visible
        return lambda: seconds + workers.takeover_s + visible.longest_wait_s + paused * workers.transaction_timeout_s

    def node(self, role: str) -> str:
        """Return the node that has a role now. Raises DeadlineError when no node has it for twenty seconds."""
        return until(f"a node that is {role}", lambda: self._node(role) or "", deadline_s=_RESOLVE_DEADLINE_S)

    def _coordinator(self, key_type: int, key: str, described: Callable[[], int]) -> str | None:
        """Return the coordinator that describes a key, which shows that it is alive.

        An existing cluster may lack that request, or the topic for an unused group. There FindCoordinator has to do.
        """
        try:
            return topology.broker(described())
        except AdminError as error:
            if error.is_timeout or "shared" not in self.cluster.system.capabilities:
                raise
        number = plain_requests.coordinator(self.cluster.bootstrap(topology.OBSERVER_LANE), key_type, key)
        return None if number is None else topology.broker(number)

    def _node(self, role: str) -> str | None:
        admin = self.cluster.admin
        kind, _, of = role.partition(":")
        numbered = re.fullmatch(r"(broker|controller)-(\d)", role)
        if numbered and numbered[1] == "broker":
            return topology.broker(self.cluster.brokers[(int(numbered[2]) - 1) % len(self.cluster.brokers)])
        if numbered:
            return "".join(numbered.groups())
        if kind in ("leader", "follower-1", "follower-2"):
            topic, _, partition = of.partition("/")
            state = admin.partitions(self.names.topic(topic))[int(partition)]
            followers = sorted(set(state.replicas) - {state.leader})
            if kind != "leader" and len(followers) < int(kind[-1]):
                raise HarnessError(f"{of} has {counted(len(followers), 'follower')}")
            number = state.leader if kind == "leader" else followers[int(kind[-1]) - 1]
            return None if number is None or state.leader is None else topology.broker(number)
        if kind == "transaction-coordinator":
            name = self.workers.transactional_id(int(of.removeprefix("worker-")))
            return self._coordinator(plain_requests.TRANSACTION, name, lambda: admin.transaction(name).coordinator)
        if kind == "group-coordinator":
            group = self.names.group
            return self._coordinator(plain_requests.GROUP, group, lambda: admin.group_coordinator(group))
        if kind == "share-coordinator":
            topic, _, partition = of.partition("/")
            groups = (each.group for each in self.names.pipeline.share_stages if topic in each.reads)
            states = self.share_log.of(next(groups, ""), (self.names.topic(topic), int(partition)))
            leader = admin.partitions(share_states.TOPIC)[states[-1].log].leader if states else None
            return None if leader is None else topology.broker(leader)
        if kind == topology.DATABASE:
            return kind
        if kind == "controller-leader":
            return topology.node_of(admin.controller_leader())
        raise HarnessError(f"no such role: {role}")
