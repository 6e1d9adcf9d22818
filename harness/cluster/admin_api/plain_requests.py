"""Requests that Kafka's admin client does not send, or not to a broker of one's choice, over a plaintext connection."""

import socket
import struct
from contextlib import suppress

from onceproof.harness.record import apis

_TIMEOUT_S = 5.0
GROUP, TRANSACTION = 0, 1  # the key types of FindCoordinator


def ask(address: str, api: int, version: int, body: bytes = b"", *, timeout_s: float = _TIMEOUT_S) -> bytes:
    """Send a request of a version without tagged fields, and return the body of its response.

    Raises TimeoutError when the broker is silent, and another OSError when it refuses or closes the connection.
    """
    request = struct.pack(">hhi", api, version, 0) + string("onceproof") + body
    host, _, port = address.rpartition(":")
    with (
        socket.create_connection((host, int(port)), timeout=timeout_s) as connection,
        connection.makefile("rb") as answers,
    ):
        connection.sendall(struct.pack(">i", len(request)) + request)
        size = int.from_bytes(answers.read(4), "big")
        if not size or len(response := answers.read(size)) < size:
            raise ConnectionError(f"{address} has closed the connection")
    return response[4:]


def coordinator(bootstrap: str, key_type: int, key: str) -> int | None:
    """Return the coordinator of a group or a transactional id as a client finds it; None if no broker names one."""
    body = string(key) + struct.pack(">b", key_type)
    for address in bootstrap.split(","):
        with suppress(OSError, struct.error):  # a fault may keep this broker down
            response = ask(address, apis.FIND_COORDINATOR, 1, body)
            _throttle_ms, error = struct.unpack_from(">ih", response)
            if not error:
                _message, at = read_string(response, struct.calcsize(">ih"))
                return int(struct.unpack_from(">i", response, at)[0])
    return None


def string(text: str) -> bytes:
    """Return a STRING of Kafka's protocol."""
    return struct.pack(">h", len(text.encode())) + text.encode()


def read_string(data: bytes, at: int) -> tuple[str, int]:
    """Return the NULLABLE_STRING at a position, and the position after it."""
    end = at + 2 + max(0, struct.unpack_from(">h", data, at)[0])
    return data[at + 2 : end].decode(), end
