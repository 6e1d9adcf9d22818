"""A dependency at an address: the user's test server, or a process that ends with onceproof, however that ends."""

import signal
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import DeadlineError, DependencyError
from onceproof.harness.context.failures import Failures
from onceproof.harness.context.logged_errors import last_error
from onceproof.harness.context.process import OF_A_SERVER, Child

_READY_DEADLINE_S = 90
_END_DEADLINE_S = 20


@dataclass(frozen=True, kw_only=True)
class UsersServer:
    """A test server that no run stops or empties."""

    name: str
    address: str

    def start(self) -> None:
        """Raise DependencyError unless it runs."""
        if refusal := listening.refusal(self.address):
            raise DependencyError(f"{self.name}: {self.address}: {refusal}; allowed: a server that runs, or a command")

    def addresses(self) -> list[str]:
        """Return its address."""
        return [self.address]

    def close(self) -> None:
        """Leave it as it is."""


@dataclass(kw_only=True)
class Server:
    """`command` runs in `folder` under the module `supervisor`, listens at `address`, and prints into `logs`."""

    name: str
    address: str
    command: Sequence[str]
    env: Mapping[str, str] = field(default_factory=dict)
    secrets: Sequence[str] = ()
    folder: Path
    logs: Path
    supervisor: str
    failures: Failures
    _child: Child | None = None
    _starts: int = 0
    _is_closed: bool = False
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def start(self) -> None:
        """Start it unless it runs, and wait until it accepts connections. Raises DependencyError."""
        if self._child is not None:
            return
        if not listening.refusal(self.address):
            raise DependencyError(
                f"{self.name}: another server already listens at {self.address}; allowed: a free port, or no "
                "`command` if that is your test server"
            )
        self._starts += 1
        config = {
            "command": list(self.command),
            "env": dict(self.env),
            "folder": str(self.folder),
            "stop_s": 0,
            "users_java": True,
            "container": None,
            "secrets": {str(number): secret for number, secret in enumerate(self.secrets)},
        }
        name = f"{self.name}.{self._starts}"
        with self._lock:
            if self._is_closed:  # a fault is undone after its run has ended
                raise DependencyError(f"{self.name} was not started, since the run has ended")
            self._child = Child(
                self.supervisor,
                config,
                folder=self.logs,
                name=name,
                environment={OF_A_SERVER: "1"},
                on_event=lambda _: None,
                on_exit=self._on_exit,
            )
        what = f"{self.name} to listen at {self.address}"
        try:
            until_none(what, self._not_ready, deadline_s=_READY_DEADLINE_S, every_s=0.05, abort=self.failures.check)
        except DeadlineError as error:
            raise DependencyError(f"{error}; its log has: {last_error(self.logs / f'{name}.log')}") from None

    revive = start

    def addresses(self) -> list[str]:
        """Return its address."""
        return [self.address]

    def kill(self) -> None:
        """Kill it with all that it has started. This call is idempotent."""
        with self._lock:
            if self._child is None:
                return
            self._child.told_to_stop = True
            self._signal(signal.SIGKILL)
            self._child.send("stop")  # in case it has not started its command yet
            if not self._child.wait(_END_DEADLINE_S):
                self._child.kill()
            self._child = None

    def close(self) -> None:
        """Kill it for good."""
        self._is_closed = True
        self.kill()

    def restart(self) -> None:
        """Kill it, and start it again."""
        self.kill()
        self.start()

    def pause(self) -> None:
        """Stop it with SIGSTOP."""
        self._signal(signal.SIGSTOP)

    def resume(self) -> None:
        """End `pause`."""
        self._signal(signal.SIGCONT)

    def _signal(self, number: signal.Signals) -> None:
        """Signal each process, since a backend of PostgreSQL has a session of its own."""
        if (child := self._child) is None or not child.running:
            return
        with suppress(psutil.NoSuchProcess):
            for process in psutil.Process(child.pid).children(recursive=True):
                with suppress(psutil.NoSuchProcess):
                    process.send_signal(number)

    def _not_ready(self) -> str:
        return "" if self._is_closed else listening.refusal(self.address)

    def _on_exit(self, child: Child, _code: int) -> None:
        if not child.told_to_stop:
            says = f"{self.name} has ended, although no fault stopped it; its command must stay in the foreground"
            self.failures.end(DependencyError(f"{says}, and its log has: {last_error(child.log)}"))
