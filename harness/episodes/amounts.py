"""Explain wrong amounts by steps that were dropped or repeated.

standard    100, 350, 1050      after one, two and three steps
episode     1300                as if the second step were repeated
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from decimal import Decimal
from functools import lru_cache
from itertools import pairwise

from onceproof.harness.episodes.differences import Difference, Happened
from onceproof.harness.episodes.effect import Effect

Moves = dict[tuple[str, str], Decimal]
_RESTS_MAX = 500


def moves(before: Sequence[Effect], after: Sequence[Effect]) -> Moves:
    """Return by how much each amount of each key has moved."""
    sums: Moves = defaultdict(Decimal)
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in _named_amounts(effect):
                sums[name] += sign * amount
    rounded = {name: amount if amount == int(amount) else Decimal(f"{amount:.6f}") for name, amount in sums.items()}
    return {name: amount for name, amount in rounded.items() if amount}


def moves_by_step(states: Sequence[Sequence[Effect]]) -> list[Moves]:
    """Return the moves of each step. `states` has an output after no step, after one, and so on."""
    return [moves(before, after) for before, after in pairwise(states)]


def without_amounts(effects: Sequence[Effect]) -> set[Effect]:
    """Return what these effects have apart from their amounts."""
    return {effect.without_amounts() for effect in effects}


def in_fields(of_step: Moves, moved: Moves) -> Moves:
    """Return the moves of a step in the fields that have moved. Beside a sum, a row may have numbers that are set."""
    fields = {path for _, path in moved}
    return {name: amount for name, amount in of_step.items() if name[1] in fields}


def fit(moved: Moves, states: Sequence[Sequence[Effect]]) -> tuple[Happened, tuple[int, ...]] | None:
    """Return the fewest consecutive steps whose loss or repetition moves the amounts by just so much.

    `states` has an output after no step, after one, and so on. If both would, nothing is said to have happened.
    """
    undone = {name: -amount for name, amount in moved.items()}
    fits: dict[Happened, tuple[int, ...]] = {}
    in_part: tuple[int, ...] = ()
    for steps, of_steps in _spans(states) if moved else ():
        if of_steps in (moved, undone):
            fits.setdefault("repeated" if of_steps == moved else "dropped", steps)
        elif in_fields(of_steps, moved) == moved and min(moved.values()) > 0:
            in_part = in_part or steps
    if len(fits) > 1:  # a repeated withdrawal and a lost deposit give the same
        return "", ()
    return next(iter(fits.items()), ("repeated", in_part) if in_part else None)


def steps_alike(steps: Sequence[int], states: Sequence[Sequence[Effect]]) -> tuple[int, ...]:
    """Return the other steps that move the amounts just as these consecutive ones do, as each step of a count does."""
    of_steps = moves(states[steps[0]], states[steps[-1] + 1]) if steps else {}
    alike = {step for span, moved in _spans(states) if len(span) == len(steps) and moved == of_steps for step in span}
    return tuple(sorted(alike.difference(steps)))


def have_only_risen(difference: Difference) -> bool:
    """Return whether effects differ only in numbers that are higher, as a count of attempts does."""
    expected = without_amounts(difference.missing)
    actual = without_amounts(difference.extra)
    has_risen = all(move > 0 for move in moves(difference.missing, difference.extra).values())
    return bool(difference.fields) and expected == actual and has_risen


def is_multiple(moved: Moves, states: Sequence[Sequence[Effect]]) -> bool:
    """Return whether the amounts have moved as consecutive steps do that come several more times."""
    for _, of_steps in _spans(states):
        times = {moved[name] / amount for name, amount in of_steps.items()} if of_steps.keys() == moved.keys() else ()
        if len(times) == 1 and all(factor > 1 and factor == int(factor) for factor in times):
            return True
    return False


def can_give(moved: Decimal, of_steps: Sequence[Decimal], happened: Happened) -> bool | None:
    """Return whether any steps, each dropped or else repeated any number of times, move an amount by just so much.

    Return None if that is not known, as when one step undoes another.
    """
    if len({move > 0 for move in of_steps if move}) > 1:
        return None
    rests = {moved if happened == "repeated" else -moved}
    for move in filter(None, of_steps):
        most = 1 if happened == "dropped" else _RESTS_MAX
        rests |= {rest - times * move for rest in rests for times in range(1, min(most, int(rest / move)) + 1)}
        if len(rests) > _RESTS_MAX:
            return None
    return 0 in rests


def counts_writes(states: Sequence[Sequence[Effect]]) -> set[str]:
    """Return the fields that each of several steps raises by 1, in rows that have further data."""
    of_steps = [move for of_step in moves_by_step(states) for move in of_step.items()]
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
