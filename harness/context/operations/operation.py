"""An operation is one request of a program to a server, or its response to a caller."""

from collections.abc import Iterable
from typing import NamedTuple, Protocol, runtime_checkable

from onceproof.harness.base.forwarding import Direction

SUCCESS = "response 2"  # the beginning of the label of such a response to a caller


class Operation(NamedTuple):
    """`label` is for a person, such as `COMMIT of orders+outbox`. It `is_write` if it can have a lasting effect.

    `shape` tells operations with one label apart, as two statements for one table. Neither has a value of the request.
    It `is_coarse` if its protocol could not be read, and `is_uncommitted` if only a later commit makes it last.
    """

    label: str
    is_write: bool
    shape: str = ""
    is_coarse: bool = False
    is_uncommitted: bool = False

    @property
    def is_change(self) -> bool:
        """Whether it changes data, at once or with a later commit."""
        return self.is_write or self.is_uncommitted


class Recorded(NamedTuple):
    """An operation that went to a `server` at a time of the monotonic clock. Kafka and the caller have no name.

    `worker` has sent it, if that is known, and `action` is that of the trap which has taken it.
    """

    at: float
    server: str
    operation: Operation
    worker: int | None = None
    action: str | None = None


class OperationReader(Protocol):
    """Follows one connection from its first byte."""

    def read(self, direction: Direction, data: bytes) -> Iterable[Operation]:
        """Return the operations that these bytes complete. After any error, the connection gets coarse labels."""
        ...


@runtime_checkable
class Refusing(Protocol):
    """A reader that knows an error of its server. Without one, a refused request only loses its connection."""

    def refusal(self) -> bytes:
        """Return the response to the last request that a server gives which is about to close the connection."""
        ...


@runtime_checkable
class FailingStatements(Protocol):
    """A reader whose server can fail one uncommitted operation, and leave its transaction open."""

    def statement_error(self) -> bytes:
        """Return such a response to the last request."""
        ...


@runtime_checkable
class FailingTransactions(Protocol):
    """A reader whose server can be made to fail a transaction at one of its operations, and keep the connection."""

    def failing_request(self) -> bytes:
        """Return a request that does so in place of the last one; nothing if that cannot be replaced."""
        ...


class UnreadableProtocol(ValueError):
    """The bytes are encrypted, compressed, or of another protocol."""
