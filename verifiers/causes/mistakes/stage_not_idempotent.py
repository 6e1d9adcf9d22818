"""A program of a system gets a record again, and lets it take effect again.

the refund is committed to the database; the process is killed before its offset is; its successor refunds again
"""

from onceproof.harness.record.events import Exited, FaultBegins
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(run: Run, finding: Finding) -> Episode | None:
    names = {sample.get("program") for sample in finding.samples if "episode" in sample}
    stage = next((stage for stage in run.pipeline.stages if names == {stage.name} and stage.reads), None)
    first_fault = run.facts.events.first(FaultBegins)
    if stage is None or first_fault is None or any(span.happened == "dropped" for span in finding.ranges):
        return None
    workers = range(len(run.pipeline.schedule))
    sources = {f"worker-{worker}" for worker in workers if run.pipeline.stage_of(worker).name == stage.name}
    kills = [
        end for end in run.facts.events.of(Exited) if end.source in sources and end.code and end.at > first_fault.at
    ]
    if not kills:
        return None
    says = (
        f"{stage.name} seems to apply a record twice: it ended at {run.time(kills[0].at)}, so that uncommitted "
        f"records of {', '.join(stage.reads)} came again, and it is the first program whose effects differ."
    )
    return Episode(says, [], [kills[0].at])


MISTAKE = Mistake(
    name="program-not-idempotent",
    about="The first program of a system whose effects differ reads a topic, and has ended during the faults.",
    advice="Record each handled event in the transaction of its effect, and skip one that is recorded. A compensation "
    "needs that as much as the step that it undoes.",
    explains=("duplicate", "wrong-aggregate"),
    precedence=11,
    finding=_finding,
)
