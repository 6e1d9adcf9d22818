"""One run of several cases: its scenario, and what each of them met in it.

The faults of a case follow each other, unless they have starts of their own (`at_s`, `when`), which then count from the
end of the case before. The next case begins when the workers have recovered.
"""

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from math import inf
from pathlib import Path
from typing import Any

from onceproof.harness.base.grouping import grouped
from onceproof.harness.judge.vacuity import not_shown
from onceproof.harness.model.plans import traits
from onceproof.harness.model.plans.cases import Case, Keys
from onceproof.harness.model.plans.plan import Plan, PlannedFault
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record import requests
from onceproof.harness.record.campaign import Outcome as CaseOutcome
from onceproof.harness.record.events import (
    Began,
    FaultBegins,
    FaultHealed,
    FaultOutcome,
    Noted,
    Outcome,
)
from onceproof.harness.record.events.of_faults import EPISODES_DIFFER
from onceproof.harness.record.history import Events
from onceproof.harness.record.requests import Request
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Reason, Results
from onceproof.suite.campaigns.description import Description
from onceproof.suite.campaigns.shared_runs import suspects
from onceproof.suite.execution import runner as runners
from onceproof.suite.execution.finished_run import FinishedRun

_SHARED_SAMPLES_MAX = 200_000
_FIRST_AT_S = 0.5
_SLUG_MAX, _NAME_MAX = 50, 20
_OWNERS_CODES = frozenset({"other-ending", "open-question", "unanswered-requests"})  # of reasons for `unknown`


@dataclass(frozen=True, kw_only=True)
class CellOutcome:
    """What a cell met in a run. `outcome` is that of its last fault, `fault`; None if the run ended before it.

    `missing` is why one of its faults was not seen to take effect, and `faults` has the ids of all.
    """

    cell: Case
    fault: str
    at: float
    outcome: FaultOutcome | None
    missing: str | None
    faults: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True)
class Trial:
    """A run that has ended. `met` has the cells that began, in their order."""

    file: Path
    folder: Path
    results: Results
    events: Events
    input_topic: str
    met: list[CellOutcome]
    had_neighbours: bool = False
    seconds: float = 0.0
    has_several_inputs: bool = False  # then not all samples say which one they are of, so their times are uncertain

    @cached_property
    def requests(self) -> list[Request]:
        """The requests of the workers."""
        return requests.read(self.folder, self.events) or []

    @property
    def lines(self) -> list[str]:
        """Its findings and reasons."""
        return [*(each.line for each in self.results.findings), *(each.line for each in self.results.reasons)]

    @property
    def says(self) -> str:
        """Its findings and reasons in one line."""
        return "; ".join(self.lines)

    @property
    def outcome(self) -> CaseOutcome:
        """The outcome of the run as a whole."""
        what = "a run with several cases" if self.met else "the run without faults"
        return CaseOutcome.of(what, self.results, run=self.folder.name, says=self.lines)

    @property
    def asks_owner(self) -> bool:
        """Whether only the application's owner can decide its result, so that further runs would add nothing."""
        codes = {reason.code for reason in self.results.reasons}
        return bool(codes) and codes <= _OWNERS_CODES and not self.results.findings and not self.had_neighbours

    @property
    def inputs_until_damage(self) -> int:
        """How many inputs were sent when episodes were seen to differ; 0 if they were not while the load lasted."""
        noted = self.events.first(Noted, what=EPISODES_DIFFER)
        return int(noted.data["inputs"] or 0) if noted else 0

    @property
    def seen_damaged_after(self) -> Case | None:
        """The case after which episodes were seen to differ, and the others were left out; None if there is none."""
        noted = self.events.first(Noted, what=EPISODES_DIFFER)
        return next((met.cell for met in self.met if noted and noted.fault in met.faults), None)

    def streaks(self) -> list[range] | None:
        """Return the ranges of `met` during which something went wrong; None if that cannot be told."""
        anomalies = suspects.times(self.results, self._clock, self.events)
        return None if anomalies is None or not self.met else suspects.streaks([e.at for e in self.met], anomalies)

    def findings_during(self, index: int) -> list[Finding]:
        """Return the findings with an anomaly during one of `met`."""
        begins = [each.at for each in self.met]
        return [each for each in self.results.findings if index in suspects.cells_of(each, begins, self._clock)]

    def findings_by_cause(self) -> dict[int, list[Finding]]:
        """Return the findings whose causes have a time, by the one of `met` during which the damage was complete.

        Damage that was complete before the first of them began is not theirs.
        """
        begins, timed = [it.at for it in self.met], ((self._clock.of_cause(it), it) for it in self.results.findings)
        return grouped((suspects.cell_at(begins, at), it) for at, it in timed if at and begins and at >= begins[0])

    def reasons_during(self, index: int) -> list[Reason]:
        """Return the reasons of a run whose workers hung or crashed for good during one of `met`; otherwise none."""
        first = min(suspects.halts(self.events), default=None)
        during = first is not None and suspects.streaks([each.at for each in self.met], [first])[0].start == index
        return list(self.results.reasons) if during else []

    def read_again(self) -> set[int]:
        """Return the indexes of `met` of which a loss may have been made good by a later duplicate."""
        return suspects.read_again([each.at for each in self.met], self.results, self._clock)

    @cached_property
    def _clock(self) -> suspects.Clock:
        return suspects.Clock(self.requests, self.events, self.input_topic)


