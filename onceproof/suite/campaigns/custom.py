"""A campaign of a user's own strategy, whose cases are faults for one description."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from onceproof.harness.base import foreign
from onceproof.harness.base.errors import BadInput
from onceproof.harness.record.campaign import CampaignRecord
from onceproof.suite.campaigns import journal
from onceproof.suite.campaigns.campaign import Campaign, Case, Job, Journal, Outcome, Runner, Runs, Say, Strategy
from onceproof.suite.campaigns.description import Description
from onceproof.suite.campaigns.shared_runs.by_verdict import ByVerdict
from onceproof.suite.campaigns.shared_runs.search import Search
from onceproof.suite.campaigns.shared_runs.trials import CellRunner
from onceproof.suite.execution.lookup import on_release

_NEXT, _END = "strategy: next", object()


@dataclass
class _Checked:
    """A user's strategy. Whatever is wrong with it, or with one of its cases, raises BadInput."""

    strategy: Strategy
    description: Description

    def next(self, outcomes: Mapping[str, Outcome], /) -> Runs:
        runs = foreign.call(_NEXT, lambda: self.strategy.next(outcomes))
        checked = self._each(foreign.call(_NEXT, partial(iter, runs)))
        return list(checked) if isinstance(runs, Sequence) else checked

    def _each(self, runs: Iterator[object]) -> Runs:
        seen = set[str]()
        while (run := foreign.call(_NEXT, partial(next, runs, _END))) is not _END:
            yield [self._case(it, seen) for it in run] if isinstance(run, list | tuple) else self._case(run, seen)

    def _case(self, case: object, seen: set[str]) -> Case:
        """Return a case as it is run. A shared run would have neither its own tables nor its own scenario."""
        if not (isinstance(case, Case) and isinstance(case.id, str)):
            raise BadInput(f"{_NEXT}: expected a Case, or a list of them; got {foreign.shown(case)}")
        if case.id in seen:  # its second outcome would replace its first
            raise BadInput(
                f"{_NEXT}: the case {case.id!r:.60} comes twice in what your strategy returned; allowed: each id "
                "once in a call of next()"
            )
        seen.add(case.id)
        if not case.skipped:
            foreign.call(f"case {case.id!r:.60}", lambda: self.description.under(case))
        return replace(case, alone=case.alone or bool(case.tables or case.scenario), one_instance=False)


def execute(
    strategy: Strategy,
    runner: Runner,
    file: Path,
    *,
    say: Say,
    seed: int | None,
    kafka: str | None,
    resume: bool,
    first: bool,
) -> CampaignRecord:
    """Try the cases of a strategy, with the options of `onceproof.run_campaign`, and raise as that does."""
    description = Description(file, brought_by="a campaign")
    loaded = on_release(description.loaded, kafka)
    runner.check({str(file): loaded})
    opened = Journal.open(
        runner.folder,
        resume=resume,
        say=say,
        first=first,
        seed=seed,
        kind="campaign",
        name=loaded.name,
        digest=journal.digest(loaded),
    )

    def job(case: Case) -> Job:
        own = case.scenario and case.scenario.model_copy(update={"name": description.name(case)})
        scenario, record = own or on_release(description.under(case), loaded.cluster.version), opened.record
        runner.check({case.id if own else str(description.write(case, runner.folder)): scenario})
        return scenario, record.seed + list(record.outcomes).index(case.id) if case.seed is None else case.seed

    campaign = Campaign(journal=opened, runner=runner, job=job, keep=True)
    campaign.share = Search(opened, CellRunner(file=file, loaded=loaded, runner=runner), ByVerdict(campaign)).decide
    with runner:
        campaign.run(_Checked(strategy, description))
    return opened.record
