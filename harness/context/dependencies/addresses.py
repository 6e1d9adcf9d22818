"""Find the addresses of servers in settings, and say where an address that nobody has declared comes from."""

import os
import re
from collections.abc import Iterable, Iterator

from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.applications.server_address import DEFAULT_PORTS

_HOST = r"[\w-]+(?:\.[\w-]+)*|\[[0-9a-fA-F:]+\]"
_WITH_PORT = re.compile(rf"(?<![\w.-])({_HOST}):(\d{{1,5}})(?![\w@])")
_WITHOUT_PORT = re.compile(rf"\b([a-z]+)(?:\+\w+)?://(?:[^\s/@]*@)?({_HOST})(?![\w.:@-])")
_READABLE = ("clickhouse", "mongodb", "mysql", "opensearch", "postgresql", "redis")
_NAMED_MAX = 3
INSTEAD_OF_A_SOCKET = (
    "the host 127.0.0.1 in its settings (MySQL's clients take localhost for a socket, and PostgreSQL's a missing host)"
)


def found_in(texts: Iterable[str]) -> Iterator[tuple[str, int]]:
    """Yield the host and the port of each address and URL."""
    for text in texts:
        for host, port in _WITH_PORT.findall(text):
            yield host.strip("[]"), int(port)
        for scheme, host in _WITHOUT_PORT.findall(text):
            if scheme in DEFAULT_PORTS:
                yield host.strip("[]"), DEFAULT_PORTS[scheme]


def origin(address: str, app: AppSpec) -> str:
    """Return which settings have the port of an address. Their values may hold secrets, and are left out."""
    port = address.rpartition(":")[2]
    given = {f"the variable {name}": value for name, value in app.env.items()}
    given["its command"] = " ".join(app.command)
    of_shell = {
        f"the variable {name} of your shell": value for name, value in os.environ.items() if name not in app.env
    }
    for settings in (given, of_shell):
        if names := [name for name, value in settings.items() if _has_port(value, port)]:
            return f"that port is in {', '.join(names[:_NAMED_MAX])}"
    return "no variable has that port, so look in its code and its files"


def _has_port(value: str, port: str) -> bool:
    ports = (str(found) for _, found in found_in([value]))
    return port in re.split(r"[\s=;]", value) or port in ports


def suggested(address: str) -> str:
    """Return how an address may be declared: as a URL, if its port is the usual one of a server that can be read."""
    schemes = (scheme for scheme in _READABLE if address.endswith(f":{DEFAULT_PORTS[scheme]}"))
    return next((f"{scheme}://{address}" for scheme in schemes), address)
