"""Commit rows of an input table after rows with higher numbers, as concurrent transactions do.

    [[faults]]
    name = "late-commits"
    input = "outbox"             # default: the first input that is a table
    at_s = 3

While the fault lasts, one row in each second is committed three seconds after the rows that follow it have become
visible. An outbox relay that uses the highest number as its cursor never reads that row, and the run must report
`lost`. A relay that deletes or marks the rows that it has sent, or that reads the database's log, sends the row late.
That is not reported as `reordered`.

If the input has SQL samples, eight of their transactions stay open for three seconds, while later ones commit.
"""

from collections.abc import Iterator
from functools import cache
from typing import ClassVar

from onceproof.faults._cases import for_inputs, plan
from onceproof.harness.context.fault import (
    Case,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.model.applications.endpoints import Name
from onceproof.harness.model.plans import odd_loads
from onceproof.harness.model.stores.store_traits import SQL
from onceproof.harness.record.events import CallsDisturbed, HeldRowsCommitted, RowsCommittedLate

_LATE_TRANSACTIONS = 8


class LateCommitsSpec(FaultSpec):
    """The keys of `late-commits`.

    - `input`: the input table, by the name that the scenario uses for it (default: the first input table that is not
      preloaded).
    """

    input: Name | None = None

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:  # noqa: ARG002
        """Return why the pipeline cannot have late rows; empty if it can."""
        tables, expected = odd_loads.loaded_tables(pipeline), pipeline.expectation
        if not tables:
            return f"name: {self.name}: allowed only with an input that is a table (jdbc) and is not preloaded"
        if self.input is not None and self.input not in tables:
            return f"input: {self.input}; allowed: {', '.join(tables)}"
        if not expected.episodes and (expected.reference or expected.compare != "each"):
            return (
                f"name: {self.name}: cannot be combined with a reference run or a model by key, since these depend on "
                "the order of the rows"
            )
        return ""


class LateCommits:
    """Rows of a table become visible in another order than that of their numbers."""

    name: ClassVar = "late-commits"
    about: ClassVar = "Commits some rows of an input table seconds after rows with higher numbers."
    params: ClassVar = LateCommitsSpec

    def traits(self, spec: LateCommitsSpec, /) -> FaultTraits:
        """Return which table gets late rows."""
        return FaultTraits(topic=spec.input or "", brings="late-commit")

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield late commits to each table that is an input."""
        does = "Some rows of an input table were committed after rows with higher numbers."
        late = plan("late-commits", 80, {"input": "", "at_s": 2}, suits=scenario.app is not None, does=does)
        return for_inputs(late, "input", odd_loads.loaded_tables(observed.pipeline))

    def inject(self, context: FaultContext, fault: PlannedFault[LateCommitsSpec]) -> Undo:
        """Let the generator hold rows back. The undo raises DeadlineError when the load had ended before."""
        processes, name = context.workers.processes, odd_loads.late_table(context.names.pipeline, fault.spec.input)
        if any(source.name == name and source.kind == SQL for source in context.names.pipeline.sources):
            processes.change_load(fault.id, name, "disturb-calls", how="late-commit", calls=_LATE_TRANSACTIONS)
            processes.await_generator("the late transactions to be committed", CallsDisturbed, fault.id)
            return lambda: None
        processes.change_load(fault.id, name, "hold-rows")

        @cache
        def undo() -> None:
            processes.change_load(fault.id, name, "release-rows")
            held = processes.await_generator("the late rows to be committed", HeldRowsCommitted, fault.id)
            context.history.append(name, RowsCommittedLate(fault=fault.id, offsets=held.offsets))

        return undo

    def missing(self, fault: PlannedFault[LateCommitsSpec], events: Events) -> str | None:
        """Return a message unless a row was committed after one with a higher number."""
        late = events.first(RowsCommittedLate, fault=fault.id)
        of_samples = events.first(CallsDisturbed, fault=fault.id)
        is_met = (late and late.offsets) or (of_samples and of_samples.calls)
        return None if is_met else "no row was committed after one with a higher number"


FAULT = LateCommits()
