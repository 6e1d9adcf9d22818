"""The tables of an analysis that list all runs. Each function returns None if its table would have no row."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.grouping import grouped
from onceproof.harness.model import registry
from onceproof.report.table import Cell, Link, Table
from onceproof.suite.analysis import stretches, words
from onceproof.suite.analysis.runs import Evidence, Run, Setup
from onceproof.suite.analysis.shared_faults import FaultResults

Reports = Callable[[Run], str]  # the address of a run's report; empty if it has none


def results(evidence: Evidence, report: Reports) -> Table | None:
    """Return the results by scenario and setup. A cell links to a run that did not hold, if it has one."""
    cells: dict[str, dict[Setup, list[Run]]] = {}
    runs = evidence.having("held", "broke", "stalled", "undecided")
    for run in runs:
        cells.setdefault(run.results.name, {}).setdefault(run.setup, []).append(run)
    setups = sorted({each.setup for each in runs}, key=words.order)

    def cell(alike: Sequence[Run]) -> Cell:
        first = min(alike, key=lambda each: each.outcome == "held", default=None)
        return Link(_tally(map(_result, alike)), report(first)) if first else "no result"

    rows = [[name, *(cell(cells[name].get(each, ())) for each in setups)] for name in sorted(cells)]
    return _table(("scenario", *map(_head, setups)), rows)


def soak(evidence: Evidence) -> Table | None:
    """Return the verdicts of the runs that a soak has not kept."""
    names = dict.fromkeys(each.scenario for each in evidence.removed)
    rows = [(name, _tally(each.headline for each in evidence.removed if each.scenario == name)) for name in names]
    return _table(("scenario", "verdicts"), rows)


def shared_faults(faults: Sequence[FaultResults], report: Reports) -> Table | None:
    """Return what came of each fault of the shared runs."""
    several = len({each.subject for each in faults}) > 1
    rows = [
        (
            f"{each.subject}: " * several + each.fault,
            each.result,
            each.detail,
            Link("shared" if stretches.is_shared(each.run.plan) else "alone", report(each.run)),
        )
        for each in faults
    ]
    return _table(("fault", "result", "detail", "run"), rows)


def controls(evidence: Evidence, report: Reports) -> Table | None:
    """Return the runs whose scenarios ask for an anomaly; those that did not show it come first."""
    alike: dict[tuple[str, str], list[Run]] = {}
    for run in (*evidence.having("unexpected"), *evidence.having("expected")):
        says = run.results.verdict_line if run.results.as_expected else f"NOT as expected: {run.results.expectation}"
        alike.setdefault((run.results.name, says), []).append(run)
    rows = [(name, str(len(runs)), Link(says, report(runs[0]))) for (name, says), runs in alike.items()]
    return _table(("scenario", "runs", "result"), rows)


def undecided(evidence: Evidence, report: Reports) -> Table | None:
    """Return the runs that are evidence neither way, with the reasons."""
    rows: list[Sequence[Cell]] = [
        (
            Link(f"{each.results.name} on {words.setups([each])}", report(each)),
            next((reason.line for reason in each.results.reasons), each.results.expectation),
        )
        for each in evidence.having("undecided")
    ]
    unknown = (each for each in evidence.removed if each.verdict == "unknown")
    rows += [(f"{each.scenario} with seed {each.seed}", "; ".join(each.reasons[:1])) for each in unknown]
    return _table(("run", "why"), [*rows, *evidence.without_verdict.items()])


def lints(evidence: Evidence) -> Table | None:
    """Return what is unsafe in the requests of applications."""
    found = {each.name: each for run in evidence.runs if run.plan.scenario.app for each in run.results.lints or ()}
    rows = [
        (name, each.kip, each.says + f" (waived: {each.waived})" * bool(each.waived)) for name, each in found.items()
    ]
    return _table(("rule", "source", "what can go wrong"), rows)


def scenarios(evidence: Evidence) -> Table | None:
    """Return what each scenario does. The runs of a battery or an exploration share one description."""
    alike = grouped((run.plan.scenario.about, run) for run in evidence.runs)
    rows = [(words.listed((each.results.name for each in runs), 2), about) for about, runs in alike.items()]
    return _table(("scenario", "its own description"), rows)


def faults(evidence: Evidence) -> Table | None:
    """Return what each kind of fault does. The file of a user's fault is never loaded."""
    names = {fault.name for each in evidence.runs for fault in each.plan.faults}
    names |= {name for each in evidence.removed for name in each.faults}
    return _table(("fault", "what it does"), [(name, _about(name)) for name in sorted(names)])


def claims(evidence: Evidence) -> Table | None:
    """Return what each check claims that ran at least once."""
    checks = (check for each in evidence.runs for check in each.results.checks if not check.not_judged)
    return _table(("check", "claim"), list({each.name: each.claim for each in checks}.items()))


def _about(fault: str) -> str:
    try:
        return "a fault of the user's own" if ":" in fault else registry.fault(fault).about
    except BadInput:
        return "a fault that is not installed here"


def _table(heads: Sequence[str], rows: Sequence[Sequence[Cell]]) -> Table | None:
    return Table(heads, rows) if rows else None


def _head(setup: Setup) -> str:
    version = setup.transaction_version and f"transaction version {setup.transaction_version}"
    return ", ".join(filter(None, (words.brokers([setup.kafka]), setup.client, version)))


def _result(run: Run) -> str:
    if run.outcome == "broke":
        failure = "stalled" if run.stalls else "a client fails"
        return ", ".join(dict.fromkeys(each.cls for each in run.results.findings)) or failure
    return f"held at level {run.results.level}" if run.outcome == "held" and run.results.level < 2 else run.outcome


def _tally(results: Iterable[str]) -> str:
    counts = Counter(results)
    total = counts.total()
    return "; ".join(each + f" ({count} of {total})" * (total > 1) for each, count in counts.most_common())
