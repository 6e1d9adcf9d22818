"""The journal of a campaign that is under way: it takes outcomes, saves them, and says whether to go on."""

import hashlib
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import Any, Self

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record import campaign
from onceproof.harness.record.campaign import CampaignRecord, Outcome
from onceproof.harness.record.results import Results
from onceproof.report import campaign_page
from onceproof.suite.execution.runner import told_to_stop

Say = Callable[[str], None]
_NOTES_MAX = 200
_DIGESTED_VERSION = 7  # of plans; it stays, so that a later release can resume a campaign
_INTERRUPTED = (
    "The campaign was interrupted before it had found the case that caused this, or before it had repeated that case "
    "alone."
)


@dataclass(kw_only=True)
class Journal:
    """The `record` of the campaign in `folder`. `say` is told of each outcome.

    With `first`, the first finding ends the campaign. No run begins after `ends_at`, a monotonic time, or once it is
    `stopped` by a file `stop`. `view` writes the files that only this kind of campaign has, and may conclude otherwise.
    A campaign that `heeds_lints` fails on one that is not waived.
    """

    record: CampaignRecord
    folder: Path
    say: Say
    first: bool = False
    ends_at: float = inf
    stopped: bool = False
    heeds_lints: bool = True
    view: Callable[[], None] = lambda: None
    _saved_at: float = field(default_factory=time.monotonic)

    @classmethod
    def open(
        cls,
        folder: Path,
        kind: str,
        name: str = "",
        *,
        resume: bool,
        digest: str = "",
        seed: int | None = None,
        **how: Any,
    ) -> Self:
        """Return a new journal, or with `resume` the one in the folder, if any. `how` are its further fields.

        Raises BadInput if that is damaged, or of another kind, description or seed.
        """
        record = CampaignRecord(kind=kind, name=name, digest=digest, seed=1 if seed is None else seed)
        if resume and (folder / campaign.FILE).exists():
            record = campaign.read(folder)
            others = {
                f"a {record.kind}": record.kind != kind,
                "another description, Kafka release or choice of cases": record.digest != digest,
                f"the seed {record.seed}": seed not in (None, record.seed),
            }
            if other := next((what for what, differs in others.items() if differs), ""):
                raise BadInput(
                    f"--resume: {folder / campaign.FILE} belongs to {other}; allowed: the same as before, or no "
                    "--resume"
                )
            for each in record.examining:  # a race need not recur
                record.unexplained.append(each.model_copy(update={"says": [*each.says, _INTERRUPTED]}))
            record.examining = []
        told_to_stop(folder)  # removes a file that was meant for an earlier campaign
        return cls(record=record, folder=folder, **how)

    def of(self, case: str) -> Outcome:
        """Return the outcome of a case, which is open if the case is new."""
        return self.record.outcomes.setdefault(case, Outcome(case=case))

    def is_open(self, case: str) -> bool:
        """Return whether a case is still to be tried."""
        return self.of(case).status == "open"

    def know(self, outcomes: Iterable[Outcome]) -> None:
        """Take outcomes that no new run has given, unless their cases are decided."""
        self.record.outcomes |= {each.case: each for each in outcomes if not self.of(each.case).is_decided}

    def follow(self, outcomes: Iterable[Outcome]) -> None:
        """Have only the outcomes that a campaign's own file gives. Where both are decided, the journal's says more."""
        decided = {case: each for case, each in self.record.outcomes.items() if each.is_decided}
        self.record.outcomes = {e.case: decided.get(e.case, e) if e.is_decided else e for e in outcomes}

    def next_seed(self) -> int:
        """Count a run, and return its seed. Save before it begins, so that a resumed campaign takes another."""
        self.record.runs += 1
        return self.record.seed * 1000 + self.record.runs

    def take_verdict(self, run: str, results: Results) -> None:
        """Let the verdict of the run with this folder replace what was seen during it, unless it is `unknown`."""
        if results.verdict != "unknown":
            self.record.sightings.pop(run, None)

    def take_run(self, run: str, results: Results) -> None:
        """Keep the lints, the waivers, the blind spots and the notes of the run with this folder."""
        record = self.record
        self.take_verdict(run, results)
        known = {each.name for each in record.lints}
        record.lints += [each for each in results.lints or () if self.heeds_lints and each.name not in known]
        record.add_limits(results.limits)
        for note in (each.says for each in results.limits):
            if note in record.notes or len(record.notes) < _NOTES_MAX:
                record.notes[note] = run

    def examine(self, outcome: Outcome) -> None:
        """Save a finding that further runs are to explain or confirm, so that no interruption loses it."""
        self.record.sightings.pop(outcome.run, None)
        self.record.examining.append(outcome)
        self.save()

    def add(self, outcome: Outcome, *, quietly: bool = False) -> None:
        """Take the outcome of a case. Unless that is done `quietly`, it is saved and told at once."""
        before = self.of(outcome.case)
        outcome.attempts, outcome.suspected = before.attempts, before.suspected
        self.record.outcomes[outcome.case] = outcome
        self.record.examining = [each for each in self.record.examining if each.case != outcome.case]
        if not quietly:
            self.save()
            counted = [each.is_decided for each in self.record.outcomes.values() if each.status != "skipped"]
            self.say(f"{sum(counted)}/{len(counted)}  {outcome.case}: {outcome.result}")
            if outcome.status in ("passed", "failed") and (did := self.record.does.get(outcome.case)):
                self.say(f"  {did}")
            for says in () if outcome.shared else outcome.says:  # what a shared run has found was shown at its end
                self.say(f"  {says}")

    def save(self) -> None:
        """Write the files of the campaign. Whenever the process is killed, they can be resumed."""
        record, before, self._saved_at = self.record, self._saved_at, time.monotonic()
        record.seconds += self._saved_at - before
        record.conclude()
        self.view()
        record.write(self.folder)
        campaign_page.write(record, self.folder)

    def found_enough(self) -> bool:
        """Return whether the only finding that was wanted is there. A hole of the protocol is none."""
        every = (*self.record.outcomes.values(), *self.record.unexplained)
        return self.first and any(each.is_wrong and not each.issue for each in every)

    def is_called_off(self) -> bool:
        """Return whether there has been a file `stop`, or the only finding that was wanted."""
        self.stopped |= told_to_stop(self.folder)
        return self.stopped or self.found_enough()

    def may_go_on(self) -> bool:
        """Return whether another run may be planned."""
        return not self.is_called_off() and time.monotonic() < self.ends_at


def digest(scenario: Scenario, *options: object) -> str:
    """Return what tells a scenario with these options from any other."""
    return hashlib.sha256(f"{plan.make(scenario, 0).to_json(_DIGESTED_VERSION)} {options}".encode()).hexdigest()[:16]
