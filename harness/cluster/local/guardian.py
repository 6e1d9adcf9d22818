"""A process that kills the services of a cluster when the process that has leased it ends without giving it back.

So kill -9, a second Ctrl-C or a cancelled job leave no broker running or paused. It learns of the end from its stdin,
which only the other process holds open.

If the cluster is kept, it stays until another command takes the cluster, or else removes it after its idle time.
"""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

_END_DEADLINE_S = 40.0


class Guardian:
    """Guards the cluster with this folder until `close`."""

    def __init__(self, folder: Path) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", __name__, folder.absolute()],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def close(self, *, keep: bool) -> None:
        """Tell the guardian, and wait until it has heard. Without `keep`, it kills the services that are left."""
        with suppress(subprocess.TimeoutExpired):
            self._process.communicate(b"keep" if keep else b"", timeout=_END_DEADLINE_S)


def _guard(folder: Path) -> None:
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    if os.fork():  # a command that is ended at once kills its children
        os._exit(0)
    os.chdir("/")  # it may outlive the folder of its command
    if sys.stdin.buffer.read():
        os.close(sys.stdout.fileno())
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        _remove_when_idle(folder)
    elif folder.exists():
        from onceproof.harness.cluster.local.daemons import Daemons

        Daemons(folder).remove_all()


def _remove_when_idle(folder: Path) -> None:
    from onceproof.harness.base import kept

    lock_file = folder.with_name(f"{folder.name}.lock")
    with kept.when_unwanted(folder, lock_file, while_=lambda: kept.is_idle(folder)) as is_unwanted:
        if is_unwanted:
            from onceproof.harness.cluster import cleanup

            cleanup.remove_idle(folder.name)


if __name__ == "__main__":
    _guard(Path(sys.argv[1]))
