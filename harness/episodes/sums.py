"""Find out by experiment whether the program adds to a field, or sets it.

the standard        1, 2, 3     a counter, or the states of an order
without step 2      2           it adds: only a counter gives that
each step twice     6           it adds
"""

from collections.abc import Sequence

from onceproof.harness.episodes import amounts, histories
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.histories import History
from onceproof.harness.episodes.standard import Standard

States = Sequence[Sequence[Effect]]  # of one output, after no step of an episode, after one, and so on


def telling_histories(difference: Difference, states: States) -> list[History]:
    """Return the histories that can tell. One with repeats cannot if the program recognises them."""
    length = len(states) - 1
    moved = amounts.moves(difference.missing, difference.extra)
    names = [of_step.keys() & moved.keys() for of_step in amounts.moves_by_step(states)]
    # A field that is set shows as such only if a later step sets it again.
    overwritten = (step for step in range(length) if names[step] and names[step] <= set().union(*names[step + 1 :]))
    omissions = ([step for step in range(length) if step != left_out] for left_out in overwritten)
    return [histories.twice(length), *map(histories.one_at_a_time, omissions)]


def are_added(difference: Difference, tried: Sequence[History], standard: Standard, states: States) -> bool | None:
    """Return whether one of these histories shows that the differing amounts are sums; None until they are measured."""
    ends = [end for end in map(standard.end_of, tried) if end is not None]
    moved = amounts.moves(difference.missing, difference.extra)
    for end in ends:
        added = amounts.moves(
            [effect for step in end.history.steps for effect in states[step]],
            [effect for step in end.history.steps for effect in states[step + 1]],
        )
        measured = amounts.moves(states[0], [effect for effect in end.effects if effect.output == difference.output])
        if added.keys() >= moved.keys() and all(added[name] == measured.get(name) for name in moved):
            return True
    return False if len(ends) == len(tried) else None
