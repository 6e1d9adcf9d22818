"""Rewind the group of an application, as an operator does with `kafka-consumer-groups --reset-offsets`.

    [[faults]]
    name = "rewind-group"
    records = 50                     # default; of each input partition
    at_s = 4

All instances get SIGTERM. When the group is empty, its offsets are set back, and the instances start again. Kafka's
transactions do not protect against this, so the fault needs `app.idempotent = true`, and inputs with `samples`.
If the inputs are requests or SQL, the groups are rewound on the at-least-once topics between the programs.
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
from onceproof.harness.episodes import promises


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
        if app and (pipeline.claim.commits_offsets or (pipeline.takes_calls and pipeline.has_loops_or_chains)):
            return ""
        return f"name: {self.name}: allowed only if the application resumes from its group's offsets"


class RewindGroup:
    """Inputs that were committed come again, at the same offsets."""

    name: ClassVar = "rewind-group"
    about: ClassVar = "Stops an application, sets the offsets of its group back, and starts it again."
    params: ClassVar = RewindGroupSpec
    missing = staticmethod(not_fired)

    def traits(self, _spec: RewindGroupSpec, /) -> FaultTraits:
        """Return how inputs are repeated."""
        return FaultTraits(repeats_inputs="rewound")

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield its plan."""
        does = "The application was stopped, and started again from earlier offsets."
        suits = observed.pipeline.expectation.episodes and bool(_rewound_topics(scenario, observed.pipeline))
        yield plan(self.name, 234, {"at_s": 4}, suits=suits, alone=True, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[RewindGroupSpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[RewindGroupSpec], recovery: Recovery) -> str | None:
        """Rewind the groups that read inputs, and wait for the recovery."""
        _shutdown.end_all(recovery)
        recovery.fired()
        topics = _rewound_topics(context.plan.scenario, context.names.pipeline)
        rewinds = (partial(_rewind, context, group, topics, fault.spec.records) for group in context.names.groups)
        what = "the group to be empty, and to take other offsets"
        outcomes = [until(what, rewind, deadline_s=recovery.patience_s, abort=recovery.follow) for rewind in rewinds]
        return None if "rewound" in outcomes else "the group had committed no offset of an input"


def _rewound_topics(scenario: Scenario, pipeline: Pipeline) -> set[str]:
    """Return the input topics; without any, the topics between its programs on which records may come again."""
    inputs = {source.location for source in pipeline.sources if source.traits.log and not source.preloaded}
    if inputs or not pipeline.takes_calls:
        return inputs
    promised = promises.of_scenario(scenario)
    between = set(pipeline.topics).intersection(pipeline.read_topics)
    return {pipeline.location(name) for name in between if promised.guarantee(name) == "at-least-once"}


def _rewind(context: FaultContext, group: str, topics: set[str], records: int) -> str:
    """Return what became of a group. Raises AdminError while it has members."""
    admin = context.cluster.admin
    committed = {place: offset for place, offset in admin.committed(group).items() if place[0] in topics and offset}
    if not committed:
        return "unchanged"
    earliest = admin.offsets(committed, "earliest", "read_uncommitted")
    admin.set_group_offsets(group, {place: max(earliest[place], committed[place] - records) for place in committed})
    return "rewound"


FAULT = RewindGroup()
