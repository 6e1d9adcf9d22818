"""What the guarantee of an output allows: at-least-once allows repeated steps, and at-most-once dropped ones.

    standard    41, 110, 970     a sum after one, two and three steps
    episode     1,899            at-least-once allows it: the second and the third step came twice
    episode     1,761            no repeats give it, so it is wrong if the program adds a step that comes again

A history in which each step comes twice shows whether it does. An average or a maximum would not.
"""

from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal

from onceproof.harness.episodes import amounts, histories, sums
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
    expected = amounts.without_amounts(difference.missing)
    actual = amounts.without_amounts(difference.extra)
    keeps_words = actual >= expected if allowed == "repeated" else actual <= expected
    if difference.happened == allowed:
        is_explained = keeps_words or allowed == "dropped"
        return replace(difference, is_allowed=True) if is_explained else difference.in_doubt("guarantee")
    if allowed is None or difference.doubts or difference.happened or difference.cls == "reordered":
        return difference
    if difference.cls == "corrupted" and allowed == "repeated" and difference.fields:
        return difference  # a repeat adds records, and does not change their text
    moved = amounts.moves(difference.missing, difference.extra)
    if states is None or not (moved and keeps_words and actual <= expected):
        return difference.in_doubt("guarantee")
    # A step need not be atomic, so each amount may have had it another number of times.
    of_steps = amounts.moves_by_step(states)
    are_given = {
        amounts.can_give(amount, [of_step.get(name, Decimal()) for of_step in of_steps], allowed)
        for name, amount in moved.items()
    }
    if False not in are_given:
        return difference.in_doubt("guarantee") if None in are_given else replace(difference, is_allowed=True)
    twice = [histories.twice(len(of_steps))]
    is_sum = sums.are_added(difference, twice, standard, states)
    return difference if is_sum else difference.in_doubt("guarantee", twice if is_sum is None else ())
