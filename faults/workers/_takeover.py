"""Wait until the group of a paused instance of an application has given it up."""

import time
from collections.abc import Mapping
from contextlib import suppress

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.waits import awaiting
from onceproof.harness.context import settled
from onceproof.harness.context.fault import DeadlineError, FaultContext, until_none
from onceproof.harness.context.recovery import remove_members
from onceproof.harness.record.events import Outcome

_MARGIN_S = 2.0  # for the coordinator's timer, and the last heartbeat that was on its way
_EACH_PARTITION_S = 5.0  # a successor works through the backlog of one partition after the other


def await_takeover(
    context: FaultContext, worker: int, *, deadline_s: float, commit: bool = True, skip_session: bool = False
) -> str:
    """Wait until others have the partitions or tasks of a paused instance, and one of them has committed since.

    Returns that one, as `worker-1`. Without `commit`, or if there is no other instance or nothing to take over, nobody
    must commit, and the result is empty. Raises DeadlineError when a step takes `deadline_s` longer than the
    application's own time-outs, or when the instance is in no group. With `skip_session`, it is removed from its group
    at once.
    """
    paused_at = time.monotonic()
    workers, pipeline = context.workers, context.names.pipeline
    if not workers.session_timeout_s:
        raise DeadlineError(f"worker-{worker} is not a member of any group, so it has no session that could expire")
    stage = pipeline.stage_of(worker)
    others = set(workers.incarnations.of_stage(stage)) - {worker}
    lost = workers.assignments(stage).get(worker, set())
    removed = skip_session and remove_members(context, [worker])
    if not (lost and others):
        session_s = (0 if removed else workers.session_timeout_s) + _MARGIN_S
        with awaiting(f"the session of worker-{worker} to expire", session_s, is_planned=True):
            context.aborted.wait(session_s)
        return ""

    def remaining() -> str:
        held = workers.assignments(stage)
        left = lost.difference(*(held.get(each, ()) for each in others))
        return ", ".join(f"{name}/{number}" for name, number in sorted(left))

    what = f"other instances to be assigned what worker-{worker} had"
    until_none(what, remaining, deadline_s=context.patient(deadline_s), abort=context.check_aborted)
    if not commit:
        return ""
    read = pipeline.reads(stage)
    indexes = {str(read[topic] + partition) for topic, partition in lost if topic in read}

    def succeeds(event: Outcome) -> bool:
        # A transaction without offsets does not show which partitions it has read.
        on_lost = not (indexes and event.sources) or not indexes.isdisjoint(event.sources)
        return event.type == "ok" and event.worker in others and on_lost

    what = f"a successor of worker-{worker} to commit"
    since = len(context.history)
    first = context.wait(what, Outcome, succeeds, deadline_s=context.patient(deadline_s, paused=True), since=since)
    if first.sources:
        pending = _with_pending_inputs(context, indexes, read)
        spare_s = _spare_s(context, paused_at)
        _await_each_partition(context, pending, successors=others, since=since, deadline_s=spare_s)
    return first.source


def _with_pending_inputs(context: FaultContext, lost: set[str], read: Mapping[str, int]) -> set[str]:
    """Return those of the lost partitions that have a lag, or all if the brokers do not tell it."""
    try:
        lags = settled.lags(context)
    except HarnessError:
        return lost
    return lost & {str(read[topic] + partition) for topic, partition in lags if topic in read}


def _spare_s(context: FaultContext, paused_at: float) -> float:
    """Return how much longer an instance may stay paused. It would be fenced if its transaction timed out."""
    open_s = context.workers.transaction_timeout_s - (time.monotonic() - paused_at)
    if open_s <= 0:  # it has no transaction, or has lost it already
        return _EACH_PARTITION_S
    return min(_EACH_PARTITION_S, max(0.0, open_s - _MARGIN_S))


def _await_each_partition(
    context: FaultContext, pending: set[str], *, successors: set[int], since: int, deadline_s: float
) -> None:
    """Give the successors time to commit on each of these partitions, since the paused instance may hold inputs of any.

    One commit has been seen already, so the end of this wait is no error.
    """
    waiting = set(pending)

    def is_last(event: Outcome) -> bool:
        if event.type == "ok" and event.worker in successors:
            waiting.difference_update(event.sources)
        return not waiting

    with suppress(DeadlineError):
        what = "a commit on each partition that the paused instance had"
        context.wait(what, Outcome, is_last, deadline_s=deadline_s, since=since)
