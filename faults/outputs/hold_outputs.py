"""Hold back the outputs of an application while its offset commits get through, and then end its instances.

    [[faults]]
    name = "hold-outputs"
    output = "invoices"              # default: all of them
    action = "SIGKILL"               # default; or "SIGTERM"
    at_s = 3

A write that is held is not acknowledged, and never takes effect. So the application loses outputs if it commits an
offset, accepts a record or otherwise saves its position before its writes are acknowledged. The fault finds this
mistake even if the gap normally lasts only a moment. During the first second only one write is held, so that other
threads can overtake it. After that, all writes are held.

With `SIGKILL`, the outputs are held for six more seconds before the kill, which is longer than the default interval of
auto-commit. If the application commits less often, they are held for longer than its own interval. Writes to files
cannot be held. In that case, the instances are killed when a broker has stored an offset commit, before they get the
response.

With `SIGTERM`, the instances are asked to end at once, as in a deployment, and are killed three seconds later. This
finds an application that commits offsets at shutdown without waiting for its writes. The restarted instances find a
backlog, and get SIGTERM while their first write is held. That write is then released, and they have `stop_s` to end.
This finds a loop that stops in the middle of a batch but commits the whole batch.

The fault hits all instances, because the writes to a table cannot be held for just one of them. It ends when all
instances have recovered.
"""

import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import ClassVar, Literal

from onceproof.faults import _shutdown
from onceproof.faults._cases import cell, for_outputs, plan
from onceproof.faults._recovery import Recovery, not_fired, then_recovers
from onceproof.faults.outputs._disturbance import Disturbed
from onceproof.faults.outputs._outputs import OutputFaultSpec
from onceproof.faults.requests._requests import progress_api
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
from onceproof.harness.context.store import Disturbance, Locking
from onceproof.harness.record.events import Assigned, Outcome, RequestDropped

_AUTO_COMMIT_S, _INTERVAL_MAX_S, _MARGIN_S = 5.0, 65.0, 1.0
_OVERTAKEN_S, _SIGNALLED_S, _GRACE_S = 1.0, 1.0, 3.0


class HoldOutputsSpec(OutputFaultSpec):
    """The keys of `hold-outputs`, in addition to those of `OutputFaultSpec` and `RecoverySpec`.

    - `action`: `SIGKILL` (default) or `SIGTERM`, as described above.
    """

    action: Literal["SIGKILL", "SIGTERM"] = "SIGKILL"

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"{self.action} while {self.output or 'every output'} is held"


