"""Where a battery stands while it lasts: the state of each plan, and an estimate of the time that is left."""

import time
from collections.abc import Sequence
from typing import Literal

from onceproof.harness.record.campaign import CampaignRecord
from onceproof.harness.record.events import Event, FaultBegins, FaultOutcome, Noted
from onceproof.harness.record.events.of_faults import EPISODES_DIFFER
from onceproof.run.run import Run
from onceproof.suite.campaigns.battery import shared
from onceproof.suite.campaigns.campaign import Case

State = Literal["waiting", "running", "tried", "passed", "failed", "undecided", "not-reached"]
_START_S = 15.0  # estimates, for a run: until its first fault, and after its last
_END_S = 10.0
_ALONE_S = 12.0  # of load, in a run of one plan


def plans_by_fault(run: Run, cases: Sequence[Case]) -> dict[str, Case]:
    """Return the plan of each fault of a shared run, by the fault's id."""
    of_faults = (case for case in cases for _ in case.faults)
    return {fault.id: case for fault, case in zip(run.plan.faults, of_faults, strict=True)}


class Course:
    """Follows the runs of the battery with this `record` and these `plans`. Any thread may read it.

    `goes_on` is whether the battery continues after a finding.
    """

    def __init__(self, record: CampaignRecord, plans: dict[str, Case], *, goes_on: bool) -> None:
        self.goes_on = goes_on
        self._record = record
        self._plans = plans
        self._begun: dict[str, float] = {}  # the plans of the current run whose faults have begun
        self._ended: dict[str, float] = {}
        self._of_run: list[str] = []
        self._is_ending = False  # since episodes differ
        self._run_began = time.monotonic()

    def follow(self, run: Run, cases: Sequence[Case], *, is_shared: bool) -> None:
        """Take the next run, which has these plans."""
        self._run_began = time.monotonic()
        self._of_run = [case.id for case in cases]
        self._begun = {} if is_shared else dict.fromkeys(self._of_run, self._run_began)
        self._ended = {}
        self._is_ending = False
        by_fault = plans_by_fault(run, cases) if is_shared else {}

        def note(event: Event) -> None:
            if isinstance(event, FaultBegins) and event.fault in by_fault:
                self._begun.setdefault(by_fault[event.fault].id, event.at)
            elif isinstance(event, Noted) and event.what == EPISODES_DIFFER:
                self._is_ending = not self.goes_on
            elif isinstance(event, FaultOutcome) and event.fault in by_fault:
                self._ended[by_fault[event.fault].id] = event.at

        run.history.listen(note)

    @property
    def states(self) -> dict[str, State]:
        """The state of each plan that is not skipped. One that is `tried` waits for the verdict of its run."""
        states: dict[str, State] = {}
        for plan, outcome in self._record.outcomes.copy().items():
            if outcome.status == "skipped":
                continue
            if outcome.status != "open":
                states[plan] = outcome.status
            elif self._form(plan):
                states[plan] = "tried" if plan in self._ended else "running" if plan in self._begun else "waiting"
        return states

    @property
    def left_s(self) -> float:
        """About how long the battery goes on if nothing is found."""
        now = time.monotonic()
        states = self.states
        if self._is_ending:
            return 2 * _END_S
        ahead = list(filter(None, (self._form(plan) for plan in states if states[plan] in ("waiting", "running"))))
        of_run = [case for case in ahead if case.id in self._of_run]
        later = [case for case in ahead if case.id not in self._of_run and (case.faults or case.tables)]
        left_s = _END_S + max(0.0, self._run_began + _START_S - now)
        for case in of_run:
            left_s += max(0.0, self._pace * shared.seconds([case]) - (now - self._begun.get(case.id, now)))
        further_runs = sum(case.alone for case in later) + any(not case.alone for case in later)
        return left_s + self._pace * shared.seconds(later) + further_runs * (_START_S + _ALONE_S + _END_S)

    def _form(self, plan: str) -> Case | None:
        """Return a plan as it will be tried. A quick battery skips some only once it knows the application's habits."""
        case = self._plans.get(plan)
        is_undecided = self._record.is_quick and self._record.habits is None
        return shared.quick(case) if case and is_undecided else case

    @property
    def _pace(self) -> float:
        """How many times as long as their estimates the plans of this run have taken, as with a slow start."""
        begun = self._begun.copy()
        ended = {plan: at for plan, at in self._ended.copy().items() if plan in begun}
        estimate_s = shared.seconds([self._plans[plan] for plan in ended])
        taken_s = sum(at - begun[plan] for plan, at in ended.items())
        return (taken_s + _START_S) / (estimate_s + _START_S)  # the first plans count less
