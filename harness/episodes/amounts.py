"""Explain wrong amounts by steps that were dropped or repeated.

standard    100, 350, 1050      after one, two and three steps
episode     1300                as if the second step were repeated
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from onceproof.harness.episodes.differences import Happened
from onceproof.harness.episodes.effect import Effect

Moves = dict[tuple[str, str], Decimal]
States = Sequence[Sequence[Effect]]  # of one output, after no step of an episode, after one, and so on
_RESTS_MAX = 500


class Fit(NamedTuple):
    """What has `happened` to some `steps`, if that is known. The `steps_alike` would fit as well."""

    happened: Happened = ""
    steps: tuple[int, ...] = ()
    steps_alike: tuple[int, ...] = ()


class _Span(NamedTuple):
    """Consecutive `steps` that move some amounts so many `times`, and `others` besides. The likeliest sorts first."""

    others: int
    times: int
    size: int
    steps: tuple[int, ...]


def moves(before: Sequence[Effect], after: Sequence[Effect]) -> Moves:
    """Return by how much each amount of each key has moved."""
    sums: Moves = defaultdict(Decimal)
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in _named_amounts(effect):
                sums[name] += sign * amount
    rounded = {name: Decimal(f"{amount:.6f}") for name, amount in sums.items()}
    return {name: amount for name, amount in rounded.items() if amount}


def moves_by_step(states: States) -> list[Moves]:
    """Return the moves of each step."""
    return [moves(before, after) for before, after in pairwise(states)]


def without_amounts(effects: Iterable[Effect]) -> set[Effect]:
    """Return what these effects have apart from their amounts."""
    return {effect.without_amounts() for effect in effects}


def fit(moved: Moves, states: States) -> Fit | None:
    """Return the fewest consecutive steps whose loss, or whose repetition, moves the amounts by just so much.

    A step may move further amounts, since it need not be atomic. Nothing is said to have happened if both would fit,
    as a repeated withdrawal and a lost deposit do, or if it takes several repeats, as any round number may.
    """
    spans = sorted(_fitting_spans(moved, states))
    if not spans:
        return None
    best = spans[0]
    if best.times > 1 or any(span.times * best.times < 0 for span in spans):
        return Fit()
    of_steps = moves_by_step(states)
    moving = tuple(step for step in best.steps if of_steps[step].keys() & moved)
    alike = {step for span in spans if span[:3] == best[:3] for step in span.steps}
    return Fit("repeated" if best.times > 0 else "dropped", moving, tuple(sorted(alike.difference(best.steps))))


def can_give(moved: Moves, states: States, happened: Happened) -> bool | None:
    """Return whether any steps, each dropped or else repeated any number of times, move each amount by just so much.

    Return None if that is not known, as when one step undoes another.
    """
    of_steps = moves_by_step(states)
    sign, times_max = (1, _RESTS_MAX) if happened == "repeated" else (-1, 1)
    answers = {
        _adds_up(sign * amount, [of_step[name] for of_step in of_steps if name in of_step], times_max)
        for name, amount in moved.items()
    }
    return None if None in answers else all(answers)


def _adds_up(amount: Decimal, parts: Sequence[Decimal], times_max: int) -> bool | None:
    rests = {amount}
    for part in parts:
        rests |= {rest - times * part for rest in rests for times in range(1, min(times_max, int(rest / part)) + 1)}
        if len(rests) > _RESTS_MAX or part * parts[0] < 0:
            return None
    return 0 in rests


def _fitting_spans(moved: Moves, states: States) -> Iterator[_Span]:
    for first in range(len(states)):
        for end in range(first + 1, len(states)):
            of_steps = moves(states[first], states[end])
            ratios = {amount / of_steps.get(name, Decimal("inf")) for name, amount in moved.items()}
            times = int(max(ratios, default=0))
            if ratios == {times} and (times == -1 or times > 0):
                yield _Span(len(of_steps) - len(moved), times, end - first, tuple(range(first, end)))


@lru_cache(maxsize=20_000)
def _named_amounts(effect: Effect) -> list[tuple[tuple[str, str], Decimal]]:
    name = effect.key or effect.without_amounts().content
    return [((name, path), amount) for path, amount in effect.amounts.items()]
