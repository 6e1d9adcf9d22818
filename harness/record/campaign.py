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
from onceproof.harness.record import documents, episode_text
from onceproof.harness.record.results import BY_PROTOCOL, Finding, Limit, Lint, Proof, Reason, Results

SCHEMA_VERSION = 2  # version 1 has no `limits`, `does`, `is_quick`, `repeats`, `seeds` or `kafka`
FILE = "campaign.json"
Status = Literal["passed", "failed", "undecided", "not-reached", "skipped", "open"]
Result = Literal["passed", "failed", "undecided", "incomplete"]
SkippedBy = Literal[
    "", "the description", "the cluster", "the run without faults", "--quick", "--only or --skip", "--last-failed"
]
STATUS_OF: dict[str, Status] = {"valid": "passed", "invalid": "failed", "unknown": "undecided"}
_TOLD_MAX = 2  # kinds of finding in a headline
_COUNT = re.compile(r"(?<!\S)\d[\d,]*(?= )")
_WORDS = {"not-reached": "not reached", "open": "left open"}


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


class Outcome(documents.Model):
    """The result of one case of a campaign.

    - `case`: its id.
    - `status`: `passed`, `failed`, `undecided` (its run is `unknown`), `not-reached` (its fault did not take effect),
      `skipped`, or `open` (no run has decided it yet).
    - `headline`: the result of the case in one line.
    - `skipped_by`: what caused the case to be skipped, if that is known.
    - `verdict`: the verdict of the case's run. It is empty if the case was not run.
    - `proof`: what that verdict relies on: Kafka's internal topics too (`full`), or only the `client-protocol`.
    - `found`: the first finding or reason in a few words, with the name of its cause.
    - `classes`: the classes of the case's findings, and the kinds of its reasons.
    - `says`: the full text of the findings and reasons with their advice, or why the case was skipped.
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
    skipped_by: SkippedBy = ""
    verdict: str = ""
    proof: Proof = "full"
    found: str = ""
    classes: list[str] = Field(default=[])
    says: list[str] = Field(default=[])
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
            "verdict": results.verdict,
            "proof": results.proof,
            "found": next((_in_short(each) for each in every if isinstance(each, Finding) or not results.findings), ""),
            "classes": sorted({each.cls if isinstance(each, Finding) else each.kind for each in every}),
            "says": [*(each.summary for each in every), *what_to_do(results)],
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
        return self.headline or _WORDS.get(self.status, self.status) + f" by {self.skipped_by}" * bool(self.skipped_by)


def _in_short(found: Finding | Reason) -> str:
    if isinstance(found, Reason):
        said = f"unknown: {found.kind}"
    else:
        inputs = f" from {counted(found.inputs, 'input')}" if found.inputs else ""
        is_of_episodes = any(sample.get("episode", {}).get("steps") for sample in found.samples)
        size = f"in {counted(found.size, 'episode')}" if is_of_episodes else f"× {found.size:,}"
        said = found.affected or f"{found.cls} {size}{inputs}"
    return said + (f" ({'in part ' * found.cause.is_partial}{found.cause.name})" if found.cause else "")


class CampaignRecord(documents.Model):
    """The content of campaign.json.

    - `schema_version`: the version of this document.
    - `kind`: the kind of campaign: `battery`, `exploration`, `matrix`, `soak`, `hunt`, or `campaign` for a strategy of
      your own.
    - `name`: the name of the scenario or, for a hunt, the Kafka release.
    - `result`: `passed`, `failed`, `undecided` or `incomplete`. The last means that nothing was found, but not every
      case was tried.
    - `headline`: one line with the result, what was found, and the numbers of cases.
    - `is_over`: whether the campaign ran to its end, without being interrupted or stopped.
    - `outcomes`: the outcome of each case, by its id.
    - `unexplained`: the runs that were not valid, but that no single case explains.
    - `examining`: the runs with findings that still have to be explained, or repeated with no other run active.
    - `cases_of`: for each shared run, the cases that were started in it.
    - `does`: in a battery, what each plan does, in one sentence.
    - `is_quick`: whether it is a battery with `--quick`.
    - `repeats`: in a battery with `--last-failed`, the plans that it repeats.
    - `seeds`: in a battery, the seed of each plan's own scenario.
    - `kafka`: in a battery, the release that `--kafka` has chosen.
    - `lints`: the lints of all runs, each listed once.
    - `limits`: the waivers and the blind spots of all runs, each listed once.
    - `notes`: what the runs could not prove. Each note names the last run that reported it.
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
    cases_of: dict[str, list[str]] = Field(default={})
    does: dict[str, str] = Field(default={})
    is_quick: bool = False
    repeats: list[str] = Field(default=[])
    seeds: dict[str, int] = Field(default={})
    kafka: str = ""
    lints: list[Lint] = Field(default=[])
    limits: list[Limit] = Field(default=[])
    notes: dict[str, str] = Field(default={})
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
        kinds = [alike[0] for alike in grouped((tuple(each.classes), each) for each in self.wrong).values()]
        # In a shared run, a later case may have added to what began during this one.
        told = [f"{each.found or each.headline} {'first ' * bool(each.shared)}in {each.case}" for each in kinds]
        failed = told[: sum(each.status == "failed" for each in kinds)]
        failed += [f"the requests break the rule {each.name}" for each in self.lints if not each.waived]
        self.result = result or ("failed" if failed else "undecided" if told else "passed")
        if self.result == "passed" and (counts["open"] or not self.is_over or not (result or counts["passed"])):
            self.result = "incomplete"
        found = found or ", and ".join((failed or told)[:_TOLD_MAX]) or "nothing was found"
        totals = [f"{counted(counts.pop('passed', 0), self.unit)} passed"]
        totals += [f"{count} {_WORDS.get(what, what)}" for what, count in sorted(counts.items())]
        if not_aimed := sum(bool(each.not_aimed) for each in self.outcomes.values()):
            totals.append(f"{not_aimed} not aimed")
        narrower = f" ({BY_PROTOCOL})" * any(each.proof == "client-protocol" for each in self.outcomes.values())
        self.headline = f"{self.result.upper()}: {found}; {', '.join(totals)}{narrower}"


def read(folder: Path) -> CampaignRecord:
    """Read the campaign.json of a folder. Raises BadInput when it is missing, damaged or too new."""
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing="a campaign writes it", older=[1])
    return documents.parse(folder / FILE, raw | {"schema_version": SCHEMA_VERSION}, TypeAdapter(CampaignRecord))
