"""The rules by which a battery, or a user's strategy, decides cases in shared runs.

    passed     its faults were seen to take effect in a valid run, and the workers recovered from them
    failed     anomalies began during it, in a run that had no neighbours or that shows their cause
    undecided  the application has stopped for good at its odd records, as the cause of that shows

Any other outcome comes from a run of the case alone.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from onceproof.harness.model.plans import traits
from onceproof.harness.record.campaign import RunDamage
from onceproof.harness.record.results import Finding, Reason, decide
from onceproof.suite.campaigns.campaign import Campaign, Case, Outcome
from onceproof.suite.campaigns.shared_runs.trials import CellOutcome, Trial


@dataclass
class ByVerdict:
    """The rules for a campaign. `worded` may add to the outcome that a shared run gives a case.

    An application that `expects_no_twin` has fixed names, and may have fixed files too. So not even a finding with a
    cause is proved by a run that had neighbours.
    """

    campaign: Campaign
    worded: Callable[[Outcome], Outcome] = lambda outcome: outcome
    expects_no_twin: bool = False

    def accept(self, trial: Trial) -> None:
        """If the first finding ends the campaign, let a proved one do so even if no case can be blamed for it.

        So does a question to the application's owner. A finding without a time is first tied to its case by halving.
        """
        is_halved = len(trial.met) > 1 and trial.streaks() is None
        is_final = trial.asks_owner or (self._are_proved(trial.results.findings, trial) and not is_halved)
        if self.campaign.journal.first and is_final:
            self.campaign.journal.record.unexplained.append(trial.outcome)

    def try_alone(self, case: Case, *, suspected: bool) -> None:  # noqa: ARG002
        """Decide a case by its own scenario."""
        self.campaign.try_alone([case])

    def blame(self, index: int, trial: Trial, findings: Sequence[Finding]) -> None:
        """Give a case what began during it, if that is proved."""
        met, reasons, record = trial.met[index], trial.reasons_during(index), self.campaign.journal.record
        stuck = any(each.cause for each in reasons) and any(traits.of(each).odd_records for each in met.cell.specs)
        if self._are_proved(findings, trial) and not met.missing:
            record.unexplained = [each for each in record.unexplained if each.run != trial.folder.name]
            self._add(met, trial, findings, reasons)
        elif stuck and not findings:
            self._add(met, trial, findings, reasons)

    def clear(self, met: CellOutcome, trial: Trial) -> None:
        """Let a case pass if its run is valid. One without effect, or after which workers hung, runs alone."""
        assert met.outcome is not None
        if why := met.outcome.reason or met.missing:
            self._retry(met.cell, why)
        elif trial.results.verdict == "valid":
            self._add(met, trial, [], [])

    def give_up(self, case: Case, _trial: Trial) -> None:
        """Run a case alone."""
        self._retry(case, "runs with several cases did not decide it")

    def _retry(self, case: Case, why: str) -> None:
        if self.campaign.journal.may_go_on():
            self.campaign.journal.say(f"{case.id} is tried alone: {why}")
            self.campaign.try_alone([case])

    def _add(self, met: CellOutcome, trial: Trial, findings: Sequence[Finding], reasons: Sequence[Reason]) -> None:
        results = replace(trial.results, verdict=decide(findings, reasons), findings=findings, reasons=reasons)
        results = replace(results, not_aimed={at: why for at, why in results.not_aimed.items() if at in met.faults})
        outcome = Outcome.of(
            met.cell.id,
            results,
            damage=RunDamage.of(trial.results),
            run=trial.folder.name,
            fault=met.fault,
            command=self.campaign.runner.repeat_command(*self.campaign.job(met.cell)),
            shared=results.command,
            seconds=round(trial.seconds / len(trial.met), 1),
            inputs=trial.inputs_until_damage,
            recovery_s=met.outcome.recovery_s if met.outcome else None,
        )
        self.campaign.journal.add(self.worded(outcome))

    def _are_proved(self, findings: Sequence[Finding], trial: Trial) -> bool:
        """Return whether these findings are the application's own: another run of it may share a file with this one."""
        if not trial.had_neighbours:
            return bool(findings)
        return not self.expects_no_twin and any(finding.cause for finding in findings)
