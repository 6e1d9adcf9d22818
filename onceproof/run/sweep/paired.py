"""Send episodes in which two steps come in a chosen way, one episode at a time (`harness/episodes/pair_ends.py`).

Nothing says what their steps must cause. So a step is over when the program has come to rest after it.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from decimal import Decimal
from functools import partial
from itertools import product
from typing import Literal

from onceproof.harness.base.deadlines import await_at_most
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.episodes import pair_ends, shared
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.shared import Total
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.applications.effects import Pair
from onceproof.harness.record.events import PairedEpisodeEnded, TotalMove
from onceproof.run.sweep.bench import Sending
from onceproof.run.sweep.tools import Tools
from onceproof.workloads.episodes.placement import Route

_HELD_BACK_S = 3.0


@dataclass(kw_only=True)
class PairedEpisode:
    """An episode with its steps in `order`. Those of the `pair` begin at the place `start`, and came as `how` says.

    `operations` has those of each step that was sent by itself, and `ended` is its event once it is over.
    The program has not finished the steps that it has `held_back`, until it had an earlier sample too.
    """

    pair: Pair
    order: list[int]
    start: int
    sending: Sending
    how: Literal["serial", "batch", "overlapped", "interleaved"] = "serial"
    operations: dict[int, list[Recorded]] = field(default_factory=dict)
    held_back: set[int] = field(default_factory=set)
    ended: PairedEpisodeEnded | None = None


class Pairing:
    """Sends those of one sweep. `pause_s` returns for how long the program may be silent within a step."""

    def __init__(
        self, context: FaultContext, tools: Tools, renaming: Renaming, order: StepOrder, pause_s: Callable[[int], float]
    ) -> None:
        self._context = context
        self._tools = tools
        self._renaming = renaming
        self._order = order
        self._pause_s = pause_s
        self._serial: dict[tuple[Pair, tuple[int, ...], bool], PairedEpisode] = {}

    def begin(self, pair: Pair, steps: Sequence[int], *, goes_on: bool = True) -> PairedEpisode:
        """Begin an episode that has these steps of a pair in this order, and later ones too if it `goes_on`."""
        bench = self._tools.bench
        before, after = self._order.around(pair, is_whole=not bench.standard.allows_short_episodes)
        order = [*before, *steps, *(after if goes_on else ())]
        sending = bench.begin_paired(self._route(pair, order))
        return PairedEpisode(pair=pair, order=order, start=len(before), sending=sending)

    def measure(self, pair: Pair, steps: Sequence[int], *, again: bool = False, goes_on: bool = True) -> PairedEpisode:
        """Return an episode with these steps of a pair one after the other. An earlier one will do, unless `again`."""
        key = pair, tuple(steps), goes_on
        if again or key not in self._serial:
            episode = self.begin(pair, steps, goes_on=goes_on)
            with self.following(episode):
                self.advance(episode, 0, episode.start + len(steps))
                self.finish(episode)
            self._serial[key] = episode
        return self._serial[key]

    def measure_unless_taken(self, ended: PairedEpisodeEnded, orders: Iterable[Sequence[int]]) -> None:
        """Measure the ends that an episode may have which has stopped at a call that was not acknowledged."""
        pair = Pair(*ended.pair)
        doubtful = {step for step in pair if pair_ends.fate_of(ended, step) != "taken"}
        if not doubtful:
            return
        for steps in orders:
            self.measure(pair, steps, goes_on=False)
        self.measure_alone(pair, [kept for kept in pair if doubtful - {kept}])
        if len(doubtful) == len(pair):
            self.measure(pair, [], goes_on=False)

    def measure_alone(self, pair: Pair, steps: Iterable[int]) -> None:
        """Measure the end of each of some steps without the other one, unless the program would wait for that."""
        swapped = self._serial.get((pair, pair[::-1], True))
        for step in steps:
            if step == pair.earlier or (swapped and step not in swapped.held_back):
                self.measure(pair, [step], goes_on=False)

    def finish(self, episode: PairedEpisode) -> None:
        """Send the steps after the pair, unless they may follow from a call that the program has not taken."""
        so_far = self._event(episode, {})
        if all(pair_ends.fate_of(so_far, step) == "taken" for step in episode.pair):
            self.advance(episode, episode.start + len(episode.pair), len(episode.order))
        self._tools.bench.rig.cut_short()

    @contextmanager
    def following(self, episode: PairedEpisode) -> Iterator[None]:
        """Record an episode that the block sends, even if the program does not get through it."""
        bench = self._tools.bench
        before = bench.totals()
        moves: dict[Total, Decimal] = {}
        try:
            yield
            moves = shared.moves(before, bench.totals(after_quiet=True))
        finally:
            episode.ended = self._context.note(self._event(episode, moves))

    def advance(self, episode: PairedEpisode, first: int, last: int) -> None:
        """Send the steps between two places, one at a time. A program may hold one until a later one has come."""
        for place in range(first, last):
            self._tools.operations.take_new()
            sent_at = time.monotonic()
            episode.sending.send(place + 1)
            step = episode.order[place]
            if min(episode.order[place:]) == step:
                self.await_rest(sent_at, step)
            elif not self._rests_soon(sent_at, step):
                episode.held_back.add(step)
            episode.operations[step] = self._tools.operations.take_new()

    def await_rest(self, since: float, *steps: int) -> None:
        """Wait until the program is done with some steps. Raises DeadlineError."""
        self._tools.bench.await_rest(since, max(map(self._pause_s, steps)))

    def _rests_soon(self, since: float, step: int) -> bool:
        tools = self._tools
        is_done = partial(tools.bench.is_done, since, self._pause_s(step))
        at_most_s = _HELD_BACK_S + tools.quiet_s + tools.commit_interval_s * tools.operations.ignores_commits
        return await_at_most("a step that has come early", is_done, at_most_s, tools.check)

    def can_meet(self, pair: Pair) -> bool:
        """Return whether two steps go to different instances, or one of them is a call."""
        return self._tools.crew.have_other_readers(*self._places(pair))

    def _route(self, pair: Pair, order: Sequence[int]) -> Route:
        (_, home), (_, other) = self._places(pair)
        slots = self._key_slots(pair.later)
        apart = (step for step in order if step == pair.later or (slots and self._key_slots(step) == slots))
        return Route(order, home, dict.fromkeys(apart, other))

    def _places(self, pair: Pair) -> tuple[tuple[str, int], tuple[str, int]]:
        """Return a partition for each step, on different instances if their keys allow that."""
        sources = [self._renaming.steps[step].source for step in pair]
        endpoints = self._context.names.pipeline.endpoints
        has_one_key = bool(slots := self._key_slots(pair.earlier)) and slots == self._key_slots(pair.later)
        numbers = product(*(range(max(1, endpoints[source].partitions)) for source in sources))
        places = [
            ((sources[0], one), (sources[1], other))
            for one, other in numbers
            if (one == other) == has_one_key or not (one or other)
        ]
        places.sort(key=lambda both: (not self._tools.crew.have_other_readers(*both), both[0] == both[1]))
        return places[0]

    def _key_slots(self, step: int) -> list[int]:
        return self._renaming.key_slots(self._renaming.steps[step])

    def _event(self, episode: PairedEpisode, moves: dict[Total, Decimal]) -> PairedEpisodeEnded:
        [copy] = episode.sending.copies
        return self._tools.bench.rig.paired_episode(
            self._renaming,
            copy.episode,
            episode.order,
            fault=self._tools.fault,
            pair=list(episode.pair),
            how=episode.how,
            moves=[
                TotalMove(**total.effect._asdict(), path=total.path, amount=str(amount))
                for total, amount in moves.items()
            ],
        )
