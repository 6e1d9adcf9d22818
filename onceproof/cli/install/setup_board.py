"""Shows what setup is doing, how far each task is, and what is left.

A terminal gets a table that is redrawn. A log gets a line when a task ends, and a line with all the others when nothing
has been printed for a while.
"""

import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from rich.console import Console
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from onceproof.harness.artifacts.meter import Reading

_SUMMARY_EVERY_S = 10
_REDRAW_EVERY_S = 0.25
_BAR_WIDTH = 16

Running = Mapping[str, tuple[float, Reading | None]]
"""For each task, the seconds since its start, and how far it is if it can tell."""


class Board:
    """The display of one setup."""

    def __init__(self, live: Live | None) -> None:
        self._live = live
        self._shown = time.monotonic()
        self._said: set[str] = set()

    def say(self, line: str) -> None:
        """Print a line that stays, unless it has been printed: each task says which Java it uses, for example."""
        if line in self._said:
            return
        self._said.add(line)
        if self._live:
            self._live.console.print(Text(f"setup: {line}"), soft_wrap=True)
        else:
            print(f"setup: {line}", flush=True)  # noqa: T201

    def show(self, running: Running, waiting: Sequence[str]) -> None:
        """Show the tasks that have not ended, if it is time to."""
        if time.monotonic() - self._shown < (_REDRAW_EVERY_S if self._live else _SUMMARY_EVERY_S):
            return
        self._shown = time.monotonic()
        if self._live:
            self._live.update(_table(running, waiting), refresh=True)
        else:
            now = [f"{what} ({reading or f'{seconds:.0f} s'})" for what, (seconds, reading) in running.items()]
            print(f"setup: working on {', '.join(now)}{f'; {len(waiting)} more to come' * bool(waiting)}", flush=True)  # noqa: T201


@contextmanager
def opened() -> Iterator[Board]:
    """Yield the board for stdout. It starts no thread, so that setup may fork."""
    console = Console(highlight=False)
    if not (sys.stdout.isatty() and console.is_interactive):
        yield Board(None)
        return
    with Live(
        console=console, auto_refresh=False, transient=True, redirect_stdout=False, redirect_stderr=False
    ) as live:
        console.show_cursor(True)  # a second signal ends the process without the end of this block
        yield Board(live)


def _table(running: Running, waiting: Sequence[str]) -> Table:
    table = Table.grid(padding=(0, 2))
    for what, (seconds, reading) in running.items():
        bar = ProgressBar(reading.total, reading.done, _BAR_WIDTH) if reading else ProgressBar(None, width=_BAR_WIDTH)
        table.add_row(Text(what), f"{seconds:3.0f} s", bar, str(reading or ""))
    for what in waiting:
        table.add_row(Text(what), "", "waiting", style="dim")
    return table
