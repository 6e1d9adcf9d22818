"""Downloads a file over HTTPS with the machine's certificates and proxy, and compares it with its SHA-256.

`ci/bootstrap.py` runs this module before there is an environment: it needs only the standard library of Python 3.8.
"""

from __future__ import annotations

import hashlib
import http.client
import os
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path

# Debian, Red Hat and SUSE. A Python that is not the distribution's own does not look there.
_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")
_SILENCE_S, _DEADLINE_S = 60, 1500
_ATTEMPTS = 3
_CHUNK_BYTES = 1 << 20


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


def download(url: str, target: Path, sha256: str | None, advance: Callable[[int], None] = lambda _: None) -> None:
    """Write a file, and call `advance` with each number of bytes that arrive. Raises TransferError.

    Without `sha256`, the content is not compared. Messages name the file and not the address, which may have a token.
    """
    deadline = time.monotonic() + _DEADLINE_S
    for attempt in range(1, _ATTEMPTS + 1):
        try:
            found = _copy(url, target, advance, deadline)
            break
        except (OSError, ValueError, http.client.HTTPException) as error:
            final = isinstance(error, ValueError)
            if isinstance(error, urllib.error.HTTPError):
                final = error.code < 500
                error.close()
            if final or attempt == _ATTEMPTS:
                why = "the address is not valid" if type(error) in (ValueError, http.client.InvalidURL) else error
                raise TransferError(f"{target.name} was not downloaded: {why}") from None
            if target.exists():
                advance(-target.stat().st_size)
                target.unlink()
    if sha256 is not None and found != sha256:
        raise TransferError(f"{target.name} has the wrong SHA-256, so it is not used")


def _copy(url: str, target: Path, advance: Callable[[int], None], deadline: float) -> str:
    digest = hashlib.sha256()
    request = urllib.request.Request(url, headers={"User-Agent": "onceproof"})
    context = tls_context() if url.startswith("https:") else None
    with urllib.request.urlopen(request, timeout=_SILENCE_S, context=context) as response, target.open("wb") as file:
        while chunk := response.read1(_CHUNK_BYTES):
            file.write(chunk)
            digest.update(chunk)
            advance(len(chunk))
            if time.monotonic() > deadline:
                raise TransferError(f"{target.name} was not downloaded within {_DEADLINE_S} s")
        if getattr(response, "length", None):
            raise ConnectionError("the connection ended before the end of the file")
    return digest.hexdigest()
