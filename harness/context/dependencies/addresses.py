"""Find the addresses of servers in settings, and say where an address that nobody has declared comes from."""

import os
import re
from collections.abc import Iterable, Iterator

from onceproof.harness.model.applications.app import AppSpec

_HOST = r"[\w-]+(?:\.[\w-]+)*|\[[0-9a-fA-F:]+\]"
_WITH_PORT = re.compile(rf"(?<![\w.-])({_HOST}):(\d{{1,5}})(?![\w@])")
_WITHOUT_PORT = re.compile(rf"\b([a-z]+)(?:\+\w+)?://(?:[^\s/@]*@)?({_HOST})(?![\w.:@-])")
_DEFAULT_PORTS = {
    "http": 80,
    "https": 443,
    "mariadb": 3306,
    "mongodb": 27017,
    "mysql": 3306,
    "postgres": 5432,
    "postgresql": 5432,
    "redis": 6379,
    "rediss": 6379,
}
_NAMED_MAX = 3


def found_in(texts: Iterable[str]) -> Iterator[tuple[str, int]]:
    """Yield the host and the port of each address and URL."""
    for text in texts:
        for host, port in _WITH_PORT.findall(text):
            yield host.strip("[]"), int(port)
        for scheme, host in _WITHOUT_PORT.findall(text):
            if scheme in _DEFAULT_PORTS:
                yield host.strip("[]"), _DEFAULT_PORTS[scheme]


def origin(address: str, app: AppSpec) -> str:
    """Return which settings have the port of an address. Their values may hold secrets, and are left out."""
    port = address.rpartition(":")[2]
    given = {**app.env, "its command": " ".join(app.command)}
    of_shell = {f"{name} of your shell": value for name, value in os.environ.items() if name not in app.env}
    for settings in (given, of_shell):
        if names := [name for name, value in settings.items() if _has_port(value, port)]:
            return f"that port is in {', '.join(names[:_NAMED_MAX])}"
    return "no variable has that port, so look in its code and its files"


def _has_port(value: str, port: str) -> bool:
    ports = (str(found) for _, found in found_in([value]))
    return port in re.split(r"[\s=;]", value) or port in ports
