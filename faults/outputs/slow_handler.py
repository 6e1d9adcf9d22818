"""Let a handler outlast `max.poll.interval.ms`, and finish its batch after another instance has taken over.

    [[faults]]
    name = "slow-handler"
    output = "invoices"              # default: the first one
    at_s = 3

One write to a table or an HTTP endpoint is held. Unlike a paused zombie, the process lives on: it sends heartbeats, and
its timers and other threads run. The write is released when the others have had time to process the same inputs.

If `max.poll.interval.ms` is at most 30 s, the client leaves its group by itself. Otherwise onceproof removes the
members from the group, as the client would do after those minutes. Those that are not stuck join again at once.
"""

import time
from collections.abc import Iterator
from typing import ClassVar

from onceproof.faults._cases import for_outputs, plan
from onceproof.faults._recovery import Recovery, not_fired, then_recovers
from onceproof.faults.outputs._disturbance import Disturbed
from onceproof.faults.outputs._outputs import OutputFaultSpec
from onceproof.harness.context.fault import (
    Case,
    FaultContext,
    FaultTraits,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Sink,
)
from onceproof.harness.record.events import Assigned

_AWAITED_MAX_S = 30.0
_TAKEOVER_S = 15.0
_MEANWHILE_S = 3.0


def _can_block(sink: Sink) -> bool:
    """A handler does not wait for a Produce."""
    return "held" in sink.traits.modes and not sink.traits.log


class SlowHandlerSpec(OutputFaultSpec):
    """`slow-handler` has only the keys of `OutputFaultSpec` and `RecoverySpec`."""

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"a write to {self.output or 'the first output'} outlasts its member"

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if problem := super().unfit(pipeline, app=app):
            return problem
        sink = self.sink(pipeline)
        return "" if _can_block(sink) else f"output: {sink.name}; allowed: a table or an HTTP endpoint"


class SlowHandler:
    """A member loses its partitions in the middle of a write."""

    name: ClassVar = "slow-handler"
    about: ClassVar = "Holds one write until its consumer has lost its partitions, as after max.poll.interval.ms."
    params: ClassVar = SlowHandlerSpec
    needs: ClassVar = frozenset({"links"})
    missing = staticmethod(not_fired)

    def traits(self, _spec: SlowHandlerSpec, /) -> FaultTraits:
        """Nothing happens before a write comes."""
        return FaultTraits(holds_write=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a plan for each output at which a member of a consumer group can be stuck."""
        is_member = scenario.app is not None and scenario.app.assignment == "group"
        skipped = "" if observed.assigned else "no group assigns its partitions"
        does = "One write was held back until its consumer had lost its partitions."
        slow = plan(
            self.name,
            233,
            {"output": "", "at_s": 3},
            suits=is_member,
            skipped=skipped,
            quick=None,
            waits_s=10,
            does=does,
        )
        yield from for_outputs(slow, observed, _can_block, lambda part: part.claim.commits_offsets)

    def inject(self, context: FaultContext, fault: PlannedFault[SlowHandlerSpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[SlowHandlerSpec], recovery: Recovery) -> str | None:
        """Hold a write past the end of its member, and wait for the recovery."""
        sink = fault.spec.sink(context.names.pipeline)
        disturbed = Disturbed(recovery, [sink.name], "held")
        disturbed.begin([sink])
        if missing := disturbed.await_write():
            return missing
        assert context.workers.tracker is not None  # `unfit`
        interval_s = context.workers.tracker.profile.rebalance_timeout_s  # so a client tells max.poll.interval.ms
        held_at = time.monotonic()
        if 0 < interval_s <= _AWAITED_MAX_S:
            recovery.idle(interval_s)
        elif not recovery.remove_members(context.workers.incarnations.workers):
            return "no instance is a member of a consumer group"
        recovery.wait(Assigned, lambda event: event.at > held_at and bool(event.partitions), _TAKEOVER_S)
        recovery.idle(_MEANWHILE_S)
        recovery.backoff_s = time.monotonic() - held_at
        return None


FAULT = SlowHandler()
