"""The last hop to a dependency, behind Toxiproxy. It shows when bytes pass, which Toxiproxy does not tell."""

import threading
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from onceproof.harness.base.forwarding import Direction


@dataclass
class Hold:
    """It holds one request, which it delivers at its end. After `widen` it holds all, and delivers none."""

    is_reached: bool = False
    is_wide: bool = False
    ended: threading.Event = field(default_factory=threading.Event)

    def widen(self) -> None:
        """Hold every request from now on."""
        self.is_wide = True


class Tap:
    """It knows no protocol, so it takes each chunk of bytes for a request or a response."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._passed: Counter[Direction] = Counter()
        self._due: dict[Callable[[], None], tuple[Direction, int]] = {}
        self._hold: Hold | None = None

    @property
    def requests(self) -> int:
        """How many the instances have sent."""
        return self._passed["request"]

    def before(self, direction: Direction, nth: int, action: Callable[[], None]) -> Callable[[], None]:
        """Call `action` before the nth chunk from now on is passed on, and return what cancels that.

        If the action raises OSError, the chunk is dropped and its connection is closed.
        """
        with self._lock:
            self._due[action] = direction, self._passed[direction] + nth

        def cancel() -> None:
            with self._lock:
                self._due.pop(action, None)

        return cancel

    def hold(self) -> Hold:
        """Begin to hold requests. The tables of one server share one hold."""
        with self._lock:
            if self._hold is None or self._hold.ended.is_set():
                self._hold = Hold()
            return self._hold

    def on_chunk(self, direction: Direction) -> None:
        """Do what is due."""
        with self._lock:
            self._passed[direction] += 1
            for action, moment in self._due.items():
                if moment == (direction, self._passed[direction]):
                    action()
            hold = self._hold
            if hold is None or hold.ended.is_set() or direction != "request" or (hold.is_reached and not hold.is_wide):
                return
            hold.is_reached = True
        hold.ended.wait()  # until its fault is undone
        if hold.is_wide:
            raise ConnectionAbortedError
