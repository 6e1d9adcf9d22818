"""The processes that are the services of a cluster, by name. They outlive onceproof, as containers do.

    daemons.launch("toxiproxy", [program, "-port", "19000"])
    daemons.pause("toxiproxy"); daemons.kill("toxiproxy"); daemons.exit_code("toxiproxy")       137

Each runs below a shim (`shim.py`), and is recorded in the cluster's folder before it does anything. So whichever
process has the folder can control them:

    services/launches.jsonl       one line for each start
    services/<name>.log           what it has printed, in all of its starts
    services/<name>.exit.<pid>    how it has ended
"""

import json
import os
import select
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from onceproof.harness.base.errors import DeadlineError, HarnessError
from onceproof.harness.cluster.exits import Exit, Planned, PolledExits
from onceproof.harness.cluster.local import process_ids
from onceproof.harness.cluster.local.process_ids import ProcessId
from onceproof.harness.cluster.storage.service_logs import ServiceLog

_SHIM = Path(__file__).with_name("shim.py")
_LAUNCH_DEADLINE_S = 60.0
_KILLED = 128 + signal.SIGKILL
# A service gets nothing else of the user's environment: JAVA_TOOL_OPTIONS or PGDATA, for example, would change it.
_INHERITED = ("PATH", "LD_LIBRARY_PATH")
_ENVIRONMENT = {"TZ": "UTC", "LC_ALL": "C.UTF-8"}


@dataclass(frozen=True, kw_only=True)
class Launch:
    """One start of a service. `image` names what it runs."""

    name: str
    command: Sequence[str]
    image: str
    process: ProcessId
    shim: ProcessId


