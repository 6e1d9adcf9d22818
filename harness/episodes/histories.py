"""The other ways in which a caller could have sent the samples, and what the program makes of them without faults.

    History((0, 1), awaited=0)      both steps at once, while no consumer gets a record
    History((1, 0), awaited=2)      the second step before the first
    History((1,), awaited=1)        the second step alone, as if the program had forgotten the first
    History((0, 0), awaited=2)      a retry

A history is measured only when a doubt asks for it, at the beginning of the control run.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.masking import without_drawn_ids

HISTORIES_MAX = 60


class History(NamedTuple):
    """The `steps` in the order in which they are sent.

    Each of the first `awaited` ones has its effects before the next is sent. The others follow each other at once, and
    until the last one has its response, Kafka gives the program no record.
    """

    steps: tuple[int, ...]
    awaited: int


@dataclass(frozen=True, kw_only=True)
class End:
    """The `effects` of a history at rest, and the status of each call that was made.

    `withheld` has its effects at rest before the program got its records; none if no step was sent so.
    """

    history: History
    effects: list[Effect]
    statuses: list[int]
    withheld: list[Effect]

    @property
    def is_complete(self) -> bool:
        """Whether each step was sent. A step is not if an earlier one has failed, or if it needs a missing response."""
        return len(self.statuses) == len(self.history.steps)

    def is_answered_as(self, usual: Sequence[int]) -> bool:
        """Return whether each step was sent and got its usual status, without which it shows another course."""
        return self.statuses == [usual[step] for step in self.history.steps]


def one_at_a_time(steps: Iterable[int]) -> History:
    """Return the history in which each of these steps is awaited."""
    in_order = tuple(steps)
    return History(in_order, awaited=len(in_order))


def without(length: int, left_out: Collection[int]) -> History:
    """Return the history of an episode in which some steps never come."""
    return one_at_a_time(step for step in range(length) if step not in left_out)


def twice(length: int) -> History:
    """Return the history of an episode in which each step comes twice."""
    return one_at_a_time(step for step in range(length) for _ in range(2))


def hurried(length: int) -> set[History]:
    """Return the histories of an episode whose consumers fall behind at its first step, at its second, and so on."""
    return {History(tuple(range(length)), awaited) for awaited in range(length)}


def delayed(length: int, earlier: int, later: int) -> History:
    """Return the history of an episode in which one step comes only after a later one."""
    steps = [step for step in range(length) if step != earlier]
    steps.insert(later, earlier)
    return one_at_a_time(steps)


def comparable(effects: Iterable[Effect]) -> Counter[Effect]:
    """Return effects as another run has them too. A migration may give its rows other ids each time."""
    return Counter(in_any_run(effect) for effect in effects if effect.output != LINKS)


@lru_cache(maxsize=20_000)
def in_any_run(effect: Effect) -> Effect:
    """Return an effect as `comparable` has it."""
    return Effect(effect.output, without_drawn_ids(effect.key), without_drawn_ids(effect.content))
