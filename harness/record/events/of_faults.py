"""The events of faults: those that every fault has, and those of single faults."""

from typing import ClassVar, Literal

from pydantic import BaseModel, ConfigDict, Field

from onceproof.harness.record.events.base import Event, FailureEvent, FaultEvent, Scalar


class FaultBegins(FaultEvent):
    """A fault is about to be injected.

    `open_transactions` lists the transactional ids that have an open transaction. It is null if the cluster did not
    answer.
    """

    kind: ClassVar = "fault-begins"
    name: str
    open_transactions: list[str] | None


class FaultTarget(FaultEvent):
    """The target of a fault was chosen. `role` is the target as the scenario names it, and `node` is the node or
    worker that was chosen for it.

    Only some faults set the other keys. `incarnation` counts the worker's starts, `links` are the broken links,
    `partitions` the affected partitions, and `api` the API of the affected requests. `by` is the worker that replaces
    the target, and `successor_after` that worker's incarnation before the replacement. `before` is the level of a
    feature before the fault, and `level` the requested level.
    """

    kind: ClassVar = "fault-target"
    role: str
    node: str | None = None
    incarnation: int | None = None
    links: list[str] | None = None
    partitions: list[int] | None = None
    api: str | None = None
    by: str | None = None
    successor_after: int | None = None
    transactional_id: str | None = None
    before: int | None = None
    level: int | None = None


class FaultInjected(FaultEvent):
    """A fault was injected."""

    kind: ClassVar = "fault-injected"
    name: str


class FaultHealed(FaultEvent):
    """A fault was healed."""

    kind: ClassVar = "fault-healed"
    name: str


class FaultNotDone(FaultEvent):
    """An event about a fault that did not take place as planned; `reason` says why."""

    reason: str


class FaultMissed(FaultNotDone):
    """A fault was not injected, or the condition that it waited for did not occur.

    It is `left_out` if a battery has decided so during the run.
    """

    kind: ClassVar = "fault-missed"
    left_out: bool = False


class FaultFailed(FaultNotDone, FailureEvent):
    """A fault raised an exception."""

    kind: ClassVar = "fault-failed"


class NoCommitUnderFault(FaultEvent):
    """No transaction was committed while a fault lasted."""

    kind: ClassVar = "no-commit-under-fault"


class FaultOutcome(FaultEvent):
    """Says how the workers recovered from a fault that waits for their recovery.

    `says` describes the fault. `missing` says why the fault did not take effect, and is null if it did. `errors` are
    the error codes with which the affected requests were answered. `crashes` counts the processes that ended by
    themselves. `recovery_s` is the time from the fault's first effect until all workers had committed again; it is null
    if they did not, or if the run did not wait for that. `reason` says where the workers hung, and is empty if they did
    not.
    """

    kind: ClassVar = "fault-outcome"
    says: str
    missing: str | None
    errors: list[int] = Field(default_factory=list)
    crashes: int = 0
    recovery_s: float | None = None
    reason: str = ""

    @property
    def summary(self) -> str:
        """The outcome in a few words."""
        if self.reason or self.missing is not None:
            return "hung" if self.reason else f"not reached: {self.missing}"
        if self.recovery_s is None:
            return "took effect, and an instance exited" if self.crashes else "took effect"
        recovered = f"recovered in {self.recovery_s:.1f} s"
        return f"exited and {recovered}" if self.crashes else recovered


class KillAimed(FaultEvent):
    """A kill was aimed between a write and the commit that covers it. `missed` says why it may have missed."""

    kind: ClassVar = "kill-aimed"
    missed: str


class MembersRemoved(Event):
    """The `members` of a killed or paused worker were removed from a group, before their sessions had ended."""

    kind: ClassVar = "members-removed"
    role: str
    group: str
    members: list[str]


class GroupAbandoned(Event):
    """After a fault, an instance has left its `group` and gone on running. So onceproof has restarted it."""

    kind: ClassVar = "group-abandoned"
    role: str
    group: str


class OutputsDisturbed(FaultEvent):
    """The writes to these `outputs` failed or were held, as `mode` says, from `since` until now.

    `reached` is the time at which the first write was affected, or null if none was.
    """

    kind: ClassVar = "outputs-disturbed"
    outputs: list[str]
    mode: str
    since: float
    reached: float | None


class FaultWitnessed(FaultEvent):
    """At the end of the run, a fault that was loaded from a file reports whether it took effect.

    `missing` describes the effect that the history does not show, and is null if nothing is missing. `self_timed` says
    whether the fault ends by itself. Thanks to this event, the run can be judged again without the fault's code.
    """

    kind: ClassVar = "fault-witnessed"
    missing: str | None
    self_timed: bool


class Noted(FaultEvent):
    """A fault made an observation for which there is no special event. `what` names it, and `data` has its values."""

    kind: ClassVar = "noted"
    what: str
    data: dict[str, Scalar] = Field(default_factory=dict)


EPISODES_DIFFER = "episodes-differ"  # noted when they do so after a fault, with the `inputs` that were sent by then
WAIT_CUT_SHORT = "wait-cut-short"  # noted when a run ends with differences that need more patience than `rested_s`
# Noted whenever the number of differing `episodes` changes, with the last fault that has begun, or an empty one.
EPISODES_SEEN = "episodes-seen"
WRITE_AWAITED = "write-awaited"  # noted when a fault has got a write to hold, or waits no longer for one
TOO_FEW_BROKERS = "too-few-brokers"  # what is noted when a fault leaves too few brokers for any write


