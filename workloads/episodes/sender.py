"""Send the steps of many episodes side by side, each episode in its order (`harness/episodes/copies.py`).

All copies of a step have the same timestamp, as they have the same times in their fields. Otherwise the end of a window
would cut some episodes in two. A source with `fresh_timestamps` gets the present time instead.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from math import inf
from types import MappingProxyType
from typing import Any, Protocol

from onceproof.harness.episodes import words
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.relative_times import Clock
from onceproof.harness.episodes.requests import MissingReference
from onceproof.workloads.episodes import timers
from onceproof.workloads.episodes.called_input import CalledInput, Session
from onceproof.workloads.episodes.caller import Reply, Result
from onceproof.workloads.episodes.placement import USUAL_ROUTE, Place, Placement, Route
from onceproof.workloads.episodes.resending import Placed, Resending
from onceproof.workloads.episodes.script import Script
from onceproof.workloads.load import Record

Limits = Mapping[int, int]  # how many steps some episodes may have so far
PAUSE_S = 0.3
_NO_LIMITS: Limits = MappingProxyType({})
_PARTITIONS_TRIED = 4
_FAILURES_MAX = 5
_TIMER_MARGIN = 0.5  # a step that races with a timer is sent only within this share of its time
_UNPROVEN_WAIT_S = 1.0  # before a step on another partition, if the program commits no offsets


class Input(Protocol):
    """A source, to which so many inputs were `sent`."""

    sent: int
    source: Mapping[str, Any]

    def send(self, record: Record, partition: int, timestamp_ms: int, placed: Callable[[int | None], None]) -> None:
        """Send the next input. `placed` gets its offset, or None if that is not known."""
        ...


@dataclass(kw_only=True)
class _Open:
    """An episode with steps to send, in this `order`. `offsets` has those that the brokers have answered.

    The program has yet to take its `racing` steps before a timer is due (`timers`).
    """

    copy: Copy
    order: Sequence[int]
    statuses: list[int]
    variants: dict[int, int]
    places: list[Place]
    session: Session
    offsets: dict[int, int | None] = field(default_factory=dict)
    calls: int = 0
    racing: list[int] = field(default_factory=list)

    @property
    def is_calling(self) -> bool:
        """Whether a call has not ended."""
        return self.calls > 0

    @property
    def has_steps_left(self) -> bool:
        """Whether a step is still to be sent."""
        return len(self.copy.numbers) < self.copy.length

    @property
    def awaits_proof(self) -> bool:
        """Whether all steps are sent, and it is not yet known whether they have come before its timer."""
        return bool(self.racing) and not self.has_steps_left

    def has_steps_within(self, limits: Limits) -> bool:
        """Return whether such a step may be sent."""
        return self.has_steps_left and len(self.copy.numbers) < limits.get(self.copy.episode, inf)

    @property
    def changes_of_partition(self) -> int:
        """How many steps go to the source of the step before them, but to another partition."""
        return sum(place != following and place[0] == following[0] for place, following in pairwise(self.places))


class Sender:
    """`committed` returns the first offset that the program has not processed, or None if it never tells.

    `finished` gets each episode whose last step is sent. `called` has the inputs whose steps are calls, and `responses`
    those to the samples, if these are sent as they are. `failures` says why the first episodes have ended early.
    """

    def __init__(
        self,
        script: Script,
        inputs: Mapping[str, Input],
        *,
        committed: Callable[[Place], int | None],
        finished: Callable[[Copy], None],
        timestamp_ms: int,
        called: Mapping[str, CalledInput] | None = None,
        responses: dict[tuple[str, int], Any] | None = None,
    ) -> None:
        self._called = called or {}
        self._responses = responses
        self.failures: list[str] = []
        self.last_reply: Reply | None = None
        self.answering: set[int | None] = set()  # the instances that have responded to a call
        self.latest_variants: Mapping[int, int] = {}  # those of the tokens of the episode that has begun last
        self._script = script
        self._steps = script.renaming.steps
        self._placement = Placement(script, (target.source for target in inputs.values()))
        self._timer = timers.of_samples(script.renaming)
        self._inputs = inputs
        self._committed = committed
        self._finished = finished
        self._timestamp_ms = timestamp_ms
        self._open: list[_Open] = []
        self._last_sent: tuple[_Open, int] | None = None
        self.sent = 0
        self.resendings: list[Resending] = []

    @property
    def open(self) -> int:
        """How many episodes have steps left."""
        return len(self._open)

    def begin(self, copy: Copy, route: Route = USUAL_ROUTE) -> list[int]:
        """Add an episode, and return a list that gets the statuses of its steps, or 0.

        Without a `home`, a partition is drawn. A key may have no token for it, and each change of partition costs a
        commit interval, so the next partitions are then tried too.
        """
        order = route.order or range(copy.length)
        ordered = route._replace(order=order)
        statuses: list[int] = []
        tried = []
        for shift in range(_PARTITIONS_TRIED if route.home is None else 1):
            placed = self._placement.place(copy.episode, ordered, is_spread=copy.mode == "spread", shift=shift)
            variants = placed.variants
            places = placed.places
            session = Session(renaming=self._script.renaming, episode=copy.episode, variants=variants)
            session.clock = Clock(self._timestamp_ms / 1000)
            if self._responses is not None:
                session.responses = self._responses
                session.is_of_samples = True
            tried.append(
                _Open(copy=copy, order=order, statuses=statuses, variants=variants, places=places, session=session)
            )
            if copy.mode == "spread" or not tried[-1].changes_of_partition:
                break
        self._open.append(min(tried, key=lambda episode: episode.changes_of_partition))
        if self._timer and self._responses is None:
            self._open[-1].racing = [step for step, sample in enumerate(order) if sample in self._timer.later]
        self._note_reads(self._open[-1])
        self.latest_variants = self._open[-1].variants
        return statuses

    def waiting(self, limits: Limits) -> int:
        """Return how many episodes have a call under way, await a proof, or have a step to send within these limits."""
        return sum(
            episode.is_calling or episode.awaits_proof or episode.has_steps_within(limits) for episode in self._open
        )

    @property
    def calls(self) -> int:
        """How many calls have not ended."""
        return sum(episode.is_calling for episode in self._open)

    @property
    def steps_open(self) -> int:
        """How many steps the episodes have that have not ended."""
        return sum(episode.copy.length for episode in self._open)

    def advance(self, *, pause_s: float = PAUSE_S, patience_s: float = inf, limits: Limits = _NO_LIMITS) -> None:
        """Send the steps that are due. One that has waited `patience_s` for a commit is sent without it."""
        for called in self._called.values():
            called.caller.poll()
        now = time.monotonic()
        for resending in self.resendings:
            resending.advance()
        for episode in self._open:
            self._follow_timer(episode)
            while episode.has_steps_within(limits):
                if not self._is_due(episode, now, pause_s, patience_s):
                    break
                self._send(episode, now)
            is_sent = not (episode.has_steps_left or episode.awaits_proof)
            if is_sent and episode.places and episode.places[-1][0] not in self._called:
                for resending in self.resendings:
                    resending.offer(partial(self._resend, episode))
        self._close(lambda episode: not (episode.has_steps_left or episode.is_calling or episode.awaits_proof))

    def repeat_last_record(self) -> None:
        """Send the last step again, which must have been a record."""
        assert self._last_sent is not None
        self._send_record(*self._last_sent, lambda _: None)

    def cut_short(self) -> None:
        """End each episode with the steps that it has. No call may be under way."""
        for episode in self._open:
            episode.copy.in_order &= all(step >= len(episode.copy.numbers) for step in episode.racing)
        self._close(lambda _: True)

    def _follow_timer(self, episode: _Open) -> None:
        """End an episode before a step that would come too late, and note one that the program may have taken so."""
        if not episode.racing:
            return
        assert self._timer is not None and episode.session.clock is not None
        started_s = episode.session.clock.sent_s
        if started_s is None:  # no step with a due time has been sent
            episode.racing = episode.racing if episode.has_steps_left else []
            return
        copy = episode.copy
        share = (time.time() - started_s) / self._timer.ahead_s
        if share > _TIMER_MARGIN and copy.mode != "paired":
            copy.length = min([copy.length, *(step for step in episode.racing if step >= len(copy.numbers))])
        episode.racing = [step for step in episode.racing if step < copy.length]
        if share < 1:
            episode.racing = [step for step in episode.racing if not self._is_taken(episode, step)]
        elif episode.racing:
            copy.in_order = False
            episode.racing = []

    def _is_taken(self, episode: _Open, step: int) -> bool:
        """Return whether the program has answered or committed a step."""
        if step >= len(episode.copy.numbers):
            return False
        if episode.places[step][0] in self._called:
            return bool(episode.statuses[step])
        offset = episode.offsets.get(step)
        committed = self._committed(episode.places[step])
        return offset is not None and committed is not None and committed > offset

    def _close(self, is_over: Callable[[_Open], bool]) -> None:
        over = [episode.copy for episode in self._open if is_over(episode)]
        self._open = [episode for episode in self._open if not is_over(episode)]
        for copy in over:
            copy.length = len(copy.numbers)
            self._finished(copy)

    def _is_due(self, episode: _Open, now: float, pause_s: float, patience_s: float) -> bool:
        copy = episode.copy
        step = len(copy.numbers)
        if not step or copy.mode == "paired":
            return True
        waited_s = now - copy.ended
        if episode.is_calling or (copy.mode != "burst" and waited_s <= pause_s):
            return False
        if episode.places[step] == episode.places[step - 1] or self._sample(episode, step - 1).call:
            return True
        if step - 1 not in episode.offsets:
            return False
        offset = episode.offsets[step - 1]
        committed = self._committed(episode.places[step - 1])
        if offset is None or committed is None:
            patience_s = _UNPROVEN_WAIT_S
        elif committed > offset:
            return True
        if waited_s >= patience_s:
            copy.in_order = False
        return waited_s >= patience_s

    def _resend(self, episode: _Open, placed: Placed) -> int:
        """Send the last steps that share a partition again. Earlier ones could overtake them."""
        elsewhere = (step for step, place in enumerate(episode.places) if place != episode.places[-1])
        steps = range(max(elsewhere, default=-1) + 1, len(episode.places))
        for step in steps:
            self._send_record(episode, step, placed)
        return len(steps)

    def _send_record(self, episode: _Open, step: int, placed: Placed) -> None:
        """A step has the timestamp of its sample, also if it comes in another order."""
        name, partition = episode.places[step]
        target = self._inputs[name]
        record = self._script.record(
            self._sample(episode, step), episode.copy.episode, episode.variants, target.sent, episode.session.clock
        )
        sample = episode.order[step] if episode.copy.mode == "paired" else step
        target.send(record, partition, self._timestamp_of(target, sample), placed)
        self._last_sent = episode, step

    def _send(self, episode: _Open, now: float) -> None:
        copy = episode.copy
        step = len(copy.numbers)
        name, partition = episode.places[step]
        target = self._inputs[name]
        number = target.source["first_number"] + target.sent
        if name not in self._called:
            self._send_record(episode, step, partial(episode.offsets.__setitem__, step))
        elif not self._call(episode, step):
            return
        copy.numbers.append(number)
        episode.statuses.append(0)
        copy.partition = target.source["first_index"] + partition
        copy.began = copy.began or now
        copy.ended = now
        self.sent += 1

    def _sample(self, episode: _Open, step: int) -> Step:
        return self._steps[episode.order[step]]

    def _timestamp_of(self, target: Input, step: int) -> int:
        return time.time_ns() // 1_000_000 if target.source.get("fresh_timestamps") else self._timestamp_ms + step

    def _call(self, episode: _Open, step: int) -> bool:
        """Begin a call, or else end the episode before it."""
        copy = episode.copy
        turn = copy.episode + (step if copy.mode in ("spread", "paired") else 0)
        sample = self._sample(episode, step)
        try:
            self._called[sample.source].call(sample, episode.session, turn, partial(self._on_result, episode, step))
        except MissingReference as error:
            self._note_failure(sample, f"it needs {error}, which that response does not have")
            copy.length = step
            return False
        episode.calls += 1
        return True

    def _on_result(self, episode: _Open, step: int, result: Result) -> None:
        copy = episode.copy
        sample = self._sample(episode, step)
        call = sample.call
        assert call is not None
        episode.calls -= 1
        copy.ended = time.monotonic()
        self.last_reply = result.reply
        if result.reply.status:
            self.answering.add(result.reply.worker)
        copy.retried |= result.is_retried
        episode.statuses[step] = result.reply.status
        self._note_reads(episode)
        if copy.mode == "paired" and result.ending == "unknown":
            episode.statuses[step] = 0
        if call.only_reads or copy.mode == "paired":  # which goes on, since a rejection may be due to its order
            return
        if result.ending:
            self._note_failure(sample, result.reply.says)
            copy.ending = result.ending
            copy.status = result.reply.status
        if result.ending or result.is_last:
            copy.length = step + 1

    def _note_reads(self, episode: _Open) -> None:
        for called in self._called.values():
            called.note_reads(self._steps, episode.session)

    def _note_failure(self, sample: Step, why: str) -> None:
        if len(self.failures) < _FAILURES_MAX:
            self.failures.append(f"{words.of_step(sample)}: {why}")
