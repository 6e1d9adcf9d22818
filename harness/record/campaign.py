"""What a campaign has tried and found so far: the file campaign.json, with one outcome for each case.

A campaign is a battery, an exploration, a matrix, a soak, a hunt, or the runs of a user's strategy.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal, Self

from pydantic import Field, TypeAdapter

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.record import damage, documents, episode_text
from onceproof.harness.record.input_counts import distinct_inputs
from onceproof.harness.record.results import BY_PROTOCOL, Finding, Limit, Lint, Proof, Reason, Results

SCHEMA_VERSION = 3
FILE = "campaign.json"
Status = Literal["passed", "failed", "undecided", "not-reached", "skipped", "open"]
Result = Literal["passed", "failed", "undecided", "incomplete"]
SkippedBy = Literal[
    "",
    "the description",
    "the cluster",
    "the run without faults",
    "--quick",
    "--only or --skip",
    "--last-failed",
    "the sweep",
]
STATUS_OF: dict[str, Status] = {"valid": "passed", "invalid": "failed", "unknown": "undecided"}
NO_VERDICT = "there is no verdict"
_TOLD_MAX = 2  # runs whose findings a headline describes
_COUNT = re.compile(r"(?<!\S)\d[\d,]*(?= )")
_WORDS = {
    "not-reached": "not reached",
    "open": "not yet decided",
    "skipped by the run without faults": "not applicable",
    "skipped by the sweep": "covered by the sweep",
}


@dataclass(frozen=True, kw_only=True)
class Habits:
    """What the run without faults showed about the workers. Until that run has ended, the values are defaults.

    - `written`: the outputs to which the workers wrote, or null if that is not known.
    - `sends_offsets`: whether the workers commit offsets in their transactions.
    - `in_group`: whether the workers are members of a group.
    - `assigned`: whether a group assigns partitions to the workers.
    - `session_s`: the workers' session time-out.
    - `transaction_s`: the workers' transaction time-out.
    - `lock_s`: how long a share group locks a record for a worker.
    - `idle_dependencies`: the declared dependencies that got no request during the load.
    - `queried`: the HTTP endpoints that kept getting calls with GET.
    """

    written: Sequence[str] | None = None
    sends_offsets: bool = True
    in_group: bool = True
    assigned: bool = True
    session_s: float = 0.0
    transaction_s: float = 0.0
    lock_s: float = 0.0
    idle_dependencies: Sequence[str] | None = None
    queried: Sequence[str] | None = None

    def has_written(self, output: str) -> bool:
        """Return whether an output got a record, or may get one."""
        return self.written is None or output in self.written


def what_to_do(results: Results) -> list[str]:
    """Return the lines of the first damaged episode, and one with the advice of each cause that a run has found."""
    every: list[Finding | Reason] = [*results.findings, *results.reasons]
    episode = next(filter(None, map(episode_text.lines, results.findings)), [])
    return episode + list(
        dict.fromkeys(f"What to do: {it.cause.advice}" for it in every if it.cause and it.cause.advice)
    )


class RunDamage(documents.Model):
    """All that a run has proved or left open. If several cases have shared the run, each has a part in it.

    - `says`: all findings in a few words, with the names of their causes. It is empty if the run has none.
    - `inputs`: how many different inputs these findings affect at least.
    - `open_inputs`: how many further inputs the run's reasons leave open.
    """

    says: str = ""
    inputs: int = 0
    open_inputs: int = 0

    @classmethod
    def of(cls, results: Results) -> Self | None:
        """Return the damage of a run; None if the run is valid."""
        if results.verdict == "valid":
            return None
        return cls(
            says=damage.proved(results.findings),
            inputs=distinct_inputs(results.findings).least,
            open_inputs=damage.open_inputs(results.reasons),
        )


class Sighting(documents.Model):
    """What was seen during a run that was interrupted, or that ended as `unknown`. It proves nothing.

    - `episodes`: how many episodes differed from the standard at the last look.
    - `since`: the plan with which they began to differ. It is empty if no fault had begun by then.
    - `hung_in`: the first plan after which the application was hung. It is empty if there is none.
    """

    episodes: int = 0
    since: str = ""
    hung_in: str = ""

    @property
    def says(self) -> str:
        """It in words; empty if nothing was seen."""
        parts = []
        if self.episodes:
            when = f"since {self.since}" if self.since else "beginning before any fault"
            parts.append(f"{counted(self.episodes, 'episode')} had unexpected effects, {when}")
        if self.hung_in:
            parts.append(f"the application hung in {self.hung_in}")
        return ", and ".join(parts)


class Coverage(documents.Model):
    """What the sweep of a battery has covered.

    - `plan`: the plan of the battery that is the sweep.
    - `tried`: the names of the trials whose faults have all struck.
    - `untried`: the reason for each other trial, by its name.
    - `left_for_time`: those of them with which a resumed battery goes on.
    - `swept`: the server of each output whose writes have all met a kill, a lost response and an error.
    - `failed`: the name of the trial that has not passed, with which `--last-failed` begins; empty if there is none.
    """

    plan: str = ""
    tried: list[str] = Field(default=[])
    untried: dict[str, str] = Field(default={})
    left_for_time: list[str] = Field(default=[])
    swept: dict[str, str] = Field(default={})
    failed: str = ""

    @property
    def says(self) -> str:
        """The numbers of trials, as a headline has them."""
        return f"{len(self.tried)} of {counted(len(self.tried) + len(self.untried), 'trial')} tried"


class Outcome(documents.Model):
    """The result of one case of a campaign.

    - `case`: its id.
    - `status`: `passed`, `failed`, `undecided` (its run is `unknown`), `not-reached` (its fault did not take effect),
      `skipped`, or `open` (no run has decided it yet).
    - `headline`: the result of the case in one line.
    - `verdict_line`: what is shown in its place, if outputs have a weaker guarantee.
    - `skipped_by`: what caused the case to be skipped, if that is known.
    - `verdict`: the verdict of the case's run. It is empty if the case was not run.
    - `proof`: what that verdict relies on: Kafka's internal topics too (`full`), or only the `client-protocol`.
    - `found`: the case's findings in a few words, or else its first reason, with the names of the causes.
    - `damage`: all that the case's run has proved or left open. It is null if the run was valid, and in files of
      releases before 0.7.0.
    - `classes`: the classes of the case's findings, and the kinds of its reasons.
    - `says`: the full text of the findings and reasons with their advice, or why the case was skipped.
    - `trial`: if the case is the sweep, the trial that has not passed, in words. `command` repeats only that one.
    - `issue`: the known gap in Kafka's protocol that the case has shown.
    - `run`: the folder of the run that decided the case, relative to this file. A soak and a hunt remove the folders
      that they do not need.
    - `fault`: the id of the case's last fault in that run.
    - `command`: the command that runs this case alone.
    - `shared`: if the case was decided in a run with other cases, the command that repeats that run.
    - `seconds`: the case's share of the duration of its run.
    - `recovery_s`: the time from the case's first fault until every worker had committed again.
    - `inputs`: how many inputs its shared run had sent when episodes were seen to differ, or 0 if that is not known.
    - `not_aimed`: why a kill may have missed the moment between a write and its checkpoint.
    - `without_session`: whether a killed or paused instance was removed from its group before its session ended.
    - `lints`: the lints of the case's run, or null if its requests were not judged.
    - `attempts`: how many shared runs did not decide the case.
    - `suspected`: how many shared runs had a finding while the case was active.
    """

    case: str
    status: Status = "open"
    headline: str = ""
    verdict_line: str = ""
    skipped_by: SkippedBy = ""
    verdict: str = ""
    proof: Proof = "full"
    found: str = ""
    damage: RunDamage | None = None
    classes: list[str] = Field(default=[])
    says: list[str] = Field(default=[])
    trial: str = ""
    issue: str = ""
    run: str = ""
    fault: str = ""
    command: str = ""
    shared: str = ""
    seconds: float = 0.0
    recovery_s: float | None = None
    inputs: int = 0
    not_aimed: str = ""
    without_session: bool = False
    lints: list[Lint] | None = None
    attempts: int = 0
    suspected: int = 0

    @classmethod
    def of(cls, case: str, results: Results, **rest: Any) -> Self:
        """Return the outcome of a case by the results of its run. What has a cause is told first."""
        every: list[Finding | Reason] = [*results.findings, *results.reasons]
        every.sort(key=lambda each: not each.cause)
        fields = {
            "status": STATUS_OF[results.verdict],
            "headline": results.headline,
            "verdict_line": results.verdict_line if results.guarantees or results.weaker_guarantees else "",
            "verdict": results.verdict,
            "proof": results.proof,
            "found": damage.proved(results.findings) or _first_reason(results.reasons),
            "damage": RunDamage.of(results),
            "classes": sorted({each.cls if isinstance(each, Finding) else each.kind for each in every}),
            "says": [*dict.fromkeys(each.summary for each in every), *what_to_do(results)],
            "command": results.command,
            "not_aimed": "; ".join(results.not_aimed.values()),
            "lints": None if results.lints is None else list(results.lints),
        }
        return cls(case=case, **fields | rest)

    @property
    def is_decided(self) -> bool:
        """Whether it has been tried, so that a campaign that is resumed does not try it again."""
        return self.status not in ("open", "skipped")

    @property
    def is_wrong(self) -> bool:
        """Whether it has been tried and has not passed."""
        return self.status in ("failed", "undecided")

    @property
    def result(self) -> str:
        """Its headline, or else its status in words."""
        in_words = _WORDS.get(self.status, self.status) + f" by {self.skipped_by}" * bool(self.skipped_by)
        return self.verdict_line or self.headline or in_words

    @property
    def extent(self) -> str:
        """What was found, beside the inputs that its run has left open."""
        open_inputs = self.damage.open_inputs if self.damage and self.is_wrong else 0
        still_open = damage.still_open(open_inputs, beside_damage=self.status == "failed")
        return "; ".join(filter(None, (self.found, still_open)))


def _first_reason(reasons: Sequence[Reason]) -> str:
    first = min(reasons, key=lambda reason: not reason.cause, default=None)
    if first is None:
        return ""
    cause = f" ({'in part ' * first.cause.is_partial}{first.cause.name})" if first.cause else ""
    return f"unknown: {first.kind}{cause}"


class CampaignRecord(documents.Model):
    """The content of campaign.json.

    - `schema_version`: the version of this document.
    - `kind`: the kind of campaign: `battery`, `exploration`, `matrix`, `soak`, `hunt`, or `campaign` for a strategy of
      your own.
    - `name`: the name of the scenario or, for a hunt, the Kafka release.
    - `result`: `passed`, `failed`, `undecided` or `incomplete`. The last means that no run has proved any damage,
      but not every case was tried.
    - `headline`: one line with the result, what was found, and the numbers of cases.
    - `is_over`: whether the campaign ran to its end, without being interrupted or stopped.
    - `outcomes`: the outcome of each case, by its id.
    - `unexplained`: the runs that were not valid, but that no single case explains.
    - `examining`: the runs with findings that still have to be explained, or repeated with no other run active.
    - `sightings`: in a battery, what was seen during each run that has no verdict, by the run's folder.
    - `cases_of`: for each shared run, the cases that were started in it.
    - `does`: in a battery, what each plan does, in one sentence.
    - `is_quick`: whether it is a battery with `--quick`.
    - `repeats`: in a battery with `--last-failed`, the plans that it repeats.
    - `seeds`: in a battery, the seed of each plan's own scenario.
    - `kafka`: in a battery, the release that `--kafka` has chosen.
    - `lints`: the lints of all runs, each listed once.
    - `limits`: the waivers and the blind spots of all runs, each listed once.
    - `notes`: what the runs could not prove. Each note names the last run that reported it.
    - `coverage`: in a battery, what its sweep has covered. It is null if there was none.
    - `habits`: in a battery, what the run without faults showed about the workers.
    - `side_by_side`: whether the run without faults showed that several runs of the application can go at the same
      time.
    - `digest`: a hash of the scenario and the options, which tells whether the campaign can be resumed.
    - `seed`: the seed of the first run.
    - `runs`: the number of runs that have been given a seed so far.
    - `seconds`: how long the campaign has taken so far.
    """

    FILE = FILE
    schema_version: int = SCHEMA_VERSION
    kind: str
    name: str = ""
    result: Result = "incomplete"
    headline: str = ""
    is_over: bool = False
    outcomes: dict[str, Outcome] = Field(default={})
    unexplained: list[Outcome] = Field(default=[])
    examining: list[Outcome] = Field(default=[])
    sightings: dict[str, Sighting] = Field(default={})
    cases_of: dict[str, list[str]] = Field(default={})
    does: dict[str, str] = Field(default={})
    is_quick: bool = False
    repeats: list[str] = Field(default=[])
    seeds: dict[str, int] = Field(default={})
    kafka: str = ""
    lints: list[Lint] = Field(default=[])
    limits: list[Limit] = Field(default=[])
    notes: dict[str, str] = Field(default={})
    coverage: Coverage | None = None
    habits: Habits | None = None
    side_by_side: bool = False
    digest: str = ""
    seed: int = 1
    runs: int = 0
    seconds: float = 0.0

    @property
    def wrong(self) -> list[Outcome]:
        """The cases and the shared runs that have not passed. Those with findings come first."""
        every = (*self.outcomes.values(), *self.unexplained, *self.examining)
        return sorted((each for each in every if each.is_wrong), key=lambda each: each.status != "failed")

    @property
    def unsettled(self) -> dict[str, Sighting]:
        """The sightings that still matter, since no other run has decided their plans."""
        decided = {case for case, outcome in self.outcomes.items() if outcome.status in ("passed", "failed")}

        def is_settled(sighting: Sighting) -> bool:
            plans = {sighting.since, sighting.hung_in} - {""}
            return self.result == "passed" or (bool(plans) and plans <= decided)

        sightings = self.sightings.copy()  # the threads of runs add to them
        return {run: sighting for run, sighting in sightings.items() if not is_settled(sighting)}

    @property
    def unit(self) -> str:
        """What its cases are called."""
        units = {"battery": "plan", "soak": "run", "hunt": "run"}
        return units.get(self.kind, "case")

    def add_limits(self, limits: Iterable[Limit]) -> None:
        """Keep the waivers and blind spots of a run. Of blind spots that differ only in counts, the first stays."""
        distinct: dict[str, Limit] = {}
        for limit in (*self.limits, *limits):
            if limit.kind == "waiver":
                distinct.setdefault(limit.line, limit)
            elif limit.kind:
                distinct.setdefault(_COUNT.sub("N", limit.line), limit)
        self.limits = sorted(distinct.values(), key=lambda limit: limit.kind != "waiver")

    def conclude(self, result: Result | None = None, found: str = "") -> None:
        """Set the result and the headline. What is not given follows from the outcomes and the lints."""
        if self.unexplained or self.examining:  # no kind of campaign passes with these
            result, found = None, ""
        counts = Counter(each.result if each.status == "skipped" else each.status for each in self.outcomes.values())
        failed = [outcome for outcome in self.wrong if outcome.status == "failed"]
        broken_rules = [f"the requests break the rule {lint.name}" for lint in self.lints if not lint.waived]
        self.result = result or ("failed" if failed or broken_rules else "undecided" if self.wrong else "passed")
        if self.result == "passed" and (counts["open"] or not self.is_over or not (result or counts["passed"])):
            self.result = "incomplete"
        found = found or self._what_was_found(failed, broken_rules)
        totals = [f"{counted(counts.pop('passed', 0), self.unit)} passed"]
        if self.coverage and (self.coverage.tried or self.coverage.untried):
            totals.insert(0, self.coverage.says)
        totals += [f"{count} {_WORDS.get(what, what)}" for what, count in sorted(counts.items())]
        if not_aimed := sum(bool(each.not_aimed) for each in self.outcomes.values()):
            totals.append(f"{not_aimed} not aimed")
        narrower = f" ({BY_PROTOCOL})" * any(each.proof == "client-protocol" for each in self.outcomes.values())
        self.headline = f"{self.result.upper()}: {found}; {', '.join(totals)}{narrower}"

    def _what_was_found(self, failed: Sequence[Outcome], broken_rules: Sequence[str]) -> str:
        if self.result == "passed" and not self.wrong:
            return "nothing was found"
        seen = list(dict.fromkeys(sighting.says for sighting in self.unsettled.values()))
        if failed or broken_rules:
            parts = [_told(failed, broken_rules), _still_open(self.wrong)]
            parts += [f"in a run without a verdict, {says}" for says in seen]
        else:
            is_hung = any("stalled" in outcome.classes for outcome in self.wrong)
            lacks_verdict = bool(seen) or is_hung or not self.wrong or not self.is_over
            parts = [NO_VERDICT * lacks_verdict, _told(self.wrong, ()), _still_open(self.wrong), *seen]
        return "; ".join(filter(None, parts))


def _by_run(outcomes: Sequence[Outcome]) -> list[list[Outcome]]:
    """Return the outcomes of each run. One without `damage` tells only its own part, so it stands alone."""
    keyed = (
        (outcome.run if outcome.damage and outcome.run else index, outcome) for index, outcome in enumerate(outcomes)
    )
    return list(grouped(keyed).values())


def _told(outcomes: Sequence[Outcome], broken_rules: Sequence[str]) -> str:
    """Describe the first runs that differ in their classes, and count the damaged inputs of the others."""
    runs = _by_run(outcomes)
    by_classes = grouped((frozenset(cls for outcome in run for cls in outcome.classes), run) for run in runs)
    described = [alike[0] for alike in by_classes.values()][:_TOLD_MAX]
    told = [*map(_describe_run, described), *broken_rules][:_TOLD_MAX]
    others = [run[0].damage for run in runs if run not in described]
    if inputs := [other.inputs for other in others if other and other.inputs]:
        more = counted(sum(inputs), "more input|inputs is|are damaged")
        told.append(f"at least {more} in {counted(len(inputs), 'other run')}")
    return ", and ".join(told)


def _describe_run(outcomes: Sequence[Outcome]) -> str:
    first = outcomes[0]
    found = first.found or first.headline
    if first.shared and first.status == "failed" and first.damage:
        found = first.damage.says or found
    kinds = grouped((tuple(outcome.classes), outcome.case) for outcome in outcomes if outcome.shared)
    cases = " and ".join(alike[0] for alike in kinds.values())
    # In a shared run, a later case may have added to what began during this one.
    return f"{found} first in {cases}" if cases else f"{found} in {first.case}{f' ({first.trial})' * bool(first.trial)}"


def _still_open(outcomes: Sequence[Outcome]) -> str:
    inputs = sum(first.damage.open_inputs for first, *_ in _by_run(outcomes) if first.damage)
    return damage.still_open(inputs, beside_damage=any(outcome.status == "failed" for outcome in outcomes))


def read(folder: Path) -> CampaignRecord:
    """Read the campaign.json of a folder. Raises BadInput when it is missing, damaged or too new."""
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing="a campaign writes it", older=[1, 2])
    return documents.parse(folder / FILE, raw | {"schema_version": SCHEMA_VERSION}, TypeAdapter(CampaignRecord))
