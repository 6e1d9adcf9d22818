"""A dependency that holds no output fails, and inputs of that moment are committed without their outputs.

SET seen:41 NX takes effect, and its response is lost; the retry finds the mark, and input 41 is skipped
"""

import math

from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Run, inputs


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit = gap.commit
    if commit is None or not run.direct:
        return None
    since = gap.previous.at if gap.previous else -math.inf
    failures = run.failures_beside(gap.sink)
    failure = next((found for found in failures if since < found.until and found.met_before(commit.at)), None)
    if failure is None:
        return None
    says = (
        f"Inputs were skipped when a dependency failed: {failure.says} at {run.time(failure.reached)}, and "
        f"{commit.process} committed offset {commit.offset} of {run.partition(gap.partition)} at "
        f"{run.time(commit.at)}, past {inputs(gap.inputs)} without an output in {gap.sink.name}."
    )
    return Episode(says, [commit.process], [failure.since, commit.at])


MISTAKE = Mistake(
    name="skipped-after-dependency-failure",
    about="A dependency that does not hold the output fails between the two commits around the lost inputs.",
    advice="Mark an event as done only after its effect, and do not skip it when a call to a dependency fails.",
    explains=("lost",),
    precedence=315,
    gap=_gap,
)
