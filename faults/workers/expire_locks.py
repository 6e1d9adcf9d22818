"""Let the locks of a share group's member expire while it holds records, as a long pause in its work would.

    [[faults]]
    name = "expire-locks"
    target = "worker-0"              # default
    at_s = 3

The worker is paused with SIGSTOP. It stays paused until one of its fetches has been answered with records, and then
until the locks on those records expire. That takes 30 s, unless the group sets `share.record.lock.duration.ms`. Other
members then get these records. When the worker resumes, it processes records that it no longer holds, and the broker
refuses its acknowledgement. The fault ends when the workers have recovered.
"""

import time
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, ClassVar

from onceproof.faults._cases import cell, for_services, plan
from onceproof.faults._recovery import Recovery, RecoverySpec, not_fired, then_recovers
from onceproof.faults.requests._requests import wire
from onceproof.harness.context.fault import (
    QUICK_WAIT_MAX_S,
    Case,
    Chance,
    FaultContext,
    Keys,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
)
from onceproof.harness.record.events import RequestAnswered, RequestMatched

_ANSWER_S, _MARGIN_S = 1.0, 1.5


class ExpireLocksSpec(RecoverySpec):
    """The keys of `expire-locks` are those of `RecoverySpec`."""

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"the locks of {self.target} expire"

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have. The group of an application shows its kind only in the run."""
        return "" if app or pipeline.share_stages else f"name: {self.name}: allowed only with a share group"


class ExpireLocks:
    """A member is paused until the locks of its records have expired."""

    name: ClassVar = "expire-locks"
    about: ClassVar = (
        "Pauses a member of a share group just after it has received records, until their locks have expired."
    )
    params: ClassVar = ExpireLocksSpec
    needs: ClassVar = frozenset({"links"})
    of_shares: ClassVar = True
    missing = staticmethod(not_fired)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the expiry for the members of share groups."""
        quick: Keys | None = None if observed.lock_s > QUICK_WAIT_MAX_S else {}
        does = "A member of a share group was paused until the locks on its records had expired."
        expiry = plan(
            "expire-locks", 111, {"target": "worker-0", "at_s": 3}, quick=quick, waits_s=observed.lock_s, does=does
        )
        yield from for_services(expiry, observed, lambda part: part.share_stages)
        yield from (
            cell("acquired", "locks-expire", {}, each) for each in observed.sent if each in observed.share_members
        )

    def inject(self, context: FaultContext, fault: PlannedFault[ExpireLocksSpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[ExpireLocksSpec], recovery: Recovery) -> str | None:
        """Pause the worker with records, and wait for their expiry and for the recovery."""
        stage = context.names.pipeline.stage_of(recovery.worker)
        if not stage.share:
            return f"{fault.spec.target} is not a member of any share group"
        if not _pause_with_records(recovery):
            return f"{fault.spec.target} got no records within {recovery.patience_s:.0f} s"
        recovery.fired()
        lock_ms = context.cluster.patient_admin.group_setting(stage.group, "share.record.lock.duration.ms")
        recovery.idle(int(lock_ms) / 1000 + _MARGIN_S)
        return None

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that hit a worker; None if every one is already hit."""
        worker = chance.worker()
        return None if worker is None else {"target": f"worker-{worker}", "recover": False}


def _pause_with_records(recovery: Recovery) -> bool:
    """Pause the worker while a fetch waits at the proxy, until one has been answered with records during the pause."""
    context, worker, deadline = recovery.context, recovery.worker, time.monotonic() + recovery.patience_s
    turn = 0
    while time.monotonic() < deadline:
        rule = f"{recovery.id}/{(turn := turn + 1)}"
        recovery.rule(rule, [worker], action="hold-watch", api="ShareFetch", requests=0)
        if recovery.wait(RequestMatched, partial(_is_of, rule), deadline - time.monotonic()):
            recovery.idle(_ANSWER_S / 4)  # for its fetches to the other brokers
            recovery.suspend(worker)
            wire(context).release(rule)
            if recovery.wait(RequestAnswered, partial(_is_of, rule), _ANSWER_S):
                return True
        recovery()
    return False


def _is_of(rule: str, event: RequestMatched | RequestAnswered) -> bool:
    return event.fault == rule


FAULT = ExpireLocks()
