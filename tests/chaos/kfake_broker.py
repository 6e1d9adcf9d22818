"""franz-go's kfake as a broker that keeps its logs, and that commands kill and start. Its ids begin at 0.

with kfake_broker.started(kfake_broker.build(folder), folder, one=True) as kfake:
    Path("app.toml").write_text(app + kfake.table())
"""

import os
import socket
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.admin_api import plain_requests
from tests.chaos import broker_process, go_programs

_NAME = "brokers"  # of the one process that has all of them
_PORTS = range(29_400, 29_700, 3)  # below those that the system gives to clients, so they are free after a kill


def build(folder):
    """Return the program, which is built in this folder."""
    return go_programs.build(Path(__file__).parent / "kfake", folder / "kfake")


@dataclass(frozen=True)
class Kfake:
    folder: Path
    bootstrap: str

    def table(self, **keys):
        """Return `[cluster]` with `[cluster.commands]` as TOML; `keys` are those of `broker_process.table`."""
        return f'\n[cluster]\nbootstrap = "{self.bootstrap}"\n{broker_process.table(self.folder, _NAME, **keys)}'

    def start(self):
        broker_process.act("start", self.folder, _NAME)
        until("kfake to answer", self.answers, deadline_s=30, every_s=0.05)

    def kill(self):
        broker_process.act("kill", self.folder, _NAME)

    def answers(self):
        with suppress(OSError):
            return bool(plain_requests.ask(self.bootstrap, 18, 0, timeout_s=1))
        return False


@contextmanager
def started(program, folder, *, one=False, plain_offsets=False):
    """Yield three brokers, or `one`, with their data in `folder`. They end with this process at the latest."""
    port = next(filter(_are_free, _PORTS))
    options = ["-port", port, "-data", folder / "kfake-data", "-owner", os.getpid()]
    broker_process.define(folder, _NAME, [program, *options, *["-one"] * one, *["-plain-offsets"] * plain_offsets])
    kfake = Kfake(folder, f"127.0.0.1:{port}")
    try:
        kfake.start()
        yield kfake
    finally:
        kfake.kill()


def _are_free(first):
    with suppress(OSError), ExitStack() as sockets:
        return [sockets.enter_context(socket.create_server(("127.0.0.1", first + each))) for each in range(3)]
    return False
