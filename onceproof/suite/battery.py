"""Execute a battery: one pipeline or application under each of the faults that an expert would try.

    onceproof battery orders.toml

Each run is an ordinary scenario: the file with the faults of one plan below it. It is written next to the page, and
`onceproof run` repeats it. The page has the verdict of each plan, how long it took until every worker had committed
again, and what the requests of the clients break (`docs/testing.md`).
"""

import re
import time
import tomllib
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any

import tomli_w

from onceproof.harness.base import files
from onceproof.harness.base.encodings import decoded
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import scenario
from onceproof.harness.model.scenario import Scenario
from onceproof.harness.record.events import FaultInjected, FaultOutcome, Outcome
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Finding, Lint, Reason
from onceproof.report.table import Link, Table, markdown_text
from onceproof.suite import battery_plans
from onceproof.suite.battery_plans import ABORTED, AGED, AGEING, BAIT, unfit, unwritten
from onceproof.suite.finished_run import FinishedRun
from onceproof.suite.runner import Runner

_BROUGHT = ("faults", "random", "expect", "bug")
_UNFIT = "These plans do not fit what the application sent without faults; `--only PLAN` runs one:"
_NAME = re.compile(r"^name\s*=.*$", re.MULTILINE)


@dataclass(frozen=True, kw_only=True)
class PlanResult:
    """The result of one plan. `recovery_s` is None if there was no fault, or if a worker did not commit again.

    `lints` is None if the run ended before its requests were judged.
    """

    plan: str
    headline: str
    verdict: str
    says: list[str]
    recovery_s: float | None
    seconds: float
    lints: list[Lint] | None
    repeat: str
    report: Path


@dataclass(kw_only=True)
class Battery:
    """The plans of a battery that have been tried so far, and the others, with the reasons.

    Those `skipped` do not fit what the application sent, `impossible` ones its cluster, and `excluded` ones its
    description. `untried` is the number of those that were to run and have not. `seconds` is the time so far; runs
    side by side take less than the sum of theirs.
    """

    name: str
    tried: list[PlanResult] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)
    impossible: dict[str, str] = field(default_factory=dict)
    excluded: dict[str, str] = field(default_factory=dict)
    untried: int = 0
    seconds: float = 0.0

    @property
    def held(self) -> bool:
        """Return whether every run was valid, and no request of a client broke a rule that is not waived."""
        return all(each.verdict == "valid" and all(lint.waived for lint in each.lints or ()) for each in self.tried)

    def page(self) -> str:
        """Return the battery in Markdown: a table of its plans, its lints, and how to repeat what was not valid."""
        valid = sum(each.verdict == "valid" for each in self.tried)
        took_s = self.seconds or sum(each.seconds for each in self.tried)
        rows = (
            (each.plan, each.headline, _seconds(each.recovery_s), Link("report", str(each.report)))
            for each in self.tried
        )
        lines = [
            f"# {self.name}: {valid} of {len(self.tried)} runs valid"
            + f", {self.untried} not tried" * bool(self.untried),
            "",
            f"All runs together took {took_s / 60:.0f} min. Recovery is the time from the first fault until every "
            "worker had committed a transaction again.",
            "",
            Table(("plan", "verdict", "recovery", "report"), rows).markdown().rstrip(),
            *_skipped(self.skipped, _UNFIT),
            *_skipped(self.impossible, "These plans were skipped on this cluster:"),
            *_skipped(self.excluded, "The description leaves these plans out:"),
            "",
            "## What the requests break",
            "",
            *_lints(self.tried),
        ]
        if wrong := [each for each in self.tried if each.verdict != "valid"]:
            lines += ["", "## To repeat what was not valid", "", "```console"]
            lines += [line for each in wrong for line in (*(f"# {says}" for says in each.says), f"$ {each.repeat}")]
            lines += ["```"]
        return "\n".join(lines) + "\n"


def _seconds(recovery_s: float | None) -> str:
    return "" if recovery_s is None else f"{recovery_s:.1f} s"


def _skipped(reasons: Mapping[str, str], head: str) -> list[str]:
    if not reasons:
        return []
    rows = (f"- {plan}: {reason}." for plan, reason in reasons.items())
    return ["", head, "", *rows]


def _lints(tried: Sequence[PlanResult]) -> list[str]:
    """Return the lints of all runs in Markdown, each once."""
    found = {lint.name: lint for each in tried for lint in each.lints or ()}
    unjudged = [each.plan for each in tried if each.lints is None]
    if len(unjudged) == len(tried):
        return ["Not known: no run got far enough for its requests to be judged."]
    rows = [(each.name, each.kip, markdown_text(each.says) + _waived(each)) for each in found.values()]
    lines = [Table(("lint", "source", "what can go wrong"), rows).markdown(text=str).rstrip() if rows else "Nothing."]
    if unjudged:
        lines = [*(lines if rows else ["Nothing in the runs that were judged."]), ""]
        lines.append(f"The requests of these runs were not judged: {', '.join(unjudged)}.")
    return lines


def _waived(lint: Lint) -> str:
    """Return the user's reason for a waiver in Markdown, in which none of its characters is markup."""
    reason = re.sub(r"([\\`*_\[\]<>|&])", r"\\\1", " ".join(lint.waived.split()))
    return f" (waived: {reason})" if lint.waived else ""


def write(file: Path, target: Path, wanted: Sequence[str]) -> list[tuple[str, Path]]:
    """Write the scenario of each plan, and return the plans with their files. `file` is what is tried.

    Raises BadInput when there is no such plan, when the file has faults or expectations of its own, or when it cannot
    be run under one of the plans.
    """
    texts = {plan: text(file, plan) for plan in wanted}
    files_of = [(plan, target / f"{_plain(plan)}.toml") for plan in wanted]
    for plan, path in files_of:
        files.write(path, texts[plan])
    return files_of


