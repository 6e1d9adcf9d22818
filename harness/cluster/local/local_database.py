"""PostgreSQL as a service of the runtime `local`. As in a container, commits wait for the disk.

Without a password, whoever reaches its port is trusted. A superuser could run programs as the user of this machine, so
none can log in: the role `postgres` owns the database `postgres`, and may create others and decode the log. It may
publish its own tables, but not FOR ALL TABLES.

PostgreSQL refuses to run as root, so root starts it as nobody, without capabilities. It cannot get into the cluster's
folder then, and finds its data through a descriptor that root has opened.
"""

import os
import shutil
from collections.abc import Sequence
from pathlib import Path

from onceproof.harness.artifacts import postgresql
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError, Unavailable
from onceproof.harness.base.programs import output
from onceproof.harness.cluster.local import empty_database
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.network.topology import DATABASE
from onceproof.harness.model.stores import row_security

_DEADLINE_S = 60
_SUPERUSER = "onceproof"
_ROLES = """SET password_encryption = 'scram-sha-256'
CREATE ROLE postgres LOGIN CREATEDB REPLICATION PASSWORD '{password}'
ALTER DATABASE postgres OWNER TO postgres
ALTER SCHEMA public OWNER TO postgres
"""
_ACCESS = f"host all {_SUPERUSER} all reject\nhost all all 127.0.0.0/8 {{method}}\n"
_NOBODY = 65534
_AS_NOBODY = (
    *("setpriv", f"--reuid={_NOBODY}", f"--regid={_NOBODY}", "--clear-groups"),
    *("--inh-caps=-all", "--no-new-privs"),
)
_OPENING, _OPENED = ("sh", "-c", 'exec 9<"$0" && cd / && exec "$@"'), "/proc/self/fd/9/data"


def prepare() -> Path:
    """Return the folder of PostgreSQL's programs, which are fetched if they are missing.

    Raises Unavailable when they cannot be, or when this is root and cannot become another user.
    """
    if os.geteuid():
        return postgresql.programs()
    try:
        _run([*_AS_NOBODY, "true"])
    except HarnessError as error:
        raise Unavailable(f"PostgreSQL does not run as root: {error}; allowed: any other user") from None
    programs = postgresql.programs()
    try:
        _run([*_AS_NOBODY, "test", "-x", programs / "postgres"])
    except HarnessError:
        return postgresql.public_copy()
    return programs


def lay_out(folder: Path, host: str, port: int, password: str = "", statements: Sequence[str] = ()) -> list[str | Path]:
    """Make an empty database in `folder`, execute `statements` as its superuser, and return the server's command.

    Raises HarnessError.
    """
    programs, data = prepare(), folder.absolute() / "data"
    shutil.rmtree(folder, ignore_errors=True)
    data.mkdir(mode=0o700, parents=True)
    if not os.geteuid():
        folder.chmod(0o711)
        os.chown(data, _NOBODY, _NOBODY)
    as_user, named = _access(folder)
    options = (f"--username={_SUPERUSER}", "--auth=reject", "--encoding=UTF8", "--locale=C.UTF-8", "--no-sync")
    if not empty_database.use(programs, options, data):
        _run([*as_user, programs / "initdb", f"--pgdata={named}", *options])
        empty_database.keep(programs, options, data)
    (data / "pg_hba.conf").write_text(_ACCESS.format(method="scram-sha-256" if password else "trust"))
    server: list[str | Path] = [*as_user, programs / "postgres"]
    roles = _ROLES.format(password=password.replace("'", "''"))
    execute_as_superuser(folder, "postgres", [roles, row_security.CREATE_ROLE, *statements])
    settings = {
        "listen_addresses": host,
        "port": port,
        "unix_socket_directories": "",
        "max_connections": 200,  # two instances may each have a pool for a server with the default of 100
        "max_prepared_transactions": 50,
        "wal_level": "logical",
        "max_replication_slots": 10,
        "max_wal_senders": 10,
        "dynamic_shared_memory_type": "mmap",  # a kill leaves nothing in /dev/shm
    }
    return [*server, "-D", named, *(f"--{name}={value}" for name, value in settings.items())]


def execute_as_superuser(folder: Path, database: str, statements: Sequence[str]) -> None:
    """Execute statements, one on a line, in a server that is laid out and does not run. Raises HarnessError."""
    as_user, named = _access(folder)
    command = [*as_user, prepare() / "postgres", "--single", "-D", named, "-c", "exit_on_error=on", database]
    _run(command, "".join(f"{line}\n" for line in statements))


def _access(folder: Path) -> tuple[list[str | Path], str]:
    """Return the words that precede a program of PostgreSQL, and the path by which that finds its data."""
    if os.geteuid():
        return [], str(folder.absolute() / "data")
    return [*_OPENING, folder.absolute(), *_AS_NOBODY], _OPENED


def start(daemons: Daemons, folder: Path, host: str, port: int, password: str = "") -> None:
    """Make an empty database in `folder`, start PostgreSQL, and wait until it accepts connections.

    Raises HarnessError or DeadlineError when it does not.
    """
    daemons.launch(DATABASE, lay_out(folder, host, port, password))

    def check_running() -> None:
        if daemons.state(DATABASE) == "exited":
            raise HarnessError(f"PostgreSQL exited: {_last(daemons.log(DATABASE, since_s=0).decode(errors='replace'))}")

    def ready() -> bool:
        return "ready" in map(str.strip, (folder / "data" / "postmaster.pid").read_text().splitlines())

    until("PostgreSQL to accept connections", ready, deadline_s=_DEADLINE_S, every_s=0.05, abort=check_running)


def _run(command: list[str | Path], given: str = "") -> None:
    environment = {"PATH": os.environ.get("PATH", os.defpath), "TZ": "UTC"}
    output(str(command[0]), command, deadline_s=_DEADLINE_S, stdin=given, folder=Path("/"), environment=environment)


def _last(printed: str) -> str:
    return " ".join(printed.split())[-300:]
