"""Keep the operations of all connections to one server. Nothing that a reader does can disturb a connection."""

import math
import threading
import time
from collections.abc import Callable, Iterator

from onceproof.harness.base.forwarding import Direction, Listener
from onceproof.harness.context.operations.operation import Operation, OperationReader, Recorded


class Recorder:
    """`new_reader` is called for each connection. No two of the `recorded` operations have the same time."""

    def __init__(self, server: str, new_reader: Callable[[], OperationReader]) -> None:
        self._server = server
        self._new_reader = new_reader
        self._last_at = 0.0
        self.recorded: list[Recorded] = []

    def new_listener(self) -> Listener:
        """Return what takes the bytes of a new connection."""
        reader = self._new_reader()
        one_direction = threading.Lock()

        def listen(direction: Direction, data: bytes) -> None:
            nonlocal reader
            with one_direction:
                try:
                    operations = list(reader.read(direction, data))
                except Exception:  # of any kind's reader, on any bytes
                    reader = _CoarseReader()
                    operations = list(reader.read(direction, data))
                for operation in operations:
                    self._last_at = max(time.monotonic(), math.nextafter(self._last_at, math.inf))
                    self.recorded.append(Recorded(self._last_at, self._server, operation))

        return listen


class _CoarseReader:
    """It takes the first bytes after a response for a request, which may be a write. Only their size shows."""

    def __init__(self) -> None:
        self._is_answered = True

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        begins = direction == "request" and self._is_answered
        self._is_answered = direction == "response"
        if begins:
            label = f"a request of under {1 << len(data).bit_length():,} bytes"
            yield Operation(label, is_write=True, is_coarse=True)
