"""Pass connections on to TCP addresses, to each of them in turn."""

import itertools
import socket
import socketserver
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal

from onceproof.harness.base import listening

_CONNECT_S = 2.0
_POLL_S = 0.05
_DRAIN_S = 0.2
Targets = str | Path | Callable[[int], str]
Direction = Literal["request", "response"]
Listener = Callable[[Direction, bytes], None]


class Refused(ConnectionAbortedError):
    """A listener raises it to give the client a `response` in place of the target's, and to close the connection."""

    def __init__(self, response: bytes) -> None:
        super().__init__()
        self.response = response


class Answered(Exception):
    """A listener raises it to give the client a `response` in place of the target's, on a connection that goes on."""

    def __init__(self, response: bytes) -> None:
        super().__init__()
        self.response = response


class Replaced(Exception):
    """A listener raises it to pass on other `data` in place of the bytes that it has got."""

    def __init__(self, data: bytes) -> None:
        super().__init__()
        self.data = data


def ignore(_direction: Direction, _data: bytes) -> None:
    """Be the listener of a connection whose bytes nobody reads."""


class Forwarder(socketserver.ThreadingTCPServer):
    """Listens at a TCP address or a Unix socket until it is closed. Raises OSError when it cannot listen there.

    `targets` is `HOST:PORT,HOST:PORT`, or a function that returns these for the port of a client; none refuses it.
    It may also be the path of a Unix socket. `new_listener` returns, for each connection, what gets its bytes before
    they are passed on. If that raises OSError, they are dropped and the connection is closed.
    """

    allow_reuse_address = daemon_threads = True
    request_queue_size = 1024

    def __init__(
        self,
        at: tuple[str, int] | Path,
        targets: Targets,
        new_listener: Callable[[], Listener] = lambda: ignore,
    ) -> None:
        self._new_listener = new_listener
        self._targets, self._turns = targets, defaultdict[str, Iterator[int]](itertools.count)
        if isinstance(at, Path):
            self.address_family = socket.AF_UNIX
            at.unlink(missing_ok=True)  # of a process that was killed
        super().__init__(str(at) if isinstance(at, Path) else at, socketserver.BaseRequestHandler)  # type: ignore[arg-type]
        threading.Thread(target=self.serve_forever, args=(_POLL_S,), name=f"forwards {at}", daemon=True).start()

    def finish_request(self, request: object, _client_address: Any) -> None:
        """Copy between a client and a target until one of them closes its connection."""
        assert isinstance(request, socket.socket)
        if not (targets := self._targets(_client_address[1]) if callable(self._targets) else self._targets):
            return
        with suppress(OSError), self._connection(targets) as target:
            target.settimeout(None)
            for end in (end for end in (request, target) if end.family != socket.AF_UNIX):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            listen = self._new_listener()
            threading.Thread(target=self._copy, args=(target, request, "response", listen), daemon=True).start()
            self._copy(request, target, "request", listen)
            target.shutdown(socket.SHUT_RDWR)  # `close` alone does not end the other thread's read

    def close(self) -> None:
        """Stop listening. This call is idempotent."""
        self.shutdown()
        self.server_close()

    def _connection(self, targets: str | Path) -> socket.socket:
        if isinstance(targets, str):
            addresses = targets.split(",")
            address = addresses[next(self._turns[targets]) % len(addresses)]
            return socket.create_connection(listening.split(address), _CONNECT_S)
        with socket.socket(socket.AF_UNIX) as target:
            target.connect(str(targets))
            return target.dup()

    def _copy(self, source: socket.socket, target: socket.socket, direction: Direction, listen: Listener) -> None:
        with suppress(OSError):
            try:
                while data := source.recv(1 << 16):
                    try:
                        listen(direction, data)
                        target.sendall(data)
                    except Answered as answered:
                        source.sendall(answered.response)
                    except Replaced as replaced:
                        target.sendall(replaced.data)
            except Refused as refused:
                _respond_and_drain(source, refused.response)
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)


def _respond_and_drain(client: socket.socket, response: bytes) -> None:
    """To close a connection with unread bytes would reset it, and the client might never see the response."""
    client.sendall(response)
    client.shutdown(socket.SHUT_WR)
    deadline = time.monotonic() + _DRAIN_S
    client.settimeout(_DRAIN_S)
    while client.recv(1 << 16) and time.monotonic() < deadline:
        pass
