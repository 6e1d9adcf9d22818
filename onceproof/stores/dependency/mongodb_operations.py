"""Read the commands of a connection to MongoDB, such as `update orders`."""

from collections.abc import Iterator, Mapping
from typing import Any

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.operations.frames import Frames
from onceproof.harness.context.operations.operation import Operation, UnreadableProtocol
from onceproof.stores.dependency import drivers

_OP_QUERY = 2004  # drivers use it only to say hello
_OP_MSG = 2013
_SECTIONS_START = 20
_BODY = 0
_WRITES = ("insert", "update", "delete", "findAndModify", "findandmodify", "bulkWrite")
_DEFINITIONS = ("create", "createIndexes", "drop", "dropIndexes", "dropDatabase", "renameCollection")
_READS = ("find", "aggregate", "count", "distinct")
_ENDS = ("commitTransaction", "abortTransaction")
_SHUTDOWN = {"ok": 0.0, "code": 91, "codeName": "ShutdownInProgress", "errmsg": "The server is shutting down"}


class MongoDbReader:
    """A transaction may use several connections, so its commit does not name its collections."""

    def __init__(self) -> None:
        self._frames = Frames(lambda data: _int32(data, 0) if len(data) >= 4 else None)
        self._request_id = bytes(4)
        self._body: Mapping[str, Any] = {}
        self._bson = drivers.load("bson", "mongodb")
        self._any_dates = self._bson.CodecOptions(datetime_conversion=self._bson.DatetimeConversion.DATETIME_AUTO)

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        """Yield the operations that these bytes complete. Raises UnreadableProtocol and the errors of bson."""
        for message in self._frames.add(data) if direction == "request" else ():
            code = _int32(message, 12)
            if code == _OP_MSG:
                self._request_id = message[4:8]
                self._body = self._bson.decode(_body(message), self._any_dates)
                yield from _of_command(self._body)
            elif code != _OP_QUERY:
                raise UnreadableProtocol("it is encrypted or compressed")

    def refusal(self) -> bytes:
        """Return the error of a server that is shutting down."""
        error = bytes(self._bson.encode({**_SHUTDOWN, **_labels_of_error(self._body)}))
        rest = self._request_id + _OP_MSG.to_bytes(4, "little") + bytes(5) + error
        return (8 + len(rest)).to_bytes(4, "little") + bytes(4) + rest


def _labels_of_error(body: Mapping[str, Any]) -> dict[str, list[str]]:
    """A driver repeats a write or a transaction only if the server's error has such a label."""
    if "txnNumber" not in body:
        return {}
    is_within_transaction = body.get("autocommit") is False and next(iter(body)) not in _ENDS
    return {"errorLabels": ["TransientTransactionError" if is_within_transaction else "RetryableWriteError"]}


def _int32(data: bytes | bytearray, start: int) -> int:
    return int.from_bytes(data[start : start + 4], "little")


def _body(message: bytes) -> bytes:
    """Each section has a byte for its kind, and then its size."""
    start = _SECTIONS_START
    while message[start] != _BODY:
        start += 1 + _int32(message, start + 1)
    return message[start + 1 : start + 1 + _int32(message, start + 1)]


def _of_command(body: Mapping[str, Any]) -> Iterator[Operation]:
    command, collection = next(iter(body.items()))
    if command in _ENDS:
        yield Operation(command, is_write=command == _ENDS[0])
    elif command in (*_WRITES, *_DEFINITIONS, *_READS):
        stores_result = any("$merge" in stage or "$out" in stage for stage in body.get("pipeline", ()))
        is_in_transaction = body.get("autocommit") is False
        label = f"{command} {collection}" if isinstance(collection, str) else command
        writes = command not in _READS or stores_result
        yield Operation(label, writes and not is_in_transaction, is_uncommitted=writes and is_in_transaction)
