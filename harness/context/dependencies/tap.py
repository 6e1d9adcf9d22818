"""The last hop to a server, behind Toxiproxy. It reads the operations that pass, and lets traps act on them.

Bytes are held or dropped as they were read. So operations that a client sends together share the fate of any of them.
"""

import threading
import time
from collections.abc import Callable

from onceproof.harness.base.forwarding import Answered, Direction, Listener, Refused, Replaced
from onceproof.harness.context.operations.coarse import CoarseReader
from onceproof.harness.context.operations.operation import (
    FailingStatements,
    FailingTransactions,
    Operation,
    OperationReader,
    Recorded,
    Refusing,
)
from onceproof.harness.context.operations.trap import AT_RESPONSE, Trap

_IN_FLIGHT_S = 0.05  # for the responses to earlier requests of a connection


class Tap:
    """That of all connections to a `server`. Without `new_reader`, it only counts the `requests`.

    `on_operation` gets each operation before it is delivered.
    """

    def __init__(
        self,
        server: str,
        new_reader: Callable[[], OperationReader] | None = None,
        on_operation: Callable[[Recorded], None] = lambda _: None,
    ) -> None:
        self._server = server
        self._new_reader = new_reader
        self._on_operation = on_operation
        self._lock = threading.Lock()
        self._traps: list[Trap] = []
        self._outage: Trap | None = None
        self.requests = 0

    def set(self, trap: Trap) -> Trap:
        """Set a trap and return it. Of several that take an operation, the oldest acts."""
        with self._lock:
            self._traps = [*(other for other in self._traps if not other.ended.is_set()), trap]
        return trap

    def begin_outage(self, trap: Trap) -> None:
        """Close each connection at its next bytes, also a new one, until a trap ends. Each time is a hit of it."""
        self._outage = trap

    def new_listener(self, worker: int | None = None) -> Listener:
        """Return what takes the bytes of a new connection, which is that of a `worker` if that is known."""
        if self._new_reader is None:
            return self._count
        connection = _Connection(self._new_reader(), worker, self._take)

        def listen(direction: Direction, data: bytes) -> None:
            if self._outage is not None and self._outage.hit(worker):
                raise ConnectionAbortedError
            self._count(direction, data)
            connection.listen(direction, data)

        return listen

    def _count(self, direction: Direction, _data: bytes) -> None:
        self.requests += direction == "request"

    def _take(self, operations: list[Operation], worker: int | None) -> Trap | None:
        """Record operations that were sent together, and return the trap that takes one of them."""
        with self._lock:
            taking = (trap for operation in operations for trap in self._traps if trap.takes(operation))
            trap = next(taking, None)
            action = trap.action if trap else None
            for operation in operations:
                self._on_operation(Recorded(time.monotonic(), self._server, operation, worker, action))
        return trap


class _Connection:
    """Nothing that its reader does can disturb it: after an error, its labels are coarse."""

    def __init__(
        self, reader: OperationReader, worker: int | None, take: Callable[[list[Operation], int | None], Trap | None]
    ) -> None:
        self._reader = reader
        self._worker = worker
        self._take = take
        self._one_direction = threading.Lock()
        self._awaiting_response: Trap | None = None

    def listen(self, direction: Direction, data: bytes) -> None:
        operations = self._read(direction, data)
        if operations and (trap := self._take(operations, self._worker)):
            self._act_on_request(trap, operations)
        elif direction == "response" and (trap := self._awaiting_response):
            self._awaiting_response = None
            self._act_on_response(trap)

    def _read(self, direction: Direction, data: bytes) -> list[Operation]:
        with self._one_direction:
            try:
                return list(self._reader.read(direction, data))
            except Exception:  # of any kind's reader, on any bytes
                self._reader = CoarseReader()
                return list(self._reader.read(direction, data))

    def _act_on_request(self, trap: Trap, operations: list[Operation]) -> None:
        if trap.action in (*AT_RESPONSE, "answer"):
            time.sleep(_IN_FLIGHT_S)
        if trap.action in AT_RESPONSE:
            self._awaiting_response = trap
            return
        if not trap.hit(self._worker):
            return
        if trap.action in ("hold", "withhold"):
            trap.ended.wait()  # whoever has set it ends it
        if trap.action == "answer":
            self._answer(operations)
        if trap.action not in ("watch", "hold"):
            raise ConnectionAbortedError

    def _answer(self, operations: list[Operation]) -> None:
        is_one_statement = len(operations) == 1 and operations[0].is_uncommitted
        if is_one_statement and isinstance(self._reader, FailingStatements):
            raise Answered(self._reader.statement_error())
        if is_one_statement and isinstance(self._reader, FailingTransactions):
            failing_request = self._reader.failing_request()
            if failing_request:
                raise Replaced(failing_request)
        if isinstance(self._reader, Refusing):
            raise Refused(self._reader.refusal())

    def _act_on_response(self, trap: Trap) -> None:
        time.sleep(_IN_FLIGHT_S)  # for the server to carry out all that was sent together
        if not trap.hit(self._worker):
            return
        if trap.action != "drop-response":
            trap.ended.wait()
        if trap.action != "hold-response":
            raise ConnectionAbortedError
