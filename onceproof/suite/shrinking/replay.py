"""Repeat the plan of a run: how often does it find the same class of anomaly again?

    original = replay.plan_of(Path("runs/soak/copy-random-7-20261126T101112"))
    trials = replay.Trials(original.scenario, seed, cls="duplicate", player)
    trials.until(failures=3, runs=12)          2 of 2 …, 3 of 4 runs (19% to 99%)

A run in which the class is found again is a failure. One that comes to a verdict without it, valid or not, is a pass.
One that is `unknown` because it stalled, or because the harness failed, is neither.
"""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario, parse
from onceproof.harness.record import results
from onceproof.harness.record.results import Results
from onceproof.suite.execution.finished_run import FinishedRun
from onceproof.suite.execution.repeat import with_secrets
from onceproof.suite.execution.runner import Runner
from onceproof.suite.shrinking import rates
from onceproof.suite.shrinking.smaller import document

FAILURES_WANTED, RUNS_MAX = 3, 12
_PROVES_NOTHING = ("stalled", "harness-error", "interrupted", "unplanned-failure", "workload-error")


class Play(Protocol):
    """Executes a run of a scenario and returns its results."""

    def __call__(self, scenario: Scenario) -> Results:
        """Execute one run."""


@dataclass(kw_only=True)
class Trials:
    """The runs of one scenario so far: failures, passes, and those that prove nothing. `found` has all classes."""

    scenario: Scenario
    cls: str
    failures: int = 0
    passes: int = 0
    nothing: int = 0
    found: set[str] = field(default_factory=set)

    @property
    def runs(self) -> int:
        """The runs that came to a verdict."""
        return self.failures + self.passes

    @property
    def passes_needed(self) -> int:
        """How many passes show that another plan does not fail as this one does, which must have failed."""
        # One more pass than was seen: a plan that failed three times of three need not fail always.
        return rates.passes_needed(self.failures / (self.runs + 1))

    def play(self, play: Play) -> bool | None:
        """Execute one run. Return whether the class was found, None if the run proves nothing."""
        judged = play(self.scenario)
        classes = {finding.cls for finding in judged.findings}
        if self.cls in classes:
            self.failures += 1
            self.found |= classes
            return True
        if any(reason.kind in _PROVES_NOTHING for reason in judged.reasons):
            self.nothing += 1
            return None
        self.passes += 1
        return False

    def until(self, play: Play, *, failures: int = FAILURES_WANTED, runs: int = RUNS_MAX) -> None:
        """Execute runs until so many have failed, or until so many were executed, those included that prove nothing."""
        while self.failures < failures and self.runs + self.nothing < runs:
            self.play(play)

    @property
    def says(self) -> str:
        """The rate of failures in words, with its 95% interval."""
        if not self.runs:
            return f"no run reached a verdict; {self.nothing} proved nothing"
        nothing = f", and {self.nothing} proved nothing" if self.nothing else ""
        return f"{self.cls} was found in {rates.said(self.failures, self.runs)}{nothing}"


def plan_of(folder: Path, *, explicit: Scenario | None = None) -> tuple[Scenario, int]:
    """Return the plan of a run as a scenario without random choices, and its seed.

    `explicit` is the run's own scenario, from which secrets come that the plan does not contain. Raises BadInput when
    the folder has no valid plan, when a file that the scenario names is not there, or when secrets are missing.
    """
    planned = plan.read(folder / "plan.json")
    raw = document(planned.scenario)
    raw.pop("random", None)
    where = str(folder / "plan.json")
    whole = with_secrets(parse(raw, where=where), explicit, where=where, remedy="give --scenario FILE")
    return whole, planned.seed


def class_of(folder: Path, wanted: str | None) -> str:
    """Return the class of anomaly to repeat: the one that was asked for, or the first that the run has found.

    `unprotected` is taken only if there is no other, since it needs no fault. Raises BadInput when the run has no such
    finding.
    """
    found = [finding.cls for finding in results.read(folder / "results.json").findings]
    if wanted is None:
        if not found:
            raise BadInput(f"{folder}: the run has no finding to repeat")
        return min(found, key=lambda cls: cls == "unprotected")
    if wanted not in found:
        raise BadInput(
            f"--class: {wanted:.40}: allowed: {', '.join(dict.fromkeys(found)) or 'none, it has no finding'}"
        )
    return wanted


class Replayer:
    """Plays scenarios with a runner. Only the last run that found the class keeps its folder.

    `read` returns the results in which the class is looked for.
    """

    def __init__(
        self,
        runner: Runner,
        *,
        cls: str,
        seed: int,
        say: Callable[[str], None],
        read: Callable[[FinishedRun], Results] = lambda finished: finished.results,
    ) -> None:
        self._read = read
        self._runner, self._cls, self._seed, self._say = runner, cls, seed, say
        self.runs = 0
        self.last_failure: Path | None = None

    def __call__(self, scenario: Scenario) -> Results:
        """Execute one run, and say how it ended."""
        self.runs += 1
        finished = self._runner.run(scenario, self._seed)
        judged = self._read(finished)
        obsolete: Path | None = finished.run.folder
        if any(finding.cls == self._cls for finding in judged.findings):
            self.last_failure, obsolete = finished.run.folder, self.last_failure
        if obsolete is not None:
            shutil.rmtree(obsolete, ignore_errors=True)
        self._say(f"run {self.runs}: {counted(len(scenario.faults), 'fault')}: {finished.results.headline}")
        return judged
