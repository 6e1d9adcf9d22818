"""The user's own test server, to which a service passes its calls.

Each call has a connection of its own: on one that was kept, a failure would not show whether the call had arrived. No
proxy of the environment is used, and no redirect is followed. Messages have no part of the URL.

A redirect within the upstream leads the client back through the service. A refused connection is answered with 502.
With `records = "elasticsearch"`, the upstream's status of each item says whether that item took effect.
"""

import http.client
import ssl
import time
from collections.abc import Iterable
from contextlib import closing
from urllib.parse import urlsplit

from onceproof.harness.base import limits
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.http_server import Answer, Request, Unreadable

TIMEOUT_S = 60.0
_REPEATED = (301, 307, 308)  # the client may send the same request to the new location
_PIECE_BYTES = 1 << 20
_OF_A_CONNECTION = {
    *(b"connection", b"keep-alive", b"proxy-connection", b"te", b"trailer", b"transfer-encoding", b"upgrade"),
    *(b"http2-settings", b"expect", b"content-length", b"host"),
}


class Upstream:
    """The server at a URL, whose path comes before that of each call."""

    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)
        self._tls = ssl.create_default_context() if self._url.scheme == "https" else None

    def refusal(self) -> str:
        """Return why the server takes no connection; empty if it does."""
        try:
            self._connect().close()
        except OSError as error:
            return type(error).__name__
        return ""

    def answer(self, request: Request, prefix: str = "") -> Answer:
        """Return the server's answer; 502 if it takes no connection. `prefix` is the path of the service's own URL.

        Raises HarnessError when it may have got the request, and has not answered; Unreadable for too large an answer.
        """
        try:
            connection = self._connect()
        except OSError:
            return Answer(status=502)
        with closing(connection):
            try:
                target = self._url.path.rstrip("/") + request.target
                connection.putrequest(request.method, target, skip_accept_encoding=True)
                for name, value in _end_to_end(request.headers):
                    connection.putheader(name.decode(), value)
                if request.body or request.method in ("POST", "PUT", "PATCH"):
                    connection.putheader("Content-Length", str(len(request.body)))
                connection.endheaders(request.body)
                response = connection.getresponse()
                if location := response.getheader("Location"):
                    response.headers.replace_header(
                        "Location", self._led_back(location, response.status, request, prefix)
                    )
                headers = [
                    (name.encode(), " ".join(each.split()).encode("latin-1")) for name, each in response.getheaders()
                ]
                return Answer(status=response.status, headers=_end_to_end(headers), body=_body(response))
            except (OSError, ValueError, http.client.HTTPException) as error:
                says = f"the upstream gave no answer ({type(error).__name__})"
                raise HarnessError(f"{says}, so it is not known whether the call took effect") from None

    def _led_back(self, location: str, status: int, request: Request, prefix: str) -> str:
        """Return a Location that leads through the service. Raises Unreadable if a write would be repeated past it."""
        target, base = urlsplit(location), self._url.path.rstrip("/")
        below = f"{target.path}/".startswith(f"{base}/")
        own = target._replace(path=prefix + (target.path.removeprefix(base) or "/" if below else target.path))
        if not target.netloc:
            return own.geturl() if location.startswith("/") else location
        if 300 <= status < 400 and below and target[:2] == self._url[:2] and (host := request.header("host")):
            return own._replace(scheme="http", netloc=host).geturl()
        if status in _REPEATED and request.method not in ("GET", "HEAD"):
            raise Unreadable(
                f"the upstream redirects it ({status}) to where the run cannot see it; allowed: its final URL"
            )
        return location

    def _connect(self) -> http.client.HTTPConnection:
        connection = (
            http.client.HTTPSConnection(self._url.netloc, timeout=TIMEOUT_S, context=self._tls)
            if self._tls
            else http.client.HTTPConnection(self._url.netloc, timeout=TIMEOUT_S)
        )
        try:
            connection.connect()
        except OSError:
            connection.close()
            raise
        return connection


def _body(response: http.client.HTTPResponse) -> bytes:
    body, deadline = bytearray(), time.monotonic() + TIMEOUT_S
    while len(body) + (response.length or 0) <= limits.BYTES_MAX:
        if time.monotonic() > deadline:
            raise TimeoutError
        if not (piece := response.read1(_PIECE_BYTES)):
            if response.length:
                raise http.client.IncompleteRead(b"")
            return bytes(body)
        body += piece
    raise Unreadable(f"the upstream's answer {limits.too_large()}")


def _end_to_end(headers: Iterable[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
    return [(name, value) for name, value in headers if name.lower() not in _OF_A_CONNECTION]
