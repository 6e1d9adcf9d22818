"""Cut a stream of bytes into the messages of a protocol, wherever the network has divided it."""

from collections.abc import Callable, Iterator

from onceproof.harness.context.operations.operation import UnreadableProtocol

_BYTES_MAX = 64 << 20


class Frames:
    """`size_of` returns the size of the message with which some bytes begin; None if they are too few to tell."""

    def __init__(self, size_of: Callable[[bytearray], int | None]) -> None:
        self._size_of = size_of
        self._buffer = bytearray()

    def add(self, data: bytes) -> Iterator[bytes]:
        """Yield the messages that are complete now. Raises UnreadableProtocol for a size that none has."""
        self._buffer += data
        while self._buffer and (size := self._size_of(self._buffer)) is not None:
            if not 0 < size <= _BYTES_MAX:
                raise UnreadableProtocol(f"a message of {size} bytes")
            if size > len(self._buffer):
                return
            message = bytes(self._buffer[:size])
            del self._buffer[:size]
            yield message
