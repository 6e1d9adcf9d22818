"""Send the steps of many episodes side by side, each episode in its order (`harness/episodes/copies.py`).

All copies of a step have the same timestamp, as they have the same times in their fields. Otherwise the end of a window
would cut some episodes in two.
"""

import random
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from typing import Any, Protocol

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.renaming import VARIANTS
from onceproof.workloads.episodes.resending import Placed, Resending
from onceproof.workloads.episodes.script import Script
from onceproof.workloads.load import Record
from onceproof.workloads.processes.destinations import murmur2

Place = tuple[str, int]  # the name of a source, and a partition of it
PAUSE_S = 0.3
_PARTITIONS_TRIED = 4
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
    """An episode with steps to send. `offsets` has the offset of each step that the brokers have answered."""

    copy: Copy
    variants: dict[int, int]
    places: list[Place]
    offsets: dict[int, int | None] = field(default_factory=dict)

    @property
    def changes_of_partition(self) -> int:
        """How many steps go to the source of the step before them, but to another partition."""
        return sum(place != following and place[0] == following[0] for place, following in pairwise(self.places))


class Sender:
    """`committed` returns the first offset that the program has not processed, or None if it never tells.

    `finished` gets each episode whose last step is sent.
    """

    def __init__(
        self,
        script: Script,
        inputs: Mapping[str, Input],
        *,
        committed: Callable[[Place], int | None],
        finished: Callable[[Copy], None],
        timestamp_ms: int,
    ) -> None:
        self._script = script
        self._steps = script.renaming.steps
        self._key_slots = [script.renaming.key_slots(step) for step in self._steps]
        self._inputs = inputs
        self._committed = committed
        self._finished = finished
        self._timestamp_ms = timestamp_ms
        self._open: list[_Open] = []
        self.sent = 0
        self.resendings: list[Resending] = []

    @property
    def open(self) -> int:
        """How many episodes have steps left."""
        return len(self._open)

    def begin(self, copy: Copy) -> None:
        """Add an episode, and choose its keys and partitions.

        A key may have no token for some partition, and each change of partition costs a commit interval. So the next
        partitions are tried too.
        """
        tried = []
        for shift in range(_PARTITIONS_TRIED):
            variants: dict[int, int] = {}
            places = list(self._place_steps(copy, variants, shift))
            tried.append(_Open(copy=copy, variants=variants, places=places))
            if copy.mode == "spread" or not tried[-1].changes_of_partition:
                break
        self._open.append(min(tried, key=lambda episode: episode.changes_of_partition))

    def advance(self, *, pause_s: float = PAUSE_S, patience_s: float = float("inf")) -> None:
        """Send the steps that are due. One that has waited `patience_s` for a commit is sent without it."""
        now = time.monotonic()
        for resending in self.resendings:
            resending.advance()
        for episode in self._open:
            while len(episode.copy.numbers) < episode.copy.length and self._is_due(episode, now, pause_s, patience_s):
                self._send(episode, now)
            for resending in self.resendings if len(episode.copy.numbers) == episode.copy.length else ():
                resending.offer(partial(self._resend, episode))
        self._close(lambda copy: len(copy.numbers) == copy.length)

    def cut_short(self) -> None:
        """End each episode with the steps that it has."""
        self._close(lambda _: True)

    def _close(self, is_over: Callable[[Copy], bool]) -> None:
        over = [episode.copy for episode in self._open if is_over(episode.copy)]
        self._open = [episode for episode in self._open if not is_over(episode.copy)]
        for copy in over:
            copy.length = len(copy.numbers)
            self._finished(copy)

    def _place_steps(self, copy: Copy, variants: dict[int, int], shift: int) -> Iterator[Place]:
        """Yield the partition of each step, and note in `variants` the tokens that make its key hash there."""
        dice = random.Random(copy.episode)
        home = dice.getrandbits(30) + shift
        for step, slots in zip(self._steps[: copy.length], self._key_slots, strict=False):
            partitions = self._inputs[step.source].source["partitions"]
            is_spread = copy.mode == "spread" and step.record["key"] is not None
            partition = wanted = (dice.getrandbits(30) if is_spread else home) % partitions
            free = [slot for slot in slots if slot not in variants]
            for variant in range(VARIANTS if free else 1):
                variants.update(dict.fromkeys(free, variant))
                key = self._script.key(step, copy.episode, variants)
                partition = wanted if key is None else murmur2(key) % partitions
                if partition == wanted:
                    break
            yield step.source, partition

    def _is_due(self, episode: _Open, now: float, pause_s: float, patience_s: float) -> bool:
        copy = episode.copy
        step = len(copy.numbers)
        if not step:
            return True
        waited_s = now - copy.ended
        if copy.mode != "burst" and waited_s <= pause_s:
            return False
        if episode.places[step] == episode.places[step - 1]:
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
        name, partition = episode.places[-1]
        elsewhere = (step for step, place in enumerate(episode.places) if place != (name, partition))
        steps = range(max(elsewhere, default=-1) + 1, len(episode.places))
        target = self._inputs[name]
        for step in steps:
            record = self._script.record(self._steps[step], episode.copy.episode, episode.variants, target.sent)
            target.send(record, partition, self._timestamp_ms + step, placed)
        return len(steps)

    def _send(self, episode: _Open, now: float) -> None:
        copy = episode.copy
        step = len(copy.numbers)
        name, partition = episode.places[step]
        target = self._inputs[name]
        record = self._script.record(self._steps[step], copy.episode, episode.variants, target.sent)
        copy.numbers.append(target.source["first_number"] + target.sent)
        copy.partition = target.source["first_index"] + partition
        copy.began = copy.began or now
        copy.ended = now
        target.send(record, partition, self._timestamp_ms + step, partial(episode.offsets.__setitem__, step))
        self.sent += 1
