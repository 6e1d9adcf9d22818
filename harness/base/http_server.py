"""An HTTP/1.1 server, by default on a free port of 127.0.0.1, whose handler may leave a request without an answer.

Each connection has a thread. A request reaches the handler only when it has arrived whole. An offer to upgrade, such as
that to h2c, is ignored.
"""

import select
import socket
import struct
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http.client import responses

import h11

from onceproof.harness.base import limits

_CHUNK_BYTES = 1 << 16
_HEAD_BYTES_MAX = 1 << 20
_BACKLOG = 1024
_POLL_S = 0.05
_NO_CONTENT = (204, 304)
_HUNG_UP = getattr(select, "POLLRDHUP", 0) | select.POLLHUP | select.POLLERR


@dataclass(frozen=True, kw_only=True)
class Request:
    """A request. The names of its headers are in lower case, and `body` is no longer chunked."""

    method: str
    target: str
    headers: Sequence[tuple[bytes, bytes]]
    body: bytes

    def header(self, name: str) -> str | None:
        """Return the last header with this name in lower case."""
        found = [value for each, value in self.headers if each.decode() == name]
        return found[-1].decode(errors="replace") if found else None


@dataclass(frozen=True, kw_only=True)
class Answer:
    """A response, without the headers that say how long it is; one to a HEAD may have its `Content-Length`."""

    status: int
    headers: Sequence[tuple[bytes, bytes]] = ()
    body: bytes = b""


class Unreadable(Exception):
    """A request that another server may have taken, and that this one cannot read."""


class Client:
    """A connection. It is closed after a request that gets no answer."""

    def __init__(self, connection: socket.socket, body_bytes_max: int = 0) -> None:
        self._body_bytes_max = body_bytes_max or limits.BYTES_MAX
        self._socket, self._http = connection, h11.Connection(h11.SERVER, max_incomplete_event_size=_HEAD_BYTES_MAX)
        self._head_only = False
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    @property
    def connected(self) -> bool:
        """Whether the client has not closed its side."""
        poll = select.poll()
        poll.register(self._socket, _HUNG_UP)
        try:
            return not poll.poll(0) and self._socket.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT) != b""
        except OSError as error:
            return isinstance(error, BlockingIOError)

    def answer(self, answer: Answer) -> bool:
        """Send the answer in one piece, and return whether the connection has taken it."""
        empty = answer.status in _NO_CONTENT
        sized = empty or (self._head_only and any(name.lower() == b"content-length" for name, _ in answer.headers))
        headers = [*answer.headers, *([] if sized else [(b"Content-Length", b"%d" % len(answer.body))])]
        head = h11.Response(status_code=answer.status, headers=headers, reason=responses.get(answer.status, ""))
        body = [] if empty or self._head_only else [h11.Data(data=answer.body)]
        try:
            self._send(head, *body, h11.EndOfMessage())
        except OSError:
            return False
        return True

    def reset(self) -> None:
        """Let the connection end with a reset."""
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def request(self) -> Request | None:
        """Wait for the next request; None if there will be none. Raises Unreadable."""
        if self._http.states == {h11.CLIENT: h11.DONE, h11.SERVER: h11.DONE}:
            self._http.start_next_cycle()
        if self._http.our_state is not h11.IDLE:
            return None
        try:
            return self._read()
        except OSError:
            return None
        except h11.RemoteProtocolError as error:
            if self._http.trailing_data[1]:  # the client has ended in the middle of its request
                return None
            self.answer(Answer(status=error.error_status_hint, headers=[(b"Connection", b"close")]))
            raise Unreadable("it is not HTTP/1.1 without TLS") from None  # h11 would quote a header

    def _read(self) -> Request | None:
        head, body = self._event(), bytearray()
        if not isinstance(head, h11.Request):
            return None
        if head.method == b"PRI":
            raise Unreadable("it is HTTP/2; allowed: HTTP/1.1")
        self._head_only = head.method == b"HEAD"
        self._check_size(int(dict(head.headers).get(b"content-length", 0)))
        if self._http.they_are_waiting_for_100_continue:
            self._send(h11.InformationalResponse(status_code=100, headers=[], reason="Continue"))
        while isinstance(event := self._event(), h11.Data):
            body += event.data
            self._check_size(len(body))
        method, target = head.method.decode(), head.target.decode(errors="replace")
        return Request(method=method, target=target, headers=list(head.headers), body=bytes(body))

    def _check_size(self, body_bytes: int) -> None:
        if body_bytes > self._body_bytes_max:
            self.answer(Answer(status=413, headers=[(b"Connection", b"close")]))
            raise Unreadable(f"its body {limits.too_large(self._body_bytes_max)}")

    def _event(self) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(self._socket.recv(_CHUNK_BYTES))
        return event

    def _send(self, *events: h11.Event) -> None:
        self._socket.sendall(b"".join(self._http.send(each) or b"" for each in events))


class HttpServer:
    """Serves at `url` until it is closed. `failed` gets what `handle` raises, and why a request cannot be read.

    A connection that is silent for `idle_s` is closed.
    """

    def __init__(
        self,
        handle: Callable[[Request, Client], None],
        failed: Callable[[Exception], None],
        body_bytes_max: int = 0,
        address: tuple[str, int] = ("127.0.0.1", 0),
        idle_s: float | None = None,
    ) -> None:
        self._idle_s = idle_s
        self._handle, self._failed, self._body_bytes_max = handle, failed, body_bytes_max
        family, host = (socket.AF_INET6, f"[{address[0]}]") if ":" in address[0] else (socket.AF_INET, address[0])
        self._listener = socket.create_server(address, family=family, backlog=_BACKLOG)
        self._listener.settimeout(_POLL_S)
        self.url = f"http://{host}:{self._listener.getsockname()[1]}"
        self._open: set[socket.socket] = set()
        self._lock, self._closed = threading.Lock(), threading.Event()
        self._accepting = threading.Thread(target=self._accept, name="service", daemon=True)
        self._accepting.start()

    def close(self) -> None:
        """End every connection and free the port. Closing twice is harmless."""
        self._closed.set()
        self._accepting.join()
        with self._lock:
            for connection in self._open:
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with self._listener:
            while not self._closed.is_set():
                try:
                    connection, _ = self._listener.accept()
                    with self._lock:
                        self._open.add(connection)
                    threading.Thread(target=self._serve, args=(connection,), name="call", daemon=True).start()
                except (TimeoutError, ConnectionAbortedError):
                    continue
                except (OSError, RuntimeError) as error:  # out of files or threads
                    self._failed(error)
                    return

    def _serve(self, connection: socket.socket) -> None:
        try:
            connection.settimeout(self._idle_s)
            client = Client(connection, self._body_bytes_max)
            while request := client.request():
                self._handle(request, client)
        except Exception as error:
            self._failed(error)
        finally:
            with self._lock:
                self._open.discard(connection)
            connection.close()