@dataclass(frozen=True, kw_only=True)
class CellRunner:
    """Runs the application of `file`, which is `loaded`, under cells. `workload` changes keys of that table.

    `first_at_s` is the latest time for the first fault of a run. `cells_of` has the cells of each run, by its name.
    """

    file: Path
    loaded: Scenario
    runner: runners.Runner  # not imported by name: an earlier release had another `Runner` in this module
    workload: Mapping[str, int] = field(default_factory=dict)
    first_at_s: float = inf
    cells_of: dict[str, Sequence[Case]] = field(default_factory=dict, init=False)

    @property
    def folder(self) -> Path:
        """The folder of the exploration."""
        return self.runner.folder

    def run(self, cells: Sequence[Case], *, seed: int, shared: bool) -> Trial:
        """Run cells one after the other. In a `shared` run they are optional. Raises HarnessError without a cluster."""
        path, wanted = self._scenario(cells, seed, shared=shared)
        finished = self.runner.run(wanted, seed, samples_max=_SHARED_SAMPLES_MAX if shared else SAMPLES_MAX)
        return _trial(path, cells, finished)

    @property
    def jobs(self) -> int:
        """How many shared runs can be executed at a time."""
        return self.runner.jobs if self.runner.may_share(self.loaded) else 1

    def run_each(
        self, groups: Mapping[int, Sequence[Case]], ended: Callable[[Trial], None] = lambda _: None
    ) -> Iterator[Trial]:
        """Execute a shared run for the cases of each seed, side by side. `ended` gets each when it has its verdict."""
        made = {seed: self._scenario(cells, seed, shared=True) for seed, cells in groups.items()}
        trials: dict[int, Trial] = {}

        def keep(finished: FinishedRun) -> None:
            seed = finished.results.seed
            trials[seed] = _trial(made[seed][0], groups[seed], finished)
            ended(trials[seed])

        self.runner.samples_max = _SHARED_SAMPLES_MAX
        jobs = [(wanted, seed) for seed, (_, wanted) in made.items()]
        self.runner.each(jobs, keep, stopped=lambda: False, doubted=None, keep=True)
        return (trials[seed] for seed in groups)

    def _scenario(self, cells: Sequence[Case], seed: int, *, shared: bool) -> tuple[Path, Scenario]:
        faults = [keys | ({"optional": True} if shared else {}) for keys in _in_turn(cells, self.first_at_s)]
        slug = f"shared-{seed}" if shared else _slug(cells[0].id) if cells else "no-faults"
        changes: Keys = {"name": f"{self.loaded.name[:_NAME_MAX]}-{slug}"}
        if changed := {**self.workload, **({"workers": 1} if cells and cells[0].one_instance else {})}:
            changes["workload"] = changed
        if self.loaded.app is None:  # anomalies are placed in time by the requests
            changes["collect"] = {"requests": True}
        path = self.folder / "scenarios" / f"{slug}.toml"
        path.parent.mkdir(exist_ok=True)
        made = self._description.write_with(changes, faults, path)
        self.cells_of[made.name] = cells
        return path, made.model_copy(update={"cluster": self.loaded.cluster})

    @cached_property
    def _description(self) -> Description:
        return Description(self.file, brought_by="a campaign")