class NodeState(FaultEvent):
    """A fault acted on a node. `before` and `state` are the node's states before and after, as the runtime reports
    them.
    """

    kind: ClassVar = "node-state"
    node: str
    state: str
    before: str = "running"
    exit_code: int = 0


class Unflushed(BaseModel):
    """A replica lost the offsets from `first` to `last`, since its active segment was cut to `bytes_left`."""

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True)
    node: str
    topic: str
    partition: int
    segment: str
    bytes_left: int
    first: int
    last: int


class PowerLost(FaultEvent):
    """Brokers lost the data that they had not flushed.

    For the partitions in `unprotected`, Kafka makes no promise of durability. `eligible_leaders` says whether KIP-966
    was in force.
    """

    kind: ClassVar = "power-lost"
    brokers: list[int]
    lost: list[Unflushed]
    unprotected: list[str]
    eligible_leaders: bool


class NodeReplaced(FaultEvent):
    """A node was restarted from another image."""

    kind: ClassVar = "node-replaced"
    node: str
    image: str
    before: str = ""


class LinksBroken(FaultEvent):
    """A fault broke links. `of` counts the links that it aimed at, `already` those that were broken before, and
    `broken` those that were broken afterwards.
    """

    kind: ClassVar = "links-broken"
    broken: int
    of: int
    already: int = 0


class ToxiproxyRestarted(FaultEvent):
    """Toxiproxy was restarted because a link could not be healed otherwise."""

    kind: ClassVar = "toxiproxy-restarted"


class Prepared(FaultEvent):
    """A coordinator logged PrepareCommit or PrepareAbort (`state`), but could not write the transaction's markers."""

    kind: ClassVar = "prepared"
    state: str
    coordinator: str


class Completed(FaultEvent):
    """Another coordinator completed the transaction, `after_s` seconds after the first one was killed."""

    kind: ClassVar = "completed"
    state: str
    coordinator: str
    after_s: float


class Initialised(FaultEvent):
    """InitProducerId succeeded after `waited_s` seconds."""

    kind: ClassVar = "initialised"
    waited_s: float


class NotInitialised(FaultEvent):
    """InitProducerId failed."""

    kind: ClassVar = "not-initialised"
    reason: str


class ZombieLate(FaultEvent):
    """A paused worker was given up by its group or its coordinator.

    `successor` is the worker that committed in its place, and `state` is the state of its transaction. Each of them is
    set only if the scenario requires it.
    """

    kind: ClassVar = "zombie-late"
    successor: str = ""
    state: str = ""


class DeletedTo(BaseModel):
    """A partition of which records were deleted.

    `position` is the group's committed offset and `start` the log start offset, both before the deletion.
    `low_watermark` is the low watermark that the brokers returned, and `end` the end of the log.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True)
    partition: int
    position: int
    low_watermark: int
    start: int = 0
    end: int | None = None


class RecordsDeleted(FaultEvent):
    """Records of a topic were deleted. `topic` is the name that the scenario uses for the topic."""

    kind: ClassVar = "records-deleted"
    to: str
    partitions: list[DeletedTo]
    topic: str = "input"


class PartitionsAdded(FaultEvent):
    """These partitions were added to an input topic. `topic` is the name that the scenario uses for the topic."""

    kind: ClassVar = "partitions-added"
    topic: str
    partitions: list[int]


class TopicRecreated(FaultEvent):
    """An input topic was deleted and created again. `topic` is the name that the scenario uses for the topic.

    `ends` has the end offset of each old partition. The new topic receives the inputs from `first_number` on. Its
    commits begin at the offset `commits_from` in the group's partition of `__consumer_offsets`.
    """

    kind: ClassVar = "topic-recreated"
    topic: str
    old_id: str
    new_id: str
    ends: list[int]
    first_number: int
    commits_from: int


class WorkerSentAway(FaultEvent):
    """A worker was made to leave its group."""

    kind: ClassVar = "worker-sent-away"
    role: str
    incarnation: int


class Deployed(FaultEvent):
    """A worker was redeployed. Its processes after `incarnation` run the `next` or the `first` version of the
    application.
    """

    kind: ClassVar = "deployed"
    role: str
    incarnation: int
    version: Literal["first", "next"]


class Expired(FaultEvent):
    """A producer's transaction, transactional id or producer id has expired on the brokers.

    `after_s` is how many seconds its worker had waited for that.
    """

    kind: ClassVar = "expired"
    what: str
    after_s: float


class Reassigned(FaultEvent):
    """The replicas of a topic were reassigned: one replica was `taken` from each partition, or `added` to it again.

    `replicas` is the smallest number of replicas that any partition now has. `leaders_moved` is the number of
    partitions whose leader differs from before the fault.
    """

    kind: ClassVar = "reassigned"
    step: str
    replicas: int
    leaders_moved: int


class OutOfSync(FaultEvent):
    """A partition has only one live replica. This is recorded when the replica is first `alone`, and again
    `before-the-others` are started.

    `broker` holds that replica, and `isr` is the ISR before the other brokers were killed. `leader` is the current
    leader, or null if there is none. It can be a dead broker if the controller has not noticed the death yet.
    """

    kind: ClassVar = "out-of-sync"
    step: str
    broker: int
    isr: list[int]
    leader: int | None


class FeatureRaised(FaultEvent):
    """A finalized feature of the cluster was raised to `level`."""

    kind: ClassVar = "feature-raised"
    level: int
