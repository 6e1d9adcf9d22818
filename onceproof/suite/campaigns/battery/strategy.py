"""A battery: one pipeline or application under each of the faults that an expert would try.

The first run has no faults, and shows which plans fit. If it is valid, the plans follow each other in shared runs
(`shared_runs/by_verdict.py`). Those that change a whole run come last, each in a run of its own.

Each plan is an ordinary scenario: the file with the faults of the plan below it. It is written next to the page, and
`onceproof run` repeats it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path

from onceproof.harness.base import files
from onceproof.harness.cluster.lane_share import WORKER_LANES
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.record.campaign import SkippedBy
from onceproof.suite.campaigns import habits, journal
from onceproof.suite.campaigns.battery import page, plans, shared
from onceproof.suite.campaigns.battery.page import Battery
from onceproof.suite.campaigns.battery.plans import ABORTED, NO_FAULTS
from onceproof.suite.campaigns.campaign import Campaign, Case, FinishedRun, Job, Journal, Outcome, Runner, Runs, Say
from onceproof.suite.campaigns.description import Description
from onceproof.suite.campaigns.shared_runs.by_verdict import ByVerdict
from onceproof.suite.campaigns.shared_runs.search import Search
from onceproof.suite.campaigns.shared_runs.trials import CellRunner
from onceproof.suite.execution import preflight, sharing
from onceproof.suite.execution.lookup import on_release

_QUICK_RUNS_MAX = 2


class BatteryStrategy:
    """The battery of a description, with the options of `onceproof battery`.

    Raises BadInput before anything starts when a plan cannot be run, or the folder cannot be resumed.
    """

    def __init__(
        self,
        runner: Runner,
        file: Path,
        *,
        say: Say,
        seed: int | None = None,
        kafka: str | None = None,
        only: Sequence[str] = (),
        quick: bool = False,
        first: bool = False,
        resume: bool = False,
    ) -> None:
        self._description, self._only, self._quick = Description(file), bool(only), quick
        self._loaded = loaded = on_release(self._description.loaded, kafka)
        folder, digest = preflight.writable(runner.folder), journal.digest(loaded, list(only), quick)
        self.journal = Journal.open(
            folder,
            resume=resume,
            say=say,
            first=first or quick,
            seed=seed,
            kind="battery",
            name=loaded.name,
            digest=digest,
        )
        self.journal.view = lambda: files.write(folder / page.PAGE, self.battery.page())
        self._plans: dict[str, Case] = {}
        self._jobs: dict[str, Job] = {}
        if not only:
            runner.check({str(file): loaded}, dry_run=True)
        paths = self._take(plans.wanted(loaded, list(only)) if only else [e for e in plans.every(loaded) if e.suits])
        runner.check({str(path): self._jobs[plan][0] for plan, path in paths.items()})
        self._campaign = Campaign(
            journal=self.journal,
            runner=runner,
            job=lambda case: self._jobs[case.id],
            learn=self._learn,
            overlap="none" if self.journal.first else "start",
            keep=True,
        )
        self._cells = CellRunner(file=file, loaded=loaded, runner=runner, workload=shared.load(loaded))
        self._search = Search(self.journal, self._cells, ByVerdict(self._campaign, self._worded))
        self._campaign.share = self._search.decide
        if self.journal.record.side_by_side:
            runner.allow_sharing(loaded)
        if self.journal.record.habits:
            self._adapt()

    @property
    def battery(self) -> Battery:
        """What has come of the plans so far."""
        return Battery.of(self.journal.record, quick=self._quick)

    def execute(self) -> Battery:
        """Try the plans. Raises HarnessError when a cluster does not come up."""
        with self._campaign.runner:
            self._campaign.run(self)
        return self.battery

    def next(self, outcomes: Mapping[str, Outcome], /) -> Runs:
        """Return the run without faults, then shared runs, and then the plans that need their own."""
        waiting = [each for each in self._plans.values() if each.id not in outcomes]
        if self._only:
            return waiting
        if NO_FAULTS not in outcomes:  # in a whole battery, the run with aborted inputs decides both if it is valid
            return [next((each for each in waiting if each.id == ABORTED and not self._quick), waiting[0])]
        sharing_runs = [each for each in waiting if not each.alone]
        if outcomes[NO_FAULTS].status != "passed" or not sharing_runs:  # then every plan would have that finding
            return waiting
        if self.journal.record.wrong:  # another crash would cost the run of the others
            sharing_runs = [each for each in sharing_runs if each.turn != "last"] or sharing_runs
        groups = self._search.next_runs(sharing_runs, partial(shared.groups, jobs=self._runs_at_a_time()))
        for each in (each for each in groups if len(each) + len(groups) > 2):
            self.journal.say(f"in one run: {', '.join(plan.id for plan in each)}")
        return groups

    def _take(self, cases: Sequence[Case]) -> dict[str, Path]:
        """Take further plans, and return the files of those that can be run."""
        loaded, paths = self._loaded, {}
        for case in cases:
            if not self._only and (
                self._skips(case, "the description", plans.exclusion(case, loaded))
                or self._skips(case, "the cluster", plans.obstacle(case, loaded))
            ):
                continue
            scenario = on_release(self._description.under(case), loaded.cluster.version)
            if self._only or not self._skips(case, "the description", preflight.further_inputs(scenario)):
                self._jobs[case.id], self._plans[case.id] = (scenario, self.journal.record.seed + len(self._jobs)), case
                self.journal.know([Outcome(case=case.id)])
                paths[case.id] = self._description.write(case, self.journal.folder)
        return paths

    def _skips(self, case: Case, by: SkippedBy, why: str) -> bool:
        self.journal.know([Outcome(case=case.id, status="skipped", skipped_by=by, says=[why])] if why else ())
        return bool(why)

    def _learn(self, outcome: Outcome, finished: FinishedRun) -> Outcome:
        """Take what the run without faults has shown."""
        record = self.journal.record
        both = outcome.case == ABORTED and outcome.status == "passed" and record.habits is None
        if not self._only and (outcome.case == NO_FAULTS or both):
            record.habits, record.side_by_side = habits.of_run(finished), self._campaign.runner.may_share(self._loaded)
            if finished.run.workers.tracker:  # only the requests may have shown that there is a share group
                observed = Observed(pipeline=finished.run.names.pipeline, queried=record.habits.queried)
                learnt = plans.every(self._loaded, observed)
                self.journal.know(Outcome(case=e.id) for e in learnt if e.suits and e.id not in record.outcomes)
            self._adapt()
            if both and self.journal.is_open(NO_FAULTS):
                command = self._campaign.runner.repeat_command(*self._jobs[NO_FAULTS])
                changed = {"case": NO_FAULTS, "command": command, "shared": outcome.command}
                self.journal.add(outcome.model_copy(update=changed), quietly=True)
        return self._worded(outcome)

    def _adapt(self) -> None:
        """Give the plans the form in which they share runs, and skip those that do not fit what was observed."""
        loaded, record = self._loaded, self.journal.record
        assert record.habits is not None
        observed = Observed(pipeline=loaded.pipeline, **asdict(record.habits))
        cases = [each for each in plans.every(loaded, observed) if each.suits or each.id in record.outcomes]
        self._take([each for each in cases if each.id not in self._plans])
        for case in (each for each in cases if each.id in self._plans):
            tried = shared.quick(case) if self._quick else shared.drawn(case, *self._jobs[case.id])
            if not self._skips(case, "the run without faults", case.skipped):
                self._skips(case, "--quick", "--quick skips it" * (tried is None))
            self._plans[case.id] = tried or case

    def _worded(self, outcome: Outcome) -> Outcome:
        """Add to the outcome of a plan how to leave it out, and note if it has not waited for a session."""
        case = self._plans[outcome.case]
        if outcome.is_wrong and (word := plans.brings(case)):
            how = f'set `never = ["{word}"]` in its table, or in [load], to skip this plan.'
            outcome.says.append(f"If this cannot happen to the input, {how}")
        outcome.without_session = bool(outcome.shared) and any(keys.get("skip_session") for keys in case.faults)
        return outcome

    def _runs_at_a_time(self) -> int:
        if self._search.disturbed or sharing.need(self._loaded, 0) != "lanes":
            return 1
        jobs = min(self._cells.jobs, len(WORKER_LANES) // self._loaded.workload.workers)
        return min(jobs, _QUICK_RUNS_MAX) if self._quick else jobs
