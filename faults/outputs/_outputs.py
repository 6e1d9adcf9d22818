"""What `fail-output` and `hold-outputs` share: their key, and for how long an output fails in a case."""

from typing import Annotated

from onceproof.faults._recovery import OfAllInstances
from onceproof.harness.context.fault import Key, Pipeline, Sink

# How long an output fails in a case. An outage is longer than ten retries of three seconds, and a slow answer later
# than a time-out of ten.
FAILS_FOR_S = {
    "refused": 3,
    "outage": 35,
    "answer-lost": 1,
    "throttled": 3,
    "slow": 12,
    "killed": 3,
    "items-refused": 3,
}


def failing(mode: str) -> dict[str, object]:
    """Return the keys of `fail-output` in a plan, whose output is still to be named."""
    return {"output": "", "mode": mode, "at_s": 3, "lasts_s": FAILS_FOR_S[mode]}


class OutputFaultSpec(OfAllInstances):
    """The key of a fault on outputs, in addition to those of `RecoverySpec`. The workers have 60 s in place of its 15.

    - `output`: the name of the output that the fault hits.
    """

    output: Annotated[str, Key(max_length=200)] = ""

    def sink(self, pipeline: Pipeline) -> Sink:
        """Return that output, or else the first one."""
        return pipeline.sink(self.output) if self.output else pipeline.sinks[0]

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if not app:
            return f"name: {self.name}: allowed only with [app]; for a built-in pipeline, use kill-worker, answer-with"
        names = [each.name for each in pipeline.sinks]
        return "" if self.output in ("", *names) else f"output: {self.output}; allowed: {', '.join(names)}"
