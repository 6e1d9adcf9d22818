"""Downloads a file with the machine's certificates, proxy and credentials, and compares it with its SHA-256.

Credentials stand in the URL, or for its host in the netrc file, which uv, pip and Go read too. No message has them.

`ci/bootstrap.py` runs this module before there is an environment: it needs only the standard library of Python 3.8.
"""

from __future__ import annotations

import base64
import hashlib
import http.client
import netrc
import os
import re
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor, as_completed
from email.utils import parsedate_to_datetime
from pathlib import Path
from threading import Event
from urllib.parse import unquote_to_bytes, urlsplit

FAILURES = (OSError, ValueError, http.client.HTTPException)
# Debian, Red Hat and SUSE. A Python that is not the distribution's own does not look there.
_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")
_SILENCE_S, _DEADLINE_S = 60, 1500
PAUSES_S = (1.0, 4.0)  # before the second and the third attempt
_RETRY_AFTER_MAX_S = 120.0
_BUSY = (408, 429)
_WAKE_EVERY_S = 0.2
_CHUNK_BYTES = 1 << 20
_HINTS = {
    401: "give its user and password in the mirror's URL or in ~/.netrc",
    407: "give the proxy's user and password in its URL",
}


class TransferError(Exception):
    """A file was not downloaded, or is not the expected one."""


def tls_context() -> ssl.SSLContext:
    """Return a context that trusts SSL_CERT_FILE if that is set, and otherwise the certificates of the system."""
    context = ssl.create_default_context()
    if not os.environ.get("SSL_CERT_FILE"):
        for bundle in _BUNDLES:
            if os.access(bundle, os.R_OK):
                context.load_verify_locations(bundle)
    return context


def trusted_file() -> str:
    """Return a file with those certificates, for a client that takes no context; empty if the system has none."""
    return os.environ.get("SSL_CERT_FILE") or next((each for each in _BUNDLES if os.access(each, os.R_OK)), "")


class Origin(urllib.request.BaseHandler):
    """The server of a URL. It gets the URL's credentials, and a server to which it redirects does not."""

    def __init__(self, url: str) -> None:
        """Raise ValueError for a URL that cannot be parsed."""
        parts = urlsplit(url)
        credentials, _, host = parts.netloc.rpartition("@")
        self.url = parts._replace(netloc=host).geturl()
        self._origin = (parts.scheme, parts.hostname, parts.port)
        user, _, password = credentials.partition(":")
        self._credentials = unquote_to_bytes(f"{user}:{password}") if credentials else _of_netrc(parts.hostname or "")
        self._opener = urllib.request.build_opener(self, urllib.request.HTTPSHandler(context=tls_context()))

    def request(self, url: str, method: str = "GET") -> http.client.HTTPResponse:
        """Return the response to a request, whose body is still to be read. Raises one of FAILURES."""
        request = urllib.request.Request(url, headers={"User-Agent": "onceproof"}, method=method)
        try:
            response: http.client.HTTPResponse = self._opener.open(request, timeout=_SILENCE_S)
        except FAILURES as error:
            for last in map(urlsplit, list(vars(request).get("redirect_dict", ()))[-1:]):
                if (last.scheme, last.hostname, last.port) != self._origin:
                    vars(error)["redirected_to"] = f"{last.scheme}://{last.netloc.rpartition('@')[2]}"
            raise
        return response

    def http_request(self, request: urllib.request.Request) -> urllib.request.Request:
        """Add the credentials without waiting for a 401, since a repository may hide its files behind a 404."""
        parts = urlsplit(request.full_url)
        request.remove_header("Proxy-authorization")  # a redirect copies it, also to a host of NO_PROXY
        if self._credentials and (parts.scheme, parts.hostname, parts.port) == self._origin:
            request.add_unredirected_header("Authorization", f"Basic {base64.b64encode(self._credentials).decode()}")
        return request

    https_request = http_request


def _of_netrc(host: str) -> bytes:
    try:
        entry = netrc.netrc(os.environ.get("NETRC") or str(Path.home() / ".netrc")).hosts.get(host)
    except (OSError, RuntimeError, ValueError, netrc.NetrcParseError):  # its errors quote the file
        return b""
    return f"{entry[0]}:{entry[2] or ''}".encode() if entry else b""


