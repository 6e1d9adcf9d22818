"""A server is killed, and comes back without rows that were written long before, as Redis does without its AOF."""

from onceproof.harness.record.events import FaultBegins
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run

_LONG_BEFORE_S = 3.0  # a program that commits ahead loses only later inputs


def _finding(run: Run, finding: Finding) -> Episode | None:
    first_fault = run.facts.events.first(FaultBegins)
    if first_fault is None or not run.facts.plan.scenario.dependencies:
        return None
    outputs = {sample.get("topic") for sample in finding.samples}
    for gap in (gap for gap in run.gaps if {gap.sink.name, gap.sink.location} & outputs):
        kill = next((failure for failure in run.failures_of(gap.sink) if failure.mode == "killed"), None)
        if kill and gap.commit and gap.commit.at < first_fault.at - _LONG_BEFORE_S:
            says = (
                f"The server of {gap.sink.name} was killed at {run.time(kill.since)}. It lacks even the rows of inputs "
                f"that were committed at {run.time(gap.commit.at)}, before any fault."
            )
            return Episode(says, [], [gap.commit.at, kill.since])
    return None


MISTAKE = Mistake(
    name="server-not-durable",
    about="The dependency that holds an output is killed, and rows from before any fault are missing there.",
    advice="Let the server store each write before it responds, as Redis does with appendonly, or use another one.",
    explains=("lost", "wrong-aggregate"),
    precedence=6,
    finding=_finding,
)
