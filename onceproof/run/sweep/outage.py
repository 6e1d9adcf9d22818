"""A trial in which an instance must find its state again while a server, or the leaders of a topic, are away.

The outage lasts until the instance has tried that server, and has then given up, gone on, or waited for long enough.
"""

import time
from concurrent.futures import ThreadPoolExecutor

from onceproof.harness.model.plans.trials import LEADERS_OF
from onceproof.run.sweep.attempt import Attempt
from onceproof.run.sweep.bench import Sending

_PARTITION = 0  # a program mostly restores its partitions in their order
_OF_SERVER_S = 2.0  # after the first attempt, which fails at once
_OF_LEADERS_S = 7.0  # their requests get no response, and a time-out of 5 s is common


class Outage(Attempt):
    """The instance is restarted, or loses its partitions and gets them again."""

    def _begin(self) -> Sending:
        return self._tools.bench.begin_at(self._trial.step, [_PARTITION])

    def _send_under_faults(self) -> None:
        """A program may use a server only for an input. After a rebalance, that must not come before its partition."""
        tools = self._tools
        [strike] = self._trial.strikes
        [trap] = self._traps
        is_restart = strike.kind == "restart-without"
        users = [other.worker for other in self._kind.operations if other.server == strike.target]
        workers = tools.crew.senders(users[0] if users else None)
        with ThreadPoolExecutor(1, thread_name_prefix="sender of a trial") as thread:
            try:
                if is_restart:
                    tools.crew.kill(workers)
                tools.crew.note(f"{strike.target} cannot be reached")
                tools.operations.set_outage(tools.fault, strike.target, trap)
                if is_restart:
                    tools.crew.start(workers)
                else:
                    tools.crew.expel(workers)
                    self._await_hit(trap)
                sent = thread.submit(self._send_step)
                if self._await_hit(trap, sent):
                    self._await_decision(_OF_LEADERS_S if strike.target.startswith(LEADERS_OF) else _OF_SERVER_S)
                tools.crew.note(f"{strike.target} can be reached again")
            finally:
                tools.operations.end_trap(trap)
        sent.result()

    def _await_decision(self, at_most_s: float) -> None:
        tools = self._tools
        hit_at = self.hits[0].at

        def is_decided() -> bool:
            has_gone_on = tools.operations.busy_at > hit_at and tools.bench.is_at_rest(hit_at, self._pause_s)
            return has_gone_on or tools.crew.ended_at > hit_at

        self._await_at_most("the instance to give up or go on", is_decided, hit_at + at_most_s - time.monotonic())
