"""A trap holds, drops or refuses the operations at which it is aimed. Its actions are those of the request proxy.

watch           deliver the request
hold            deliver it when the trap ends
withhold        never deliver it; close its connection when the trap ends
close           never deliver it; close its connection
answer          never deliver it; respond with an error that a client may retry
drop-response   deliver it; close its connection in place of the response
keep-response   the same, but only when the trap ends
"""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from onceproof.harness.context.operations.operation import Operation

Action = Literal["watch", "hold", "withhold", "close", "answer", "drop-response", "keep-response"]
AT_RESPONSE: tuple[Action, ...] = ("drop-response", "keep-response")


class Hit(NamedTuple):
    """A trap has acted `at` a time of the monotonic clock, on an operation of a `worker` if that is known."""

    at: float
    worker: int | None


@dataclass(kw_only=True, eq=False)
class Trap:
    """It lets `skip` operations that it `aims_at` pass, and takes the next one, or all further ones if it `lasts`.

    `on_hit` is called before the first action, which the program has not seen yet.
    """

    action: Action
    aims_at: Callable[[Operation], bool] = lambda _: True
    skip: int = 0
    lasts: bool = False
    on_hit: Callable[[], object] = lambda: None
    hits: list[Hit] = field(default_factory=list)
    ended: threading.Event = field(default_factory=threading.Event)
    _aimed: int = 0
    _hitting: threading.Lock = field(default_factory=threading.Lock)

    @property
    def is_spent(self) -> bool:
        """Whether it has taken the one operation that it may take."""
        return self._aimed > self.skip and not self.lasts

    def takes(self, operation: Operation) -> bool:
        """Count an operation, and return whether it acts on it. Only one thread may call this at a time."""
        if self.ended.is_set() or self.is_spent or not self.aims_at(operation):
            return False
        self._aimed += 1
        return self._aimed > self.skip

    def hit(self, worker: int | None) -> bool:
        """Note that it acts now, unless it has ended meanwhile. Return whether it does."""
        with self._hitting:
            if self.ended.is_set():
                return False
            at = time.monotonic()
            if not self.hits:
                self.on_hit()
            self.hits.append(Hit(at, worker))
            return True

    def end(self) -> None:
        """Take no more, and release what is held. It waits for an `on_hit` that has begun. Ending twice is harmless."""
        with self._hitting:
            self.ended.set()
