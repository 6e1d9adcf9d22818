"""The search of a hunt: choose a run, execute it, and learn from it, until the time is over.

The first runs have the trials of the sweep of brokers, and the others are drawn.

A run is judged while the workers of the next one start. Its folder stays if it is the example of a result, or shows
something that is not known.
"""

import itertools
import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path

from onceproof.harness.artifacts import jars, versions
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios.ageing import TIERED_SINCE
from onceproof.harness.model.spec import ClusterSpec
from onceproof.harness.record.results import EXAMINED_MAX
from onceproof.report.stored_run import StoredRun
from onceproof.suite.campaigns.campaign import Campaign, Case, FinishedRun, Journal, Outcome, Runner, Say
from onceproof.suite.hunt import broker_sweep, ingredients, known
from onceproof.suite.hunt.known import Sighting
from onceproof.suite.hunt.state import Hunt, HuntResult, HuntRun, SweptTrial
from onceproof.suite.hunt.swarm import PROTOCOL

_SWEEP_SHARE = 1 / 3  # of a hunt's time


def new_hunt(kafka: str, previous: str | None, *, seed: int, tiered: bool = False) -> Hunt:
    """Return a hunt without runs. Raises BadInput when a release does not exist, or `previous` is not older."""
    kafka = jars.release(kafka)
    jars.kafka(kafka)
    previous = jars.release(previous) if previous else jars.before(kafka)
    if versions.is_local(previous) or versions.order(previous) >= versions.order(kafka):
        raise BadInput(
            f"--previous: {previous} cannot be the release from which the brokers are upgraded; allowed: a published "
            f"release before {kafka}"
        )
    if tiered and versions.numbers(previous) < TIERED_SINCE:
        raise BadInput(
            f"--tiered: cannot be combined with an upgrade from {previous}, which is too old for tests of tiered "
            "storage; allowed: --kafka and --previous from 3.9.0 on"
        )
    jars.kafka(previous)
    return Hunt(kafka=kafka, previous=previous, seed=seed, tiered=tiered)


class HuntStrategy:
    """Starts runs until the hunt has searched for so many minutes in all, or has `enough`.

    `cluster` is the table of a hunt on an existing cluster, which hunt.json does not have, since it may hold secrets.
    Runs with trials start in the first `sweep_minutes`, by default a third of the time; with `sweep_only`, no others.
    A hunt on an existing cluster or with tiered storage has none.
    """

    def __init__(
        self,
        runner: Runner,
        hunt: Hunt,
        *,
        minutes: float,
        say: Say,
        enough: Callable[[], bool] = lambda: False,
        cluster: ClusterSpec | None = None,
        sweep_minutes: float | None = None,
        sweep_only: bool = False,
    ) -> None:
        self._draw = partial(ingredients.draw_on, cluster) if cluster else ingredients.draw
        self._runner, self._hunt, self._minutes, self._enough = runner, hunt, minutes, enough
        self._began, runner.samples_max = time.monotonic() - hunt.seconds, EXAMINED_MAX
        self._drawn: dict[int, list[str]] = {}  # the ingredients of the runs that are not judged yet
        self._swept: dict[int, list[SweptTrial]] = {}  # and their trials
        self._sweep_only = sweep_only
        default_minutes = minutes if sweep_only else minutes * _SWEEP_SHARE
        self._sweep_ends_at = self._began + 60 * (default_minutes if sweep_minutes is None else sweep_minutes)
        if not (cluster or hunt.tiered) and time.monotonic() < self._sweep_ends_at:
            broker_sweep.begin(hunt)
        self.journal = Journal.open(
            runner.folder,
            "hunt",
            hunt.subject,
            resume=bool(hunt.runs),
            seed=hunt.seed,
            say=say,
            view=self._write,
            heeds_lints=False,
            ends_at=self._began + minutes * 60,
        )
        self.journal.follow(map(self._outcome, hunt.runs))

    def search(self) -> bool:
        """Execute the runs, and return False if a file `stop` has ended them. Raises as `Campaign.run` does."""
        Campaign(journal=self.journal, runner=self._runner, learn=self._learn, overlap="start").run(self)
        return not self.journal.stopped

    def next(self, _outcomes: Mapping[str, Outcome], /) -> Iterator[Case]:
        """Choose each run from what those before it have shown."""
        hunt, runner = self._hunt, self._runner
        draws = itertools.count(sum(run.is_drawn for run in hunt.runs))
        for number in itertools.count(len(hunt.runs)):
            if self._enough() or not self.journal.may_go_on():
                return
            seed = hunt.seed + number
            if trials := self._next_trials():
                self._swept[seed] = trials
                scenario, self._drawn[seed] = broker_sweep.scenario_of(hunt, trials)
            elif self._sweep_only:
                return
            else:
                unjudged = [chosen for other, chosen in self._drawn.items() if other not in self._swept]
                scenario, self._drawn[seed] = self._draw(hunt, next(draws), unjudged)
            runner.check({"the drawn scenario": scenario})
            runner.keep_clusters_of([(scenario, seed)])
            yield Case(id=f"seed {seed}", scenario=scenario, seed=seed)

    def _next_trials(self) -> list[SweptTrial]:
        if time.monotonic() >= self._sweep_ends_at:
            return []
        return broker_sweep.next_trials(self._hunt, [trial for trials in self._swept.values() for trial in trials])

    def _learn(self, outcome: Outcome, finished: FinishedRun) -> Outcome:
        hunt = self._hunt
        hunt.seconds = round(time.monotonic() - self._began, 1)
        stored, seed = StoredRun.of(finished.run.folder, finished.results), finished.results.seed
        run = add(hunt, stored, self._drawn.pop(seed))
        if trials := self._swept.pop(seed, None):
            broker_sweep.learn(hunt, trials, stored.events, seed=seed, headline=run.headline)
        remove_folders(hunt, self.journal.folder)
        covered = hunt.swept if trials else f"{len(hunt.coverage)} combinations"
        self.journal.say(f"{hunt.seconds / 60:.1f} of {self._minutes:g} min, {covered}")
        judged_anew = {"status", "headline", "verdict_line", "found", "says"}
        return outcome.model_copy(update=self._outcome(run).model_dump(include=judged_anew))

    def _outcome(self, run: HuntRun) -> Outcome:
        """Return the outcome of a run, which has passed if all that it shows is known."""
        results = [self._hunt.results[each] for each in run.signatures]
        new, undecided = ([each.signature for each in results if each.kind == kind] for kind in ("new", "undecided"))
        return Outcome(
            case=f"seed {run.seed}",
            status="failed" if new else "undecided" if undecided else "passed",
            headline=run.headline + "".join(f"; {each.kind}: {each.signature}" for each in results),
            verdict=run.verdict,
            found="; ".join(new or undecided),
            run=run.folder,
        )

    def _write(self) -> None:
        record = self.journal.record
        self._hunt.write(self.journal.folder)
        record.conclude(found="".join(f"{each.found}; " for each in record.wrong[:1]) + self._hunt.headline)