def needs_fresh_start(cell: Case) -> bool:
    """Return whether a cell can neither follow another nor be repeated.

    Its fault comes before the load, or rewrites the files that tell when earlier rows were committed.
    """
    if any("maintenance" in keys for keys in cell.faults):
        return True
    return any(keys.get("at_s") == 0 for keys in cell.faults) and any(traits.of(it).before_load for it in cell.specs)


def _in_turn(cells: Sequence[Case], first_at_s: float = inf) -> list[dict[str, Any]]:
    """Return the faults of cells, each with the keys that start it."""
    faults: list[dict[str, Any]] = []
    for cell in cells:
        before = len(faults) - 1
        lead_s = min((keys["at_s"] for keys in cell.faults if "at_s" in keys), default=0)
        for keys in cell.faults:
            start: dict[str, Any] = {"after": before}
            if "at_s" not in keys and "when" not in keys:
                start = {"after": len(faults) - 1} if faults else {"at_s": _FIRST_AT_S}
            elif before < 0:  # the workers need this time to get going
                is_late = "at_s" in keys and lead_s > first_at_s
                start = {"at_s": round(keys["at_s"] - lead_s + first_at_s, 1)} if is_late else {}
            elif "at_s" in keys:
                start["at_s"] = round(keys["at_s"] - lead_s, 1)
            else:
                start["when"] = keys["when"] | {"count": 1}
            faults.append(keys | start)
        faults[-1]["recover"] = True
    return faults


def _trial(file: Path, cells: Sequence[Case], finished: FinishedRun) -> Trial:
    run = finished.run
    events, planned = run.history.events(), iter(run.plan.faults)
    met = [_outcome(cell, [next(planned) for _ in cell.faults], run.plan, events) for cell in cells]
    return Trial(
        file=file,
        folder=run.folder,
        results=finished.results,
        events=events,
        input_topic=run.names.pipeline.sources[0].location,
        met=list(filter(None, met)),
        had_neighbours=finished.had_neighbours,
        has_several_inputs=len(run.names.pipeline.sources) > 1,
        seconds=round(sum(finished.phases.values()), 1),
    )


def _slug(name: str) -> str:
    plain = re.sub(r"[^a-z0-9]+", "-", name.lower())
    return plain if len(plain) <= _SLUG_MAX else f"{plain[:_SLUG_MAX]}-{hashlib.sha256(name.encode()).hexdigest()[:6]}"


def _outcome(cell: Case, faults: Sequence[PlannedFault[FaultSpec]], plan: Plan, events: Events) -> CellOutcome | None:
    outcomes = [events.first(FaultOutcome, fault=each.id) for each in faults]
    begun = (events.first(FaultBegins, fault=each.id) for each in faults)
    at = min((each.at for each in (*begun, *outcomes) if each), default=None)
    if at is None:
        return None
    unshown = (says for each in faults[:-1] if not each.spec.awaits_recovery for says in not_shown(each, plan, events))
    missing = next((each.missing for each in outcomes if each and each.missing), None) or next(unshown, None)
    last, is_pair = outcomes[-1], len(faults) > 1 and faults[0].spec.awaits_recovery
    if is_pair and last and last.recovery_s is not None and missing is None:
        missing = _too_late(events, faults[0].id, cell.faults[0].get("target", "worker-0"), last.at - last.recovery_s)
    ids = [each.id for each in faults]
    return CellOutcome(cell=cell, fault=ids[-1], at=at, outcome=last, missing=missing, faults=ids)


def _too_late(events: Events, first: str, target: str, fired_at: float) -> str | None:
    """Return a message if the target had recovered from the first fault of a pair when the second one fired."""
    healed = events.the(FaultHealed, fault=first).at
    begun = {each.transaction for each in events.of(Began, source=target) if each.at > healed}
    commits = [e for e in events.of(Outcome, source=target, type="ok") if e.transaction in begun and e.at < fired_at]
    return f"{target} had recovered before the second fault fired" if len(commits) > 1 else None