def reason(error: BaseException) -> str:
    """Return why a request has failed, and what to set against it."""
    cause = error.reason if type(error) is urllib.error.URLError else error
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"its certificate is refused: {cause.verify_message}; SSL_CERT_FILE names a PEM file of those to trust"
    if isinstance(cause, (ValueError, http.client.InvalidURL, str)):
        return "the address is not valid, or that of the proxy"
    says = str(cause).replace("Tunnel connection failed:", "the proxy answers")
    if server := vars(error).get("redirected_to"):
        return f"{says}, after a redirect to {server}, which gets no credentials"
    return "; ".join(filter(None, (says, _HINTS.get(_status(error)))))


def is_final(error: BaseException) -> bool:
    """Return whether a request would fail in the same way again."""
    cause = error.reason if type(error) is urllib.error.URLError else error
    if isinstance(cause, (ValueError, FileNotFoundError, str)):  # a refused certificate is a ValueError
        return True
    return 0 < _status(error) < 500 and _status(error) not in _BUSY


def pause_before_retry(error: BaseException, retries: int, check: Callable[[], None] = lambda: None) -> bool:
    """Wait and return True, if a request that has had so many retries should get another. `check` may raise."""
    if is_final(error) or retries >= len(PAUSES_S):
        return False
    pause_s = min(_RETRY_AFTER_MAX_S, max(PAUSES_S[retries], _retry_after_s(error)))
    ends_at = time.monotonic() + pause_s
    while time.monotonic() < ends_at:
        check()
        time.sleep(_WAKE_EVERY_S)
    return True


def _retry_after_s(error: BaseException) -> float:
    """Return the pause for which the server asks, in seconds or by a date; 0 if it asks for none."""
    asked = error.headers.get("Retry-After", "").strip() if isinstance(error, urllib.error.HTTPError) else ""
    try:
        return float(asked) if asked.isdecimal() else parsedate_to_datetime(asked).timestamp() - time.time()
    except (TypeError, ValueError, OverflowError):
        return 0.0


def _status(error: BaseException) -> int:
    """Return the HTTP status of a failure, or 0. urllib tells that of a proxy only in words."""
    of_proxy = re.search(r"Tunnel connection failed: (\d+)", str(error))
    return error.code if isinstance(error, urllib.error.HTTPError) else int(of_proxy[1]) if of_proxy else 0


def download(
    url: str,
    target: Path,
    sha256: str | None,
    advance: Callable[[int], None] = lambda _: None,
    via: Origin | None = None,
) -> None:
    """Write a file, and call `advance` with each number of bytes that arrive. Raises TransferError.

    Without `sha256`, the content is not compared. With `via`, the URL has no credentials, and those of `via` are used
    on its server. Many downloads should share one, since each `Origin` reads all certificates.
    """
    deadline = time.monotonic() + _DEADLINE_S
    for retries in range(len(PAUSES_S) + 1):
        try:
            origin = via or Origin(url)
            with origin.request(url if via else origin.url) as response:
                found = _copy(response, target, advance, deadline)
            break
        except FAILURES as error:
            if isinstance(error, urllib.error.HTTPError):
                error.close()
            if not pause_before_retry(error, retries, lambda: advance(0)):
                raise TransferError(f"{target.name} was not downloaded: {reason(error)}") from None
            if target.exists():
                advance(-target.stat().st_size)
                target.unlink()
    if sha256 is not None and found != sha256:
        raise TransferError(f"{target.name} has the wrong SHA-256, so it is not used")


def at_once(
    count: int,
    fetch: Callable[[Path, Callable[[int], None]], None],
    files: Iterable[Path],
    advance: Callable[[int], None] = lambda _: None,
) -> None:
    """Call `fetch(file, advance)` for each file, `count` at a time. After a failure or Ctrl-C, the others stop too."""
    ended = Event()

    def arrived(size: int) -> None:
        if ended.is_set():
            raise TransferError("cancelled")
        advance(size)

    with ThreadPoolExecutor(count) as pool:
        futures = []
        try:
            futures += [pool.submit(fetch, file, arrived) for file in files]
            for each in as_completed(futures):
                each.result()
        finally:
            ended.set()
            for each in futures:
                each.cancel()


def _copy(response: http.client.HTTPResponse, target: Path, advance: Callable[[int], None], deadline: float) -> str:
    digest = hashlib.sha256()
    with target.open("wb") as file:
        while chunk := response.read1(_CHUNK_BYTES):
            file.write(chunk)
            digest.update(chunk)
            advance(len(chunk))
            if time.monotonic() > deadline:
                raise TransferError(f"{target.name} was not downloaded within {_DEADLINE_S} s")
        if getattr(response, "length", None):
            raise ConnectionError("the connection ended before the end of the file")
    return digest.hexdigest()
