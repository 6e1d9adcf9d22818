"""Decide many cases in few runs, and find the case behind what a shared run has found.

If a shared run is valid, its cases are cleared. Otherwise the case during which each streak of anomalies began is
blamed, if the rules take this run as proof, or else is run alone. If it is valid so, its neighbours are tried. The
other cases of a streak, and its neighbours, stay open for a later run, as do those whose inputs were processed again,
which would hide a loss. The remaining ones are cleared only if every later streak of their run was explained.

Where anomalies cannot be placed in time, the time of their cause names the case. Without one, the case after which
the damage was seen is run alone. If that explains nothing, the run is halved, unless only one case has begun.

If something stays unexplained in a run that had neighbours, their load may have caused it: its cases stay open, and the
search is `disturbed`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Protocol

from onceproof.harness.base.text import counted
from onceproof.harness.model.plans.cases import Case
from onceproof.harness.record.campaign import what_to_do
from onceproof.harness.record.results import Finding
from onceproof.suite.campaigns.journal import Journal
from onceproof.suite.campaigns.shared_runs.trials import CellOutcome, CellRunner, Trial, needs_fresh_start

_ATTEMPTS_MAX = 3
_SUSPECTED_MAX = 2  # streaks that a case is in before it is run alone: where most are unsafe, sharing saves nothing


class Rules(Protocol):
    """What a shared run proves of its cases, and how one is tried alone. Each method gives its case an outcome."""

    def accept(self, trial: Trial) -> None:
        """Take a shared run that is about to be examined."""

    def try_alone(self, case: Case, *, suspected: bool) -> None:
        """Decide a case by a run of its own."""

    def blame(self, index: int, trial: Trial, findings: Sequence[Finding]) -> None:
        """Decide the case during which these findings began by this run, if that is proof enough."""

    def clear(self, met: CellOutcome, trial: Trial) -> None:
        """Take a case whose faults have ended, and near which nothing was found, or during which the workers hung."""

    def give_up(self, case: Case, trial: Trial) -> None:
        """Take a case that several shared runs have left open."""


class Search:
    """Decides the cases of a journal in the shared runs of `cells`, by `rules`."""

    def __init__(self, journal: Journal, cells: CellRunner, rules: Rules) -> None:
        self._journal, self._cells, self._rules = journal, cells, rules
        self.disturbed = False  # whether runs should have no neighbours any more

    def decide(self, groups: Sequence[Sequence[Case]]) -> None:
        """Execute a run for each group, side by side, and decide what they allow."""
        journal = self._journal
        groups = groups[:1] if self.disturbed else groups
        if len(groups) == 1 and len(groups[0]) == 1:
            known = journal.of(groups[0][0].id)
            self._rules.try_alone(groups[0][0], suspected=bool(known.attempts or known.suspected))
            return
        for chosen, trial in zip(groups, self.execute(groups, self.show), strict=True):
            self.conclude(chosen, trial)

    def execute(self, groups: Sequence[Sequence[Case]], ended: Callable[[Trial], None]) -> Iterator[Trial]:
        """Execute a shared run for each group, even for a single case. `ended` gets each when it has its verdict."""
        seeds = {self._journal.next_seed(): group for group in groups}
        self._journal.save()
        return self._cells.run_each(seeds, ended)

    def conclude(self, chosen: Sequence[Case], trial: Trial) -> None:
        """Decide what the shared run of some cases allows, with further runs if that takes any."""
        record = self._journal.record
        self._examine(chosen, trial)
        record.examining = [outcome for outcome in record.examining if outcome.run != trial.folder.name]
        self._journal.save()

    def next_runs(self, waiting: Sequence[Case], grouped: Callable[[list[Case]], list[list[Case]]]) -> list[list[Case]]:
        """Return the cases of the next runs, among which `grouped` divides those that can follow another.

        Each run begins with one that needs a fresh start, while there are such. A case that has been amid anomalies
        too often has a run of its own.
        """
        suspects = [each for each in waiting if self._journal.of(each.id).suspected >= _SUSPECTED_MAX]
        fresh = [each for each in waiting if needs_fresh_start(each)]
        others = [each for each in waiting if each not in fresh]
        if suspects or not others:
            return [[each] for each in (suspects or fresh)[:1]]
        groups = grouped(others)
        for group in groups:
            if first := next((each for each in fresh if each.one_instance == group[0].one_instance), None):
                fresh.remove(first)
                group.insert(0, first)
        return groups

    def show(self, trial: Trial) -> None:
        """Save and say what a shared run has found, before the case behind it is looked for."""
        journal, results = self._journal, trial.results
        journal.record.cases_of[trial.folder.name] = [each.cell.id for each in trial.met]
        journal.take_verdict(trial.folder.name, results)
        if results.findings:
            journal.examine(trial.outcome)
        journal.say(f"{counted(len(trial.met), journal.record.unit)} in one run: {results.verdict_line}")
        if results.verdict != "valid":
            for line in (*trial.lines, *what_to_do(results), f"report: {trial.folder / 'report.html'}"):
                journal.say(f"  {line}")

    def leave_unexplained(self, trial: Trial) -> None:
        """Keep a run that is not valid, and that no case explains, unless its neighbours may be all that is wrong."""
        results, unexplained = trial.results, self._journal.record.unexplained
        if trial.had_neighbours and not self.disturbed:
            self.disturbed = True
            self._journal.say(
                f"{trial.folder.name} gave this result while other runs were active: {results.verdict_line}; the other "
                "runs may have disturbed it, so onceproof is continuing with one run at a time"
            )
        if (results.findings or not trial.had_neighbours) and trial.outcome not in unexplained:
            unexplained.append(trial.outcome)

    def _examine(self, chosen: Sequence[Case], trial: Trial) -> None:
        streaks = [] if trial.results.verdict == "valid" else trial.streaks()
        if streaks is None and trial.results.verdict == "unknown" and trial.had_neighbours:
            self.leave_unexplained(trial)
            return
        self._journal.take_run(trial.folder.name, trial.results)
        self._rules.accept(trial)
        if (streaks is None or trial.has_several_inputs) and self._blame_by_causes(trial):
            return
        if streaks is None and len(trial.met) == 1 and trial.results.findings:
            self._rules.blame(0, trial, trial.results.findings)
            if self._is_wrong(trial.met[0].cell):
                return
        if streaks is None:
            if not self._is_explained_alone(trial):
                self._halve(chosen, trial)
            return
        doubted = self._explain_streaks(trial, streaks)
        near_streaks = {index for each in streaks for index in range(each.start - 1, each.stop + 1)}
        uncleared = doubted | near_streaks | trial.read_again()
        for index, met in enumerate(trial.met):
            if not self._journal.is_open(met.cell.id):
                continue
            if met.outcome is not None and (index not in uncleared or met.outcome.reason):
                self._rules.clear(met, trial)
            elif index in doubted and not self._journal.found_enough():
                self._leave_open(met.cell, trial)
        if all(self._journal.is_open(each.id) for each in chosen):
            for each in chosen:
                self._leave_open(each, trial)

    def _blame_by_causes(self, trial: Trial) -> bool:
        """Blame the cases during which the causes of the findings were seen; return whether that explains all."""
        caused = trial.findings_by_cause()
        for index, findings in caused.items():
            self._rules.blame(index, trial, findings)
        explained = [each for index, found in caused.items() if self._is_wrong(trial.met[index].cell) for each in found]
        return bool(explained) and len(explained) == len(trial.results.findings)

    def _explain_streaks(self, trial: Trial, streaks: Sequence[range]) -> set[int]:
        """Find the case behind each streak. Return the indexes of the cases up to the last unexplained streak."""
        doubted = set[int]()
        for streak in streaks:
            for index in streak:
                self._journal.of(trial.met[index].cell.id).suspected += 1
            if not self._explain(streak.start, trial):
                doubted |= set(range(streak.stop))
                if not self._journal.found_enough():
                    self.leave_unexplained(trial)
        return doubted

    def _explain(self, first: int, trial: Trial) -> bool:
        """Try the case with which a streak began, and then its neighbours; return whether one is a finding."""
        findings = trial.findings_during(first)
        if self._journal.is_open(trial.met[first].cell.id) and not (findings and trial.has_several_inputs):
            self._rules.blame(first, trial, findings)
        near = [trial.met[index].cell for index in (first, first + 1, first - 1) if 0 <= index < len(trial.met)]
        for case in near:
            if self._journal.is_open(case.id) and not self._journal.found_enough():
                self._rules.try_alone(case, suspected=True)
            if self._is_wrong(case):
                return True
        return False

    def _is_explained_alone(self, trial: Trial) -> bool:
        """Try the case after which the damage of a run was seen, and return whether it is a finding."""
        case = trial.seen_damaged_after if trial.results.findings else None
        if case is None or not (self._journal.is_open(case.id) and self._journal.may_go_on()):
            return False
        self._journal.say(f"{case.id} is tried alone, since the damage was first seen after it")
        self._rules.try_alone(case, suspected=True)
        return self._is_wrong(case)

    def _is_wrong(self, case: Case) -> bool:
        """Return whether a case is a finding. One whose fault had no effect explains nothing."""
        outcome = self._journal.of(case.id)
        return outcome.is_wrong and outcome.classes != ["vacuous"]

    def _halve(self, chosen: Sequence[Case], trial: Trial) -> None:
        journal = self._journal
        if journal.may_go_on():
            journal.say(
                f"the finding of {trial.folder.name} cannot be tied to one fault by its time, so its faults are split "
                "into two halves, and each half is tried separately"
            )
        before = self._findings(chosen)
        begun = [met.cell for met in trial.met] if trial.results.findings and len(trial.met) > 1 else chosen
        for half in (begun[: len(begun) // 2], begun[len(begun) // 2 :]):
            if (waiting := [each for each in half if journal.is_open(each.id)]) and journal.may_go_on():
                self.decide([waiting])
        if trial.results.findings and self._findings(chosen) == before:
            self.leave_unexplained(trial)

    def _findings(self, cases: Iterable[Case]) -> int:
        return sum(map(self._is_wrong, cases)) + len(self._journal.record.unexplained)

    def _leave_open(self, case: Case, trial: Trial) -> None:
        outcome = self._journal.of(case.id)
        outcome.attempts += 1
        if outcome.attempts >= _ATTEMPTS_MAX and outcome.status == "open":
            self._rules.give_up(case, trial)
