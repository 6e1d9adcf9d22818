"""Read the statements of a connection to PostgreSQL, in its simple and its extended protocol."""

import re
from collections.abc import Iterator, Sequence

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.operations.frames import Frames
from onceproof.harness.context.operations.operation import Operation, UnreadableProtocol
from onceproof.harness.context.operations.sql import SqlSession

_ASKS_FOR_ENCRYPTION = (80_877_103, 80_877_104)  # SSLRequest and GSSENCRequest
_REFUSES_ENCRYPTION = b"N"
_END_A_TURN = (b"Q", b"S", b"H")  # Query, Sync and Flush
_READY = b"Z"
_FAILED = b"E"
_SHUTDOWN = b"SFATAL\0VFATAL\0C57P01\0Mterminating connection due to administrator command\0\0"
_DEADLOCK = b"DO $$BEGIN RAISE EXCEPTION 'deadlock detected' USING ERRCODE = '40P01'; END$$\0"
_BEGIN = re.compile(r"\s*(BEGIN|START TRANSACTION)\b[^;]*;?\s*", re.IGNORECASE)


class PostgreSqlReader:
    """A statement is an operation when it is executed, and not when it is prepared."""

    def __init__(self) -> None:
        self._requests = Frames(lambda data: _size_of(data, has_type=self._has_started))
        self._responses = Frames(lambda data: _size_of(data, has_type=True))
        self._unsynced: list[str] = []
        self._session = SqlSession()
        self._has_started = False
        self._has_asked_for_encryption = False
        self._statements: dict[bytes, bytes] = {}
        self._portals: dict[bytes, bytes] = {}
        self._whole_turn: Sequence[str] = ()  # the statements of the last bytes, if these were exactly one turn

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        """Yield the operations that these bytes complete. Raises UnreadableProtocol."""
        if direction == "request":
            begins_turn = not self._unsynced
            messages: list[bytes] = []
            self._whole_turn = ()
            for message in self._requests.add(data):
                messages.append(message)
                self._unsynced.append(self._executed_by(message).decode(errors="replace"))
                if message[:1] in _END_A_TURN:
                    if begins_turn and _is_one_turn(messages, data):
                        self._whole_turn = list(filter(None, self._unsynced))
                    begins_turn = False
                    yield from self._session.in_postgresql(self._unsynced)
                    self._unsynced = []
        elif self._has_asked_for_encryption:
            self._has_asked_for_encryption = False
            if data != _REFUSES_ENCRYPTION:
                raise UnreadableProtocol("it is encrypted")
        else:
            for message in self._responses.add(data):
                if message.startswith(_READY):
                    self._session.has_failed = message.endswith(_FAILED)

    def refusal(self) -> bytes:
        """Return the error of a server that is shutting down, which also rolls the transaction back."""
        return b"E" + (4 + len(_SHUTDOWN)).to_bytes(4) + _SHUTDOWN

    def failing_request(self) -> bytes:
        """Return a query that fails as the victim of a deadlock does. Its response ends a turn in either protocol.

        A driver may send the beginning of a transaction together with its first statement.
        """
        *earlier, last = self._whole_turn or [""]
        if not last or ";" in last.strip().rstrip(";") or not all(map(_BEGIN.fullmatch, earlier)):
            return b""
        query = b"BEGIN; " * bool(earlier) + _DEADLOCK
        return b"Q" + (4 + len(query)).to_bytes(4) + query

    def _executed_by(self, message: bytes) -> bytes:
        if not self._has_started:
            self._has_asked_for_encryption = int.from_bytes(message[4:8]) in _ASKS_FOR_ENCRYPTION
            self._has_started = not self._has_asked_for_encryption
            return b""
        texts = message[5:].split(b"\0", 2)
        match message[:1]:
            case b"Q":
                return texts[0]
            case b"P":
                self._statements[texts[0]] = texts[1]
            case b"B":
                self._portals[texts[0]] = self._statements.get(texts[1], b"")
            case b"E":  # a further one only fetches more rows
                return self._portals.pop(texts[0], b"")
        return b""


def _is_one_turn(messages: Sequence[bytes], data: bytes) -> bool:
    """Return whether some bytes have just these messages, of which the last asks for ReadyForQuery."""
    return messages[-1][:1] in (b"Q", b"S") and b"".join(messages) == data


def _size_of(data: bytearray, *, has_type: bool) -> int | None:
    """Until the session has started, a request has no byte for its type."""
    start = int(has_type)
    return start + int.from_bytes(data[start : start + 4]) if len(data) >= start + 4 else None
