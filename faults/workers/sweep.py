"""Put a fault at each operation that a sample causes, for one episode at a time.

    [[faults]]
    name = "sweep"
    at_s = 0

It needs inputs with `samples`. It comes after the standard is measured, and before the load. If it is the only fault,
the run has no load. [The sweep](sweep.md) lists its trials.
"""

from collections.abc import Iterator
from typing import Annotated, ClassVar

from pydantic import AfterValidator, field_validator

from onceproof.faults._cases import plan
from onceproof.faults._recovery import not_fired
from onceproof.harness.context.fault import (
    Case,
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
from onceproof.harness.model.plans import trials
from onceproof.harness.model.stores.databases import POSTGRESQL

_QUICK_BUDGET_S = 300


def _as_spelled(name: str) -> str:
    return trials.parse(name).name


class SweepSpec(FaultSpec):
    """The keys of `sweep`.

    - `budget_s`: the time after which no further trial begins. The likeliest trials come first.
    - `trial`: the name of the only trial to try, as a finding gives it.
    - `rest`: the names of the trials that an earlier run has left. Only these are tried, and those that they uncover.
      If the program no longer sends the operation of one, all trials of its sample take its place.
    """

    awaits_recovery: ClassVar[bool] = True
    budget_s: Annotated[float, Key(ge=1, le=3000)] = 1200.0
    trial: Annotated[str, Key(max_length=1000)] = ""
    rest: list[Annotated[str, AfterValidator(_as_spelled)]] = Key(default=[])

    @field_validator("trial")
    @classmethod
    def _is_a_trial(cls, name: str) -> str:
        return name and _as_spelled(name)

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if not (app and pipeline.expectation.episodes):
            return "name: sweep; allowed only for an application whose inputs have `samples`"
        if self.at_s != 0 or self.after is not None:
            return "at_s: the sweep comes before the load; allowed: at_s = 0, without `after`"
        return "rest: allowed only without `trial`" if self.trial and self.rest else ""


class Sweep:
    """Each operation of a sample meets each fault."""

    name: ClassVar = "sweep"
    about: ClassVar = "Kills an application at each write that a sample causes, and lets each of its operations fail."
    params: ClassVar = SweepSpec
    needs: ClassVar = frozenset({"links"})
    missing = staticmethod(not_fired)

    def traits(self, _spec: SweepSpec, /) -> FaultTraits:
        """Return that the operations must be recorded."""
        return FaultTraits(before_load=True, sweeps=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the plan with which a battery of episodes begins."""
        pipeline = observed.pipeline
        yield plan(
            "sweep",
            1,
            {"at_s": 0},
            suits=bool(scenario.app and pipeline.expectation.episodes),
            skipped=_obstacle(scenario, pipeline),
            alone=True,
            quick={"budget_s": _QUICK_BUDGET_S},
            waits_s=100,
            does="In each trial, one request of the program was hit by a fault, such as a kill or an error.",
        )

    def inject(self, _context: FaultContext, _fault: PlannedFault[SweepSpec]) -> Undo:
        """Do nothing yet. Each trial undoes its own faults."""
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[SweepSpec], _undo: Undo) -> None:
        """Let the run try the trials, since only it can send episodes."""
        spec = fault.spec
        context.sweeper.sweep(fault, budget_s=spec.budget_s, only=spec.trial, rest=spec.rest)


def _obstacle(scenario: Scenario, pipeline: Pipeline) -> str:
    """Return why the description allows no trial; empty if it may."""
    if pipeline.takes_only_sql:
        return "a connector's position in a database shows no end of a sample"
    writes_to_kafka = pipeline.topics or pipeline.claim.commits_offsets or pipeline.claim.acknowledges
    has_servers = scenario.dependencies or scenario.http_outputs or scenario.workload.database == POSTGRESQL
    if writes_to_kafka or has_servers or (scenario.app and scenario.app.compose):
        return ""
    return "it writes to no topic, database server or API and commits no offsets, so a trial has no request to aim at"


FAULT = Sweep()
