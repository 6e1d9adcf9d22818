"""Decide the cells of an application in as few runs as possible.

Many cells share a run (`shared_runs/search.py`). A cell is a finding only if a run with it alone is not valid.
"""

import fnmatch
import itertools
import random
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.grouping import grouped
from onceproof.harness.record import exploration
from onceproof.harness.record.events import FaultOutcome
from onceproof.harness.record.exploration import WORDS, Cell, Exploration, Status, Unexplained
from onceproof.harness.record.results import Finding
from onceproof.report import coverage
from onceproof.suite.campaigns.campaign import Campaign, Case, Journal, Outcome
from onceproof.suite.campaigns.explore import cells
from onceproof.suite.campaigns.habits import written
from onceproof.suite.campaigns.shared_runs.search import Search
from onceproof.suite.campaigns.shared_runs.trials import CellOutcome, CellRunner, Trial, needs_fresh_start

_FAULTS_IN_RUN, _FAULTS_UNTIL_FIRST = 80, 40
_CELL_S, _RUN_S = 3.0, 25.0  # estimates, to fit the last run into the time that is left
_REPEATS = 3  # of a suspect among several instances, or one that is valid alone once: a finding may need a race


@dataclass(frozen=True, kw_only=True)
class Limits:
    """What to explore. `only` and `skip` are patterns of cells' ids; `minutes` also allows pairs."""

    only: Sequence[str] = ()
    skip: Sequence[str] = ()
    minutes: float | None = None
    first: bool = False

    def wants(self, cell: Cell) -> bool:
        """Return whether a cell is to be tried. A pattern also matches the ids that continue it."""

        def any_of(patterns: Sequence[str]) -> bool:
            return any(fnmatch.fnmatchcase(cell.id, whole) for each in patterns for whole in (each, f"{each}:*"))

        return (not self.only or any_of(self.only)) and not any_of(self.skip)


