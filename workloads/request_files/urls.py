"""Split a URL that may hold placeholders, which `urllib` would take for a port or quote in an error."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field

from onceproof.workloads.request_files.placeholders import ENVIRONMENT, NUMBERED
from onceproof.workloads.request_files.refusals import Refusal

_URL = re.compile(
    rf"(?:(?P<scheme>[A-Za-z]+|{ENVIRONMENT})://)?(?P<authority>(?:[^/?#{{]|{ENVIRONMENT})*+)(?P<rest>[^#]*)"
)
_HOST = re.compile(rf"(?P<name>\[[\w:.%]+\]|(?:[\w.-]|{ENVIRONMENT})++)(?::(?:(?P<port>[0-9]{{1,5}})|{ENVIRONMENT}))?")
_MALFORMED = "the URL is malformed; allowed: /PATH, http://HOST:PORT/PATH, or a reference to a Location header"
_PORT_MAX = 65_535


@dataclass(frozen=True, kw_only=True)
class Url:
    """The parts of a URL. `path` includes the query, and `credentials` is what stands before the `@`."""

    path: str = field(repr=False)
    host: str = ""
    port: int | None = None
    credentials: str = field(default="", repr=False)


def split(url: str) -> Url:
    """Return the parts of a URL or a path, without the fragment. Raises Refusal."""
    if url.startswith("/") or re.match(NUMBERED, url):
        return Url(path=url.partition("#")[0])
    parts = _URL.match(url)
    assert parts, "every part of the pattern is optional"
    scheme = (parts["scheme"] or "").lower()
    if scheme.isalpha() and scheme not in ("http", "https"):
        raise Refusal("the URL has another scheme than HTTP; allowed: http, https")
    credentials, _, address = parts["authority"].rpartition("@")
    host = _HOST.fullmatch(address)
    # Without a scheme, `orders/7` is more likely a path that lacks its slash than a host.
    if not host or not (scheme or re.search(r"[.:]|^localhost$", address)):
        raise Refusal(_MALFORMED)
    port = int(host["port"]) if host["port"] else None
    if port is not None and not 1 <= port <= _PORT_MAX:
        raise Refusal(f"the port is out of range; allowed: 1 to {_PORT_MAX}")
    path = parts["rest"]
    if not path or path.startswith("?"):
        path = "/" + path
    if not path.startswith("/") and not re.match(NUMBERED, path):
        raise Refusal(_MALFORMED)
    return Url(path=path, host=host["name"].lower(), port=port, credentials=credentials)


def rewrite_parameters(query: str, rewrite: Callable[[str, str], str]) -> str:
    """Return a query or a form with `rewrite(name, value)` for each value. Neither argument is decoded."""
    parameters = []
    for parameter in query.split("&"):
        name, equals, value = parameter.partition("=")
        parameters.append(name + equals + rewrite(name, value) if value else parameter)
    return "&".join(parameters)
