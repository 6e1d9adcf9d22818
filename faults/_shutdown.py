"""End all instances of an application, as a deployment does. They start again when the fault is undone."""

from functools import partial

from onceproof.faults._recovery import Recovery

KEYS = {"terminate": True, "at_s": 3, "lasts_s": 1}  # of a plan that sends SIGTERM while a write fails
_CLOSED_S = 0.5  # for the end of the connections to reach whoever holds a write


def problem(mode: str) -> str:
    """Return why a failure cannot have the key `terminate`; empty if it can."""
    return "terminate: allowed only with a mode that lasts, which answer-lost does not" if mode == "answer-lost" else ""


def end_all(recovery: Recovery) -> None:
    """Send SIGTERM, and SIGKILL to those that have not ended after `app.stop_s`."""
    assert recovery.context.plan.scenario.app is not None
    terminate(recovery, recovery.context.plan.scenario.app.stop_s)
    kill(recovery)


def terminate(recovery: Recovery, deadline_s: float) -> None:
    """Send SIGTERM, and wait as `await_ends` does."""
    incarnations = recovery.context.workers.incarnations
    for worker in incarnations.workers:
        incarnations.keep_down(worker)
        recovery.undos.insert(0, partial(incarnations.release, worker))
        incarnations.leave(worker)
    await_ends(recovery, deadline_s)


def await_ends(recovery: Recovery, deadline_s: float) -> None:
    """Wait until no instance runs, for so long at most."""
    recovery.until(lambda: not _running(recovery), deadline_s)


def kill(recovery: Recovery) -> None:
    """Kill those that still run."""
    if running := _running(recovery):
        recovery.kill(*running)
    recovery.idle(_CLOSED_S)


def _running(recovery: Recovery) -> list[int]:
    incarnations = recovery.context.workers.incarnations
    return [worker for worker in incarnations.workers if incarnations.process(worker).running]
