"""Keep a file that says where each instance takes the requests of an input. Senders use no other address.

    state/web-addresses.json     {"api": {"0": "127.0.0.1:8080", "1": "127.0.0.1:41873"}}

An address is listed only while a process of that instance listens there, so another server on the described port never
gets a request. The address of a Compose service is behind a door (`doors`).
"""

import json
import threading
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path

import psutil

from onceproof.harness.base import listening

_FILE = "web-addresses.json"
_EVERY_S = 0.1
_OF_ALL_INTERFACES = ("0.0.0.0", "::", "::ffff:127.0.0.1")
Addresses = dict[str, dict[str, str]]


def read(state: Path) -> Addresses:
    """Return the address of each instance by its input and its number."""
    with suppress(FileNotFoundError):
        found: Addresses = json.loads((state / _FILE).read_text())
        return found
    return {}


def reachable_host(bound: str) -> str:
    """Return the host at which a listener is reached that is bound to an IP address."""
    return "127.0.0.1" if bound in _OF_ALL_INTERFACES else bound


def listeners(pid: int) -> dict[int, str]:
    """Return the address of each port on which a process or one of its descendants listens; none if it has ended."""
    found = {}
    with suppress(psutil.Error):
        first = psutil.Process(pid)
        for process in (first, *first.children(recursive=True)):
            with suppress(psutil.Error):
                for socket in process.net_connections("tcp"):
                    if socket.status == psutil.CONN_LISTEN and socket.laddr:
                        found[socket.laddr.port] = listening.joined(reachable_host(socket.laddr.ip), socket.laddr.port)
    return found


class WebAddresses:
    """`process` returns the id of a process that ends with an instance, or 0 while there is none.

    `find` returns the `listeners` of an instance, given its number and that id.
    """

    def __init__(
        self,
        state: Path,
        process: Callable[[int], int],
        find: Callable[[int, int], Mapping[int, str]] = lambda _, pid: listeners(pid),
    ) -> None:
        self._find = find
        self._state = state
        self._process = process
        self._wanted: dict[tuple[str, int], int] = {}
        self._moved: dict[tuple[int, int], int] = {}
        self._found: dict[tuple[str, int], tuple[int, str]] = {}
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="web addresses", daemon=True)

    def watch(self, source: str, port: int, workers: Collection[int]) -> None:
        """Look for the port on which these instances take the requests of an input."""
        self._wanted = self._wanted | {(source, worker): port for worker in workers}
        if self._thread.ident is None:
            self._state.mkdir(parents=True, exist_ok=True)
            self._thread.start()

    def on_moved(self, worker: int, asked: int, port: int) -> None:
        """Note that an instance has got another port than it asked for."""
        self._moved = self._moved | {(worker, asked): port}

    def ports(self, worker: int) -> Mapping[int, str]:
        """Return the addresses at which an instance listens, by the ports that it asked for."""
        asked_for = {port: asked for (own, asked), port in self._moved.items() if own == worker}
        pid = self._process(worker)
        return {asked_for.get(port, port): address for port, address in self._find(worker, pid).items()} if pid else {}

    def remaining(self) -> str:
        """Return which instance does not listen on its port yet; empty if all do."""
        for (source, worker), port in self._wanted.items():
            if (source, worker) not in self._found:
                others = ", ".join(map(str, sorted(self.ports(worker))))
                return f"worker-{worker} does not listen on the port {port}{f', but on {others}' if others else ''}"
        return ""

    def close(self) -> None:
        """Stop looking. This call is idempotent."""
        self._closed.set()
        if self._thread.ident is not None:
            self._thread.join()  # it waits for nothing else

    def _follow(self) -> None:
        while not self._closed.wait(_EVERY_S):
            found = {key: place for key in self._wanted if (place := self._look_up(*key))}
            if found != self._found:
                with suppress(OSError):  # the disk is full, which the run reports
                    self._write(found)
                    self._found = found

    def _look_up(self, source: str, worker: int) -> tuple[int, str] | None:
        pid = self._process(worker)
        known = self._found.get((source, worker))
        if known and known[0] == pid and psutil.pid_exists(pid):
            return known
        address = self.ports(worker).get(self._wanted[source, worker])
        return (pid, address) if address else None

    def _write(self, found: Mapping[tuple[str, int], tuple[int, str]]) -> None:
        addresses: Addresses = {}
        for (source, worker), (_, address) in found.items():
            addresses.setdefault(source, {})[str(worker)] = address
        partial = self._state / f"{_FILE}.tmp"
        partial.write_text(json.dumps(addresses))
        partial.rename(self._state / _FILE)