class HoldOutputs:
    """The instances end while their outputs are not acknowledged."""

    name: ClassVar = "hold-outputs"
    about: ClassVar = (
        "Delays an application's outputs while its offset commits get through, and then ends its instances."
    )
    params: ClassVar = HoldOutputsSpec
    needs: ClassVar = frozenset({"links"})
    missing = staticmethod(not_fired)

    def traits(self, _spec: HoldOutputsSpec, /) -> FaultTraits:
        """Nothing happens before a write comes."""
        return FaultTraits(holds_write=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the holds of each output. An application that may lose its inputs may commit them first."""

        def suits(part: Pipeline) -> bool:
            return scenario.app is not None and part.guarantee != "at-most-once"

        pipeline = observed.pipeline
        # A program that takes calls may have no offsets. Its gaps lie between one write and the next, or the response.
        kill_plan, stop_plan = (
            ("kill-before-write", "stop-before-write")
            if pipeline.takes_calls
            else ("commit-ahead", "commit-at-shutdown")
        )
        does = "The writes to SUBJECT were held back, and the instances were killed before these took effect."
        waits_s = 11 if pipeline.has_lags else 3
        ahead = plan(kill_plan, 40, {"output": "", "at_s": 2}, waits_s=waits_s, does=does, is_likely=True)
        ahead = replace(ahead, beside_sweep="first")
        yield from for_outputs(ahead, observed, lambda _: True, suits)
        does = "The writes to all outputs were held back, and the instances got SIGTERM."
        yield plan(stop_plan, 40, {"action": "SIGTERM", "at_s": 2}, suits=suits(pipeline), waits_s=11, does=does)
        for name in (each.name for each in pipeline.sinks if observed.has_written(each.name)):
            phase = "outputs-held" + f"/{name}" * (len(pipeline.sinks) > 1)
            yield from (cell(phase, action, {"output": name, "action": action}) for action in ("SIGKILL", "SIGTERM"))

    def inject(self, context: FaultContext, fault: PlannedFault[HoldOutputsSpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[HoldOutputsSpec], recovery: Recovery) -> str | None:
        """Hold the outputs, end the instances, and wait for the recovery."""
        spec = fault.spec
        sinks = [each for each in context.names.pipeline.sinks if spec.output in ("", each.name)]
        has_offsets = context.names.pipeline.has_lags or not context.names.pipeline.takes_calls
        interval_s = _commit_interval_s(recovery) if spec.action == "SIGKILL" and has_offsets else 0.0
        disturbed = _hold(recovery, sinks)
        missing = disturbed.await_write()
        unheld = not _holdable(sinks)
        if unheld:
            recovery.says = f"{spec.action} around a commit, since {spec.output or 'the outputs'} cannot be held"
        else:
            recovery.idle(_OVERTAKEN_S)
            disturbed.widen()
        if spec.action == "SIGTERM":
            _shutdown.terminate(recovery, _GRACE_S)
        elif missing or unheld:  # it may collect its writes in memory
            _await_commit(recovery, interval_s + _AUTO_COMMIT_S)
        else:
            recovery.idle((max(_AUTO_COMMIT_S, interval_s) if has_offsets else 0) + _MARGIN_S)
        _shutdown.kill(recovery)
        if spec.action == "SIGTERM" and not (missing or unheld):
            missing = _terminate_in_batch(recovery, sinks)
        return missing


def _holdable(sinks: Sequence[Sink]) -> list[Sink]:
    return [each for each in sinks if "held" in each.traits.modes]


def _hold(recovery: Recovery, sinks: Sequence[Sink]) -> Disturbed:
    disturbed = Disturbed(recovery, [each.name for each in sinks], "held")
    disturbed.begin(_holdable(sinks))
    if len(_holdable(sinks)) < len(sinks):  # no write to the others is waited for
        disturbed.add(Disturbance(end=lambda: None))
    return disturbed


def _terminate_in_batch(recovery: Recovery, sinks: Sequence[Sink]) -> str | None:
    """Start the instances again, and let them end amid their first batch. Return a message if they write nothing."""
    context, since = recovery.context, time.monotonic()
    assert context.plan.scenario.app is not None  # `unfit`
    recovery()
    outputs = (context.stores[each.name] for each in sinks)
    if any(isinstance(each, Locking) and each.locks() for each in outputs):
        recovery.wait((Assigned, Outcome), lambda each: each.at > since, recovery.patience_s)
    disturbed = _hold(recovery, _holdable(sinks))
    missing = disturbed.await_write()
    recovery.idle(_OVERTAKEN_S)
    _shutdown.terminate(recovery, _SIGNALLED_S)
    disturbed.end()
    _shutdown.await_ends(recovery, context.plan.scenario.app.stop_s)
    _shutdown.kill(recovery)
    return missing


def _commit_interval_s(recovery: Recovery) -> float:
    """Return the usual time between two commits of an instance, and wait until one has made two."""
    tracker = recovery.context.workers.tracker
    assert tracker is not None  # `unfit`
    recovery.until(lambda: tracker.profile.usual_interval_s, _INTERVAL_MAX_S)
    return min(tracker.profile.usual_interval_s, _INTERVAL_MAX_S)


def _await_commit(recovery: Recovery, deadline_s: float) -> None:
    """Wait for the next commit. No OffsetCommit is answered, so what an instance would do after it stays undone."""
    context, rule, now = recovery.context, f"{recovery.id}/commit", time.monotonic()
    everyone, claim = range(context.plan.scenario.workload.workers), context.names.pipeline.claim
    recovery.rule(rule, everyone, action="keep-response", api=progress_api(claim), requests=0)
    if claim.commits_by_consumer or claim.acknowledges:
        recovery.wait(RequestDropped, lambda each: each.fault == rule, deadline_s)
    else:
        recovery.wait(Outcome, lambda each: each.type == "ok" and each.at > now, deadline_s)


FAULT = HoldOutputs()
