"""Waits with a deadline. The error names the awaited condition and the last observed result."""

import threading
import time
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import TypeVar

from onceproof.harness.base.errors import DeadlineError, UnreadableStore
from onceproof.harness.base.waits import SEEN_MAX, awaiting

T = TypeVar("T")
Seconds = float | Callable[[], float]
_LOG_HAS = "; its log has: "
_OFTEN_S = 0.01
_LOOK_MAX_S = 60.0
EXTENSION_MAX = 5  # a wait with progress lasts at most this many times its deadline


class Deadline:
    """A deadline that starts anew whenever `progress` returns a value that it has not returned before.

    So a slow machine gets more time, up to `EXTENSION_MAX` times `seconds`, and something that is stuck or goes in
    circles does not. An exception of `progress` is no progress.

    `seconds` may be a function, for a time that is learned during the wait. It is asked again whenever the time is up.
    """

    def __init__(self, seconds: Seconds, progress: Callable[[], Hashable] | None = None) -> None:
        self._allowed = seconds if callable(seconds) else lambda: seconds
        self._seconds, self._progress = self._allowed(), progress
        self._began = self._renewed = time.monotonic()
        self._seen: set[Hashable] = set()

    def left_s(self) -> float:
        """Look for progress, and return the seconds that are left; none or fewer if the deadline has passed."""
        with suppress(Exception):
            if self._progress is not None and (value := self._progress()) not in self._seen:
                self._renewed = time.monotonic() if self._seen else self._renewed
                self._seen.add(value)
        if self._left_of(self._seconds) <= 0:
            self._seconds = max(self._seconds, self._allowed())
        return self._left_of(self._seconds)

    def expected_s(self) -> float:
        """Return the seconds that are left unless there is progress. Any thread may ask."""
        return self._left_of(max(self._seconds, self._allowed()))

    def _left_of(self, seconds: float) -> float:
        return min(self._renewed + seconds, self._began + EXTENSION_MAX * seconds) - time.monotonic()

    def waited(self, what: str) -> str:
        """Return the beginning of the message for a deadline that has passed."""
        if self._renewed == self._began:
            return f"waited {round(self._seconds, 3 if self._seconds < 10 else 0):g} s for {what}"
        now = time.monotonic()
        return f"waited {now - self._began:.0f} s for {what} (the last progress was {now - self._renewed:.0f} s ago)"

    def missed(self, what: str, rest: str) -> DeadlineError:
        """Return the error for a deadline that has passed. Its message ends with `rest`."""
        return DeadlineError(self.waited(what) + rest, since=self._renewed)


@contextmanager
def coded(code: str, partitions: Callable[[], Iterable[tuple[str, int]]] = tuple) -> Iterator[None]:
    """Give a DeadlineError of the block this code, and the `partitions` that were still awaited, unless it has one."""
    try:
        yield
    except DeadlineError as error:
        if not error.code:
            error.code, error.partitions = code, sorted(partitions())
        raise


def until(
    what: str,
    check: Callable[[], T],
    *,
    deadline_s: Seconds,
    every_s: float = 0.2,
    abort: Callable[[], None] = lambda: None,
    progress: Callable[[], Hashable] | None = None,
) -> T:
    """Call `check` every `every_s` seconds until it returns a true value, and return that value.

    An exception raised by `check` counts as "not yet" and is quoted when the deadline passes, because a cluster that
    is starting, or that a fault has just hit, refuses connections for a while. Only UnreadableStore ends the wait.

    `abort` is called before each check, and an exception that it raises ends the wait. `progress` is called after
    each check, and extends the deadline as `Deadline` says.

    Raises DeadlineError after `deadline_s` seconds; its message names `what` and the last result or exception.
    """
    deadline = Deadline(deadline_s, progress)
    with awaiting(what, deadline.expected_s) as wait:
        while True:
            seen: object
            is_worth_telling = True
            abort()
            try:
                result = check()
                if result:
                    return result
                seen = result
            except UnreadableStore:
                raise
            except Exception as error:  # quoted below if the deadline passes
                seen = f"{type(error).__name__}: {error}"
                is_worth_telling = wait.lasted_s > wait.left_s()  # at first, a server that starts refuses all calls
            if deadline.left_s() <= 0:
                raise deadline.missed(what, f"; last seen: {str(seen)[:SEEN_MAX]}")
            wait.seen = str(seen) if isinstance(seen, str) and is_worth_telling else ""
            time.sleep(every_s)


def until_none(
    what: str,
    remaining: Callable[[], str],
    *,
    deadline_s: Seconds,
    every_s: float = 0.2,
    abort: Callable[[], None] = lambda: None,
) -> None:
    """Wait as `until` does, until `remaining` returns an empty string. A new description of the rest is progress.

    A new quotation from a log (`with_log`) is not, since a program that is stuck may log for ever.
    """
    last = ""

    def check() -> _Remaining:
        nonlocal last
        described = remaining()
        last = described.partition(_LOG_HAS)[0]
        return _Remaining(described)

    until(what, check, deadline_s=deadline_s, every_s=every_s, abort=abort, progress=lambda: last)


def await_at_most(what: str, is_over: Callable[[], bool], at_most_s: float, check: Callable[[], None]) -> bool:
    """Wait for something that need not happen, and return whether it has. `check` raises if the run must end."""
    deadline = time.monotonic() + at_most_s
    has_happened = False

    def remaining() -> str:
        nonlocal has_happened
        has_happened = is_over()
        return "" if has_happened or time.monotonic() > deadline else "it has not happened"

    with awaiting(what, at_most_s):  # the progress output tells of this wait, since it ends first
        until_none(what, remaining, deadline_s=at_most_s + _LOOK_MAX_S, every_s=_OFTEN_S, abort=check)
    return has_happened


def with_log(described: str, line: str) -> str:
    """Return a description for `until_none` that ends with a line of a program's log."""
    return f"{described}{_LOG_HAS}{line}"


class _Remaining(str):
    """A description of what is still to come, which is true when there is nothing."""

    def __bool__(self) -> bool:
        return len(self) == 0


@contextmanager
def overdue(seconds: float, passed: Callable[[], object]) -> Iterator[None]:
    """Call `passed`, in another thread, when the block takes longer than `seconds`: for calls that may never return."""
    timer = threading.Timer(seconds, passed)
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
