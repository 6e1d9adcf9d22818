"""Tell whether a Unix socket is that of a database server.

MySQL's C client takes the host `localhost` for its socket, and libpq takes a missing host so. Such a connection passes
the run's server by, and reaches the one of this machine. A socket counts as a database's if it has a usual name, or if
a known server listens on it. The name of an abstract socket begins with `@`.
"""

import os
import re
from contextlib import suppress
from pathlib import Path

import psutil

_USUAL = re.compile(
    r"(?:[/@](?:\.s\.PGSQL\.\d+|(?:mysql|mariadb|redis|valkey|mongo)[\w.-]*\.sock(?:et)?)"
    r"|/run/(?:mysqld?|mariadb|postgresql|redis|valkey|mongodb)[\w-]*/[^/]+)\Z",
    re.IGNORECASE,
)
_SERVERS = {"mysqld", "mariadbd", "postgres", "postmaster", "redis-server", "valkey-server", "mongod", "mongos"}


def is_socket(address: str) -> bool:
    """Return whether an address is that of a Unix socket, and not HOST:PORT."""
    return address.startswith(("/", "@"))


def has_usual_name(path: str) -> bool:
    """Return whether a socket, or the one to which it is a link, is named as those of databases are."""
    return any(_USUAL.search(name) for name in (path, _resolved(path)))


def listeners(path: str) -> list[int | None]:
    """Return the processes that hold a socket; None stands for one of another user or in a container."""
    is_file = path.startswith("/")
    if is_file and not os.path.exists(path):  # noqa: PTH110  # that of pathlib raises without the right to look
        return []
    wanted = _resolved(path)
    bound = (found for found in psutil.net_connections("unix") if found.laddr)
    holders = [found.pid for found in bound if _bound_path(str(found.laddr), found.pid) == wanted]
    return holders or ([None] if is_file else [])


def is_server(pid: int | None) -> bool:
    """Return whether a process is a known database server."""
    with suppress(psutil.Error):
        return pid is not None and psutil.Process(pid).name() in _SERVERS
    return False


def _bound_path(name: str, pid: int | None) -> str:
    return _resolved(name if is_socket(name) else str(Path(f"/proc/{pid}/cwd", name)))


def _resolved(path: str) -> str:
    return os.path.realpath(path) if path.startswith("/") else path
