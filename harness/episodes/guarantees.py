"""What the guarantee of an output allows: at-least-once allows repeated steps, and at-most-once dropped ones.

    standard    41, 110, 970     a sum after one, two and three steps
    episode     1,899            at-least-once allows it: the second and the third step came twice
    episode     1,761            no repeats give it, so it is wrong if the program adds a step that comes again

A history in which each step comes twice shows whether it does. An average or a maximum would not.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from onceproof.harness.episodes import amounts, histories
from onceproof.harness.episodes.differences import Difference, Happened
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

_ALLOWS: dict[str, Happened] = {"at-least-once": "repeated", "at-most-once": "dropped"}


def apply(
    difference: Difference, standard: Standard, promises: Promises, states: Sequence[Sequence[Effect]] | None
) -> Difference:
    """Return a difference as allowed, as open, or as it is.

    If its output keeps a state, `states` has that after no step of its episode, after one, and so on.
    """
    allowed = _ALLOWS.get(promises.guarantee(difference.output))
    if difference.happened == allowed:
        return replace(difference, is_allowed=True)
    if allowed is None or difference.doubts or difference.happened or difference.cls == "reordered":
        return difference
    if difference.cls == "corrupted" and allowed == "repeated" and difference.fields:
        return difference  # a repeat adds records, and does not change their text
    if states is None or difference.cls != "wrong-aggregate":
        return difference.in_doubt("guarantee")
    of_steps = [amounts.moves(before, after) for before, after in pairwise(states)]
    is_given = amounts.can_give(amounts.moves(difference.missing, difference.extra), of_steps, allowed)
    if is_given is None:
        return difference.in_doubt("guarantee")
    if is_given:
        return replace(difference, happened=allowed, is_allowed=True)
    twice = histories.one_at_a_time(step for step in range(len(of_steps)) for _ in range(2))
    if (end := standard.end_of(twice)) is None:
        return difference.in_doubt("guarantee", [twice])
    measured = [effect for effect in end.effects if effect.output == difference.output]
    adds_up = amounts.moves(states[-1], measured) == amounts.moves(states[0], states[-1])
    return difference if adds_up else difference.in_doubt("guarantee")