def add(hunt: Hunt, run: StoredRun, chosen: list[str]) -> HuntRun:
    """Add a run that was made of these ingredients to the hunt's coverage and results, and return its entry."""
    novel = {ingredients.request_ingredient(each) for each in run.late if each.combination not in hunt.coverage}
    for each in run.late:
        hunt.coverage[each.combination] = hunt.coverage.get(each.combination, 0) + 1
    found = known.sightings(run)
    for sighting in found.values():
        _count(hunt, run, sighting)
        hunt.avoided += [each for each in _to_avoid(sighting, chosen) if each not in hunt.avoided]
    healed = max((each.end for each in run.faults), default=0.0)
    entry = HuntRun(
        seed=run.plan.seed,
        ingredients=chosen,
        headline=run.results.headline,
        verdict=run.results.verdict,
        signatures=list(found),
        novel=sorted(novel),
        transactions=sum(each.begin < healed for each in run.transactions()),
        folder=run.path.name,
    )
    hunt.runs.append(entry)
    return entry


def _count(hunt: Hunt, run: StoredRun, sighting: Sighting) -> None:
    result = hunt.results.get(sighting.signature)
    if result is None or (len(run.plan.faults) < result.faults and result.triage is None):
        hunt.results[sighting.signature] = result = HuntResult(
            signature=sighting.signature,
            kind=sighting.kind,
            says=sighting.symptom.says,
            symptoms=list(sighting.symptoms),
            minutes=result.minutes if result else round(hunt.seconds / 60, 1),
            runs=result.runs if result else 0,
            folder=run.path.name,
            faults=len(run.plan.faults),
            command=run.results.command,
        )
    result.runs += 1


def _to_avoid(sighting: Sighting, chosen: list[str]) -> list[list[str]]:
    """Return the sets of ingredients that lead to a known bug. A request is still tried with the other protocol."""
    protocol = [each for each in chosen if each.startswith(PROTOCOL)]
    requests = sorted({ingredients.request_ingredient(each) for each in sighting.requests})
    stated = [list(sighting.known.avoid)] if sighting.known and sighting.known.avoid else []
    return stated + [[*protocol, each] for each in requests]


def remove_folders(hunt: Hunt, folder: Path) -> None:
    """Remove the folders of the runs that are explained, and are the example of no result."""
    examples = {each.folder for each in hunt.results.values()}
    for run in hunt.runs:
        explained = all(hunt.results[each].kind not in ("new", "undecided") for each in run.signatures)
        if run.folder and explained and run.folder not in examples:
            shutil.rmtree(folder / run.folder, ignore_errors=True)
            run.folder = ""
    if not (folder / "latest").exists():  # the link may have led to one of them
        (folder / "latest").unlink(missing_ok=True)
