"""The outcomes of a battery as `chaos.battery` returns them, and as battery.md."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from onceproof.harness.base.text import duration
from onceproof.harness.record.campaign import CampaignRecord, Coverage, Outcome, SkippedBy
from onceproof.harness.record.exploration import Unexplained
from onceproof.harness.record.results import Limit, Lint
from onceproof.report import pages
from onceproof.report.table import Link, Table, markdown_text

PAGE = "battery.md"
_OPTIONS_THAT_LEAVE_PLANS = ("--quick", "--last-failed")


@dataclass(frozen=True, kw_only=True)
class PlanResult:
    """The result of one plan. `recovery_s` is None if there was no fault, or if a worker did not commit again.

    `lints` is None if the run ended before its requests were judged. `repeat` is the command that runs the plan alone.
    If it had its verdict in a run with other plans, `shared` repeats that run, and `fault` is its fault there.
    `not_aimed` is why a kill of it may not have come between a write and its checkpoint.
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
    shared: str = ""
    fault: str = ""
    not_aimed: str = ""
    verdict_line: str = ""

    @classmethod
    def of(cls, outcome: Outcome) -> Self:
        """Return the result of a plan that has been tried."""
        same = ("headline", "verdict", "says", "recovery_s", "seconds", "lints", "shared", "fault", "not_aimed")
        copied = {name: getattr(outcome, name) for name in (*same, "verdict_line")}
        return cls(plan=outcome.case, repeat=outcome.command, report=Path(outcome.run) / "report.html", **copied)


@dataclass(kw_only=True)
class Battery:
    """The plans of a battery that have been tried so far, and the others, with the reasons.

    Those `skipped` do not fit what the application sent, `impossible` ones its cluster, and `excluded` ones its
    description. `untried` is the number of those that were to run and have not. `seconds` is the time so far; runs
    side by side take less than the sum of theirs. `unexplained` has shared runs that were not valid, and for which no
    plan is blamed. `plans_of` has the plans that began in each shared run, by its folder, and `lints` the lints of
    these runs. A quick battery has `left` plans to the whole one, and in those `without_session` has not waited for the
    end of a session. `headline` says whether it has passed, and what was found. `limits` has the waivers and the blind
    spots of its runs. `coverage` is that of its sweep, which has made the plans in `swept` needless.
    """

    name: str
    tried: list[PlanResult] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)
    impossible: dict[str, str] = field(default_factory=dict)
    excluded: dict[str, str] = field(default_factory=dict)
    untried: int = 0
    seconds: float = 0.0
    unexplained: list[Unexplained] = field(default_factory=list)
    plans_of: dict[str, list[str]] = field(default_factory=dict)
    lints: list[Lint] = field(default_factory=list)
    left: list[str] = field(default_factory=list)
    without_session: list[str] = field(default_factory=list)
    headline: str = ""
    limits: list[Limit] = field(default_factory=list)
    coverage: Coverage | None = None
    swept: dict[str, str] = field(default_factory=dict)

    @classmethod
    def of(cls, record: CampaignRecord, *, quick: bool = False) -> Self:
        """Return the battery of a campaign."""

        def skipped(by: SkippedBy) -> dict[str, str]:
            return {each.case: "; ".join(each.says) for each in outcomes if each.skipped_by == by}

        def is_left_to_whole_battery(outcome: Outcome) -> bool:
            return outcome.status == "open" or outcome.skipped_by in _OPTIONS_THAT_LEAVE_PLANS

        outcomes = record.outcomes.values()
        left = [outcome.case for outcome in outcomes if is_left_to_whole_battery(outcome)]
        return cls(
            name=record.name,
            tried=[PlanResult.of(each) for each in outcomes if each.is_decided],
            skipped=skipped("the run without faults"),
            impossible=skipped("the cluster"),
            excluded=skipped("the description"),
            untried=len(left),
            seconds=record.seconds,
            unexplained=[Unexplained.of(each) for each in (*record.unexplained, *record.examining)],
            plans_of=record.cases_of,
            lints=record.lints,
            left=left * quick,
            without_session=[each.case for each in outcomes if each.without_session],
            headline=record.headline,
            limits=record.limits,
            coverage=record.coverage,
            swept=skipped("the sweep"),
        )

    @property
    def has_failed(self) -> bool:
        """Return whether a plan or a shared run was not valid."""
        return bool(self.unexplained) or any(each.verdict != "valid" for each in self.tried)

    @property
    def all_lints(self) -> list[Lint]:
        """Return the lints of all runs, each once."""
        every = (*self.lints, *(lint for each in self.tried for lint in each.lints or ()))
        return list({lint.name: lint for lint in every}.values())

    @property
    def held(self) -> bool:
        """Return whether every run was valid, and no request of a client broke a rule that is not waived."""
        return not self.has_failed and all(lint.waived for lint in self.all_lints)

    @property
    def suspects(self) -> list[str]:
        """Return the plans of the unexplained runs that a quick battery has not tried alone."""
        had = {plan for each in self.unexplained for plan in self.plans_of.get(each.run, ())}
        return [plan for plan in self.left if plan in had]

    @property
    def left_line(self) -> str:
        """Return the plans that a quick battery has left to the whole one, in words."""
        return f"plans of the whole battery that were not run: {', '.join(self.left) or 'none'}"

    def page(self, *, brief: bool = False) -> str:
        """Return the battery in Markdown: a table of its plans, its lints, and how to repeat what was not valid.

        Unless it is `brief`, it also has its limits, and the command of each valid plan that has shared a run.
        """
        lints = [(e.name, e.kip, e.says + f" (waived: {e.waived})" * bool(e.waived)) for e in self.all_lints]
        template = pages.environment(autoescape=False, trim_blocks=True).get_template("battery.md.j2")
        return template.render(
            battery=self,
            brief=brief,
            lasted=duration(self.seconds or sum(result.seconds for result in self.tried)),
            limits=[markdown_text(limit.line) for limit in self.limits],
            plans=Table(("plan", "verdict", "recovery", "report"), map(_row, self.tried)),
            lints=Table(("lint", "source", "what can go wrong"), lints),
            not_aimed={each.plan: markdown_text(each.not_aimed) for each in self.tried if each.not_aimed},
        )


def _row(result: PlanResult) -> list[str | Link]:
    report = Link("report", str(result.report) + f"#fault-{result.fault}" * bool(result.fault))
    recovery = "" if result.recovery_s is None else f"{result.recovery_s:.1f} s"
    return [result.plan, result.verdict_line or result.headline, recovery, report]
