"""A battery: one pipeline or application under each of the faults that an expert would try.

The first run has no faults, and shows which plans fit. If it is valid, the plans follow each other in shared runs
(`shared_runs/by_verdict.py`). Those that change a whole run come last, each in a run of its own. In a quick battery of
episodes, the sweep comes first (`sweeping.py`), and the first shared run also stands
for the one without faults (`opening.py`).

Each plan is an ordinary scenario: the file with the faults of the plan below it. It is written next to the page, and
`onceproof run` repeats it.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from functools import partial
from math import inf
from pathlib import Path

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.line_width import fitted
from onceproof.harness.cluster.lane_share import WORKER_LANES
from onceproof.harness.episodes import trial_words
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.model.plans.trials import Trial
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.campaign import CampaignRecord, Coverage, Habits, SkippedBy
from onceproof.harness.record.events import MembersRemoved, SweepEnded, TrialEnded
from onceproof.run.episodes.lookout import CALM_S, Steering
from onceproof.run.run import Run
from onceproof.suite.campaigns import habits, journal
from onceproof.suite.campaigns.battery import earlier, opening, page, plans, shared, sweeping
from onceproof.suite.campaigns.battery.course import Course, plans_by_fault
from onceproof.suite.campaigns.battery.page import Battery
from onceproof.suite.campaigns.battery.plans import ABORTED, NO_FAULTS
from onceproof.suite.campaigns.battery.sightings import Sightings
from onceproof.suite.campaigns.campaign import Campaign, Case, FinishedRun, Job, Journal, Outcome, Runner, Runs, Say
from onceproof.suite.campaigns.description import Description
from onceproof.suite.campaigns.shared_runs.by_verdict import ByVerdict
from onceproof.suite.campaigns.shared_runs.search import Search
from onceproof.suite.campaigns.shared_runs.trials import CellRunner
from onceproof.suite.execution import preflight, sharing
from onceproof.suite.execution.lookup import on_release

_QUICK_RUNS_MAX = 2
_REPEAT_AT_S = 1.0
_NOT_FAILED = "it is not among the plans that failed in the last battery"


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
        last_failed: bool = False,
    ) -> None:
        self._description = Description(file)
        name = self._description.loaded.name
        last = earlier.last(runner.folder, name) if last_failed or resume else None
        self._repeats: list[str] = []
        if last:
            self._repeats = last.repeats if resume else earlier.plans_to_repeat(last)
        if last_failed and not self._repeats:
            say(f"--last-failed: no plan of {name} has failed in {runner.folder}, so all plans are tried")
            quick |= last is not None and last.is_quick
        if last and self._repeats:  # in the form in which they have failed
            quick = last.is_quick
            kafka = kafka or last.kafka or None
            seed = last.seed if seed is None else seed
            has_shared = last.habits is not None and NO_FAULTS not in self._repeats
            only = () if has_shared else self._repeats
        self._loaded = loaded = on_release(self._description.loaded, kafka)
        folder = preflight.writable(runner.folder)
        self._only = bool(only)
        self._quick = quick
        self._is_new = not resume
        self._has_opened = False
        digest = journal.digest(loaded, list(only) or self._repeats, quick)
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
        self.journal.record.is_quick = quick
        self.journal.record.kafka = loaded.cluster.version if kafka else ""
        if last and self._repeats:
            self._succeed(last)
        if resume:
            self._reopen_sweep()
        self._plans: dict[str, Case] = {}
        self.course = Course(self.journal.record, self._plans, goes_on=not self.journal.first)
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
        failures = last.wrong if last and last_failed else []
        self._cells = CellRunner(
            file=file,
            loaded=loaded,
            runner=runner,
            workload=shared.load_to_repeat(loaded, failures) if failures else shared.load(loaded),
            first_at_s=self._first_at_s,
        )
        rules = ByVerdict(self._campaign, self._worded, expects_no_twin=sharing.always_has_cluster(loaded))
        self._search = Search(self.journal, self._cells, rules)
        self._campaign.share = self._share
        runner.on_prepared = self._steer
        if last and self._repeats and not (only or resume):
            self._adapt_as(last)
        if self.journal.record.side_by_side:
            runner.allow_sharing(loaded)
        if self.journal.record.habits and resume:
            self._adapt()

    @property
    def battery(self) -> Battery:
        """What has come of the plans so far."""
        return Battery.of(self.journal.record, quick=self._quick)

    def execute(self) -> Battery:
        """Try the plans. Raises HarnessError when a cluster does not come up."""
        if self._is_new:
            earlier.keep_page(self.journal.folder)
        with self._campaign.runner:
            self._campaign.run(self)
        return self.battery

    def next(self, outcomes: Mapping[str, Outcome], /) -> Runs:
        """Return the run without faults, then shared runs, and then the plans that need their own."""
        waiting = [each for each in self._plans.values() if each.id not in outcomes]
        if self._only:
            return waiting
        if self._quick and (sweep := [case for case in waiting if case.sweeps]):
            return sweep
        if self._may_open and (chosen := opening.plans_of(waiting)):
            self._announce([chosen], "the next run tries these plans together, and skips any that do not apply")
            return [chosen]
        if not waiting:
            return []
        if NO_FAULTS not in outcomes:  # in a whole battery, the run with aborted inputs decides both if it is valid
            return [next((each for each in waiting if each.id == ABORTED and not self._quick), waiting[0])]
        sharing_runs = [each for each in waiting if not each.alone]
        if outcomes[NO_FAULTS].is_wrong or not sharing_runs:  # then every plan would have that finding
            return waiting
        if self.journal.record.wrong:  # another crash would cost the run of the others
            sharing_runs = [each for each in sharing_runs if each.turn != "last"] or sharing_runs
        groups = self._search.next_runs(sharing_runs, partial(shared.groups, jobs=self._runs_at_a_time()))
        self._announce(groups)
        return groups

    def _announce(self, groups: Sequence[Sequence[Case]], says: str = "a run will try these plans together") -> None:
        for group in (group for group in groups if len(group) + len(groups) > 2):
            self.journal.say(fitted(f"{says}: {', '.join(plan.id for plan in group)}"))

    @property
    def _first_at_s(self) -> float:
        """When the first fault of a shared run comes at the latest. Episodes' standard has got the program going."""
        if not self._loaded.pipeline.expectation.episodes:
            return inf
        return _REPEAT_AT_S if self._repeats else CALM_S

    @property
    def _may_open(self) -> bool:
        is_first = not self._has_opened and self.journal.is_open(NO_FAULTS) and self.journal.record.habits is None
        return is_first and self._quick and self._loaded.pipeline.expectation.episodes

    def _share(self, groups: Sequence[Sequence[Case]]) -> None:
        """Decide plans in shared runs. One that has failed in such a run is repeated in one, even if it is alone."""
        if self._may_open:
            self._has_opened = True
            first_run = opening.Opening(campaign=self._campaign, search=self._search, no_faults=self._plans[NO_FAULTS])
            first_run.decide(groups[0])
            self.journal.record.side_by_side = self._campaign.runner.may_share(self._loaded)
        elif self._repeats and not self.journal.record.runs:
            self._repeat(groups[0])
        else:
            self._search.decide(groups)

    def _repeat(self, failed: Sequence[Case]) -> None:
        """A run that ends before its first fault, as after an edit that does not compile, leaves all undecided."""
        [trial] = self._search.execute([failed], lambda _: None)
        if trial.met or trial.results.verdict == "valid":
            self._search.show(trial)
            self._search.conclude(failed, trial)
            return
        for case in failed:
            self.journal.add(Outcome.of(case.id, trial.results, run=trial.folder.name))

    def _steer(self, run: Run) -> None:
        """Follow a run, and let it end its faults early until the battery has its first finding."""
        record = self.journal.record
        name = run.plan.scenario.name
        cases = self._cells.cells_of.get(name)
        alone = [self._plans[plan] for plan, (scenario, _) in self._jobs.items() if scenario.name == name]
        self.course.follow(run, cases or alone, is_shared=cases is not None)
        if cases is None:
            plan_ids = {fault.id: case.id for case in alone for fault in run.plan.faults}
        else:
            plan_ids = {fault: case.id for fault, case in plans_by_fault(run, cases).items()}
        run.history.listen(Sightings(record, run.folder.name, plan_ids).note)
        is_opening = cases is not None and record.habits is None
        run.steering = Steering(
            stops_early=self.journal.first or not record.wrong,
            needs_one_finding=self.journal.first,
            unfit=partial(self._unfit, run, cases or ()) if is_opening else None,
        )

    def _unfit(self, run: Run, cases: Sequence[Case]) -> dict[str, str]:
        """Learn the habits from the calm beginning of a run, and return why some of its faults are left out."""
        self._take_habits(run, habits.of_calm_load(run))
        reasons = {}
        for fault, case in plans_by_fault(run, cases).items():
            if not self.journal.is_open(case.id):
                reasons[fault] = "; ".join(self.journal.of(case.id).says)
            elif self._plans[case.id].faults != case.faults:
                reasons[fault] = "a later run has it with keys that fit the application"
        return reasons

    def _reopen_sweep(self) -> None:
        """Go on with the trials for which a sweep that has passed had no time."""
        record = self.journal.record
        coverage = record.coverage
        if coverage and coverage.left_for_time and record.outcomes[coverage.plan].status == "passed":
            record.outcomes[coverage.plan] = Outcome(case=coverage.plan)

    def _succeed(self, last: CampaignRecord) -> None:
        """Note which plans of the last battery are repeated, and with which seeds."""
        record = self.journal.record
        record.repeats = self._repeats
        if record.seed == last.seed:
            record.seeds = dict(last.seeds)
        if last.coverage and not record.coverage:
            record.coverage = Coverage(failed=last.coverage.failed)
        for plan, outcome in last.outcomes.items():
            if plan in self._repeats:
                self.journal.know([Outcome(case=plan)])
            elif outcome.status == "skipped":
                self.journal.know([outcome])
            else:
                self.journal.know(
                    [Outcome(case=plan, status="skipped", skipped_by="--last-failed", says=[_NOT_FAILED])]
                )

    def _adapt_as(self, last: CampaignRecord) -> None:
        """Give the failed plans the form that they had in the last battery."""
        record = self.journal.record
        record.habits = last.habits
        record.side_by_side = last.side_by_side
        self._adapt()
        if gone := [plan for plan in self._repeats if plan not in self._plans or not self.journal.is_open(plan)]:
            raise BadInput(
                f"--last-failed: the plan {gone[0]} no longer fits the description; allowed: a battery without "
                "--last-failed"
            )

    def _take(self, cases: Sequence[Case]) -> dict[str, Path]:
        """Take further plans, and return the files of those that can be run."""
        loaded, paths = self._loaded, {}
        for case in cases:
            if self._repeats and case.id not in self._repeats:
                continue
            if self.journal.of(case.id).skipped_by == "the sweep":  # in a battery that is resumed
                continue
            if not self._only and (
                self._skips(case, "the description", plans.exclusion(case, loaded))
                or self._skips(case, "the cluster", plans.obstacle(case, loaded))
            ):
                continue
            scenario = self._scenario_of(self._as_swept(case) if case.sweeps else case)
            if self._only or not self._skips(case, "the description", preflight.further_inputs(scenario)):
                seed = self.journal.record.seeds.setdefault(case.id, self.journal.record.seed + len(self._jobs))
                self._jobs[case.id] = scenario, seed
                self._plans[case.id] = case
                self.journal.know([Outcome(case=case.id)])
                self.journal.record.does[case.id] = case.does
                paths[case.id] = self._description.write(case, self.journal.folder)
        return paths

    def _scenario_of(self, case: Case) -> Scenario:
        return on_release(self._description.under(case), self._loaded.cluster.version)

    def _as_swept(self, sweep: Case) -> Case:
        coverage = self.journal.record.coverage or Coverage()
        rest = [coverage.failed] if coverage.failed else coverage.left_for_time
        keys = (sweep.quick or {}) if self._quick else {}
        return sweeping.with_keys(sweep, keys | ({"rest": rest} if rest else {}))

    def _skips(self, case: Case, by: SkippedBy, why: str) -> bool:
        self.journal.know([Outcome(case=case.id, status="skipped", skipped_by=by, says=[why])] if why else ())
        return bool(why)

    def _learn(self, outcome: Outcome, finished: FinishedRun) -> Outcome:
        """Take what the run without faults has shown."""
        record = self.journal.record
        if self._plans[outcome.case].sweeps:
            return self._learn_from_sweep(outcome, finished)
        both = outcome.case == ABORTED and outcome.status == "passed" and record.habits is None
        if not self._only and (outcome.case == NO_FAULTS or both):
            record.side_by_side = self._campaign.runner.may_share(self._loaded)
            self._take_habits(finished.run, habits.of_run(finished))
            if both and self.journal.is_open(NO_FAULTS):
                command = self._campaign.runner.repeat_command(*self._jobs[NO_FAULTS])
                changed = {"case": NO_FAULTS, "command": command, "shared": outcome.command}
                self.journal.add(outcome.model_copy(update=changed), quietly=True)
        outcome.without_session = finished.run.history.events().first(MembersRemoved) is not None
        return self._worded(outcome)

    def _learn_from_sweep(self, outcome: Outcome, finished: FinishedRun) -> Outcome:
        """A run that has not come to its first trial was one without faults, unless it has stopped an instance."""
        record = self.journal.record
        events = finished.run.history.events()
        record.coverage = sweeping.coverage_of(outcome.case, events, record.coverage)
        if trial := sweeping.failed_trial(finished.results, events):
            alone = self._scenario_of(sweeping.with_keys(self._plans[outcome.case], {"trial": trial.trial}))
            outcome.command = self._campaign.runner.repeat_command(alone, finished.results.seed)
            outcome.trial = trial_words.headline(trial)
            outcome.says.extend(_ways_around(trials.parse(trial.trial), outcome))
            record.coverage = (record.coverage or Coverage()).model_copy(update={"failed": trial.trial})
        elif not (self._only or events.first(TrialEnded)):
            return self._without_trials(outcome, events.first(SweepEnded))
        if self._quick and record.coverage and outcome.status == "passed":
            for case, why in sweeping.needless(list(self._plans.values()), record.coverage.swept):
                self._skips(case, "the sweep", why)
        outcome.without_session = events.first(MembersRemoved) is not None
        return outcome

    def _without_trials(self, outcome: Outcome, ended: SweepEnded | None) -> Outcome:
        is_undisturbed = not (ended and ended.has_stopped_instances)
        if outcome.is_wrong and is_undisturbed and self.journal.is_open(NO_FAULTS):
            command = self._campaign.runner.repeat_command(*self._jobs[NO_FAULTS])
            return outcome.model_copy(update={"case": NO_FAULTS, "command": command})
        if outcome.is_wrong:
            return outcome
        why = "; ".join(ended.limits if ended else ()) or "no sample causes an operation that can be told apart"
        return Outcome(case=outcome.case, status="skipped", skipped_by="the sweep", says=[why], run=outcome.run)

    def _take_habits(self, run: Run, shown: Habits) -> None:
        record = self.journal.record
        record.habits = shown
        if run.workers.tracker:  # only the requests may have shown that there is a share group
            learnt = plans.every(self._loaded, Observed(pipeline=run.names.pipeline, queried=shown.queried))
            self.journal.know(Outcome(case=case.id) for case in learnt if case.suits and case.id not in record.outcomes)
        self._adapt()

    def _adapt(self) -> None:
        """Give the plans the form in which they share runs, and skip those that do not fit what was observed."""
        loaded, record = self._loaded, self.journal.record
        assert record.habits is not None
        observed = Observed(pipeline=loaded.pipeline, **asdict(record.habits))
        cases = [each for each in plans.every(loaded, observed) if each.suits or each.id in record.outcomes]
        self._take([each for each in cases if each.id not in self._plans])
        for case in (each for each in cases if each.id in self._plans):
            tried = shared.quick(case) if self._quick else shared.drawn(case, *self._jobs[case.id])
            if self.journal.of(case.id).skipped_by == "the sweep":
                continue
            if not self._skips(case, "the run without faults", case.skipped):
                self._skips(case, "--quick", "--quick skips it" * (tried is None))
            self._plans[case.id] = tried or case

    def _worded(self, outcome: Outcome) -> Outcome:
        """Add to the outcome of a plan how to leave it out, and note if it has not waited for a session."""
        case = self._plans[outcome.case]
        if outcome.is_wrong and (word := plans.brings(case)):
            outcome.says.append(_how_to_skip(word))
        habits_shown = self.journal.record.habits
        if outcome.shared and habits_shown and habits_shown.in_group:
            outcome.without_session = any(keys.get("skip_session") for keys in case.faults)
        return outcome

    def _runs_at_a_time(self) -> int:
        need = sharing.need(self._loaded, 0)
        if self._search.disturbed or self._repeats or need == "machine":
            return 1
        on_lanes = len(WORKER_LANES) // self._loaded.workload.workers
        jobs = min(self._cells.jobs, on_lanes if need == "lanes" else sharing.clusters_max(self._cells.jobs))
        return min(jobs, _QUICK_RUNS_MAX) if self._quick else jobs


def _ways_around(trial: Trial, outcome: Outcome) -> Iterator[str]:
    """Yield how to leave out a trial whose inputs may never come so."""
    if trial.odd in ("poison", "tombstone"):
        yield _how_to_skip(trial.odd)
    if trial.pair and trial.first_kind != "delay" and outcome.status != "failed":
        pair = trial.pair.name
        yield f'If samples {pair} never come in the other order, set `"{pair}" = "ordered"` in [episodes.pairs].'


def _how_to_skip(word: str) -> str:
    how = f'set `never = ["{word}"]` in its table, or in [load], to skip this plan.'
    return f"If this cannot happen to the input, {how}"
