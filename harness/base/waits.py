"""The waits of this process that are under way, so that the progress output can say why nothing happens.

with awaiting("worker-0 to commit", deadline.remaining_s) as wait:
    wait.seen = "a lag of 12"
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

_LASTING_S = 5.0
_TOLD_MAX_S = 300.0  # a later deadline is only a safeguard, and says nothing about how long the wait will take
SEEN_MAX = 600  # room for a sentence and a line of a log


@dataclass(kw_only=True, eq=False)
class Wait:
    """`left_s` returns how much longer it may last as things stand, and `seen` is what it saw last.

    One that `is_planned` is a part of a fault, so it is no sign that the application is stuck.
    """

    what: str
    left_s: Callable[[], float]
    seen: str = ""
    is_planned: bool = False
    began: float = field(default_factory=time.monotonic)

    @property
    def lasted_s(self) -> float:
        """How long ago it began."""
        return time.monotonic() - self.began

    @property
    def line(self) -> str:
        """The wait in words."""
        seen = f"; last seen: {self.seen[:SEEN_MAX]}" if self.seen else ""
        left_s = max(0.0, self.left_s())
        left = f", at most {left_s:.0f} s more" if left_s <= _TOLD_MAX_S else ""
        return f"waiting for {self.what} ({self.lasted_s:.0f} s so far{left}){seen}"


_under_way: list[Wait] = []


@contextmanager
def awaiting(what: str, left_s: Callable[[], float] | float, *, is_planned: bool = False) -> Iterator[Wait]:
    """Let the block count as a wait. A number for `left_s` is the longest that it lasts."""
    if callable(left_s):
        wait = Wait(what=what, left_s=left_s, is_planned=is_planned)
    else:
        ends_at = time.monotonic() + left_s
        wait = Wait(what=what, left_s=lambda: ends_at - time.monotonic(), is_planned=is_planned)
    _under_way.append(wait)
    try:
        yield wait
    finally:
        _under_way.remove(wait)


def innermost() -> Wait | None:
    """Return the wait that must end first, of those that have lasted some seconds. Others mostly wait for it."""
    lasting = (wait for wait in _under_way.copy() if wait.lasted_s >= _LASTING_S)
    return min(lasting, key=lambda wait: wait.left_s(), default=None)
