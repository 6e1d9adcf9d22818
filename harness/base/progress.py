"""Progress output of a run: the phase, the rate, the lag, the LSO against the high watermark, and faults.

On a terminal, a status line is kept up to date below the printed events. Elsewhere, each phase and event is one plain
line. With `quiet`, nothing is printed. Colours are used on a terminal only.

After 15 s without a line, it says what is awaited (`waits`), and what the processes of the run are doing.
"""

import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from types import TracebackType

from rich.console import Console
from rich.markup import escape
from rich.status import Status

from onceproof.harness.base import waits
from onceproof.harness.base.line_width import fitted
from onceproof.harness.base.text import shown

_LINE_EVERY_S = 30.0
_SILENT_WAIT_S = 15.0
_SILENT_WORK_S = 25.0
_WATCH_EVERY_S = 0.5
_IDLE_PHASES = ("", "down")
OF_PHASES = {
    "up": "the cluster is starting",
    "start": "the application is starting",
    "work": "the application is under test",
    "heal": "the faults are being undone",
    "quiesce": "the last effects are awaited",
    "collect": "the outputs are being read",
    "control": "a run without faults shows whether a fault is the cause",
    "reference": "runs without faults give the expected outputs",
    "verify": "Spark is giving the verdict",
    "report": "the report is being written",
}


class Progress(AbstractContextManager["Progress"]):
    """Prints the phases of one run and measures them.

    `seconds` maps each completed phase to its duration in seconds; phases of the same name are summed. A run sets
    `about_wait`, which completes the line about a wait.
    """

    def __init__(self, *, quiet: bool = False, console: Console | None = None) -> None:
        self._console = console or Console(stderr=True, quiet=quiet, highlight=False, emoji=False)
        self._status: Status | None = None
        self._started = self._phase_started = self._told = time.monotonic()
        self._phase = ""
        self._how_far = ""
        self._said_at = self._started
        self._watch_ended: threading.Event | None = None
        self.seconds: dict[str, float] = {}
        self.about_wait: Callable[[str], str] = str

    @property
    def is_quiet(self) -> bool:
        """Whether nobody sees its lines."""
        return self._console.quiet

    def phase(self, name: str) -> None:
        """End the current phase and begin the phase `name`."""
        self._close_phase()
        self._phase, self._phase_started = name, time.monotonic()
        self._told = self._phase_started
        self._how_far = ""
        self._watch_silence()
        self._show_phase(name)

    def count_from(self, moment: float) -> None:
        """Let the seconds before each further line count from a time of the monotonic clock."""
        self._started = moment

    def say(self, text: str) -> None:
        """Print one line, preceded by the seconds since the start, without the control characters of the text."""
        self.say_since(self._started, text)

    def say_since(self, start: float, text: str) -> None:
        """Print one line with the seconds since another start."""
        self._said_at = time.monotonic()
        self._print(fitted(shown(text), margin=f"{self._said_at - start:6.1f} s  "))

    def live(self, text: str) -> None:
        """Show current figures in the status line; without a terminal, do nothing."""
        if self._status is not None:
            self._status.update(f"[bold]{self._phase}[/]  {escape(shown(text))}")

    def far(self, text: str) -> None:
        """Say how far a phase of many minutes is: in the status line, or else in a line each half minute."""
        self._how_far = text
        if self._console.is_terminal:
            self._shown_status()
            self.live(text)
        elif time.monotonic() - self._told >= _LINE_EVERY_S:
            self._told = time.monotonic()
            self.say(text)

    def break_silence(self, line: str) -> None:
        """Show why there has been no line."""
        self.say(line)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._close_phase()
        self._watch_silence()
        if self._status is not None:
            self._status.stop()
            self._status = None

    def _print(self, line: str) -> None:
        self._console.print(line, markup=False, soft_wrap=True)

    def _show_phase(self, name: str) -> None:
        if self._console.is_terminal:
            self._shown_status().update(f"[bold]{name}[/]")
        else:
            self._say_phase(name)

    def _say_phase(self, name: str) -> None:
        meaning = "the run is being cleaned up" if name == "down" else OF_PHASES.get(name)
        self.say(f"{name}: {meaning}" if meaning else name)

    def _shown_status(self) -> Status:
        if self._status is None:
            self._status = self._console.status("")
            self._status.start()
        return self._status

    def _close_phase(self) -> None:
        if self._phase:
            spent = time.monotonic() - self._phase_started
            self.seconds[self._phase] = round(self.seconds.get(self._phase, 0.0) + spent, 1)
            self._phase = ""

    def _watch_silence(self) -> None:
        """Start or end the thread that does so, which lives from the first phase of a run to its last."""
        is_wanted = self._phase not in _IDLE_PHASES and not self.is_quiet
        if is_wanted and self._watch_ended is None:
            self._said_at = time.monotonic()
            self._watch_ended = threading.Event()
            threading.Thread(target=self._watch, args=(self._watch_ended,), name="silence", daemon=True).start()
        elif not is_wanted and self._watch_ended is not None:
            self._watch_ended.set()
            self._watch_ended = None

    def _watch(self, ended: threading.Event) -> None:
        while not ended.wait(_WATCH_EVERY_S):
            silent_s = time.monotonic() - self._said_at
            with suppress(Exception):  # the run may be ending in another thread
                if silent_s >= _SILENT_WAIT_S and (wait := waits.innermost()):
                    self.break_silence(self._line_about(wait))
                elif silent_s >= _SILENT_WORK_S and not (self._how_far and self._console.is_terminal):
                    self._told = time.monotonic()
                    lasted_s = self._told - self._phase_started
                    self.break_silence(self._how_far or f"the phase {self._phase} has taken {lasted_s:.0f} s so far")

    def _line_about(self, wait: waits.Wait, /) -> str:
        return wait.line if wait.is_planned else self.about_wait(wait.line)


class NamedProgress(Progress):
    """The progress of one of several runs. It has no status line, and `whole` prints its lines behind its name."""

    def __init__(self, whole: Progress, name: str) -> None:
        super().__init__(console=Console(quiet=True, force_terminal=False))
        self._whole, self._name = whole, name

    @property
    def is_quiet(self) -> bool:
        """Whether nobody sees its lines."""
        return self._whole.is_quiet

    def say(self, text: str) -> None:
        """Print one line."""
        self._said_at = time.monotonic()
        self._whole.say_since(self._started, f"{self._name}: {text}")

    def break_silence(self, line: str) -> None:
        """Show why there has been no line."""
        self._said_at = time.monotonic()
        self._whole.break_silence(f"{self._name}: {line}")

    def _line_about(self, _wait: waits.Wait, /) -> str:
        """Say only what the processes of this run do, since the wait may be that of another run."""
        return self.about_wait(f"the phase {self._phase} has taken {time.monotonic() - self._phase_started:.0f} s")
