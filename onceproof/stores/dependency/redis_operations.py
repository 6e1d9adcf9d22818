"""Read the commands of a connection to Redis. A label names the table of its key: `SET seen:17 1` is `SET seen`."""

import re
from collections.abc import Iterator

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.dependencies import key_families
from onceproof.harness.context.operations.frames import Frames
from onceproof.harness.context.operations.operation import Operation, UnreadableProtocol

_COMMAND = re.compile(r"[A-Z][A-Z_.]{1,30}")
_WITHOUT_DATA = re.compile(
    "AUTH|HELLO|CLIENT|SELECT|PING|ECHO|INFO|COMMAND|CONFIG|CLUSTER|QUIT|RESET|SCRIPT|TIME|READONLY|UNWATCH|WAIT|SCAN"
    "|KEYS|DBSIZE|OBJECT|MEMORY|ROLE|ACL|XINFO|[PS]?(UN)?SUBSCRIBE"
)
_READS = re.compile(
    "M?GET|GETRANGE|GETBIT|BITCOUNT|STRLEN|EXISTS|TYPE|P?TTL|WATCH|HM?GET|HGETALL|HEXISTS|HKEYS|HVALS|[HLX]LEN|LRANGE"
    "|LINDEX|LPOS|SMEMBERS|SM?ISMEMBER|[SZ]CARD|ZM?SCORE|ZCOUNT|Z(REV)?RANK|[XZ](REV)?RANGE(BYSCORE|BYLEX)?|[HSZ]SCAN"
    r"|S(INTER|UNION|DIFF)(CARD)?|\w+RAND(MEMBER|FIELD)|GEO(POS|DIST|HASH|SEARCH)|HSTRLEN|P?EXPIRETIME"
    r"|PFCOUNT|XREAD|XPENDING|JSON\.M?GET|\w+_RO"
)
_SCRIPTS = ("EVAL", "FCALL")
_ARRAY = b"*"


class RedisReader:
    """A command that is not known to read is a write. Those after MULTI take effect with its EXEC."""

    def __init__(self) -> None:
        self._frames = Frames(lambda data: _command(data)[1])
        self._queued: list[str] | None = None

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        """Yield the operations that these bytes complete. Raises UnreadableProtocol and ValueError."""
        for message in self._frames.add(data) if direction == "request" else ():
            command, *arguments = (message[word].decode(errors="replace") for word in _command(message)[0])
            if not _COMMAND.fullmatch(command.upper()):
                raise UnreadableProtocol("no command")
            yield from self._of_command(command.upper().replace("EVALSHA", "EVAL"), arguments)

    def refusal(self) -> bytes:
        """Return the error of a server that is loading its data, as a replica does in a failover."""
        return b"-LOADING Redis is loading the dataset in memory\r\n"

    def _of_command(self, command: str, arguments: list[str]) -> Iterator[Operation]:
        if command in ("MULTI", "EXEC", "DISCARD"):
            written = self._queued
            self._queued = [] if command == "MULTI" else None
            if written:
                yield Operation(f"{command} of {'+'.join(dict.fromkeys(written))}", is_write=command == "EXEC")
        elif not _WITHOUT_DATA.fullmatch(command):
            table = key_families.label_of(_first_key(command, arguments))
            writes = not _READS.fullmatch(command)
            is_queued = self._queued is not None
            if writes and self._queued is not None:
                self._queued.append(table)
            yield Operation(f"{command} {table}", writes and not is_queued, is_uncommitted=writes and is_queued)


def _first_key(command: str, arguments: list[str]) -> str:
    if command.startswith(_SCRIPTS):  # the script, the number of its keys, and those
        keys = arguments[2 : 2 + int(arguments[1])]
    elif command.startswith("XREAD"):
        words = [argument.upper() for argument in arguments]
        keys = arguments[words.index("STREAMS", 3 if command == "XREADGROUP" else 0) + 1 :]
    elif command == "XGROUP":
        keys = arguments[1:]
    else:
        keys = arguments
    return keys[0] if keys else ""


def _command(data: bytes | bytearray) -> tuple[list[slice], int | None]:
    """Return where the words of the first command are, and its size; None if that does not show yet."""
    if not data.startswith(_ARRAY):
        raise UnreadableProtocol("no array")
    if (end := data.find(b"\r\n")) < 0:
        return [], None
    words: list[slice] = []
    start = end + 2
    for _ in range(int(data[1:end])):
        if (end := data.find(b"\r\n", start)) < 0:
            return words, None
        words.append(slice(end + 2, end + 2 + int(data[start + 1 : end])))
        start = words[-1].stop + 2
    return words, start
