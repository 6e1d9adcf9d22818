"""What a battery shows at a terminal: the state of each plan and the time left, and then what was found.

    passed   kill-worker
    running  commit-ahead
    waiting  outage
    about 70 s left; the application is under test

Every line that a pipe would get goes to the file battery.log instead.
"""

import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from types import TracebackType

from rich.console import Console, Group
from rich.live import Live
from rich.text import Text

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.progress import OF_PHASES, Progress
from onceproof.harness.base.text import counted, duration, shown
from onceproof.harness.record.campaign import CampaignRecord
from onceproof.suite.campaigns.battery.course import Course, State

LOG = "battery.log"
_STYLES = {"passed": "green", "failed": "bold red", "undecided": "yellow", "running": "bold", "waiting": "dim"}
_LONG_PHASE_S = 15.0
_WAIT_ROWS_MAX = 3  # the log has the whole line
_OTHER_LINES = 6  # of the terminal, which the plans leave free


class Board(Progress):
    """The progress of a battery in `folder`, on a terminal."""

    def __init__(self, folder: Path, console: Console, course: Course) -> None:
        super().__init__(console=console)
        self._course = course
        self._log = folder / LOG
        self._has_logged = False
        self._writing = threading.Lock()
        self._wait = ""
        self._began_at: dict[str, float] = {}  # the last time of each phase
        self._live = Live(console=console, get_renderable=self._render, refresh_per_second=2, transient=True)

    def log(self, line: str) -> None:
        """Add a line to the log. The first one replaces the log of the last battery."""
        with self._writing, self._log.open("a" if self._has_logged else "w", encoding="utf-8") as file:
            self._has_logged = True
            file.write(f"{line}\n")

    def tell(self, line: str) -> None:
        """Take a line about an outcome. What is said about a finding is shown at once, since the battery may go on."""
        self.log(line)
        if line.startswith("  ") and self._course.goes_on:
            self._console.print(shown(line), markup=False, soft_wrap=True)

    def live(self, text: str) -> None:
        """Leave out the figures of the cluster."""

    def far(self, text: str) -> None:
        """Show how far a long phase is."""
        self._how_far = text
        if time.monotonic() - self._phase_started > _LONG_PHASE_S:
            self._wait = text

    def break_silence(self, line: str) -> None:
        """Show the wait below the plans, until the next line."""
        self.say(line)
        self._wait = line

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        super().__exit__(kind, error, trace)
        self._live.stop()

    def _print(self, line: str) -> None:
        self._wait = ""
        self.log(line)

    def _show_phase(self, name: str) -> None:
        self._began_at[name] = time.monotonic()
        self._say_phase(name)
        self._live.start()

    @property
    def _left_of_control_s(self) -> float:
        """A control run takes about as long as the load of the run that it follows."""
        if self._phase != "control" or not {"work", "heal"} <= self._began_at.keys():
            return 0.0
        load_s = self._began_at["heal"] - self._began_at["work"]
        return max(0.0, self._phase_started + load_s - time.monotonic())

    def _render(self) -> Group:
        doing = OF_PHASES.get(self._phase, "the run has ended")
        status = Text(f"about {duration(self._course.left_s + self._left_of_control_s)} left; {doing}")
        waits = [Text(shown(self._wait)[: _WAIT_ROWS_MAX * self._console.width], style="dim")] if self._wait else []
        return Group(*_rows(self._course.states, self._console.height - _OTHER_LINES), status, *waits)


def _rows(states: dict[str, State], rows_max: int) -> Iterator[Text]:
    """Yield a row for each plan. If they do not fit, those that need no attention are only counted."""
    counted_states = ("passed", "tried", "waiting") if len(states) > rows_max else ()
    for plan, state in states.items():
        if state not in counted_states:
            yield _row(state, plan)
    for counted_state in counted_states:
        if count := Counter[str](states.values())[counted_state]:
            yield _row(counted_state, counted(count, "plan"))


def _row(state: str, what: str) -> Text:
    return Text.assemble((f"{state:<11}", _STYLES.get(state, "")), shown(what))


def conclusion(record: CampaignRecord) -> Iterator[str]:
    """Yield the plans that were decided, and each finding with its advice."""
    for outcome in record.outcomes.values():
        if outcome.is_decided:
            yield f"{outcome.status:<11}{outcome.case}"
    for first, *_ in grouped(((outcome.run, *outcome.classes), outcome) for outcome in record.wrong).values():
        did = record.does.get(first.case, "") if first.status == "failed" else ""  # otherwise it may not have begun
        yield from ("", f"{first.case}: {first.result}. {did}".rstrip())
        yield from (f"  {line}" for line in first.says)
    yield from (f"lint {lint.name}: {lint.says}" for lint in record.lints if not lint.waived)
    yield ""
