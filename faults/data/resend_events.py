"""Send events again at new offsets, as a producer does after its restart, or the relay of an outbox.

    [[faults]]
    name = "resend-events"
    episodes = 40                    # default
    at_s = 3

The events have the same key, value and timestamp, and go to the same partition in the same order. Half of the episodes
are sent again at once, so that both copies come in one batch, and the others two seconds later. Kafka's transactions
do not protect against this, so the fault needs `app.idempotent = true`, and inputs with `samples`.
"""

from collections.abc import Iterator
from typing import Annotated, ClassVar

from onceproof.faults._cases import plan
from onceproof.harness.context.fault import (
    Case,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import EventsResent


class ResendEventsSpec(FaultSpec):
    """The key of `resend-events`.

    - `episodes`: of how many episodes events are sent again. Of one that goes to several partitions, these are its
      last steps that share a partition.
    """

    episodes: Annotated[int, Key(ge=1, le=1_000)] = 40


class ResendEvents:
    """The inputs have duplicates."""

    name: ClassVar = "resend-events"
    about: ClassVar = "Sends events of the load again, at new offsets."
    params: ClassVar = ResendEventsSpec

    def traits(self, _spec: ResendEventsSpec, /) -> FaultTraits:
        """Return how inputs are repeated."""
        return FaultTraits(repeats_inputs="resent")

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield its plan."""
        pipeline = observed.pipeline
        ends_with_record = pipeline.expectation.episodes and not pipeline.takes_calls
        does = "Some events were sent again, at new offsets."
        yield plan(self.name, 234, {"at_s": 3}, suits=ends_with_record, alone=True, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[ResendEventsSpec]) -> Undo:
        """Let the generator send them."""
        context.workers.processes.change_load(fault.id, "", "resend", episodes=fault.spec.episodes)
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[ResendEventsSpec], _undo: Undo) -> None:
        """Wait until they are acknowledged. Raises DeadlineError when the load has ended before."""
        context.workers.processes.await_generator("the events to be sent again", EventsResent, fault.id)

    def missing(self, fault: PlannedFault[ResendEventsSpec], events: Events) -> str | None:
        """Return a message unless an event is twice in the log."""
        resent = events.first(EventsResent, fault=fault.id)
        return None if resent and resent.records else "no event was sent again"


FAULT = ResendEvents()
