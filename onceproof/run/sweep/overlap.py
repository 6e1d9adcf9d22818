"""A trial that holds one episode between a read and a write, while the same step of two others runs.

    first episode    SELECT FROM stock ───────── held ─────────────── UPDATE stock
    other episodes                      SELECT FROM stock  UPDATE stock

Nothing orders them, since they are requests or come on other partitions. So all must have their usual effects, and a
total must have all of their amounts. All other steps are sent one episode at a time, so that only this one overlaps.
"""

import time
from concurrent.futures import ThreadPoolExecutor

from onceproof.run.sweep.attempt import Attempt
from onceproof.run.sweep.bench import Sending

_BEGIN_S = 1.5  # after which the other episodes are taken to wait behind the first
_RUN_S = 1.0  # beyond the usual time of their step; a longer hold could outlast the lease of a lock
_NOT_OVERLAPPED = "no second episode has reached another instance while the first one waited"


class Overlap(Attempt):
    """A second instance of each program runs, if the description allows one."""

    _has_overlapped = False

    @property
    def missed(self) -> str:
        """A single instance that lets no second episode in has protected itself."""
        is_in_vain = bool(self._tools.crew.helping) and not self._has_overlapped
        return super().missed or (_NOT_OVERLAPPED if is_in_vain else "")

    def _begin(self) -> Sending:
        return self._tools.bench.begin_apart(self._trial.step)

    def _advance(self, first: int, last: int) -> bool:
        return self._tools.bench.advance_singly(self.sending, first, last)

    def _send_under_faults(self) -> None:
        """One thread sends all episodes. While it waits for the response to the first, it takes up the others too."""
        operations = self._tools.operations
        [strike] = self._trial.strikes
        [trap] = self._traps
        first, *_ = self.sending.singly()
        steps = self._trial.step + 1
        with ThreadPoolExecutor(1, thread_name_prefix="sender of a trial") as thread:
            try:
                operations.set_trap(self._tools.fault, strike.target, trap)
                sent = [thread.submit(first.send, steps)]
                if not self._await_hit(trap, sent[0]):
                    operations.end_trap(trap)
                self._tools.crew.note("further episodes get the same step")
                began = time.monotonic()
                self.sending.allow(steps)
                sent.append(thread.submit(self.sending.send, steps))
                self._await_others(began)
                self._tools.crew.note("the first episode goes on")
            finally:
                operations.end_trap(trap)
        for future in sent:
            future.result()

    def _await_others(self, began: float) -> None:
        """Wait until they have begun, and then until they are done or wait for a lock of the first."""
        operations = self._tools.operations

        def not_begun() -> str:
            is_over = operations.busy_at > began or time.monotonic() - began > _BEGIN_S + self._pause_s
            return "" if is_over else "no operation has come"

        self._until("the other episodes to begin", not_begun)
        self._has_overlapped = operations.busy_at > began
        usual_s = self._kind.operations[-1].at - self._kind.operations[0].at
        deadline = time.monotonic() + usual_s + _RUN_S

        def at_work() -> str:
            now = time.monotonic()
            return "" if now > deadline or now - operations.busy_at > self._pause_s else "they are at work"

        self._until("the other episodes to end", at_work)
