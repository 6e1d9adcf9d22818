"""Kill an instance of an application between a write and the checkpoint or offset commit that covers it.

Each way kills it in any case, and returns why the kill was not aimed; nothing if it was.

    at_store_commit   the store has applied a commit, and the instance has no answer
    at_request        a broker has appended a Produce, and the instance has no answer; or an OffsetCommit is withheld
    at_visible_write  rows have become visible, and no file in the instance's {state} has changed since

Nothing stands before a folder or a database, and a checkpoint may follow a write within milliseconds. So for the last,
the instance runs in short steps, and is stopped while its outputs and its {state} are looked at. If a step has both a
write and a change of the state, the next write is tried with shorter steps.
"""

import os
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress
from pathlib import Path

from onceproof.faults.requests._requests import wire
from onceproof.harness.context.fault import Deadline, DeadlineError, FaultContext, HarnessError, topology, until
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.store import Opened, Proxied
from onceproof.harness.context.store_proxy import PendingCommit
from onceproof.harness.context.visible_rows import visible_size
from onceproof.harness.record.apis import Api
from onceproof.harness.record.events import RequestDropped, RequestMatched

_REQUEST_S, _WRITE_S = 5.0, 30.0  # beside the application's own time-outs
_FLUSH_S = 0.3  # for the other batches of the same flush, such as those of a changelog
_FIRST_STEP_S, _SHORTEST_STEP_S = 0.008, 0.0005
_LOOK_S = 0.2  # a look that takes longer may wait for a lock of the stopped instance
_MISSES_MAX = 8
Files = dict[str, tuple[int, int, int]]


def at_request(context: FaultContext, fault: str, worker: int, api: Api) -> str:
    """Kill an instance when the answer to a Produce has been dropped, or while another request is withheld."""
    links, produce = topology.worker_links(worker, context.cluster.brokers), api == "Produce"
    wire(context).rule(fault, links=links, action="drop-response" if produce else "withhold", api=api, requests=0)
    try:
        kind, deadline_s = RequestDropped if produce else RequestMatched, context.patient(_REQUEST_S)
        context.wait(f"its next {api}", kind, lambda event: event.fault == fault, deadline_s=deadline_s)
        context.aborted.wait(_FLUSH_S)
    except DeadlineError as error:
        return str(error)
    finally:
        try:
            context.workers.kill(worker)
        finally:
            wire(context).release(fault)
    return ""


def at_store_commit(context: FaultContext, fault: str, worker: int, outputs: Sequence[Proxied]) -> str:
    """Kill an instance when a store has applied its next commit, before it gets the answer."""

    def is_of_worker(commit: PendingCommit) -> bool:
        return commit.sent.worker == worker

    def has_hit() -> bool:
        return any(trap.hits for trap in traps)

    traps = [
        output.commits().set(HttpTrap(name=fault, action="keep-response", aims_at=is_of_worker, lasts=True))
        for output in outputs
    ]
    try:
        what, deadline_s = "its next commit to the store", context.patient(_WRITE_S)
        until(what, has_hit, deadline_s=deadline_s, every_s=0.02, abort=context.check_aborted)
    except DeadlineError as error:
        return str(error).partition(";")[0]
    finally:
        try:
            context.workers.kill(worker)
        finally:
            for trap in traps:
                trap.end()
    return ""


def at_visible_write(context: FaultContext, worker: int, outputs: Sequence[Opened]) -> str:
    """Kill an instance when rows have become visible that its checkpoint does not cover.

    The other instances are stopped meanwhile, so that the write is its own, but not until their sessions end.
    """
    instances = context.workers
    assert isinstance(instances, Instances)  # of an application
    others = [each for each in instances.incarnations.workers if each != worker]
    in_group = others and instances.session_timeout_s
    deadline = Deadline(instances.session_timeout_s / 2 if in_group else context.patient(_WRITE_S))
    with ExitStack() as stopped:
        looks = ThreadPoolExecutor(max_workers=1, thread_name_prefix=f"outputs of worker-{worker}")
        stopped.callback(looks.shutdown, wait=False)
        for each in others:
            instances.freeze(each)
            stopped.callback(instances.thaw, each)
        stopped.callback(instances.kill, worker)  # before the others go on
        return _Steps(context, instances, worker, outputs, looks).until_write(deadline)


class _Steps:
    """An instance that runs in steps."""

    def __init__(
        self,
        context: FaultContext,
        instances: Instances,
        worker: int,
        outputs: Sequence[Opened],
        looks: ThreadPoolExecutor,
    ) -> None:
        self._context, self._instances, self._worker = context, instances, worker
        self._outputs, self._looks, self._step_s = outputs, looks, _FIRST_STEP_S

    def until_write(self, deadline: Deadline) -> str:
        """Leave the instance stopped after a write. Return why that is not known to be before its checkpoint."""
        state, misses = self._instances.state_folder(self._worker), 0
        self._instances.freeze(self._worker)
        # `before` is listed ahead of the last look that has not seen the write, so a checkpoint of it changes that.
        before, sizes = _files(state), self._look(deadline)
        while deadline.left_s() > 0 and not self._context.aborted.is_set():
            self._step()
            files, seen = _files(state), self._look(deadline)
            if any(old and not new for new, old in zip(seen, sizes, strict=True)):  # it could not be read
                continue
            grown = any(new > old > 0 for new, old in zip(seen, sizes, strict=True))
            unchanged, before, sizes = before, files, seen
            if not grown:
                continue
            began_ns = self._instances.processes.began_ms * 1_000_000
            if not any(changed_ns > began_ns for _, _, changed_ns in files.values()):
                return (
                    "it was killed just after a write, but it keeps no checkpoint in {state} that onceproof could "
                    "inspect"
                )
            if _files(state) == unchanged:
                return ""
            misses, self._step_s = misses + 1, max(_SHORTEST_STEP_S, self._step_s / 4)
            if misses == _MISSES_MAX:
                return (
                    f"its {{state}} changed together with each of {misses} writes, so its checkpoint may already have "
                    "covered them"
                )
        return deadline.waited("a write that its checkpoint had not covered")

    def _step(self) -> None:
        self._instances.thaw(self._worker)
        time.sleep(self._step_s)
        self._instances.freeze(self._worker)

    def _look(self, deadline: Deadline) -> list[int]:
        """Return the visible size of each output; 0 for one that cannot be read."""
        look = self._looks.submit(lambda: list(map(_size, self._outputs)))
        while not wait([look], _LOOK_S).done:
            if deadline.left_s() <= 0 or self._context.aborted.is_set():
                return [0] * len(self._outputs)
            self._step()
        return look.result()


def _size(output: Opened) -> int:
    try:
        return visible_size(output)
    except (HarnessError, OSError):
        return 0


def _files(folder: Path) -> Files:
    """Return the inode, the size and the time of the last change of each file below a folder."""
    found = {}
    for parent, _, names in os.walk(folder):
        for path in (os.path.join(parent, each) for each in names):  # noqa: PTH118  # speed
            with suppress(OSError):  # a process outside of the instance's group has removed it
                status = os.lstat(path)
                found[path] = status.st_ino, status.st_size, status.st_ctime_ns
    return found
