"""Run the threads of programs in simulated time, and strike them with faults.

A thread is a generator. What it does between two yields is atomic. It yields one of these:

    BEFORE, AFTER    the gaps around an operation on a server, in which a fault may strike
    Sleep            a pause
    Wait             a pause until a signal
"""

import heapq
from collections import Counter, defaultdict
from collections.abc import Callable, Generator, Hashable
from dataclasses import dataclass
from itertools import count
from math import inf
from typing import NamedTuple

BEFORE = "before"
AFTER = "after"
_GAP_S = (0.001, 0.003)
_WAKING_S = (0.001, 0.004)
_RESTART_S = (0.05, 0.5)
_STALL_S = (0.3, 4.0)
_TURNS_MAX = 1_000_000


class Failure(Exception):
    """An operation has raised an error in its program."""


class Refusal(Failure):
    """The operation has had no effect."""


class LostReply(Failure):
    """The operation has taken effect."""


class Sleep(NamedTuple):
    lasts_s: float


class Wait(NamedTuple):
    signal: Hashable
    until_s: float = inf


@dataclass(kw_only=True, eq=False)
class _Thread:
    """Each pause has a new `ticket`, so that only the first of a signal and a deadline ends it."""

    program: str | None
    steps: Generator
    on_kill: Callable[[], None] | None
    gap: str = ""
    ticket: int = 0


class Scheduler:
    """`faults` has the chance of each kind of fault at each opportunity, and `struck` counts those that came."""

    def __init__(self, dice):
        self.dice = dice
        self.now_s = 0.0
        self.faults = {}
        self.struck = Counter()
        self._due = []
        self._order = count()
        self._waiting = defaultdict(list)
        self._threads = defaultdict(list)
        self._services = defaultdict(list)
        self._up_at_s = defaultdict(float)

    def keep_running(self, program, start):
        """Run the generator that `start` returns, now and after each restart of the program."""
        self._services[program].append(start)
        self.spawn(program, start())

    def spawn(self, program, steps, *, after_s=0.0, on_kill=None):
        """Run a generator once. One without a program belongs to the test, and meets no fault."""
        thread = _Thread(program=program, steps=steps, on_kill=on_kill)
        if program is not None:
            self._threads[program].append(thread)
        self._resume_at(self.now_s + after_s, thread)

    def down_for_s(self, program):
        return max(0.0, self._up_at_s[program] - self.now_s)

    def notify(self, signal):
        for thread, ticket in self._waiting.pop(signal, ()):
            if thread.ticket == ticket:
                self._resume_at(self.now_s + self.dice.uniform(*_WAKING_S), thread)

    def strikes(self, fault):
        """Return whether a fault takes this opportunity."""
        if fault not in self.faults or self.dice.random() >= self.faults[fault]:
            return False
        self.struck[fault] += 1
        return True

    def run(self, *, quiet_s=inf, is_done=lambda: False):
        """Go on until it `is_done`, or until nothing is due for `quiet_s`."""
        for _ in range(_TURNS_MAX):
            if not self._due or is_done():
                return
            due_s, _, thread, ticket = self._due[0]
            if thread.ticket == ticket and due_s - self.now_s > quiet_s:
                return
            heapq.heappop(self._due)
            if thread.ticket == ticket:
                self.now_s = max(self.now_s, due_s)
                self._take_turn(thread)
        raise AssertionError("the simulated programs never come to rest")

    def _resume_at(self, due_s, thread):
        heapq.heappush(self._due, (due_s, next(self._order), thread, thread.ticket))

    def _take_turn(self, thread):
        thread.ticket += 1
        failure = None
        if thread.gap and self.faults:
            if self.strikes("kill"):
                self._kill(thread.program)
                return
            if self.strikes("stall"):
                self._resume_at(self.now_s + self.dice.uniform(*_STALL_S), thread)
                return
            if thread.gap == BEFORE and self.strikes("refusal"):
                failure = Refusal()
            if thread.gap == AFTER and self.strikes("lost-reply"):
                failure = LostReply()
        try:
            pause = thread.steps.throw(failure) if failure else next(thread.steps)
        except StopIteration:
            if thread.program is not None:
                self._threads[thread.program].remove(thread)
            return
        self._pause(thread, pause)

    def _pause(self, thread, pause):
        thread.gap = ""
        if isinstance(pause, Sleep):
            self._resume_at(self.now_s + pause.lasts_s, thread)
        elif isinstance(pause, Wait):
            self._waiting[pause.signal].append((thread, thread.ticket))
            if pause.until_s < inf:
                self._resume_at(pause.until_s, thread)
        else:
            thread.gap = pause
            self._resume_at(self.now_s + self.dice.uniform(*_GAP_S), thread)

    def _kill(self, program):
        for thread in self._threads.pop(program):
            thread.ticket += 1
            thread.steps.close()
            if thread.on_kill:
                thread.on_kill()
        restart_s = self.dice.uniform(*_RESTART_S)
        self._up_at_s[program] = self.now_s + restart_s
        for start in self._services[program]:
            self.spawn(program, start(), after_s=restart_s)
