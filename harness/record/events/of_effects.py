"""The events that say what an application has written, and what it may still write."""

from typing import ClassVar, Literal

from pydantic import BaseModel, ConfigDict, Field

from onceproof.harness.record.events.base import Event, ProcessEvent


class WrittenPlace(BaseModel):
    """A table or topic that was written. Its `name` lacks the run's prefix.

    `output` is its name in `[outputs]`, if it is there. `columns` are those of a table whose values have changed.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True)
    name: str
    output: str = ""
    columns: list[str] = Field(default_factory=list)


class WritesSeen(Event):
    """The application has changed these `tables` of the run's database during the load, and produced to these `topics`.

    If the database could not be read, `unreadable` says why.
    """

    kind: ClassVar = "writes-seen"
    tables: list[WrittenPlace] = Field(default_factory=list)
    topics: list[WrittenPlace] = Field(default_factory=list)
    unreadable: str = ""


class Connecting(ProcessEvent):
    """A process has tried for the first time to connect to an `address` that nobody has declared.

    The `outcome` is `no-listener` for a port of this machine on which nothing listens. The Unix socket of a database
    has its path as its address.
    """

    kind: ClassVar = "connecting"
    address: str
    outcome: Literal["allowed", "refused", "no-listener"]


class PortMoved(ProcessEvent):
    """An instance has `asked` for a port that was taken, and listens on `port` instead."""

    kind: ClassVar = "port-moved"
    asked: int
    port: int


class ConnectionsUnwatched(Event):
    """The application could reach any server unseen. `remedy` says how to change that."""

    kind: ClassVar = "connections-unwatched"
    remedy: str


class DependencyUsed(Event):
    """The application has sent requests to a `dependency`. If the run can read it, `blind_spot` says what it cannot."""

    kind: ClassVar = "dependency-used"
    dependency: str
    is_read: bool
    blind_spot: str = ""


class EventsResent(ProcessEvent):
    """The brokers have acknowledged so many `records` of the fault `resend-events`."""

    kind: ClassVar = "events-resent"
    fault: str
    records: int


class RetryAwaited(Event):
    """The run began to wait for outputs that the application may still write. `says` has which, and for how long."""

    kind: ClassVar = "retry-awaited"
    says: str


class InputsKept(Event):
    """When the application was stopped, the inputs with these `numbers` had no `output` yet, but it still kept them.

    `evidence` says in which table, and how their rows differ from those of delivered inputs.
    """

    kind: ClassVar = "inputs-kept"
    output: str
    evidence: str
    numbers: list[int]
