"""The last hop to a dependency, behind Toxiproxy. It shows when bytes pass, which Toxiproxy does not tell."""

import threading
from collections import Counter
from collections.abc import Callable

from onceproof.harness.base.forwarding import Direction, Forwarder


class Tap(Forwarder):
    """It knows no protocol, so it takes each chunk of bytes for a request or a response."""

    def __init__(self, server: str) -> None:
        self._lock = threading.Lock()
        self._passed: Counter[Direction] = Counter()
        self._due: dict[Callable[[], None], tuple[Direction, int]] = {}
        super().__init__(("127.0.0.1", 0), server)

    @property
    def address(self) -> str:
        """Where it listens."""
        return f"127.0.0.1:{self.server_address[1]}"

    def before(self, direction: Direction, nth: int, action: Callable[[], None]) -> Callable[[], None]:
        """Call `action` before the nth chunk from now on is passed on, and return what cancels that."""
        with self._lock:
            self._due[action] = direction, self._passed[direction] + nth

        def cancel() -> None:
            with self._lock:
                self._due.pop(action, None)

        return cancel

    def on_chunk(self, direction: Direction) -> None:
        """Do what is due."""
        with self._lock:
            self._passed[direction] += 1
            for action, moment in self._due.items():
                if moment == (direction, self._passed[direction]):
                    action()
