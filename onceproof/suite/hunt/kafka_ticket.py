"""A result as a ticket against Kafka: versions, expected and seen, its history, its place, and its scenario."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import tomli_w

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios.bug import BugSpec
from onceproof.report import markdown_pages
from onceproof.report.explained import ANOMALIES
from onceproof.report.stored_run import StoredRun
from onceproof.suite.execution import repeat
from onceproof.suite.hunt import excerpt, known
from onceproof.suite.hunt.known import Sighting

_EXPECTED = {
    "node": "A node handles these faults without an unexpected exception.",
    "client": "A producer that is not fenced can retry its call, or abort and go on.",
    "stall": "Once all faults are healed, the cluster and its clients make progress again.",
}


@dataclass(frozen=True)
class KafkaTicket:
    """The ticket of the result with this number. `repeats` is what triage has shown, in words."""

    number: int
    run: StoredRun
    sighting: Sighting
    repeats: Sequence[str] = ()

    def write(self, folder: Path) -> str:
        """Write it and its scenario into a folder, and return the name of the page."""
        run, sighting = self.run, self.sighting
        raw = repeat.document(run.plan.scenario)
        raw.pop("random", None)  # a plan has the faults that were drawn
        symptoms = sighting.symptoms.values()
        rights = (ANOMALIES[it.cls].right if it.cls in ANOMALIES else _EXPECTED.get(it.kind, "") for it in symptoms)
        return markdown_pages.write_ticket(
            folder,
            self.number,
            "kafka_ticket.md.j2",
            tomli_w.dumps(raw | {"expect": sighting.expect | raw.get("expect", {})}),
            run=run,
            sighting=sighting,
            repeats=self.repeats,
            settings=excerpt.settings(run),
            expected=" ".join(dict.fromkeys(rights)),
            refusals=excerpt.refusals(run, sighting),
            story=excerpt.story(run, sighting),
            frames=list(dict.fromkeys(each.thrown.frame for each in symptoms if each.thrown and each.thrown.frame)),
        )


def of_bugs(number: int, run: StoredRun, bugs: Sequence[BugSpec]) -> KafkaTicket | None:
    """Return the ticket of the first of these bugs that has a diagnosis, and that a run shows."""
    issues = {each.issue for each in bugs}
    with suppress(BadInput):  # the analysis says that the run cannot be read
        for each in (each for each in known.KNOWN if each.diagnosis and each.bug.issue in issues):
            if sighting := known.with_signature(run, each.name):
                return KafkaTicket(number, run, sighting)
    return None
