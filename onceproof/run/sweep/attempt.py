"""One trial: send the steps before its sample, set its traps, send the sample, strike, and send the other steps."""

import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from itertools import pairwise

from onceproof.harness.base.deadlines import await_at_most, until_none
from onceproof.harness.context.operations.operation import Operation, Recorded
from onceproof.harness.context.operations.trap import Action, Hit, Trap
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.model.plans.trials import OUTAGES, SIGTERMS, STOPPING, Kind, Strike, Trial
from onceproof.run.sweep.bench import GLANCE_S, Sending
from onceproof.run.sweep.kinds import SampleKind
from onceproof.run.sweep.operations import can_be_refused, target_of
from onceproof.run.sweep.tools import Tools

BATCH_EPISODES = 3
_ACTIONS: Mapping[Kind, Action] = {
    "kill-before": "withhold",
    "kill-after": "keep-response",
    "lose-response": "drop-response",
    "lose-request": "close",
    "refuse": "answer",
    "keep-refusing": "answer",
    "terminate": "answer",
    "take-over": "hold",
    "overlap": "hold",
    "delay": "hold",
    "interrupt": "hold",
    "restart-without": "withhold",
    "rebalance-without": "withhold",
}
_EVERY_S = 0.005
_GRACE_S = 2.0  # between SIGTERM and SIGKILL
_SIGNAL_S = 0.2
_BLOCKED_S = 1.0  # without an operation, after which a successor is done, or waits for a lock
_GAP_MAX_S = 1.5
_TIMER_MARGIN_S = 0.5
_REFUSALS_MAX = 10  # Spring Kafka skips a record after so many attempts
_REFUSING_S = 7.0
_SLOW_REFUSALS_MAX = 6  # three attempts of a framework, each of which a driver repeats once
_LONG_REFUSING_S = 65.0
_NOT_SENT = "the program did not send that operation this time"


class DiffersWithoutFault(Exception):
    """The steps before the fault have not had their usual effects."""


