"""Find the causes of a recorded run again, from its stored findings and without Spark."""

from contextlib import nullcontext
from dataclasses import replace

from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.plans import plan
from onceproof.harness.record import history, results
from onceproof.verifiers import service_view
from onceproof.verifiers.causes.attribution import Attribution
from onceproof.verifiers.evidence.facts import Facts
from tests.recordings import archives

ARCHIVE = archives.FOLDER / "causes.tar.xz"


def with_causes(folder):
    """The stored results of a run, with the causes that are found now; of several services, by the first."""
    stored, part = results.read(folder / "results.json"), pipeline_file.read(folder).parts[0]
    with service_view.view(folder, part, parent=None) if part.service_name else nullcontext(folder) as first:
        causes = Attribution(Facts(first, plan.read(folder / "plan.json"), history.read(first / "history.jsonl")))
        findings = [causes.of_finding(replace(each, cause=None)) for each in stored.findings]
        reasons = [causes.of_reason(replace(each, cause=None)) for each in stored.reasons]
    return replace(stored, findings=findings, reasons=reasons)
