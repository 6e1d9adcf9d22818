"""Run an instance of an application: start its command, report its process, and end all that it started.

The command runs in a session of its own, or in a container. What it prints is in the log of this process. The command
is killed with all processes that it started when the harness ends, whatever state they are in: this process notices the
end of its input, and the kernel kills the command if this process is killed.

    spawned       the number of the command's process group, or the name of its container
    connecting    a connection to an unknown server, if the configuration has a `guard`
    port-moved    the port that the command has got in place of one that was taken, if it has a `guard`
"""

import contextlib
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Mapping
from typing import Any, Protocol

from onceproof.harness.base import host, users_java
from onceproof.harness.context.process import EXIT_WORKLOAD
from onceproof.workloads.processes.child import Child
from onceproof.workloads.processes.connection_guard import ConnectionGuard

_KILL_DEADLINE_S = 10.0


class _Instance(Protocol):
    """What runs the command."""

    @property
    def spawned(self) -> Mapping[str, Any]:
        """The fields of the event `spawned`."""
        ...

    def wait(self, timeout_s: float | None = None) -> int | None:
        """Return the exit status, -9 if it was killed; None if it has not ended within `timeout_s` seconds."""
        ...

    def signal(self, number: signal.Signals) -> None:
        """Send a signal; nothing happens if it has ended."""
        ...

    def kill(self) -> None:
        """Kill it with all that it has started."""
        ...


class _Process:
    """A command in a session of its own."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        host.adopt_orphans()
        unset = tuple(config.get("unset", ()))  # beginnings of names
        inherited = users_java.environment() if config.get("users_java") else os.environ
        self._process = subprocess.Popen(
            host.ending_with_parent(config["command"]),
            env={name: value for name, value in inherited.items() if not name.startswith(unset)} | config["env"],
            cwd=config["folder"],
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        self.spawned: Mapping[str, Any] = {"group": self._process.pid}

    def wait(self, timeout_s: float | None = None) -> int | None:
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return None

    def signal(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, number)

    def kill(self) -> None:
        self.signal(signal.SIGKILL)
        host.kill_descendants(_KILL_DEADLINE_S)  # also those in groups of their own


def _started(config: Mapping[str, Any]) -> _Instance:
    if not config["container"]:
        return _Process(config)
    from onceproof.workloads.processes.contained import Contained  # Docker's client would triple the time of a restart

    return Contained(config)


class Supervisor:
    """One instance, and the process that watches it."""

    def __init__(self, child: Child) -> None:
        self._child, self._config = child, child.config
        self._overdue = False  # whether this process has killed the command
        if guard := self._config.get("guard"):
            ConnectionGuard(guard, child.emit).start()
        self._instance = _started(self._config)

    def run(self) -> int:
        """Return the exit status of this process after the command has ended.

        It is 0 if the command was asked to end, and EXIT_WORKLOAD if it ended by itself. If somebody else killed the
        command, this process kills itself, so that it ends in the same way. A job has the status of its command.
        """
        self._child.emit("spawned", **self._instance.spawned)
        self._child.emit("ready", client="")
        threading.Thread(target=self._stop, name="stop", daemon=True).start()
        code = self._instance.wait()
        self._instance.kill()
        if code == -signal.SIGKILL and not self._overdue:
            os.kill(os.getpid(), signal.SIGKILL)
        if self._config.get("is_job"):
            return code or 0
        return 0 if self._child.stopping.is_set() else EXIT_WORKLOAD

    def _stop(self) -> None:
        """Wait for the command `stop`, or for the end of the harness; end the command, and kill it if it does not."""
        self._child.stopping.wait()
        if self._child.alone.is_set():  # the harness has died
            self._overdue = True
            self._instance.kill()
            return
        self._instance.signal(signal.SIGTERM)
        self._instance.signal(signal.SIGCONT)  # a stopped process does not see SIGTERM before it continues
        if self._instance.wait(self._config["stop_s"]) is None:
            self._overdue = True
            self._instance.kill()


def main() -> None:
    """Run the instance that the harness's configuration describes."""
    sys.exit(Supervisor(Child.begin(outlives=True)).run())


if __name__ == "__main__":
    main()
