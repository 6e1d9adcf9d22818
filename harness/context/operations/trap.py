"""A trap decides which requests a fault takes, how many, and until when they are held. It also records its hits.

A tap, an HTTP endpoint and a store proxy only carry out its action. Those are the actions of the request proxy, whose
rules are the traps for Kafka.

watch           deliver the request
hold            deliver it when the trap ends
withhold        the same, but only if its client is known to be connected then; a tap never knows that, and closes
close           never deliver it; close its connection
answer          never deliver it; respond with an error that a client may retry
drop-response   deliver it; close its connection in place of the response
keep-response   the same, but only when the trap ends
hold-response   deliver it; pass its response on when the trap ends
"""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeAlias, TypeVar

from onceproof.harness.cluster.network.request_proxy import TrapAction
from onceproof.harness.context.operations.operation import Operation

if TYPE_CHECKING:  # `typing` has defaults only since Python 3.13
    import typing_extensions

    Request = typing_extensions.TypeVar("Request", default=Operation)
else:
    Request = TypeVar("Request")

Action: TypeAlias = TrapAction
AT_RESPONSE: tuple[Action, ...] = ("drop-response", "keep-response", "hold-response")


class Hit(NamedTuple):
    """A trap has acted `at` a time of the monotonic clock, on an operation of a `worker` if that is known."""

    at: float
    worker: int | None


@dataclass(kw_only=True, eq=False)
class Trap(Generic[Request]):
    """It lets `skip` requests that it `aims_at` pass, and takes the next `times`, or all further ones if it `lasts`.

    `caught` is the first one that it has taken. `on_hit` is called before the first action, which the program has not
    seen yet.
    """

    action: Action
    aims_at: Callable[[Request], bool] = lambda _: True
    skip: int = 0
    times: int = 1
    lasts: bool = False
    on_hit: Callable[[], object] = lambda: None
    caught: Request | None = None
    hits: list[Hit] = field(default_factory=list)
    ended: threading.Event = field(default_factory=threading.Event)
    _aimed: int = 0
    _hitting: threading.Lock = field(default_factory=threading.Lock)

    def takes(self, request: Request) -> bool:
        """Count a request, and return whether it acts on it. Only one thread may call this at a time."""
        is_spent = self._aimed >= self.skip + self.times and not self.lasts
        if self.ended.is_set() or is_spent or not self.aims_at(request):
            return False
        if self._aimed == self.skip:
            self.caught = request
        self._aimed += 1
        return self._aimed > self.skip

    def widen(self) -> None:
        """Take all further requests that it aims at."""
        self.lasts = True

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