def text(file: Path, plan: str) -> str:
    """Return the scenario of a plan as TOML. Raises BadInput as `write` does."""
    loaded = scenario.load(file)
    tables, (kind, subject) = battery_plans.tables(plan, loaded), battery_plans.split(plan, loaded.pipeline)
    own, name = without_faults(file, brought_by="a battery"), f"{loaded.name}-{_plain(plan)}"
    named = _NAME.sub(f'name = "{name}"', decoded(file.read_bytes()), count=1)
    if kind == AGED and not loaded.cluster.aged:
        own.setdefault("cluster", {}).update(tomllib.loads(AGEING))
        named = tomli_w.dumps(own | {"name": name})
    elif kind == ABORTED:
        (own["inputs"][subject] if loaded.inputs else own.setdefault("load", {}))["aborted"] = BAIT
        named = tomli_w.dumps(own | {"name": name})
    made = f"{named.rstrip()}\n\n{_recorded(loaded)}{tables}".rstrip() + "\n"
    scenario.parse(tomllib.loads(made), where=f"{file}, with the plan {plan}")
    return made


def without_faults(file: Path, *, brought_by: str) -> dict[str, Any]:
    """Return the tables of a valid scenario file. Raises BadInput if it has faults or expectations."""
    own = tomllib.loads(decoded(file.read_bytes()))
    for key in _BROUGHT:
        if key in own:
            raise BadInput(f"{file}: {key}: {brought_by} brings its own faults and expectations; leave this table out")
    return own


def _plain(plan: str) -> str:
    """Return a plan as part of a scenario's name. The name of an input or output may not fit into one."""
    kind, colon, subject = plan.replace("@", "-at-").partition(":")
    fits = re.fullmatch(r"[a-z0-9-]{0,20}", subject)
    return kind + "-" * len(colon) + (subject if fits else f"{zlib.crc32(subject.encode()):08x}")


def _recorded(loaded: Scenario) -> str:
    """Return the table that lets requests be recorded, unless the scenario has a table of that name."""
    return "" if loaded.app is not None or loaded.collect.requests else "[collect]\nrequests = true\n\n"


def try_plans(
    runner: Runner,
    name: str,
    plans: Sequence[tuple[str, Scenario]],
    *,
    seed: int,
    say: Callable[[str], None],
    adapt: bool = False,
    impossible: Mapping[str, str] = MappingProxyType({}),
    excluded: Mapping[str, str] = MappingProxyType({}),
    first: bool = False,
) -> Battery:
    """Try the plans, and return what came of them.

    `name` is the name of what is tried, and `plans` has the scenario of each plan. `battery.md` in the runner's
    folder is rewritten after each run, and `say` gets a line about it. With `adapt`, plans are skipped that do not
    fit what an application has sent in the run without faults. `impossible` and `excluded` are as in `Battery`. With
    `first`, no plan begins after a run that was not valid. Raises HarnessError when a cluster does not come up.
    """
    done = Battery(name=name, impossible=dict(impossible), excluded=dict(excluded))
    began = time.monotonic()
    plan_of = {each.name: plan for plan, each in plans}
    jobs = [(each, seed + number) for number, (_, each) in enumerate(plans)]

    def add(finished: FinishedRun) -> None:
        results, tracker = finished.results, finished.run.workers.tracker
        plan = plan_of[results.name]
        done.tried.append(result_of(plan, finished, runner))
        if adapt and plan == "no-faults" and tracker and results.counts.get("committed"):
            loaded = finished.run.plan.scenario
            pipeline, outputs = loaded.pipeline, battery_plans.written(finished.run.folder, loaded)
            reasons = {each: unfit(each, tracker) or unwritten(each, pipeline, outputs) for each, _ in plans}
            done.skipped = {each: reason for each, reason in reasons.items() if reason}
        done.untried = len(plans) - len(done.skipped) - len(done.tried)
        done.seconds = time.monotonic() - began
        files.write(runner.folder / "battery.md", done.page())
        say(f"{len(done.tried)}/{len(plans) - len(done.skipped)}  {plan}: {results.headline}")

    def skip(job: Scenario) -> bool:
        return plan_of[job.name] in done.skipped or (first and any(each.verdict != "valid" for each in done.tried))

    runner.each(jobs, add, overlap="none" if first else "start", skip=skip)
    return done


def result_of(plan: str, finished: FinishedRun, runner: Runner) -> PlanResult:
    """Return the result of a plan whose run has ended."""
    run, results, line = finished.run, finished.results, finished.line
    found: list[Finding | Reason] = [*results.findings, *results.reasons]
    return PlanResult(
        plan=plan,
        headline=line.headline,
        verdict=line.verdict,
        says=[
            *(each.summary for each in sorted(found, key=lambda each: not each.cause)),
            *battery_plans.hint(plan, line.verdict),
        ],
        recovery_s=recovery_s(run.history.events(), run.plan.scenario.workload.workers),
        seconds=line.seconds,
        lints=None if results.lints is None else list(results.lints),
        repeat=runner.repeat_command(run.plan.scenario, line.seed),
        report=Path(run.folder.name) / "report.html",
    )


def recovery_s(events: Events, workers: int) -> float | None:
    """Return the seconds from the first fault until each worker had committed a transaction; None if one did not."""
    if outcome := events.first(FaultOutcome):  # its first effect may come long after its injection
        return outcome.recovery_s
    fault = events.first(FaultInjected)
    if fault is None:
        return None
    first: dict[str, float] = {}
    for each in events.each(Outcome, type="ok"):
        if each.at > fault.at:
            first.setdefault(each.source, each.at)
    return round(max(first.values()) - fault.at, 1) if len(first) == workers else None
