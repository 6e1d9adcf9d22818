"""Write an analysis as analysis.md, and as analysis.html, which is made from that.

    onceproof analysis runs/nightly

Every value that the template prints is escaped, so the text of a scenario or of a finding never becomes markup.
"""

import os
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from importlib.metadata import version
from pathlib import Path
from urllib.parse import quote

from markdown_it import MarkdownIt

from onceproof.harness.base import files
from onceproof.harness.base.text import counted, shown
from onceproof.report import markdown_pages, pages
from onceproof.report.explained import anomaly_of
from onceproof.report.sequence import Diagram
from onceproof.report.table import Table
from onceproof.suite.analysis import conclusion, findings, limits, mechanism, shared_faults, tables, words
from onceproof.suite.analysis.findings import Problem
from onceproof.suite.analysis.mechanism import Mechanism
from onceproof.suite.analysis.runs import Evidence, Run
from onceproof.suite.analysis.ticket import Ticket
from onceproof.suite.hunt import kafka_ticket
from onceproof.suite.hunt.excerpt import NETWORK
from onceproof.suite.hunt.kafka_ticket import KafkaTicket

_RATES = "rates.svg"


@dataclass(frozen=True, kw_only=True)
class Section:
    """A finding with its number and the mechanism of its example."""

    number: int
    problem: Problem
    mechanism: Mechanism

    @property
    def heading(self) -> str:
        """The name of the finding."""
        return conclusion.heading(self.problem, self.mechanism.late_api)

    @property
    def extent(self) -> str:
        """What the verdict of the example found, in one sentence."""
        case = self.problem.example
        if case.findings:
            which = "one of the runs" if len(self.problem.runs) > 1 else "the run"
            return f"In {which}, {'; '.join(map(words.extent, case.findings))}."
        if case.anomalies:
            return f"The pipeline did not come to rest: {case.anomalies[0].says}."
        return f"No check found an anomaly, but a client failed with {case.run.plan.scenario.expect.client_error}."

    @property
    def promises(self) -> list[str]:
        """What should have held."""
        found = (it for case in (self.problem.example, *self.problem.cases) for it in case.findings)
        rights = (anomaly.right for anomaly in map(anomaly_of, found) if anomaly)
        return list(dict.fromkeys(rights))

    @property
    def steps(self) -> Table | None:
        """The steps of the mechanism."""
        rows = [
            (
                f"{each.at:.3f}",
                f"{'the ' * (each.who == NETWORK)}{each.who} {each.says}" + f": {each.answer}" * bool(each.answer),
            )
            for each in self.mechanism.steps
        ]
        return Table(("time (s)", "what happened"), rows) if rows else None

    @property
    def contrasts(self) -> Iterator[str]:
        """What became of the late request on the setups that held."""
        answers: dict[str, list[Run]] = {}
        for run in self.problem.held if self.mechanism.late_api else ():
            if answer := mechanism.late_answer(run, self.mechanism.late_api):
                answers.setdefault(answer, []).append(run)
        for answer, runs in answers.items():
            yield (
                f"On {words.setups(runs)}, the {self.mechanism.late_api} was delivered late as well. The broker "
                f"{answer}, and no anomaly followed."
            )

    @property
    def ticket(self) -> Ticket | None:
        """Its ticket, if it is a finding in the commits of an application to a store."""
        case = self.problem.example
        return (
            Ticket(self.number, case)
            if case.findings and case.run.plan.scenario.app and self.mechanism.commits
            else None
        )

    @cached_property
    def kafka_ticket(self) -> KafkaTicket | None:
        """Its ticket, if it is a bug of Kafka that we have found."""
        case = self.problem.example
        return kafka_ticket.of_bugs(self.number, case.run.folder, case.bugs)

    def markdown_of(self, ticket: Ticket) -> str:
        """Return its ticket in Markdown."""
        return _rendered("ticket.md.j2", section=self, ticket=ticket)

    @property
    def figure(self) -> str:
        """The file of its diagram."""
        return f"finding-{self.number}.svg"