class Explorer:
    """An exploration that is under way: the strategy of its campaign, and the rules of its shared runs.

    Its `state` is saved with the campaign's `journal`; `say` is told of each run.
    """

    def __init__(self, runner: CellRunner, state: Exploration, limits: Limits, say: Callable[[str], None]) -> None:
        self._runner, self._state, self._limits = runner, state, limits
        self.journal = Journal.open(
            runner.folder,
            resume=bool(state.cells),
            say=say,
            first=limits.first,
            view=self._write,
            kind="exploration",
            name=state.name,
            digest=state.digest,
            seed=state.seed,
        )
        record = self.journal.record
        record.runs, record.seconds, record.lints = max(record.runs, state.runs), state.seconds, state.lints
        known = {each.run for each in record.unexplained}
        record.unexplained += [each.outcome for each in state.unexplained if state.cells and each.run not in known]
        if limits.minutes is not None:
            self.journal.ends_at = time.monotonic() + limits.minutes * 60 - _RUN_S - _CELL_S
        self._search = Search(self.journal, runner, self)
        self._cells: dict[str, Cell] = {}
        self._take(state.cells)

    def explore(self) -> Exploration:
        """Go on until nothing is left, or the time is up. Raises BadInput if no cell is wanted, and HarnessError."""
        state = self._state
        if not state.cells:
            self._learn()
        if state.cells and not any(map(self._limits.wants, state.cells)):
            some = ", ".join(each.id for each in state.cells[:: max(1, len(state.cells) // 3)])
            raise BadInput(
                f"--only, --skip: no case is left; allowed: patterns that match the ids in {exploration.FILE}: {some}"
            )
        Campaign(journal=self.journal, runner=self._runner.runner, share=self._share).run(self)
        return state

    def _share(self, groups: Sequence[Sequence[Case]]) -> None:
        self._search.decide(groups)
        self.journal.say(self._state.summary)

    def _learn(self) -> None:
        state, trial = self._state, self._run([])
        state.headline, state.versions = trial.results.headline, trial.results.versions
        if trial.results.verdict != "valid":
            self._search.leave_unexplained(trial)
            return
        self.accept(trial)
        self.journal.say(
            f"without faults: {state.headline}; {len(state.cells)} cases to try, each a fault at one of these Kafka "
            f"requests: {', '.join(state.requests)}"
        )
        self.journal.save()

    def _take(self, found: Iterable[Cell]) -> None:
        for cell in found:
            self._cells[cell.id] = cell
            left_out = Outcome(case=cell.id, status="skipped", skipped_by="--only or --skip")
            self.journal.know([cell.outcome if cell.status != "untried" or self._limits.wants(cell) else left_out])
        self._state.cells = list(self._cells.values())

    def next(self, outcomes: Mapping[str, Outcome], /) -> list[list[Case]]:
        """Return the cells of each of the next runs: open ones in a drawn order, and then new pairs."""
        state, limits = self._state, self._limits
        jobs = 1 if self._search.disturbed else self._runner.jobs
        most = _FAULTS_UNTIL_FIRST if limits.first else _FAULTS_IN_RUN
        room = int(min(most, (self.journal.ends_at - time.monotonic()) / _CELL_S + 1))
        waiting = [each for each in state.cells if each.id not in outcomes]
        if not waiting and limits.minutes is not None:
            waiting = list(
                itertools.islice(filter(limits.wants, cells.pairs(state.cells, state.seed)), room // 2 * jobs)
            )
            self._take(waiting)
        random.Random(f"{state.seed} {self.journal.record.runs}").shuffle(waiting)
        if waiting and limits.first:
            best = min(map(cells.rank, waiting))
            waiting = [each for each in waiting if cells.rank(each) == best]
        return self._search.next_runs(list(map(cells.case_of, waiting)), lambda others: _groups(others, jobs, room))

    def accept(self, trial: Trial) -> None:
        """Add the cells for what a run has sent and no earlier one: one instance has more partitions in a request.

        Raises HarnessError if the run has failed.
        """
        _check(trial)
        state, loaded = self._state, self._runner.loaded
        seen = cells.observed(loaded, trial.requests, written(trial.folder, loaded))
        self._take(list(cells.new(loaded, seen, self._cells)))
        for api, each in (pair for sent in seen.sent.values() for pair in sent.items()):
            state.requests[api] = sorted({*each.versions, *state.requests.get(api, ())})

    def blame(self, index: int, trial: Trial, findings: Sequence[Finding]) -> None:
        """Blame none: cells follow each other too closely for a shared run to prove one unsafe."""

    def clear(self, met: CellOutcome, trial: Trial) -> None:
        """Decide a cell by its outcome, or run it alone if the workers hung."""
        assert met.outcome is not None
        if met.outcome.reason and not self.journal.found_enough():
            self.try_alone(met.cell, suspected=True, hung_in=trial)
        elif not met.outcome.reason:
            status: Status = "not-reached" if met.missing else "crashed" if met.outcome.crashes else "safe"
            self._set(met, status, trial, says=met.missing or "")

    def give_up(self, case: Case, trial: Trial) -> None:
        """Call a cell undecided."""
        cell = self._cells[case.id]
        cell.status, cell.says, cell.run = "undecided", trial.says, trial.folder.name
        self.journal.add(cell.outcome, quietly=True)

    def try_alone(self, case: Case, *, suspected: bool, hung_in: Trial | None = None) -> None:
        """Decide a cell by a run of its own."""
        cell, repeat = self._cells[case.id], suspected and not needs_fresh_start(case)
        racy = repeat and not case.one_instance and self._runner.loaded.workload.workers > 1
        trial = self._run([case] * (_REPEATS if racy else 1))
        if repeat and not racy and trial.results.verdict == "valid":
            trial = self._run([case] * _REPEATS)
        if not trial.met:
            raise HarnessError(
                f"{trial.folder}: the run ended before its fault was injected, so the exploration cannot continue: "
                f"{trial.says}"
            )
        met, kinds = trial.met[-1], {each.kind for each in trial.results.reasons}
        outcomes = [each.outcome for each in trial.met if each.outcome and not each.missing]
        if trial.results.findings:
            cell.issue = self._hole(cell, outcomes)
            status: Status = "hole" if cell.issue else "unsafe"
        elif kinds & {"stalled", "workload-error"}:
            status = "hung"
        elif kinds - {"vacuous"}:
            status = "undecided"
        else:
            status = "not-reached" if not outcomes else "crashed" if any(each.crashes for each in outcomes) else "safe"
        says = "" if outcomes else met.missing or trial.says
        if status in exploration.FAILED:
            cell.scenario, cell.command = str(trial.file.relative_to(self.journal.folder)), trial.results.command
            says = trial.says
        elif hung_in is not None:
            says = f"it was slow or hung once in {hung_in.folder.name}, but never in a run of its own"
        self._set(met, status, trial, says=says)
        self.journal.save()
        self.journal.say(f"{cell.id} alone: {WORDS[status]}{': ' * bool(cell.classes)}{', '.join(cell.classes)}")

    def _hole(self, cell: Cell, outcomes: Sequence[FaultOutcome]) -> str:
        """Return the issue if a broker has accepted a late request, which it cannot tell from a current one."""
        keys = cell.faults[0]
        if keys.get("effect") != "late" or self._state.transaction_version > 1 or all(e.errors for e in outcomes):
            return ""
        return "KAFKA-17754" if keys["api"] == "EndTxn" else "KIP-890"

    def _set(self, met: CellOutcome, status: Status, trial: Trial, *, says: str) -> None:
        cell = self._cells[met.cell.id]
        cell.status, cell.says, cell.run, cell.fault = status, says, trial.folder.name, met.fault
        cell.recovery_s = met.outcome.recovery_s if met.outcome and not met.missing else None
        cell.classes = sorted({each.cls for each in trial.results.findings}) if status in ("unsafe", "hole") else []
        found = {"found": trial.outcome.found, "damage": trial.outcome.damage} if status in exploration.FAILED else {}
        self.journal.add(cell.outcome.model_copy(update=found), quietly=True)

    def _run(self, chosen: Sequence[Case]) -> Trial:
        seed = self.journal.next_seed()
        self.journal.save()
        trial = self._runner.run(chosen, seed=seed, shared=False)
        _check(trial)
        self.journal.take_run(trial.folder.name, trial.results)
        return trial

    def _write(self) -> None:
        state, record = self._state, self.journal.record
        state.runs, state.seconds, state.lints = record.runs, round(record.seconds, 1), record.lints
        state.unexplained = [Unexplained.of(each) for each in (*record.unexplained, *record.examining)]
        for cell in state.cells:
            cell.attempts, cell.suspected = self.journal.of(cell.id).attempts, self.journal.of(cell.id).suspected
        state.write(self.journal.folder)
        coverage.write(state, self.journal.folder)


def _check(trial: Trial) -> None:
    """Raise HarnessError if a run has failed."""
    if broken := next((each for each in trial.results.reasons if each.kind == "harness-error"), None):
        raise HarnessError(f"{trial.folder}: {broken.says}")


def _groups(waiting: Sequence[Case], jobs: int, room: int) -> list[list[Case]]:
    """Return up to `jobs` groups of about equal size, each with `room` faults at most and one number of instances."""
    kinds = grouped((each.one_instance, each) for each in waiting)
    runs = dict.fromkeys(list(kinds)[:jobs], 1)
    while runs and sum(runs.values()) < jobs:
        largest = max(runs, key=lambda kind: len(kinds[kind]) / runs[kind])
        if len(kinds[largest]) / runs[largest] * _CELL_S < _RUN_S:
            break
        runs[largest] += 1
    groups = []
    for group in (kinds[kind][first::count] for kind, count in runs.items() for first in range(count)):
        faults = itertools.accumulate(len(each.faults) for each in group)
        groups.append([each for each, count in zip(group, faults, strict=True) if count <= room])
    return list(filter(None, groups))
