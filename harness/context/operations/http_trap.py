"""Carry out the actions of traps in an HTTP server of the harness, which has each request as a whole.

trap = traps.set(HttpTrap(name="0-fail-output", action="answer", response=Answer(status=503)))
answer = respond(traps.spring(request, worker), deliver, client)
"""

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Generic

from onceproof.harness.base.http_server import Answer, Client
from onceproof.harness.context.operations.trap import Request, Trap

_EVERY_S = 0.02  # between two looks at whether a client has gone


@dataclass(kw_only=True, eq=False)
class HttpTrap(Trap[Request]):
    """Its `name` is recorded with each request that it takes.

    `response` is that of the action `answer`; None closes the connection. A response is held for `delay_s` at most.
    """

    name: str
    response: Answer | None = None
    delay_s: float = math.inf

    @property
    def taken(self) -> int:
        """The number of requests that it has taken so far."""
        return len(self.hits)

    def end_with(self, response: Answer | None) -> None:
        """End it, and give each request that it holds this response in place of a delivery. A later end is ignored."""
        if not self.ended.is_set():
            self.response = response
            self.action = "answer"
            self.end()


class HttpTraps(Generic[Request]):
    """Those that are set for the requests to one output."""

    def __init__(self) -> None:
        self._traps: list[HttpTrap[Request]] = []
        self._lock = threading.Lock()

    def set(self, trap: HttpTrap[Request]) -> HttpTrap[Request]:
        """Set a trap and return it."""
        with self._lock:
            self._traps = [*(other for other in self._traps if not other.ended.is_set()), trap]
        return trap

    def spring(self, request: Request, worker: int) -> HttpTrap[Request] | None:
        """Return the oldest trap that takes a request, and note its hit. One that watches leaves it to the next."""
        with self._lock:
            hitting = (trap for trap in self._traps if trap.takes(request) and trap.hit(worker))
            return next((trap for trap in hitting if trap.action != "watch"), None)

    def end(self) -> None:
        """End all of them."""
        for trap in self._traps:
            trap.end()


def respond(trap: HttpTrap[Request] | None, deliver: Callable[[], Answer], client: Client) -> Answer | None:
    """Treat a request as the trap says that has taken it, if any. Return its response; None closes its connection."""
    if trap is None:
        return deliver()
    if trap.action == "hold":
        trap.ended.wait()  # whoever has set it ends it
    elif trap.action == "withhold":
        _await_end(trap, client)
        if not client.connected:
            return None
    if trap.action == "close":
        return None
    if trap.action == "answer":  # also after `end_with`
        return trap.response
    response = deliver()
    if trap.action in ("keep-response", "hold-response"):
        _await_end(trap, client, trap.delay_s)
    return None if trap.action in ("drop-response", "keep-response") else response


def _await_end(trap: HttpTrap[Request], client: Client, at_most_s: float = math.inf) -> None:
    """Wait until a trap has ended, or a client has gone."""
    deadline = time.monotonic() + at_most_s
    while client.connected and (left_s := deadline - time.monotonic()) > 0:
        if trap.ended.wait(min(left_s, _EVERY_S)):
            return
