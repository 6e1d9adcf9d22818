"""Let the callers of an API do what real ones do: hang up, or send a request twice.

    [[faults]]
    name = "disturb-requests"
    mode = "hang-up"
    requests = 40                    # default
    at_s = 3

`mode` is one of these:

    hang-up   the caller closes its connection before the response, at moments that cover the usual time of a request
    repeat    a request goes to two instances at once, or to the next one when the first has answered

A request whose caller has hung up must have all of its effects or none. If `app.idempotent` is true, it is sent again
at once, while its first attempt may still be running. The mode `repeat` needs that key.
"""

from collections.abc import Iterator
from typing import Annotated, ClassVar, Literal

from onceproof.faults._cases import plan
from onceproof.harness.context.fault import (
    Case,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import CallsDisturbed

_ORDER = 235


class DisturbRequestsSpec(FaultSpec):
    """The keys of `disturb-requests`.

    - `mode`: `hang-up` or `repeat`, as described above.
    - `requests`: how many requests are disturbed. Those that only read are left alone.
    """

    mode: Literal["hang-up", "repeat"]
    requests: Annotated[int, Key(ge=1, le=1_000)] = 40

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        return (
            "" if app and pipeline.takes_requests else f"name: {self.name}: allowed only with an input that has `http`"
        )


class DisturbRequests:
    """Callers hang up, or retry."""

    name: ClassVar = "disturb-requests"
    about: ClassVar = "Lets the callers of an API hang up before the response, or send their requests twice."
    params: ClassVar = DisturbRequestsSpec

    def traits(self, spec: DisturbRequestsSpec, /) -> FaultTraits:
        """Return whether inputs are repeated."""
        return FaultTraits(repeats_inputs="retried" if spec.mode == "repeat" else None)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a plan for each mode."""
        suits = observed.pipeline.takes_requests
        does = "onceproof closed the connections of some HTTP requests before their response."
        yield plan("hang-up", _ORDER, {"mode": "hang-up", "at_s": 3}, suits=suits, does=does)
        does = "Some HTTP requests were sent twice on purpose, as by a caller that retries."
        yield plan(
            "repeat-requests",
            _ORDER,
            {"mode": "repeat", "requests": 60, "at_s": 3},
            suits=suits,
            turn="first",
            does=does,
        )

    def inject(self, context: FaultContext, fault: PlannedFault[DisturbRequestsSpec]) -> Undo:
        """Let the generator disturb its next requests."""
        spec = fault.spec
        context.workers.processes.change_load(fault.id, "", "disturb-calls", how=spec.mode, calls=spec.requests)
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[DisturbRequestsSpec], _undo: Undo) -> None:
        """Wait until they have ended. Raises DeadlineError when the load has ended before."""
        context.workers.processes.await_generator("the requests to be disturbed", CallsDisturbed, fault.id)

    def missing(self, fault: PlannedFault[DisturbRequestsSpec], events: Events) -> str | None:
        """Return a message unless such a request has reached the program."""
        disturbed = events.first(CallsDisturbed, fault=fault.id)
        return None if disturbed and disturbed.calls else "no request has reached the program"


FAULT = DisturbRequests()
