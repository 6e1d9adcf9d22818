"""Write the report of a run, report.html and junit.xml, from the files in the run's folder.

report.html is a single file that needs no network. A run that ended early has a report as well, with its verdict and
the history up to that point.
"""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from onceproof.harness.base import files
from onceproof.harness.base.grouping import grouped
from onceproof.harness.record import damage, examination, manifest, own_errors
from onceproof.harness.record.events import (
    ClientFailed,
    FaultBegins,
    FaultTarget,
    Outcome,
    RequestEvent,
    Started,
)
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Results
from onceproof.report import (
    archive,
    commits,
    curves,
    embedded,
    incident_bars,
    pages,
    selection,
    timeline,
)
from onceproof.report.junit import Case, junit
from onceproof.report.stored_run import StoredRun
from onceproof.report.story import Story
from onceproof.report.timeline import FaultSpan

_SCRIPTS = ("base.js", "lanes.js", "curves.js", "follow.js", "main.js")
_ROWS_OPEN = 30  # a longer table is folded
_SAID_BYTES, _SAID_LINES = 4_000, 8  # of each process of an application


def write(folder: Path | StoredRun) -> Path:
    """Write both files and return the path of report.html.

    Raises BadInput when the folder is not a run's folder, and when its results are not those of its last verdict.
    """
    run = folder if isinstance(folder, StoredRun) else StoredRun(folder)
    target, cases = run.path / "report.html", run.path / "junit.xml"
    files.replaceable(target, cases)
    judged = run.results
    manifest.check_results(run.path)
    files.write(target, _of_examination(run.path, judged) if (run.path / examination.FILE).exists() else _of_run(run))
    files.write(cases, junit("onceproof", [_case(judged)]))
    return target


def _of_run(run: StoredRun) -> str:
    judged, scenario, events = run.results, run.plan.scenario, run.events
    totals = curves.Totals(events)
    run.drawn = selection.drawn(map(totals.add, run.transactions()), run.faults, judged.findings)  # in one pass
    lanes = list(commits.lanes(run.commits, judged.findings))
    return (
        pages.environment()
        .get_template("report.html.j2")
        .render(
            results=judged,
            damage=damage.line(judged),
            counts=run.shown(judged.counts),
            lacks_transactions=run.lacks_transactions,
            about=scenario.about.strip(),
            start=run.start,
            data=embedded.of_run(run, totals, lanes) if run.drawn or lanes else "",
            commits=len(run.commits),
            notable_commits=commits.notable(run.commits, judged.findings),
            undrawn_commits=len(run.commits) - sum(len(each["commits"]) for each in lanes),
            undrawn=len(totals.changes) // 2 - len(run.drawn),
            style=pages.text("uplot/uPlot.min.css", "style.css"),
            script=pages.text("uplot/uPlot.iife.min.js", *_SCRIPTS),
            tables=run.has_tables,
            stories=[Story.of(run, each) for each in judged.findings],
            reason_diagrams=[Story.of(run, each).diagram for each in judged.reasons if each.cause],
            longest=timeline.longest_without(events),
            faults=_faults(events, run.faults),
            requests=_requests(events),
            workers=_workers(events),
            own_errors=_own_errors(events),
            phases=archive.phases(run.path),
            classes=_classes(judged),
            said=_said(run.path / "processes") if scenario.app is not None else {},
        )
    )


def _of_examination(folder: Path, judged: Results) -> str:
    """Return the page of an audit or a reconciliation."""
    template, tables = pages.environment().get_template("examination.html.j2"), folder.glob("*.parquet")
    examined = examination.read(folder)
    found = {
        "examination": examined,
        "tables": {each.stem for each in tables},
        "timeline": incident_bars.timeline(examined),
    }
    return template.render(results=judged, style=pages.text("style.css"), rows_open=_ROWS_OPEN, **found)


def _classes(results: Results) -> dict[str, list[str]]:
    """Return the classes of anomalies by how far they were judged."""
    found = grouped((how, cls) for cls, how in results.classes.items())
    return dict(sorted(found.items(), key=lambda each: -len(each[1])))


def _said(folder: Path) -> dict[str, str]:
    """Return the last lines that each process of an application has printed, by its name."""
    found = {}
    for path in sorted(folder.glob("worker-*.log")):
        try:
            with path.open("rb") as log:
                log.seek(max(0, path.stat().st_size - _SAID_BYTES))
                lines = log.read().decode(errors="replace").splitlines()[-_SAID_LINES:]
        except OSError:  # it is no part of the verdict, so the report does without it
            continue
        found[path.stem] = "\n".join(lines)
    return {name: said for name, said in found.items() if said}


def _faults(events: Events, spans: Sequence[FaultSpan]) -> list[dict[str, Any]]:
    """Return the rows of the table of faults: their spans, the open transactions, and what followed."""
    return [
        {
            "span": span,
            "open": _open_count(events.first(FaultBegins, fault=span.id)),
            "met": _errors_met(events.first(FaultTarget, fault=span.id), events),
            "first_commit": _seconds(span.first_commit_s),
            "after_healing": _seconds(span.after_healing_s),
        }
        for span in spans
    ]


def _seconds(value: float | None) -> str:
    return "none" if value is None else f"{value:.2f}"


def _errors_met(target: FaultTarget | None, events: Events) -> str:
    """Return the client errors of a worker that a fault hit, in its transaction at that time or in its next one."""
    if target is None or target.incarnation is None:
        return ""
    return ", ".join(map(str, events.errors_met(target, target.at)))


def _requests(events: Events) -> list[dict[str, Any]]:
    """Return a row for each request that matched a rule of the request proxy: its first event, and the later ones."""
    rows = grouped(((it.fault, it.link, it.connection, it.correlation), it) for it in events.of(RequestEvent))
    return [{"came": came, "then": then} for came, *then in rows.values()]


def _open_count(begins: FaultBegins | None) -> str:
    if begins is None or begins.open_transactions is None:
        return "not known"
    return str(len(begins.open_transactions))


def _workers(events: Events) -> list[dict[str, Any]]:
    """Return the rows of the table of workers: incarnations, outcomes of transactions, and client errors."""
    rows, outcomes = [], Counter((event.source, event.type) for event in events.each(Outcome))
    sources = {event.source for event in events.without_transactions()} | {source for source, _ in outcomes}
    for name in sorted(each for each in sources if each.startswith("worker-")):
        errors = Counter(f"{event.call}: {event.code}" for event in events.of(ClientFailed, source=name))
        rows.append(
            {
                "name": name,
                "incarnations": len(events.of(Started, source=name)),
                "ok": outcomes[name, "ok"],
                "fail": outcomes[name, "fail"],
                "info": outcomes[name, "info"],
                "errors": ", ".join(f"{error} × {count}" if count > 1 else error for error, count in errors.items()),
            }
        )
    return rows


def _own_errors(events: Events) -> dict[str, str]:
    """Return the errors of the run that a worker reported in the place of its client, with what they mean."""
    met = {event.code for event in events.of(ClientFailed)}
    return {code: says for code, says in own_errors.MEANING.items() if code in met}


def _case(results: Results) -> Case:
    """Return the test case of a run, which fails if the result is not as expected."""
    if results.as_expected:
        return Case(name=results.name)
    lines = [finding.line for finding in results.findings]
    lines += [reason.line for reason in results.reasons]
    failure = "; ".join(filter(None, (results.expectation, damage.line(results))))
    return Case(name=results.name, failure=failure, text="\n".join(lines))
