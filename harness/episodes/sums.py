"""Find out by experiment whether the program adds to a field, or sets it.

the standard        1, 2, 3     a counter, or the states of an order
without step 2      2           it adds: only a counter gives that
each step twice     6           it adds, unless it recognises repeats
"""

from onceproof.harness.episodes import amounts, histories
from onceproof.harness.episodes.amounts import States
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import on
from onceproof.harness.episodes.histories import End, History
from onceproof.harness.episodes.standard import Standard


def are_added(difference: Difference, standard: Standard, states: States) -> tuple[bool, set[History]]:
    """Return whether a history shows that the differing amounts are sums, and the histories that may yet show it."""
    moved = amounts.moves(difference.missing, difference.extra)
    ends, unmeasured = standard.ends_of(_telling_histories(moved, states))
    return any(_has_added(end, difference.output, moved, states) for end in ends), unmeasured


def are_running(difference: Difference, standard: Standard, states: States) -> tuple[bool, set[History]]:
    """Return the same for the records of a topic: a running amount is another one after other steps."""
    moved = amounts.moves(difference.missing, difference.extra)
    ends, unmeasured = standard.ends_of(_telling_histories(moved, states))
    usual = histories.comparable(states[-1]).keys()
    new = histories.comparable(effect for end in ends for effect in end.effects).keys() - usual
    return not amounts.without_amounts(new).isdisjoint(amounts.without_amounts(usual)), unmeasured


def _telling_histories(moved: amounts.Moves, states: States) -> list[History]:
    length = len(states) - 1
    names = [of_step.keys() & moved.keys() for of_step in amounts.moves_by_step(states)]
    # A field that is set shows as such only if a later step sets it again.
    overwritten = (step for step in range(length) if names[step] and names[step] <= set().union(*names[step + 1 :]))
    return [histories.twice(length), *(histories.without(length, [step]) for step in overwritten)]


def _has_added(end: End, output: str, moved: amounts.Moves, states: States) -> bool:
    added = amounts.moves(
        [effect for step in end.history.steps for effect in states[step]],
        [effect for step in end.history.steps for effect in states[step + 1]],
    )
    measured = amounts.moves(states[0], on(output, end.effects))
    return added.keys() >= moved.keys() and all(added[name] == measured.get(name) for name in moved)