class Daemons:
    """The services of the cluster with this folder. `planned` has the times in which they are down on purpose."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder / "services"
        self._lock = threading.Lock()
        self._launches = self._recorded()
        self._logs: dict[str, ServiceLog] = {}
        self.planned = Planned(time.monotonic)

    def launch(self, name: str, command: Sequence[str | Path], *, image: str = "") -> None:
        """Start a service, and return at once. Raises HarnessError when no process can be made."""
        self._folder.mkdir(exist_ok=True)
        words, pipe = [str(each) for each in command], subprocess.PIPE
        with subprocess.Popen(
            [sys.executable, "-I", "-S", _SHIM, self._folder / f"{name}.log", self._folder / f"{name}.exit", *words],
            stdin=pipe,
            stdout=pipe,
            stderr=subprocess.DEVNULL,
            bufsize=0,
            cwd=self._folder,
            env={**{key: os.environ[key] for key in _INHERITED if key in os.environ}, **_ENVIRONMENT},
            start_new_session=True,
        ) as starter:
            assert starter.stdin is not None and starter.stdout is not None
            answers = select.poll()
            answers.register(starter.stdout, select.POLLIN)
            pids = starter.stdout.readline().split() if answers.poll(_LAUNCH_DEADLINE_S * 1000) else []
            found = [each for pid in pids if (each := process_ids.of(int(pid)))]
            if len(found) != 2:
                starter.kill()
                raise HarnessError(f"no process could be started for {name} within {_LAUNCH_DEADLINE_S:g} s")
            self._record(Launch(name=name, command=words, image=image, shim=found[0], process=found[1]))
            starter.stdin.write(b"\n")
        self.planned.end(name)

    def start(self, name: str) -> None:
        """Start a service again that has ended, with the same command."""
        if self.state(name) == "exited":
            last = self.last(name)
            self.launch(name, last.command, image=last.image)

    def kill(self, name: str) -> None:
        """Kill a service with its descendants. Raises DeadlineError when it has not ended after 30 seconds."""
        last = self.last(name)
        with self.planned.down(name):
            _kill([last])

    def stop(self, name: str, number: signal.Signals = signal.SIGTERM) -> None:
        """Send a signal, and wait until the service has ended; kill it after 30 seconds."""
        last = self.last(name)
        with self.planned.down(name):
            last.process.send(number)
            self.resume(name)
            try:
                process_ids.await_end([last.shim])
            except DeadlineError:
                _kill([last])

    def restart(self, name: str) -> None:
        """Kill a service and start it again."""
        self.kill(name)
        self.start(name)

    def pause(self, name: str) -> None:
        """Send SIGSTOP to a service and then to its descendants, of which it can then start no more."""
        process = self.last(name).process
        process.send(signal.SIGSTOP)
        for each in process.with_descendants():
            each.send(signal.SIGSTOP)

    def resume(self, name: str) -> None:
        """Send SIGCONT to a service and its descendants."""
        for each in reversed(self.last(name).process.with_descendants()):
            each.send(signal.SIGCONT)

    def remove(self, name: str, number: signal.Signals = signal.SIGKILL) -> None:
        """End a service, if it was ever started, by a signal, and remove its log."""
        if any(each.name == name for each in self._launches):
            self.stop(name, number)
            (self._folder / f"{name}.log").unlink(missing_ok=True)
            self._logs.pop(name, None)

    def remove_all(self) -> int:
        """Kill all services, and return the number of their processes. Raises as `kill` does."""
        return _kill(self._launches)

    def state(self, name: str) -> str:
        """Return `running`, `paused` or `exited`."""
        last = self.last(name)
        state = last.process.state
        return "running" if state == "exited" and self._end_of(last) is None else state

    def running(self, *, but: str = "") -> int:
        """Return the number of services that run, `but` for one."""
        return sum(self.state(name) == "running" for name in {each.name for each in self._launches} - {but})

    def exit_code(self, name: str) -> int:
        """Return the exit status of a service; 0 while it runs."""
        ended = self._end_of(self.last(name))
        return ended[0] if ended else 0

    def last(self, name: str) -> Launch:
        """Return the last start of a service. Raises HarnessError when there is none."""
        for each in reversed(self._launches):
            if each.name == name:
                return each
        raise HarnessError(f"the server {name} has not been started, so onceproof has no process or log of it")

    def log(self, name: str, *, since_s: float) -> bytes:
        """Return what a service has printed since a Unix time."""
        return self._logs.setdefault(name, ServiceLog(self._folder / f"{name}.log")).since(since_s)

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> PolledExits:
        """Return a watch for exits that are not planned."""
        over = {each.process for each in self._launches if self._end_of(each)}

        def new_exits() -> list[Exit]:
            found = []
            for each in list(self._launches):
                if each.process not in over and (ended := self._end_of(each)):
                    over.add(each.process)
                    found += [] if self.planned.includes(each.name, ended[1]) else [Exit(each.name, ended[0])]
            return found

        return PolledExits(new_exits, on_exit, on_blind)

    def _end_of(self, launch: Launch) -> tuple[int, float] | None:
        """Return the exit status of a start and the monotonic time of its end; None if it has not ended."""
        if launch.shim.state != "exited":
            return None
        try:
            code, at = (self._folder / f"{launch.name}.exit.{launch.process.pid}").read_text().split()
        except (OSError, ValueError):  # the shim was killed, and the service with it, or the disk is full
            return _KILLED, time.monotonic()
        return int(code), float(at)

    def _record(self, launch: Launch) -> None:
        with self._lock, (self._folder / "launches.jsonl").open("a") as file:
            file.write(f"\n{json.dumps(asdict(launch))}")  # in a line of its own, also after one that was cut off
            self._launches.append(launch)

    def _recorded(self) -> list[Launch]:
        path, found = self._folder / "launches.jsonl", []
        for line in path.read_bytes().splitlines() if path.exists() else ():
            with suppress(ValueError, KeyError, TypeError):
                entry = json.loads(line)
                found.append(Launch(**entry | {key: ProcessId(**entry[key]) for key in ("process", "shim")}))
        return found


def _kill(launches: Sequence[Launch]) -> int:
    """Kill the processes below the shims, and wait for the shims, which write down the ends."""
    below = {each for launch in launches for each in (launch.process, *launch.shim.with_descendants()[1:])}
    for each in launches:
        each.process.send(signal.SIGSTOP)  # it must not see its children end
        each.shim.send(signal.SIGCONT)
    killed = process_ids.kill(below)
    process_ids.await_end(each.shim for each in launches)
    return killed
