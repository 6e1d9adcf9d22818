"""Shows how far a download or a build is: as a bar on a terminal, or through whoever listens, as setup does.

with counting("kafka-4.3.1", 104, "jars") as advance:
    advance(1)
"""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from threading import Event, Lock, Thread

BYTES = "MB"
_POLL_S = 0.5


@dataclass(frozen=True)
class Reading:
    """So many of `total` are done. The unit is a plural, or `BYTES`."""

    done: int
    total: int
    unit: str

    def __str__(self) -> str:
        scale = 1e6 if self.unit == BYTES else 1
        return f"{self.done / scale:.0f} of {self.total / scale:.0f} {self.unit}"


_listeners: list[Callable[[Reading | None], None]] = []  # at most one


def listen(listener: Callable[[Reading | None], None]) -> None:
    """Give this process's readings to a function, and draw no bar. It gets None when a count has ended."""
    _listeners[:] = [listener]


@contextmanager
def counting(title: str, total: int, unit: str) -> Iterator[Callable[[int], None]]:
    """Yield a function that adds to what is done, which any thread may call."""
    reading, lock = Reading(0, total, unit), Lock()
    with _display(title) as show:

        def advance(amount: int) -> None:
            nonlocal reading
            with lock:
                reading = replace(reading, done=min(total, reading.done + amount))
                show(reading)

        yield advance


@contextmanager
def polling(title: str, total: int, unit: str, done: Callable[[], int]) -> Iterator[None]:
    """Show the work of another program while the block runs. `done` looks at its files; 0 shows nothing."""
    ended = Event()
    with _display(title) as show:

        def poll() -> None:
            while not ended.wait(_POLL_S):
                with suppress(OSError):  # the program has moved a file meanwhile
                    show(Reading(min(total, found), total, unit) if (found := done()) else None)

        thread = Thread(target=poll, name=f"meter of {title}", daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()


@contextmanager
def _display(title: str) -> Iterator[Callable[[Reading | None], None]]:
    """Yield the listener, or else a function that moves a bar, which a terminal shows unless the command is quiet."""
    if _listeners:
        yield _listeners[0]
        _listeners[0](None)
        return
    from rich import console, progress

    stderr = console.Console(stderr=True)
    if not (stderr.is_terminal and logging.getLogger(__name__).isEnabledFor(logging.INFO)):
        yield lambda _: None
        return
    columns = (title, progress.BarColumn(), "{task.description}", progress.TimeRemainingColumn())
    with progress.Progress(*columns, console=stderr, transient=True) as bar:
        task = bar.add_task("", total=None)

        def show(reading: Reading | None) -> None:
            if reading:
                bar.update(task, description=str(reading), completed=reading.done, total=reading.total)

        yield show