class Attempt:
    """A trial at a kind of sample. `operations` are those of its step, and `is_as_killed` is as in its event."""

    def __init__(self, tools: Tools, kind: SampleKind, trial: Trial) -> None:
        self._tools = tools
        self._kind = kind
        self._trial = trial
        self._traps = [self._new_trap(strike) for strike in trial.strikes]
        self._pause_s = pause_s(kind.operations)
        self.sending = self._begin()
        self.operations: list[Recorded] = []
        self.is_as_killed = False
        self._at_kill: Sequence[Effect] | None = None

    @property
    def hits(self) -> list[Hit]:
        """The first hit of each trap that has had one."""
        return [trap.hits[0] for trap in self._traps if trap.hits]

    @property
    def missed(self) -> str:
        """Why the trial does not count; empty if it does."""
        return _NOT_SENT if len(self.hits) < len(self._trial.strikes) else ""

    def execute(self) -> None:
        """Raise DiffersWithoutFault, DeadlineError if the program does not go on, and WorkloadError if it fails."""
        bench = self._tools.bench
        step = self._trial.step
        self._adjust_crew()
        if not (self._advance(0, step) or bench.await_late_effects(self.sending, step)):
            self.finish()
            raise DiffersWithoutFault
        stops = self._trial.in_batch or any(strike.kind in STOPPING for strike in self._trial.strikes)
        if stops or not self._tools.operations.ignores_commits:
            bench.await_commits()  # or else earlier steps would come again, or their commit would meet the fault
        self._tools.operations.take_new()
        self._tools.operations.note_senders(self._kind.operations)
        self._tools.crew.begin_trial()
        bench.abandonment.begin_fault()
        try:
            self._send_under_faults()
            is_disturbed = bool(self._trial.strikes or self._trial.odd)
            bench.await_effects(self.sending, step + 1, self._gap_s, needs_commits=is_disturbed)
            self.is_as_killed = self._at_kill is not None and self._at_kill == bench.effects_of(self.sending.copies[0])
        finally:
            self._take_operations()
        length = self.sending.copies[0].length
        self._advance(step + 1, length)
        if bench.push_through():
            bench.await_effects(self.sending, length, lambda: GLANCE_S, needs_commits=False)

    def finish(self) -> None:
        """Send the steps that are left, since the totals need whole episodes."""
        self.sending.send(self._tools.bench.standard.steps)

    def _begin(self) -> Sending:
        return self._tools.bench.begin(self._trial.step, BATCH_EPISODES if self._trial.in_batch else 1)

    def _advance(self, first: int, last: int) -> bool:
        return self._tools.bench.advance(self.sending, first, last)

    def _adjust_crew(self) -> None:
        """The rebalance comes while nothing is uncommitted, so that it repeats no input."""
        tools = self._tools
        needs_helpers = self._trial.overlaps or self._trial.swaps
        if needs_helpers == bool(tools.crew.helping) or not tools.crew.has_stopped_spares:
            return
        tools.bench.await_commits()
        if needs_helpers:
            tools.crew.start_helpers()
        else:
            tools.crew.stop_helpers(tools.patience_s)

    def _new_trap(self, strike: Strike) -> Trap:
        usual = (recorded for recorded in self._kind.operations if target_of(recorded) == strike.target)
        has_error = all(map(can_be_refused, usual))
        action = _ACTIONS[strike.kind] if has_error or _ACTIONS[strike.kind] != "answer" else "close"
        lasts = strike.kind in ("keep-refusing", "terminate", *OUTAGES) or self._awaits_timer(strike)
        return Trap(action=action, skip=strike.nth - 1, lasts=lasts)

    def _awaits_timer(self, strike: Strike) -> bool:
        """A program that commits on a timer may do so while a write waits, and may retry that write meanwhile."""
        return strike.kind == "kill-before" and self._tools.operations.ignores_commits

    def _send_under_faults(self) -> None:
        """A call ends only with its response, so it is made in a thread of its own."""
        operations = self._tools.operations
        aimed = list(zip(self._trial.strikes, self._traps, strict=True))
        with ThreadPoolExecutor(1, thread_name_prefix="sender of a trial") as thread, ExitStack() as traps:
            for trap in self._traps:
                traps.callback(operations.end_trap, trap)
            set_traps = [partial(operations.set_trap, self._tools.fault, strike.target, trap) for strike, trap in aimed]
            # A retry may come at once, but the thread that reads the request proxy cannot give it a rule.
            is_chained = len(aimed) > 1 and not operations.is_on_kafka(aimed[0][0].target)
            if is_chained:
                self._traps[0].on_hit = set_traps.pop()
            if set_traps:
                set_traps.pop(0)()
            sent = thread.submit(self._send_step)
            for strike, trap in aimed:
                if not self._await_hit(trap, sent):
                    break
                if set_traps:
                    set_traps.pop(0)()
                self._strike(strike, trap)
        sent.result()

    def _send_step(self) -> None:
        send = partial(self.sending.send, self._trial.step + 1)
        if self._trial.in_batch:
            self._tools.crew.freeze(send)
        else:
            send()
        reply = self._tools.bench.rig.last_reply
        if reply is not None and self._tools.bench.is_call(self._trial.step):
            label = f"response {reply.status}" if reply.status else f"no response, since {reply.says}"
            self.operations.append(Recorded(reply.at, "", Operation(label, is_write=False)))

    def _await_hit(self, trap: Trap, sent: Future[None] | None = None) -> bool:
        """Return False if the program has come to rest without that operation."""
        tools = self._tools
        busy_at = time.monotonic()

        def remaining() -> str:
            nonlocal busy_at
            if trap.hits:
                return ""
            if (sent and not sent.done()) or tools.crew.away():
                busy_at = time.monotonic()
            is_in_vain = tools.bench.is_at_rest(busy_at, tools.quiet_s)
            is_restless = time.monotonic() - busy_at > tools.patience_s()
            return "" if is_in_vain or is_restless else "it has not come"

        self._until("the operation of a trial", remaining, factor=2)
        return bool(trap.hits)

    def _strike(self, strike: Strike, trap: Trap) -> None:
        crew = self._tools.crew
        senders = crew.senders(trap.hits[0].worker)
        if strike.kind == "take-over":
            self._take_over(trap)
            return
        if strike.kind == "keep-refusing":
            self._await_retries(trap)
        elif strike.kind in SIGTERMS:
            crew.terminate(senders, _GRACE_S, meanwhile=partial(self._after_signal, trap))
        elif strike.kind in STOPPING:
            time.sleep(self._pause_s)  # its other threads go on, as they would
            if self._awaits_timer(strike):
                self._await_timer()
            crew.kill(senders)
            if trap is self._traps[-1] and self._tools.bench.asks_if_finished:
                self._at_kill = self._tools.bench.effects_of(self.sending.copies[0])
        self._tools.operations.end_trap(trap)
        if strike.kind in STOPPING:
            crew.start(senders)

    def _after_signal(self, trap: Trap) -> None:
        """In a backlog the later writes may succeed, and a write that waits goes on once the signal has arrived."""
        if trap.action == "hold":
            time.sleep(_SIGNAL_S)
        if trap.action == "hold" or self._trial.in_batch:
            self._tools.operations.end_trap(trap)

    def _await_retries(self, trap: Trap) -> None:
        self._await_at_most("the retries of a refused write", partial(self._has_given_up, trap), _REFUSING_S)
        self._await_slow_retries(trap)

    def _await_slow_retries(self, trap: Trap) -> None:
        """A driver may pause for seconds after each error, so that the usual time has only one attempt."""

        def is_over() -> bool:
            has_ended = self._tools.crew.ended_at > trap.hits[0].at
            has_gone_on = self._has_given_up(trap) and not self._tools.bench.is_stuck()
            return has_ended or has_gone_on or len(trap.hits) > _SLOW_REFUSALS_MAX

        self._await_at_most("the program to retry the request that this trial refuses", is_over, _LONG_REFUSING_S)

    def _has_given_up(self, trap: Trap) -> bool:
        """Return whether the program has, or has tried more often than a framework does by default."""
        return len(trap.hits) > _REFUSALS_MAX or self._tools.bench.is_at_rest(trap.hits[0].at, _BLOCKED_S)

    def _await_timer(self) -> None:
        tools = self._tools
        is_committed = partial(tools.bench.is_at_rest, 0, 0)
        self._await_at_most("a commit on the program's timer", is_committed, tools.commit_interval_s + _TIMER_MARGIN_S)

    def _take_over(self, trap: Trap) -> None:
        """The paused instance goes on as soon as its successor is done, or makes no progress behind its lock."""
        tools = self._tools
        crew = tools.crew
        [paused, *_] = crew.senders(trap.hits[0].worker)
        successor = crew.successor_of(trap.hits[0].worker)
        if successor is None:
            tools.operations.end_trap(trap)
            return
        crew.pause(paused)
        try:
            crew.start([successor])
            self._await_silence(lambda: crew.is_back(successor), at_most_s=2 * crew.start_s + 2 * _BLOCKED_S)
        finally:
            tools.operations.end_trap(trap)
            crew.resume(paused)
        self._await_silence(lambda: True, at_most_s=0)
        crew.stop([successor])

    def _await_silence(self, is_ready: Callable[[], bool], *, at_most_s: float) -> None:
        """Wait until something is ready, for so long at most, and then until the operations have stopped."""
        tools = self._tools
        self._await_at_most("a second instance", is_ready, at_most_s)
        ready_at = time.monotonic()

        def remaining() -> str:
            now = time.monotonic()
            silent_s = now - max(ready_at, tools.operations.busy_at)
            is_over = silent_s > _BLOCKED_S + self._pause_s or now - ready_at > _BLOCKED_S + 2 * tools.quiet_s
            return "" if is_over or tools.bench.is_at_rest(ready_at, self._pause_s) else "it is at work"

        self._until("the operations to stop", remaining)

    def _gap_s(self) -> float:
        """A program that has not yet gone on from the operation of the last fault may only be backing off."""
        self._take_operations()
        if not self.hits or self._trial.strikes[-1].kind in ("kill-after", "interrupt"):
            return self._pause_s
        usual = list(map(target_of, self._kind.writes))
        struck = self._trial.strikes[len(self.hits) - 1].target
        awaited = usual[usual.index(struck) :] if struck in usual else usual
        passed = (other for other in self.operations if other.at > self.hits[-1].at and other.action is None)
        return self._pause_s if any(target_of(other) in awaited for other in passed) else self._tools.quiet_s

    def _take_operations(self) -> None:
        self.operations = sorted([*self.operations, *self._tools.operations.take_new()], key=lambda other: other.at)

    def _await_at_most(self, what: str, is_over: Callable[[], bool], at_most_s: float) -> bool:
        return await_at_most(what, is_over, at_most_s, self._tools.check)

    def _until(self, what: str, remaining: Callable[[], str], factor: int = 1) -> None:
        tools = self._tools
        until_none(what, remaining, deadline_s=lambda: factor * tools.patience_s(), every_s=_EVERY_S, abort=tools.check)


def pause_s(operations: Sequence[Recorded]) -> float:
    """Return for how long a program may be silent within a step that usually has these operations."""
    longest_s = max((later.at - earlier.at for earlier, later in pairwise(operations)), default=0.0)
    return min(_GAP_MAX_S, 2 * GLANCE_S + longest_s)
