"""An operation is one request of a program to a server, or its response to a caller."""

from collections.abc import Iterable
from typing import NamedTuple, Protocol

from onceproof.harness.base.forwarding import Direction


class Operation(NamedTuple):
    """`label` is for a person, such as `COMMIT of orders+outbox`. It `is_write` if it can have a lasting effect.

    `shape` tells operations with one label apart, as two statements for one table. Neither has a value of the request.
    It `is_coarse` if its protocol could not be read.
    """

    label: str
    is_write: bool
    shape: str = ""
    is_coarse: bool = False


class Recorded(NamedTuple):
    """An operation that went to a `server` at a time of the monotonic clock. Kafka and the caller have no name."""

    at: float
    server: str
    operation: Operation


class OperationReader(Protocol):
    """Follows one connection from its first byte."""

    def read(self, direction: Direction, data: bytes) -> Iterable[Operation]:
        """Return the operations that these bytes complete. After any error, the connection gets coarse labels."""
        ...


class UnreadableProtocol(ValueError):
    """The bytes are encrypted, compressed, or of another protocol."""
