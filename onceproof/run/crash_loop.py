"""Tell that one of onceproof's own workers ends in the same way each time that it is started, with no fault left."""

import time

from onceproof.harness.context.context import FaultContext
from onceproof.harness.record.events import Died, FaultHealed, Outcome
from onceproof.harness.record.history import Events

_IN_A_ROW = 3


def holding_up(context: FaultContext, since: float) -> str:
    """Return a crash loop in words, if nothing has moved `since` a time for longer than any time-out would free it."""
    work = context.plan.scenario.workload
    timeout_s = max(work.transaction_timeout_ms, work.session_timeout_ms) / 1000 + context.cluster.cleanup_s
    if context.plan.scenario.app is not None or time.monotonic() - since < timeout_s:
        return ""
    return of(context.history.events())


def of(events: Events) -> str:
    """Return the first crash loop since the last heal in words; empty if there is none."""
    healed = max((each.at for each in events.of(FaultHealed)), default=0.0)
    deaths = [each for each in events.of(Died) if each.at > healed]
    for worker in sorted({each.source for each in deaths}):
        last = [each for each in deaths if each.source == worker][-_IN_A_ROW:]
        alike = len(last) == _IN_A_ROW and len({(each.call, each.code) for each in last}) == 1
        if alike and not any(each.at > last[0].at for each in events.each(Outcome, source=worker, type="ok")):
            return f"{worker} has ended {_IN_A_ROW} times in a row with {last[-1]} since the faults were healed"
    return ""
