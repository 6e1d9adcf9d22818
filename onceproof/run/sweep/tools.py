"""What the trials of one sweep work with."""

from collections.abc import Callable
from dataclasses import dataclass

from onceproof.run.sweep.bench import Bench
from onceproof.run.sweep.crew import Crew
from onceproof.run.sweep.operations import Operations


@dataclass(frozen=True, kw_only=True)
class Tools:
    """`fault` is the id of the sweep, and `check` raises if the run must end."""

    fault: str
    bench: Bench
    crew: Crew
    operations: Operations
    quiet_s: float
    commit_interval_s: float
    patience_s: Callable[[], float]
    check: Callable[[], None]
