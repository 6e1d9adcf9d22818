"""The first run of a quick battery of episodes, whose calm beginning takes the place of a run without faults.

Its plans are chosen before anything is known of the application's habits. These are read just before the first fault,
and the plans that do not fit them are left out (`onceproof/run/episodes/lookout.py`).

    no fault began       it was a run without faults
    valid                so are its calm episodes, and `no-faults` passes
    findings             they are placed as in any shared run
    a question           it ends the battery, since only the application's owner can answer it
    anything else        a run without faults tells whether the faults have anything to do with it
"""

from collections.abc import Sequence
from dataclasses import dataclass

from onceproof.suite.campaigns.battery import shared
from onceproof.suite.campaigns.battery.plans import NO_FAULTS
from onceproof.suite.campaigns.campaign import Campaign, Case, Outcome
from onceproof.suite.campaigns.shared_runs.search import Search
from onceproof.suite.campaigns.shared_runs.trials import Trial


def plans_of(waiting: Sequence[Case]) -> list[Case]:
    """Return the plans for that run, in their quick form; none if the first would stop a worker before it is due."""
    quick = (shared.quick(case) for case in waiting if not (case.alone or case.skipped))
    sharing = [case for case in quick if case]
    chosen = shared.groups(sharing, jobs=1)[0] if sharing else []
    return [] if not chosen or any("when" in keys for keys in chosen[0].faults) else chosen


@dataclass(kw_only=True)
class Opening:
    """Decides the plan `no_faults` and others in one run of `search`."""

    campaign: Campaign
    search: Search
    no_faults: Case

    def decide(self, chosen: Sequence[Case]) -> None:
        """Execute the run. Raises HarnessError when a cluster does not come up."""
        journal = self.campaign.journal
        [trial] = self.search.execute([chosen], self._show)
        if not trial.met:
            return
        if trial.results.verdict == "unknown" and not trial.asks_owner and trial.streaks() is None:
            self.campaign.try_alone([self.no_faults])
            if journal.of(NO_FAULTS).status != "passed":
                return
        self.search.conclude([case for case in chosen if journal.is_open(case.id)], trial)

    def _show(self, trial: Trial) -> None:
        if trial.results.verdict == "valid" or not trial.met:
            self._decide_no_faults(trial)
        if trial.met:
            self.search.show(trial)

    def _decide_no_faults(self, trial: Trial) -> None:
        campaign = self.campaign
        results = trial.results
        campaign.journal.take_run(trial.folder.name, results)
        outcome = Outcome.of(
            NO_FAULTS,
            results,
            run=trial.folder.name,
            command=campaign.runner.repeat_command(*campaign.job(self.no_faults)),
            shared=results.command if trial.met else "",
            seconds=0.0 if trial.met else trial.seconds,
            not_aimed="",
        )
        campaign.journal.add(outcome)
