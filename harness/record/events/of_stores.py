"""The events of the commits that instances send to a store's server, as the store proxy sees them.

A commit is sent, delivered to the server, and answered. A fault may leave out, or delay, each of the later steps.
"""

from typing import ClassVar

from pydantic import Field

from onceproof.harness.record.events.base import Event, FaultEvent


class StoreCommitEvent(Event):
    """An event about a commit of the worker `source`; `number` counts those of one `output` from 1."""

    output: str
    number: int


class StoreCommitSent(StoreCommitEvent):
    """An instance sent a request that commits rows to a store. `id`, `writer` and `batch` are as in the store's commit
    log.

    `files` are the data files that the commit adds, and `records` is their number of rows, if the request has that
    information. `digest` tells whether two requests have the same content.
    """

    kind: ClassVar = "store-commit-sent"
    incarnation: int
    id: str
    writer: str = ""
    batch: str = ""
    files: list[str] = Field(default_factory=list)
    records: int | None = None
    digest: str = ""


class StoreCommitDelivered(StoreCommitEvent):
    """The store answered a commit with `status`. If a fault affected that commit, `fault` is its id."""

    kind: ClassVar = "store-commit-delivered"
    status: int
    fault: str = ""

    @property
    def applied(self) -> bool:
        """Whether the server says that the commit took effect."""
        return 200 <= self.status < 300


class StoreCommitAnswered(StoreCommitEvent):
    """The instance received the response to a commit. `status` is null if its connection ended without a response."""

    kind: ClassVar = "store-commit-answered"
    status: int | None
    fault: str = ""


class ObjectChanged(Event):
    """Outside any commit, the worker `source` overwrote or `deleted` an S3 object that an instance had written.

    `path` has the form BUCKET/KEY.
    """

    kind: ClassVar = "object-changed"
    incarnation: int
    path: str
    deleted: bool = False


class OutputMaintained(FaultEvent):
    """A fault acted as another client of an `output`, and ran a `compaction` or an `expiry` of old versions."""

    kind: ClassVar = "output-maintained"
    output: str
    maintenance: str
