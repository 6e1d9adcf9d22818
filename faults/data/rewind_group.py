"""Rewind the group of an application, as an operator does with `kafka-consumer-groups --reset-offsets`.

    [[faults]]
    name = "rewind-group"
    records = 50                     # default; of each input partition
    at_s = 4

All instances get SIGTERM. When the group is empty, its offsets are set back, and the instances start again. Kafka's
transactions do not protect against this, so the fault needs `app.idempotent = true`, and inputs with `samples`.
"""

from collections.abc import Iterator
from functools import partial
from typing import Annotated, ClassVar

from onceproof.faults import _shutdown
from onceproof.faults._cases import plan
from onceproof.faults._recovery import OfAllInstances, Recovery, not_fired, then_recovers
from onceproof.harness.context.fault import (
    Case,
    FaultContext,
    FaultTraits,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    until,
)


class RewindGroupSpec(OfAllInstances):
    """The key of `rewind-group`, in addition to those of `RecoverySpec`.

    - `records`: by how many offsets each partition goes back.
    """

    records: Annotated[int, Key(ge=1, le=1_000_000)] = 50

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"the group is rewound by {self.records:,} offsets"

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return why this pipeline has no offsets to rewind; empty if it has some."""
        resumes = app and pipeline.claim.commits_offsets
        return "" if resumes else f"name: {self.name}: allowed only if the application resumes from its group's offsets"


class RewindGroup:
    """Inputs that were committed come again, at the same offsets."""

    name: ClassVar = "rewind-group"
    about: ClassVar = "Stops an application, sets the offsets of its group back, and starts it again."
    params: ClassVar = RewindGroupSpec
    missing = staticmethod(not_fired)

    def traits(self, _spec: RewindGroupSpec, /) -> FaultTraits:
        """Return how inputs are repeated."""
        return FaultTraits(repeats_inputs="rewound")

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield its plan."""
        does = "The application was stopped, and started again from earlier offsets."
        yield plan(self.name, 234, {"at_s": 4}, suits=observed.pipeline.expectation.episodes, alone=True, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[RewindGroupSpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[RewindGroupSpec], recovery: Recovery) -> str | None:
        """Rewind the groups that read inputs, and wait for the recovery."""
        _shutdown.end_all(recovery)
        recovery.fired()
        rewinds = (partial(_rewind, context, group, fault.spec.records) for group in context.names.groups)
        what = "the group to be empty, and to take other offsets"
        outcomes = [until(what, rewind, deadline_s=recovery.patience_s, abort=recovery.follow) for rewind in rewinds]
        return None if "rewound" in outcomes else "the group had committed no offset of an input"


def _rewind(context: FaultContext, group: str, records: int) -> str:
    """Return what became of a group. Raises AdminError while it has members."""
    admin = context.cluster.admin
    topics = {source.location for source in context.names.pipeline.sources if not source.preloaded}
    committed = {place: offset for place, offset in admin.committed(group).items() if place[0] in topics and offset}
    if not committed:
        return "unchanged"
    earliest = admin.offsets(committed, "earliest", "read_uncommitted")
    admin.set_group_offsets(group, {place: max(earliest[place], committed[place] - records) for place in committed})
    return "rewound"


FAULT = RewindGroup()
