"""Read the statements of a connection to MySQL or MariaDB, sent as text or prepared by the server."""

import re
from collections.abc import Iterator

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.operations.frames import Frames
from onceproof.harness.context.operations.operation import Operation, UnreadableProtocol
from onceproof.harness.context.operations.sql import SqlSession

_HEADER_BYTES = 4
_HIDING_CAPABILITIES = 1 << 5 | 1 << 11 | 1 << 26  # zlib, TLS and zstd
_QUERY = b"\x03"
_PREPARE = b"\x16"
_EXECUTE = b"\x17"
_BULK_EXECUTE = b"\xfa"
_NEW_SESSION = (b"\x11", b"\x1f")  # another user, and a reset of the connection
_NO_ATTRIBUTES = b"\x00\x01"
_LAST_PREPARED = b"\xff" * 4  # MariaDB executes a statement without waiting for its id
_SHUTDOWN = b"\xff" + (1053).to_bytes(2, "little") + b"#08S01Server shutdown in progress"
_LOCK_TIMEOUT = b"\xff" + (1205).to_bytes(2, "little") + b"#HY000Lock wait timeout exceeded; try restarting transaction"
_NOT_POSTGRESQL = re.compile(
    r"""`[^`]*`|/\*.*?\*/|(?:#|--\s)[^\n]*|'(?:[^'\\]|\\.)*+'|"(?:[^"\\]|\\.)*+\"""", re.DOTALL
)


class MySqlReader:
    """A statement is an operation when it is executed, and not when it is prepared."""

    def __init__(self) -> None:
        self._frames = Frames(_size_of)
        self._session = SqlSession()
        self._has_greeted = False
        self._is_preparing = False
        self._statements: dict[bytes, bytes] = {}

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        """Yield the operations that these bytes complete. Raises UnreadableProtocol."""
        if direction == "request":
            for packet in self._frames.add(data):
                text = self._executed_by(packet).decode(errors="replace")
                yield from self._session.in_mysql(_NOT_POSTGRESQL.sub(_as_in_postgresql, text))
        elif self._is_preparing:
            self._is_preparing = False
            if data[_HEADER_BYTES] == 0:
                self._statements[data[_HEADER_BYTES + 1 : _HEADER_BYTES + 5]] = self._statements[_LAST_PREPARED]

    def refusal(self) -> bytes:
        """Return the error of a server that is shutting down, which also rolls the transaction back."""
        return _as_response(_SHUTDOWN)

    def statement_error(self) -> bytes:
        """Return the end of a wait for a lock, after which InnoDB rolls back only that statement."""
        return _as_response(_LOCK_TIMEOUT)

    def _executed_by(self, packet: bytes) -> bytes:
        payload = packet[_HEADER_BYTES:]
        if not self._has_greeted:
            self._has_greeted = True
            if int.from_bytes(payload[:4], "little") & _HIDING_CAPABILITIES:
                raise UnreadableProtocol("it is encrypted or compressed")
        if packet[_HEADER_BYTES - 1]:  # only the first packet of a command has the number 0
            return b""
        command = payload[:1]
        argument = payload[1:]
        if command == _QUERY:
            return _without_attributes(argument)
        if command in (_EXECUTE, _BULK_EXECUTE):
            return self._statements.get(argument[:4], b"")
        if command == _PREPARE:
            self._is_preparing = True
            self._statements[_LAST_PREPARED] = argument
        elif command in _NEW_SESSION:
            self._session = SqlSession()
        return b""


def _as_response(payload: bytes) -> bytes:
    return len(payload).to_bytes(3, "little") + b"\x01" + payload


def _size_of(data: bytearray) -> int | None:
    return _HEADER_BYTES + int.from_bytes(data[:3], "little") if len(data) >= _HEADER_BYTES else None


def _without_attributes(query: bytes) -> bytes:
    """MySQL 8 may have the number of a query's attributes before it, and then a 1."""
    if query[1:2] == _NO_ATTRIBUTES[1:] and not query.startswith(_NO_ATTRIBUTES):
        raise UnreadableProtocol("a query has attributes")
    return query.removeprefix(_NO_ATTRIBUTES)


def _as_in_postgresql(found: re.Match[str]) -> str:
    """Keep a quoted name, empty a string, and drop a comment."""
    return {"`": found[0], "'": "''", '"': "''"}.get(found[0][0], " ")
