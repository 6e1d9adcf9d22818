"""A soak: many runs with faults drawn from seeds. The scenarios take turns, and each run has a seed of its own.

    onceproof soak --count 50 --seed 1
    onceproof soak --hours 2

The logs of each run are also audited alone, without its history and its ledger. The folders of runs that are valid in
both ways are removed.

In a soak of hours, each run is judged and audited in another process, while the next one is executed. A finding ends
it. That run keeps its folder, and so does the one after it, which was executed meanwhile and is not counted.
"""

import itertools
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record.campaign import STATUS_OF
from onceproof.suite.campaigns.campaign import (
    Campaign,
    Case,
    FinishedRun,
    Journal,
    Outcome,
    Overlap,
    Runner,
    Say,
    Scenario,
)
from onceproof.suite.campaigns.soak.totals import Soak
from onceproof.suite.execution.finished_run import Line
from onceproof.suite.execution.run_audit import audit_of


class SoakStrategy:
    """So many `runs` of the scenarios, or so many `hours` of them, with the seeds from `seed` on.

    `done` has the runs of a soak that is resumed. Raises BadInput when these have other scenarios or seeds.
    """

    def __init__(
        self,
        runner: Runner,
        scenarios: Sequence[Scenario],
        *,
        seed: int,
        say: Say,
        runs: int = 0,
        hours: float | None = None,
        done: Soak | None = None,
    ) -> None:
        self._runner, self._scenarios, self._seed, self._runs, self._hours = runner, scenarios, seed, runs, hours
        self.soak = done or Soak()
        for line in self.soak.lines:
            if (has := _name(line.scenario, line.seed)) != (needs := self._case(max(seed, line.seed)).id):
                raise BadInput(f"{runner.folder / 'soak.json'}: the soak to resume has {has}; allowed: {needs}")
        self.journal = Journal.open(
            runner.folder, "soak", resume=done is not None, seed=seed, say=say, view=self._write, heeds_lints=False
        )
        self.journal.follow(map(_outcome, self.soak.lines))
        if hours:
            self.journal.ends_at = time.monotonic() + hours * 3600 - self.journal.record.seconds

    def execute(self) -> Soak:
        """Execute the runs. Raises HarnessError without a cluster, and TimeoutError if a verdict takes half an hour."""
        skipped = self.soak.skipped.items()
        self.journal.know(Outcome(case=name, status="skipped", says=[why]) for name, why in skipped)
        overlap: Overlap = "run" if self._hours else "none"
        Campaign(journal=self.journal, runner=self._runner, learn=self._learn, overlap=overlap).run(self)
        return self.soak

    def next(self, _outcomes: Mapping[str, Outcome], /) -> Iterable[Case]:
        """Return the runs of the scenarios in turn."""
        if not self._hours:
            return [self._case(self._seed + number) for number in range(self._runs)]
        endless = map(self._case, itertools.count(self._seed))
        return itertools.takewhile(lambda _: self.journal.may_go_on() and not self._has_ended(), endless)

    def _case(self, seed: int) -> Case:
        scenario = self._scenarios[(seed - self._seed) % len(self._scenarios)]
        return Case(id=_name(scenario.name, seed), scenario=scenario, seed=seed)

    def _has_ended(self) -> bool:
        return bool(self._hours) and any("invalid" in (line.verdict, line.audit) for line in self.soak.lines)

    def _learn(self, outcome: Outcome, finished: FinishedRun) -> Outcome | None:
        if self._has_ended():
            return None
        line = replace(finished.line, audit=finished.audit or audit_of(finished.run.folder, self._runner.master))
        self.soak.add(line, self.journal.folder)
        audited = _outcome(line)
        return outcome.model_copy(update={"status": audited.status, "headline": audited.headline, "verdict_line": ""})

    def _write(self) -> None:
        self.soak.write(self.journal.folder)
        if self.soak.held:  # a few runs may be unknown
            self.journal.record.conclude("passed", "nothing was found" * self.journal.record.is_over)


def _name(scenario: str, seed: int) -> str:
    return f"{scenario}, seed {seed}"


def _outcome(line: Line) -> Outcome:
    return Outcome(
        case=_name(line.scenario, line.seed),
        status="failed" if line.audit == "invalid" else STATUS_OF[line.verdict],
        headline=line.headline + f"; audit of its logs: {line.audit}" * (line.audit != "valid"),
        verdict=line.verdict,
        says=line.reasons,
        run=Path(line.folder or "").name,
    )
