"""Which copies of the samples a run sends, and how.

    burst    all keys hash to one partition, and the steps are sent at once, so that they come in one batch
    paced    the same, with a pause before each step, so that a fault can come between two steps
    spread   the keys hash to different partitions, so that several instances work on the episode
    bulk     each step shares its SQL transaction with that of thousands of other episodes
    paired   the sweep says when each step is sent, to try two of them in another order or at once (`pair_ends`)

Otherwise a step waits until the program has committed the earlier steps that went to other partitions, and has
answered the earlier calls. The calls of a spread episode go to each instance in turn.

Some copies end early. A later step may overwrite what an earlier one wrote, and the loss of the earlier one then shows
only in a copy that ends with it.
"""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count
from typing import Literal

Mode = Literal["burst", "paced", "spread", "bulk", "paired"]
Ending = Literal["", "rejected", "unknown"]
EMPTY = 0  # the episode without a step, whose reads show what an API says of ids that it has never seen
# The episodes from which tombstones and poison records take their keys, and those that are sent only to be aborted.
ODD_EPISODES = range(20)
BAIT_EPISODES = range(20, 100)
STANDARD = 100  # the whole standard episode; the one with only the first K steps is STANDARD + K
_MODES: tuple[Mode, ...] = ("burst", "paced", "burst", "paced", "spread")
_SHORTENED_SHARE = 0.4


@dataclass(kw_only=True)
class Copy:
    """An episode that has the first `length` steps.

    Its sender fills in the rest: the input `numbers` of the steps that it has sent, the `partition` index of the last
    one, and CLOCK_MONOTONIC at the first and the last one. `in_order` is false if a step was sent without a proof that
    the program had processed those before it. `ending` is empty unless its last step is a call that was not
    acknowledged, and `status` is then that of the response, if one came. `retried` is whether any call was sent again.
    """

    episode: int
    length: int
    mode: Mode
    numbers: list[int] = field(default_factory=list)
    partition: int = 0
    began: float = 0.0
    ended: float = 0.0
    in_order: bool = True
    ending: Ending = ""
    status: int = 0
    retried: bool = False


def beginnings(steps: int, mode: Mode) -> list[Copy]:
    """Return the episodes that show what the first step causes, the first two, and so on."""
    return [Copy(episode=STANDARD + length, length=length, mode=mode) for length in range(1, steps + 1)]


def first_of_load(steps: int) -> int:
    """Return the number of the first episode that belongs to no standard."""
    return STANDARD + steps + 1


def of_load(steps: int, seed: int, *, shortens: bool, spreads: bool, first: int = 0) -> Iterator[Copy]:
    """Yield the episodes of a load, without an end. The measuring may have used the numbers below `first`."""
    dice = random.Random(f"episodes {seed}")
    modes = [mode for mode in _MODES if spreads or mode != "spread"]
    for episode in count(max(first, first_of_load(steps))):
        is_short = shortens and dice.random() < _SHORTENED_SHARE
        length = dice.randint(1, steps) if is_short else steps
        yield Copy(episode=episode, length=length, mode=modes[episode % len(modes)])
