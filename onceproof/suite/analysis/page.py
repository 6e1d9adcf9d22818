"""Write an analysis as analysis.md, and as analysis.html, which is made from that.

    onceproof analysis runs/nightly

Every value that the template prints is escaped, so the text of a scenario or of a finding never becomes markup.
"""

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from importlib.metadata import version
from pathlib import Path
from urllib.parse import quote

from markdown_it import MarkdownIt

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted, shown
from onceproof.report import markdown_pages, pages
from onceproof.report.explained import anomaly_of
from onceproof.report.sequence import Diagram
from onceproof.suite.analysis import conclusion, findings, limits, shared_faults, tables, words
from onceproof.suite.analysis.findings import Problem
from onceproof.suite.analysis.runs import Evidence, Run
from onceproof.suite.analysis.ticket import Ticket, blames_broker
from onceproof.suite.hunt import kafka_ticket
from onceproof.suite.hunt.kafka_ticket import KafkaTicket

_RATES = "rates.svg"
_WORDS = {"words": words, "conclusion": conclusion}


@dataclass(frozen=True, kw_only=True)
class Section:
    """A finding with its number."""

    number: int
    problem: Problem

    @property
    def extent(self) -> str:
        """What the verdict of the example found, in one sentence."""
        case = self.problem.example
        if case.findings:
            which = "one of the runs" if len(self.problem.runs) > 1 else "the run"
            return f"In {which}, {'; '.join(self.problem.story.extent)}."
        if case.anomalies:
            return f"The pipeline never became idle: {case.anomalies[0].says}."
        return f"No check found an anomaly, but a client failed with {case.run.plan.scenario.expect.client_error}."

    @property
    def promises(self) -> list[str]:
        """What should have held."""
        found = (it for case in (self.problem.example, *self.problem.cases) for it in case.findings)
        rights = (anomaly.right for anomaly in map(anomaly_of, found) if anomaly)
        return list(dict.fromkeys(rights))

    @property
    def contrasts(self) -> Iterator[str]:
        """What became of the late request on the setups that held."""
        late, answers = self.problem.story.late, dict[str, list[Run]]()
        if late is None or not late.accepted:
            return
        for run in self.problem.held:
            with suppress(BadInput):  # a run without its history shows no request
                for same in [each for each in run.for_a_look.disturbed if each.api == late.api and each.held][:1]:
                    answers.setdefault(same.answer, []).append(run)
        for answer, runs in answers.items():
            yield (
                f"On {words.setups(runs)}, the {late.api} was delivered late as well. The broker "
                f"{answer}, and no anomaly followed."
            )

    @property
    def ticket(self) -> Ticket | None:
        """Its ticket, if it is a finding of an existing cluster, or in the commits of an application to a store."""
        case = self.problem.example
        if blames_broker(case) and not self.kafka_ticket:
            return Ticket(case, "broker")
        told = case.findings and case.run.plan.scenario.app and self.problem.story.steps and case.scene.commits
        return Ticket(case) if told else None

    @cached_property
    def kafka_ticket(self) -> KafkaTicket | None:
        """Its ticket, if it is a bug of Kafka that we have found."""
        case = self.problem.example
        return kafka_ticket.of_bugs(self.number, case.run, case.bugs)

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
        self.sections = [Section(number=number, problem=each) for number, each in enumerate(self._problems, 1)]

    def markdown(self, *, figures: bool = True) -> str:
        """Return the analysis in Markdown; with `figures`, it shows the files that `write` draws."""
        evidence, faults = self._evidence, shared_faults.of(self._evidence)
        return markdown_pages.rendered(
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
            limits=limits,
            tables=tables,
            **_WORDS,
        )

    def report(self, run: Run) -> str:
        """Return the address of a run's report; empty if it has none."""
        file = run.path / "report.html"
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
            values = {"section": each, "ticket": ticket, **_WORDS}
            markdown_pages.write_ticket(folder, each.number, "ticket.md.j2", ticket.scenario, **values)
        if each.kafka_ticket:
            each.kafka_ticket.write(folder)
        if diagram := each.problem.story.diagram:
            figure = pages.environment().get_template("sequence.svg.j2").render(diagram=diagram)
            files.write(folder / each.figure, _standalone(figure, diagram))
            body = body.replace(f'<p><img src="{each.figure}" alt="Sequence diagram" /></p>', figure)
    if counts := limits.tallies(evidence):
        limits.draw(counts, folder / _RATES)
    files.write(folder / "analysis.md", text)
    template = pages.environment().get_template("analysis.html.j2")
    files.write(folder / "analysis.html", template.render(title=page.title, style=pages.text("style.css"), body=body))
    return folder / "analysis.html"


def _standalone(figure: str, diagram: Diagram) -> str:
    """Return the diagram of a page as a file of its own, for the Markdown."""
    drawing = shown(figure[figure.index("<svg") : figure.rindex("</svg>")])
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" class="sequence" viewBox="0 0 {diagram.width} {diagram.height}" '
        f'width="{diagram.width}" height="{diagram.height}" style="background: var(--paper)">'
        f"<style><![CDATA[{pages.text('style.css')}]]></style>"
        f"{drawing}</svg></svg>\n"
    )
