"""The events of a run as a whole: its beginning, its cluster, and how it ended."""

from typing import ClassVar, Literal

from pydantic import BaseModel, ConfigDict, Field

from onceproof.harness.record.events.base import Event, FailureEvent


class HistoryBegins(Event):
    """The header of a history, its first line. `wall` is the wall-clock time of `at` in ISO 8601."""

    kind: ClassVar = "history"
    schema_version: int
    wall: str = ""


class RunDescribed(Event):
    """The run's description: the command that repeats it, versions, and the names of its topics and group."""

    kind: ClassVar = "run"
    command: str
    versions: dict[str, str]
    names: dict[str, str]


class Stalled(FailureEvent):
    """The run did not come to rest: a wait reached its deadline, as `reason` says."""

    kind: ClassVar = "stalled"


class Behind(BaseModel):
    """A partition whose last stable offset (`lso`) stays below its high watermark (`hw`)."""

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True)
    topic: str
    partition: int
    lso: int
    hw: int


class Quiesced(Event):
    """The run came to rest, except for the partitions in `lso_behind`.

    On an existing cluster, `ended` says that the coordinators have confirmed the end of all the workers' transactions.
    """

    kind: ClassVar = "quiesced"
    lso_behind: list[Behind]
    ended: bool | None = None


class HarnessFailed(FailureEvent):
    """The harness failed; the verdict is `unknown: harness-error`."""

    kind: ClassVar = "harness-error"


class NodeExited(Event):
    """A node or a proxy exited with status `code`, although no fault and no step of the run stopped it."""

    kind: ClassVar = "node-exited"
    node: str
    code: int


class Interrupted(FailureEvent):
    """Somebody interrupted the run; the verdict is `unknown: interrupted`."""

    kind: ClassVar = "interrupted"


class WorkloadFailed(FailureEvent):
    """The code of the workload fails again and again; the verdict is `unknown: workload-error`."""

    kind: ClassVar = "workload-error"


class NotTidied(Event):
    """A step of the cleanup after the verdict failed."""

    kind: ClassVar = "not-tidied"
    reason: str


class ClusterSample(Event):
    """Offsets summed over all partitions, once per second.

    `behind` has how far the last stable offset of each output partition (`topic/partition`) is behind its high
    watermark; partitions where they are equal are left out.
    """

    kind: ClassVar = "sample"
    input_end: int
    committed: int
    output_hw: int
    output_lso: int
    behind: dict[str, int] = Field(default_factory=dict)


class Aged(Event):
    """A `part` of the ageing has got further with its `subject`, such as a topic."""

    kind: ClassVar = "aged"
    part: Literal[
        "segments", "compaction", "retention", "expiry", "epochs", "retention-time", "retention-size", "tiered"
    ]
    subject: str
    says: str


class DeletedEarly(Event):
    """The log start of a tiered partition has advanced to `start`, and both tiers have only `stored_bytes` left.

    With `retention_bytes`, the offsets from `first` on had to stay.
    """

    kind: ClassVar = "deleted-early"
    topic: str
    partition: int
    first: int
    start: int
    stored_bytes: int
    retention_bytes: int


class AgeingAwaited(Event):
    """The load has gone on until the cluster had aged, except for what is `unseen`."""

    kind: ClassVar = "ageing-awaited"
    unseen: list[str]


class ReplicasChanged(Event):
    """A partition has another leader or in-sync replicas (node ids) than in the sample before, or is seen first.

    `topic` is the workload's own name, or that of an internal topic, whose leaders are the coordinators. `leader` is
    None while there is none.
    """

    kind: ClassVar = "replicas"
    topic: str
    partition: int
    leader: int | None
    isr: list[int]


class ShareGroupDescribed(Event):
    """The settings of a share group, when the load began or ended. `delivery_limit` is 0 if none was told."""

    kind: ClassVar = "share-group-described"
    group: str
    isolation: str
    offset_reset: str
    delivery_limit: int


class EventTimeAdvanced(Event):
    """The last inputs were sent again with a later timestamp, as the numbers from `first_number` on.

    `ends` has the end of each partition of the outputs before that, by `topic/partition`.
    """

    kind: ClassVar = "event-time-advanced"
    first_number: int
    timestamp_ms: int
    ends: dict[str, int]
