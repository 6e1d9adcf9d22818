"""The last hop to a dependency, behind Toxiproxy. It shows when bytes pass, which Toxiproxy does not tell."""

import threading
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from onceproof.harness.base.forwarding import Direction

# A program repeats a cycle of requests on a connection, such as a ping, an update and a commit. This number is a
# multiple of each length from one to six, so responses that are so far apart belong to the same step of such a cycle.
_ROUND = 60
_OPENING = 30  # more responses than a client needs to open a session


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
        self._due: dict[Callable[[], None], Callable[[Direction, int], bool]] = {}
        self._hold: Hold | None = None

    @property
    def requests(self) -> int:
        """How many the instances have sent."""
        return self._passed["request"]

    def before(self, direction: Direction, nth: int, action: Callable[[], None]) -> Callable[[], None]:
        """Call `action` before the nth chunk from now on is passed on, and return what cancels that.

        If the action raises OSError, the chunk is dropped and its connection is closed.
        """
        due = self._passed[direction] + nth
        return self._once(action, lambda passing, _number: passing == direction and self._passed[direction] >= due)

    def before_step(self, step: int, action: Callable[[], None]) -> Callable[[], None]:
        """Do as `before` does, for a response that is chosen by its number on its own connection.

        Successive values of `step` choose successive steps of the cycle that the connections repeat, however many
        there are and whenever this is called. A connection that is short or quiet does not reach such a number.
        """
        return self._once(action, lambda passing, number: passing == "response" and number % _ROUND == _OPENING + step)

    def hold(self) -> Hold:
        """Begin to hold requests. The tables of one server share one hold."""
        with self._lock:
            if self._hold is None or self._hold.ended.is_set():
                self._hold = Hold()
            return self._hold

    def on_chunk(self, direction: Direction, number: int) -> None:
        """Do what is due before the chunk with this number on its connection."""
        with self._lock:
            self._passed[direction] += 1
            for action, is_due in list(self._due.items()):
                if is_due(direction, number):
                    del self._due[action]
                    action()
            hold = self._hold
            if hold is None or hold.ended.is_set() or direction != "request" or (hold.is_reached and not hold.is_wide):
                return
            hold.is_reached = True
        hold.ended.wait()  # until its fault is undone
        if hold.is_wide:
            raise ConnectionAbortedError

    def _once(self, action: Callable[[], None], is_due: Callable[[Direction, int], bool]) -> Callable[[], None]:
        with self._lock:
            self._due[action] = is_due

        def cancel() -> None:
            with self._lock:
                self._due.pop(action, None)

        return cancel
