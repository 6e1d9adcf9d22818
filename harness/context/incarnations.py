"""The successive processes of each worker.

A worker that is killed, or that ends after a fatal error of its client, is restarted as its next incarnation, as an
orchestrator would do, unless a fault keeps it down.

After a fatal error, a worker has one second to leave its group. If it is killed, is a static member, or hangs in a
call, the group keeps it until its session expires.
"""

import threading
import time
from collections import Counter
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.context.process import Child, is_crash
from onceproof.harness.context.processes import Processes
from onceproof.harness.model.pipelines.pipeline import Stage
from onceproof.harness.record.events import Event, Outcome

_RESTARTS_MAX = 60
_RESTART_PAUSE_S = 0.3


class Incarnations:
    """The incarnations of a run's workers. The methods are safe to use from several threads.

    `launch` is called with a worker and the number of its next incarnation, and calls `spawn`. `on_event` is called
    with what a worker reports, before the history has it. `on_crash` gets the exit code and log of an end that no
    fault and no error of its client explains, and `on_last_restart` why a worker is started no more.
    """

    def __init__(
        self,
        processes: Processes,
        *,
        launch: Callable[[int, int], None],
        on_event: Callable[[int, Event], None],
        on_crash: Callable[[int, int, Path], None],
        on_last_restart: Callable[[int, str], object],
    ) -> None:
        self._processes, self._launch = processes, launch
        self._on_event, self._on_crash, self._on_last_restart = on_event, on_crash, on_last_restart
        self.workers = range(processes.plan.scenario.workload.workers)
        self._lock = threading.Lock()
        self._numbers: dict[int, int] = {}
        self._kept_down: set[int] = set()
        self._released = Counter[int]()  # the starts that faults have asked for, or explain
        self._once: set[int] = set()
        self._replaced: list[Child] = []
        self._taken_over: dict[int, set[int]] = {}
        self._stopping = False

    def of_stage(self, stage: Stage) -> list[int]:
        """Return the workers of a stage. It is known by its name, since a run may learn another group for it."""
        pipeline = self._processes.pipeline
        return [worker for worker in self.workers if pipeline.stage_of(worker).name == stage.name]

    def number(self, worker: int) -> int:
        """Return the number of a worker's current incarnation, from 1."""
        return self._numbers[worker]

    def process(self, worker: int) -> Child:
        """Return the process of a worker's current incarnation; of an application's instance, its supervisor."""
        return self._processes.children[f"worker-{worker}"]

    def start(self) -> None:
        """Start the first incarnation of every worker, and then the observers and the generator."""
        self.start_workers()
        self._processes.start()

    def start_workers(self, *chosen: int) -> None:
        """Start the first incarnation of every worker, or of the chosen ones."""
        for worker in chosen or self.workers:
            self._processes.starter.submit(self._start, worker).result()

    def start_other(self, worker: int, module: str, config: Mapping[str, Any]) -> None:
        """Run the module `module` once in place of a worker, as its first incarnation, on the observer's lane."""
        self.keep_down(worker)
        self._once.add(worker)
        whole = {**self._processes.client_settings(), "worker": worker, **config}
        self._processes.starter.submit(self.spawn, worker, module, whole, {"incarnation": 1}).result()

    def keep_down(self, worker: int) -> None:
        """Start no further incarnation of a worker until `release`."""
        with self._lock:
            self._kept_down.add(worker)

    def release(self, worker: int) -> None:
        """Start the next incarnation of a worker that is kept down; otherwise do nothing."""
        with self._lock:
            if worker not in self._kept_down:
                return
            self._kept_down.discard(worker)
        if not self.process(worker).running and not self._stopping:
            self._released[worker] += 1
            self._processes.starter.submit(self._start, worker).result()

    def forget_restarts(self) -> None:
        """Count the restarts anew, since a fault is over from which the workers have recovered."""
        self._released = Counter(self._numbers)

    def leave(self, worker: int) -> None:
        """Ask a worker to end after its transaction and so to leave its group; its next incarnation rejoins it."""
        self.process(worker).send("stop")

    def replace(self, worker: int, by: int) -> Child:
        """Give a worker's partitions to another process while the worker still lives, as if it were taken for dead.

        The partitions go to the worker's next incarnation if `by` is the worker itself, otherwise to worker `by`, which
        is restarted with its own partitions and these. Returns the replaced process, which is not restarted.
        """
        old = self.process(worker)
        self._replaced.append(old)
        if by == worker:
            self._processes.starter.submit(self._start, worker).result()
            return old
        with self._lock:
            self._taken_over.setdefault(by, set()).add(worker)
            self._kept_down.add(worker)
        self.process(by).kill()
        return old

    def stands_for(self, worker: int) -> set[int]:
        """Return a worker, and those that it has replaced."""
        with self._lock:
            return {worker, *self._taken_over.get(worker, ())}

    def stop(self, deadline_s: float) -> None:
        """Ask every worker to end for good; kill those that have not after `deadline_s` seconds."""
        self._stopping = True
        self._processes.stop("worker-", deadline_s)

    def close(self) -> None:
        """Kill every process of the run. This call is idempotent."""
        self._stopping = True
        for child in self._replaced:
            child.kill()
        self._processes.close()

    def spawn(
        self,
        worker: int,
        module: str,
        config: Mapping[str, Any],
        extra: Mapping[str, Any],
        environment: Mapping[str, str] | None = None,
        on_end: Callable[[], None] = lambda: None,
    ) -> None:
        """Start a process of a worker as `Processes.spawn` does. `on_end` is called before its end is recorded."""

        def on_exit(child: Child, code: int) -> None:
            on_end()
            self._processes.record_exit(f"worker-{worker}", code, extra)
            self._after_exit(worker, child, code)

        self._processes.spawn(
            f"worker-{worker}", module, config, extra, environment, lambda event: self.observe(worker, event), on_exit
        )

    def observe(self, worker: int, event: Event) -> None:
        """Take an event of a worker before it is written to the history."""
        if isinstance(event, Outcome) and event.type == "ok":
            self._processes.failures.committed(worker)
        self._on_event(worker, event)

    def _start(self, worker: int) -> None:
        self._numbers[worker] = number = self._numbers.get(worker, 0) + 1  # only the starter's thread writes it
        most = _RESTARTS_MAX + 2 * max(0, len(self._processes.plan.faults) - _RESTARTS_MAX // 2)
        if number <= most + self._released[worker]:
            self._launch(worker, number)
        else:
            self._on_last_restart(worker, f"worker-{worker} was started {most} times and exited each time")

    def _after_exit(self, worker: int, child: Child, code: int) -> None:
        unasked = code == 0 and not child.told_to_stop and worker not in self._once
        if unasked or is_crash(code):
            self._on_crash(worker, code, child.log)
        if self._stopping or worker in self._kept_down or child in self._replaced or self._processes.failures.fatal:
            return
        time.sleep(_RESTART_PAUSE_S)
        if not self._stopping:
            self._processes.starter.submit(self._restart, worker)

    def _restart(self, worker: int) -> None:
        """Start the next incarnation of a worker. An error ends the run, since nobody waits for the result."""
        try:
            self._start(worker)
        except Exception as error:
            says = f"worker-{worker} was not started again: {type(error).__name__}: {error}"
            self._processes.failures.end(HarnessError(says))
