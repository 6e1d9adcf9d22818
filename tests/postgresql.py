"""A real PostgreSQL on loopback, laid out as that of a run."""

import subprocess
from contextlib import ExitStack, contextmanager

from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.local import local_database
from onceproof.harness.model.stores import databases


@contextmanager
def started(folder, *statements):
    """Yield the URL of its user `postgres`. The superuser executes the statements first."""
    with ExitStack() as held:
        port = listening.reserve_port(held)
        url = f"jdbc:postgresql://127.0.0.1:{port}/postgres?user=postgres"
        command = local_database.lay_out(folder / "server", "127.0.0.1", port, statements=statements)
        server = held.enter_context(subprocess.Popen([*command, "--fsync=off"], stderr=subprocess.DEVNULL))
        held.callback(server.terminate)
        until("PostgreSQL to answer", lambda: databases.execute(url, "SELECT 1") is None, deadline_s=60, every_s=0.05)
        yield url
