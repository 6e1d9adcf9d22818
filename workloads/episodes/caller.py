"""Make the calls of one input as a careful client does, several at a time and at a rate that the program can take.

A call that has reached no instance, or that was throttled, is made again. One whose outcome is unknown is made again
only if the program is `idempotent`, and then at the next instance.
"""

import queue
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Literal, Protocol

from onceproof.harness.episodes.copies import Ending
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.requests import Responses

Disturbance = Literal["", "hang-up", "repeat", "late-commit"]
AT_ONCE_MAX = 16
_UNREACHED_S = 120.0  # a restart may take so long
_RETRIES_S = 20.0
_CONFLICTS_MAX = 4
_PAUSE_MIN_S = 0.1
_PAUSE_MAX_S = 5.0
_HANG_UPS = 10  # the moments at which a caller hangs up, between its request and the usual time of the response


@dataclass(frozen=True, kw_only=True)
class Reply:
    """What has come of an attempt. `content` is the response, and `worker` the instance that gave it.

    If it `may_still_run`, the program has neither answered nor closed the connection. `says` is for a person.
    """

    outcome: Literal["answered", "rejected", "throttled", "unknown", "unsent"]
    says: str
    status: int = 0
    content: Mapping[str, Any] | None = None
    worker: int | None = None
    retry_after_s: float = 0.0
    may_still_run: bool = False
    at: float = field(default_factory=time.monotonic, compare=False)


class Callee(Protocol):
    """What takes the calls of an input. Its methods are called from several threads."""

    def prepare(self, step: Step, record: Mapping[str, Any], responses: Responses, /) -> Any:
        """Return the call for the renamed record of a step. Raises MissingReference."""
        ...

    def attempt(self, call: Any, turn: int, /, *, hang_up_s: float | None = None) -> Reply:
        """Make a call once, at the instance whose turn it is. With `hang_up_s`, do not wait for its response."""
        ...


@dataclass(frozen=True, kw_only=True)
class Result:
    """What has come of all attempts. With `is_last`, one of them could still overtake a later step."""

    reply: Reply
    ending: Ending
    is_retried: bool = False
    is_last: bool = False


class Caller:
    """`at_once` is how many episodes may be open. It is halved when the program throttles, and grows again slowly."""

    def __init__(self, callee: Callee, *, is_idempotent: bool) -> None:
        self._callee = callee
        self._is_idempotent = is_idempotent
        self._threads = ThreadPoolExecutor(4 * AT_ONCE_MAX, thread_name_prefix="caller")
        self._twins = ThreadPoolExecutor(AT_ONCE_MAX, thread_name_prefix="second caller")
        self._done: queue.SimpleQueue[tuple[Callable[[Result], None], Future[Result]]] = queue.SimpleQueue()
        self._usual_s = 0.01
        self._disturbed = count()
        self.at_once = float(AT_ONCE_MAX)

    def start(
        self, call: Any, turn: int, then: Callable[[Result], None], *, usual: int | None, how: Disturbance = ""
    ) -> None:
        """Begin a call. `usual` is the status that it gets without faults; None takes any rejection for intended."""
        future = self._threads.submit(self._call, call, turn, usual, how)
        future.add_done_callback(lambda _: self._done.put((then, future)))

    def poll(self) -> None:
        """Pass on the results that have come."""
        while not self._done.empty():
            then, future = self._done.get()
            then(future.result())

    def _call(self, call: Any, turn: int, usual: int | None, how: Disturbance) -> Result:
        if how == "repeat":
            return self._repeat(call, turn, usual)
        nth = next(self._disturbed) if how == "hang-up" else None
        hang_up_s = None if nth is None else self._usual_s * (nth % _HANG_UPS) / _HANG_UPS
        reply = self.reach(call, turn, hang_up_s)
        ending = _ending(reply, usual)
        if ending == "unknown" and self._is_idempotent and usual is not None:
            return self._retry(call, turn, reply)
        return Result(reply=reply, ending=ending)

    def reach(self, call: Any, turn: int, hang_up_s: float | None = None, within_s: float = _UNREACHED_S) -> Reply:
        """Return the reply to the first attempt that the program has taken; or else that to the last one."""
        for pause_s in _pauses(within_s):
            began = time.monotonic()
            reply = self._callee.attempt(call, turn, hang_up_s=hang_up_s)
            if reply.outcome == "answered":
                self._usual_s += (time.monotonic() - began - self._usual_s) / 10
                self.at_once = min(AT_ONCE_MAX, self.at_once + 1 / (4 * self.at_once))
            elif reply.outcome == "throttled":
                self.at_once = max(1.0, self.at_once / 2)
            if reply.outcome not in ("unsent", "throttled"):
                break
            time.sleep(min(_PAUSE_MAX_S, reply.retry_after_s) or (pause_s if reply.status else _PAUSE_MIN_S))
        return reply

    def _retry(self, call: Any, turn: int, first: Reply) -> Result:
        """A rejection of a retry decides nothing: it may be due to the first attempt's effect."""
        may_still_run = first.may_still_run
        for nth, pause_s in enumerate(_pauses(_RETRIES_S), 1):
            reply = self.reach(call, turn + nth)
            may_still_run |= reply.may_still_run
            if reply.outcome == "answered":
                return Result(reply=reply, ending="", is_retried=True, is_last=may_still_run)
            # A conflict may only say that the first attempt is still running.
            if reply.outcome == "rejected" and (nth > _CONFLICTS_MAX or not may_still_run):
                break
            time.sleep(pause_s)
        return Result(reply=reply if reply.outcome == "rejected" else first, ending="unknown", is_retried=True)

    def _repeat(self, call: Any, turn: int, usual: int | None) -> Result:
        """Make a call at two instances at once, or again when it has been answered."""
        if next(self._disturbed) % 3:
            twin = self._twins.submit(self.reach, call, turn + 1)
            replies = [self.reach(call, turn), twin.result()]
        else:
            replies = [self.reach(call, turn), self.reach(call, turn + 1)]
        found = Result(reply=replies[0], ending="unknown", is_retried=True)
        if answered := next((reply for reply in reversed(replies) if not _ending(reply, usual)), None):
            return replace(found, reply=answered, ending="", is_last=any(reply.may_still_run for reply in replies))
        return found


def _ending(reply: Reply, usual: int | None) -> Ending:
    is_intended = reply.outcome == "rejected" and reply.status and usual in (None, reply.status)
    if reply.outcome == "answered" or is_intended:
        return ""
    return "unknown" if reply.outcome == "unknown" else "rejected"


def _pauses(within_s: float) -> Iterator[float]:
    """Yield growing pauses, at least one, until so many seconds have passed."""
    deadline = time.monotonic() + within_s
    pause_s = _PAUSE_MIN_S
    yield pause_s
    while time.monotonic() < deadline:
        pause_s = min(_PAUSE_MAX_S, 2 * pause_s)
        yield pause_s
