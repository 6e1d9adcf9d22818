"""Where Ivy finds Maven Central, or the mirror that ONCEPROOF_MAVEN_CENTRAL names.

Ivy sends a password only for a realm that it knows beforehand, and prints its URLs. So it reaches a mirror, and a proxy
with a password, through a relay on loopback. The relay downloads as `transfer` does, and only below a random path.

The files of a pinned release need no Ivy, which would ask for them one by one and read a POM for each: `download` gets
them by their paths.
"""

import os
import re
import secrets
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from onceproof.harness.artifacts import meter, transfer
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.http_server import Answer, Client, HttpServer, Request

VARIABLE = "ONCEPROOF_MAVEN_CENTRAL"
CENTRAL_HOST = "repo1.maven.org"
_CENTRAL = f"https://{CENTRAL_HOST}/maven2"
_DOWNLOADS_AT_ONCE = 8
_PAGE = re.compile(rb"\s*<(!doctype )?html", re.IGNORECASE)


@dataclass(frozen=True, kw_only=True)
class Repository:
    """The URL that Ivy gets, and why the relay's requests have failed, other than for a missing file."""

    root: str
    failures: list[str] = field(default_factory=list)


def title() -> str:
    """Return what messages call the repository."""
    return f"the mirror in {VARIABLE}" if os.environ.get(VARIABLE) else "Maven Central"


def ivy_goes_its_own_way() -> bool:
    """Return whether Ivy uses Java's certificates and proxy, so that it may succeed where `download` has failed."""
    return _url() == _CENTRAL and "@" not in urllib.request.getproxies().get("https", "")


def download(name: str, paths: Sequence[str], folder: Path) -> None:
    """Download the files of the set `name` into a folder, by their paths in the repository. The caller compares them.

    Raises BadInput when the variable has no URL, and HarnessError when a download fails.
    """
    files = {folder / path.rpartition("/")[2]: path for path in paths}
    url = _url()
    try:
        origin = transfer.Origin(url)
        with meter.counting(name, len(files), "jars") as advance:

            def fetch(file: Path, arrived: Callable[[int], None] = lambda _: None) -> None:
                transfer.download(f"{origin.url}/{files[file]}", file, None, arrived, via=origin)
                advance(1)

            first, *others = files
            fetch(first)  # alone, since many requests with a wrong password would lock an account
            transfer.at_once(_DOWNLOADS_AT_ONCE, fetch, others)
    except (transfer.TransferError, *transfer.FAILURES) as error:
        why = str(error) if isinstance(error, transfer.TransferError) else transfer.reason(error)
        hint = "" if os.environ.get(VARIABLE) else f" ({VARIABLE} names a mirror)"
        raise HarnessError(f"{name} from {title()}: {why}{hint}") from None


@contextmanager
def opened() -> Iterator[Repository]:
    """Yield the repository, with a relay if it needs one. Raises BadInput when the variable has no URL."""
    url = _url()
    if url.startswith("file:") or ivy_goes_its_own_way():
        yield Repository(root=f"{url}/")
        return
    prefix, failures = f"/{secrets.token_hex(16)}/", list[str]()
    with closing(HttpServer(partial(_relay, transfer.Origin(url), prefix, failures), lambda _: None)) as server:
        yield Repository(root=server.url + prefix, failures=failures)


def _url() -> str:
    url = (os.environ.get(VARIABLE) or _CENTRAL).strip().rstrip("/")
    with suppress(ValueError):
        parts = urlsplit(url)
        is_server = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
        if url.startswith("file:///") or (is_server and not parts.query and not parts.fragment):
            return url
    allowed = "http(s)://[USER:PASSWORD@]HOST[:PORT]/PATH with the password percent-encoded, or file:///PATH"
    raise BadInput(f"{VARIABLE}: not the URL of a repository; allowed: {allowed}")


def _relay(origin: transfer.Origin, prefix: str, failures: list[str], request: Request, client: Client) -> None:
    if request.method not in ("GET", "HEAD") or not request.target.startswith(prefix):
        client.answer(Answer(status=404))
        return
    path = request.target.removeprefix(prefix)
    # After a failure nothing more is asked: hundreds of requests with a wrong password would lock an account.
    for retries in range(0 if failures else len(transfer.PAUSES_S) + 1):
        try:
            client.answer(_fetch(origin, request.method, path))
        except transfer.FAILURES as error:
            if not transfer.pause_before_retry(error, retries):
                failures.append(f"{path.rpartition('/')[2]}: {transfer.reason(error)}")
                break
        else:
            return
    client.answer(Answer(status=502))


def _fetch(origin: transfer.Origin, method: str, path: str) -> Answer:
    # Ivy looks for these at every module, and does without them. Some mirrors forbid them.
    if path.endswith(("/", "-sources.jar", "-src.jar", "-javadoc.jar")):
        return Answer(status=404)
    try:
        with origin.request(f"{origin.url}/{path}", method) as response:
            names = ("Last-Modified", *["Content-Length"] * (method == "HEAD"))
            headers = [(name.encode(), response.headers[name].encode()) for name in names if name in response.headers]
            body = b"" if method == "HEAD" else response.read()
            if _PAGE.match(body):
                raise OSError("the answer is a web page, perhaps of a login or of a filter")
            return Answer(status=200, headers=headers, body=body)
    except urllib.error.HTTPError as error:
        error.close()
        if error.code not in (404, 410):
            raise
    return Answer(status=404)
