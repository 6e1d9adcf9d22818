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

_PARTITIONS = (0, 1, -1)  # two instances each get one, whether they share the partitions by range or in turn
_BEGIN_S = 1.5  # after which the other steps are taken to wait behind the first
_RUN_S = 1.0  # beyond the usual time of their step; a longer hold could outlast the lease of a lock
_NOT_OVERLAPPED = "no second step has reached another instance while the first one waited"


class Overlap(Attempt):
    """A second instance of each program runs, if the description allows one."""

    _has_overlapped = False

    @property
    def missed(self) -> str:
        """A single instance that lets no second step in has protected itself."""
        return super().missed or (_NOT_OVERLAPPED if self._can_meet and not self._has_overlapped else "")

    @property
    def _can_meet(self) -> bool:
        return bool(self._tools.crew.helping)

    @property
    def _others_come(self) -> str:
        other = self._trial.other
        return "further episodes get the same step" if other is None else f"sample {other + 1} is sent"

    def _begin(self) -> Sending:
        return self._tools.bench.begin_at(self._trial.step, _PARTITIONS)

    def _advance(self, first: int, last: int) -> bool:
        return self._tools.bench.advance_singly(self.sending, first, last)

    def _send_under_faults(self) -> None:
        self._overlap(self.sending.singly()[0], self._trial.step + 1, self._trial.step + 1)

    def _overlap(self, first: Sending, steps_of_first: int, steps: int) -> None:
        """Send the step that is to wait, and then so many steps of all episodes.

        One thread sends both. While it waits for the response to the first, it takes up the others too.
        """
        operations = self._tools.operations
        [strike] = self._trial.strikes
        [trap] = self._traps
        with ThreadPoolExecutor(1, thread_name_prefix="sender of a trial") as thread:
            try:
                operations.set_trap(self._tools.fault, strike.target, trap)
                sent = [thread.submit(first.send, steps_of_first)]
                if not self._await_hit(trap, sent[0]):
                    operations.end_trap(trap)
                self._tools.crew.note(self._others_come)
                began = time.monotonic()
                self.sending.allow(steps)
                sent.append(thread.submit(self.sending.send, steps))
                self._await_others(began)
                self._tools.crew.note(f"only now, the held {strike.target} is let through")
            finally:
                operations.end_trap(trap)
        for future in sent:
            future.result()

    def _await_others(self, began: float) -> None:
        """Wait until they have begun, and then until they are done or wait for a lock of the first."""
        operations = self._tools.operations
        self._has_overlapped = self._await_at_most(
            "the other steps to begin", lambda: operations.busy_at > began, _BEGIN_S + self._pause_s
        )
        usual_s = self._kind.operations[-1].at - self._kind.operations[0].at if self._kind.operations else 0.0
        self._await_at_most(
            "the other steps to end", lambda: time.monotonic() - operations.busy_at > self._pause_s, usual_s + _RUN_S
        )