class Page:
    """The analysis of some evidence, with links from the folder in which it is to lie."""

    def __init__(self, evidence: Evidence, folder: Path, *, title: str = "") -> None:
        self._evidence, self._folder = evidence, folder
        self._problems = findings.problems(evidence)
        self.title = title or conclusion.title(evidence, self._problems)
        self.sections = [
            Section(number=number, problem=each, mechanism=mechanism.of(each.example))
            for number, each in enumerate(self._problems, 1)
        ]

    def markdown(self, *, figures: bool = True) -> str:
        """Return the analysis in Markdown; with `figures`, it shows the files that `write` draws."""
        evidence, faults = self._evidence, shared_faults.of(self._evidence)
        return _rendered(
            "analysis.md.j2",
            page=self,
            evidence=evidence,
            problems=self._problems,
            faults=faults,
            figures=figures,
            repeated=any(decided > 1 for _, decided in limits.tallies(evidence).values()),
            totals=self._totals(),
            today=datetime.now(UTC).strftime("%Y-%m-%d"),
            onceproof=version("onceproof"),
            conclusion=conclusion,
            limits=limits,
            tables=tables,
        )

    def report(self, run: Run) -> str:
        """Return the address of a run's report; empty if it has none."""
        file = run.folder / "report.html"
        return quote(os.path.relpath(file.resolve(), self._folder.resolve())) if file.exists() else ""

    def _totals(self) -> str:
        names = ("inputs", "outputs", "transactions")
        found = Counter({name: sum(getattr(each, name) for each in self._evidence.removed) for name in names})
        found["faults"] = sum(len(each.faults) for each in self._evidence.removed)
        for each in self._evidence.runs:
            found.update(each.results.counts)
        return words.listed(counted(found[name], name[:-1]) for name in (*names, "faults"))


def write(evidence: Evidence, folder: Path, *, title: str = "") -> Path:
    """Write analysis.md, analysis.html, their figures and the tickets into a folder; return the path of the page."""
    page = Page(evidence, folder, title=title)
    text = page.markdown()
    body = MarkdownIt("commonmark", {"html": False}).enable("table").render(text)
    body = body.replace("<table>", '<div class="wide"><table>').replace("</table>", "</table></div>")
    for each in page.sections:
        if ticket := each.ticket:
            files.write(folder / ticket.page, each.markdown_of(ticket))
            files.write(folder / ticket.scenario_file, ticket.scenario)
        if each.kafka_ticket:
            each.kafka_ticket.write(folder)
        if diagram := each.mechanism.diagram:
            figure = pages.environment().get_template("sequence.svg.j2").render(diagram=diagram)
            files.write(folder / each.figure, _standalone(figure, diagram))
            body = body.replace(f'<p><img src="{each.figure}" alt="Sequence diagram" /></p>', figure)
    if counts := limits.tallies(evidence):
        limits.draw(counts, folder / _RATES)
    files.write(folder / "analysis.md", text)
    template = pages.environment().get_template("analysis.html.j2")
    files.write(folder / "analysis.html", template.render(title=page.title, style=pages.text("style.css"), body=body))
    return folder / "analysis.html"


def _rendered(template: str, **values: object) -> str:
    return markdown_pages.rendered(template, words=words, **values)


def _standalone(figure: str, diagram: Diagram) -> str:
    """Return the diagram of a page as a file of its own, for the Markdown."""
    drawing = shown(figure[figure.index("<svg") : figure.rindex("</svg>")])
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" class="sequence" viewBox="0 0 {diagram.width} {diagram.height}" '
        f'width="{diagram.width}" height="{diagram.height}" style="background: var(--paper)">'
        f"<style><![CDATA[{pages.text('style.css')}]]></style>"
        f"{drawing}</svg></svg>\n"
    )
