"""Explain wrong amounts by steps that were dropped or repeated.

standard    100, 350, 1050      after one, two and three steps
episode     1300                as if the second step were repeated
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from decimal import Decimal
from functools import lru_cache
from itertools import pairwise

from onceproof.harness.episodes.differences import Happened
from onceproof.harness.episodes.effect import Effect

Moves = dict[tuple[str, str], Decimal]
_RESTS_MAX = 2_000


def moves(before: Sequence[Effect], after: Sequence[Effect]) -> Moves:
    """Return by how much each amount of each key has moved."""
    sums: Moves = defaultdict(Decimal)
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in _named_amounts(effect):
                sums[name] += sign * amount
    rounded = {name: amount if amount == int(amount) else Decimal(f"{amount:.6f}") for name, amount in sums.items()}
    return {name: amount for name, amount in rounded.items() if amount}


def fit(moved: Moves, states: Sequence[Sequence[Effect]]) -> tuple[Happened, tuple[int, ...]] | None:
    """Return the fewest consecutive steps whose loss or repetition moves the amounts by just so much.

    `states` has an output after no step, after one, and so on. If both would, nothing is said to have happened.
    """
    undone = {name: -amount for name, amount in moved.items()}
    fits: dict[Happened, tuple[int, ...]] = {}
    for steps, of_steps in _spans(states) if moved else ():
        if of_steps in (moved, undone):
            fits.setdefault("repeated" if of_steps == moved else "dropped", steps)
    if len(fits) > 1:  # a repeated withdrawal and a lost deposit give the same
        return "", ()
    return next(iter(fits.items()), None)


def is_multiple(moved: Moves, states: Sequence[Sequence[Effect]]) -> bool:
    """Return whether the amounts have moved as consecutive steps do that come several more times."""
    for _, of_steps in _spans(states):
        times = {moved[name] / amount for name, amount in of_steps.items()} if of_steps.keys() == moved.keys() else ()
        if len(times) == 1 and all(factor > 1 and factor == int(factor) for factor in times):
            return True
    return False


def can_give(moved: Moves, of_steps: Sequence[Moves], happened: Happened) -> bool | None:
    """Return whether any steps, each dropped or else repeated any number of times, move the amounts by just so much.

    Return None if that is not known, as when one step undoes another.
    """
    signs = {(name, amount > 0) for of_step in of_steps for name, amount in of_step.items()}
    if len(signs) > len({name for name, _ in signs}):
        return None
    wanted = moved if happened == "repeated" else {name: -amount for name, amount in moved.items()}
    rests = {frozenset(wanted.items())}
    for of_step in filter(None, of_steps):
        rests |= {less for rest in rests for less in _without_step(dict(rest), of_step, once=happened == "dropped")}
        if len(rests) > _RESTS_MAX:
            return None
    return frozenset() in rests


def _without_step(rest: Moves, of_step: Moves, *, once: bool) -> Iterator[frozenset[tuple[tuple[str, str], Decimal]]]:
    """Yield what is left after taking a step away once, twice and so on, as long as no amount changes its sign."""
    for _ in range(1 if once else _RESTS_MAX + 1):
        if any(rest.get(name, 0) / amount < 1 for name, amount in of_step.items()):
            return
        rest = {name: left for name, amount in rest.items() if (left := amount - of_step.get(name, 0))}
        yield frozenset(rest.items())


def counts_writes(states: Sequence[Sequence[Effect]]) -> set[str]:
    """Return the fields that each of several steps raises by 1, in rows that have further data."""
    of_steps = [move for before, after in pairwise(states) for move in moves(before, after).items()]
    rows = [row for state in states for row in state if row.key and len(row.cells) > len(row.key_cells) + 1]
    counting = {path for row in rows for path, amount in row.amounts.items() if amount > 1}
    return counting - {path for (_, path), move in of_steps if move != 1}


def _spans(states: Sequence[Sequence[Effect]]) -> Iterator[tuple[tuple[int, ...], Moves]]:
    """Yield all runs of consecutive steps with their moves, the shortest first."""
    for size in range(1, len(states)):
        for first in range(len(states) - size):
            yield tuple(range(first, first + size)), moves(states[first], states[first + size])


@lru_cache(maxsize=20_000)
def _named_amounts(effect: Effect) -> list[tuple[tuple[str, str], Decimal]]:
    name = effect.key or effect.without_amounts().content
    return [((name, path), amount) for path, amount in effect.amounts.items()]
