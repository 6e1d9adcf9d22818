"""What the guarantee of an output allows: at-least-once allows repeated steps, and at-most-once dropped ones.

standard    41, 110, 970     a sum after one, two and three steps
episode     1,899            at-least-once allows it: the second and the third step came twice
episode     901              it is wrong: the second step was dropped
episode     1,761            no repeats give it, so it is wrong if the program adds (`sums`), as a maximum does not
"""

from dataclasses import replace

from onceproof.harness.episodes import amounts, sums
from onceproof.harness.episodes.amounts import States
from onceproof.harness.episodes.differences import Difference, Happened
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard

_ALLOWS: dict[str, Happened] = {"at-least-once": "repeated", "at-most-once": "dropped"}


def apply(difference: Difference, standard: Standard, promises: Promises, states: States) -> Difference:
    """Return a difference as allowed, as open, or as it is. `states` is empty unless its output keeps a state."""
    allowed = _ALLOWS.get(promises.guarantee(difference.output))
    if allowed is None or difference.doubts:
        return difference
    expected = amounts.without_amounts(difference.missing)
    actual = amounts.without_amounts(difference.extra)
    is_of_steps = bool(states or difference.steps)  # on a topic, the records of those steps must show it too
    if difference.happened == allowed and is_of_steps and (allowed == "dropped" or actual >= expected):
        return replace(difference, is_allowed=True)
    if _cannot_be_given_by(allowed, difference, standard, is_log=not states):
        return difference
    moved = amounts.moves(difference.missing, difference.extra)
    can_give = amounts.can_give(moved, states, allowed) if states and moved and actual == expected else None
    if can_give:
        return replace(difference, is_allowed=True)
    are_sums, unmeasured = sums.are_added(difference, standard, states) if can_give is False else (False, set())
    return difference if are_sums else difference.in_doubt("guarantee", unmeasured)


def _cannot_be_given_by(allowed: Happened, difference: Difference, standard: Standard, *, is_log: bool) -> bool:
    if difference.cls == "lost" and is_log:  # equal records of one step may have been repeats in the standard
        written = [effect for step in difference.steps for effect in standard.added_by(step)]
        return any(difference.missing.count(effect) >= written.count(effect) for effect in difference.missing)
    if difference.cls == "corrupted":  # a repeat adds records, and does not change their text
        return allowed == "repeated" and bool(difference.fields)
    return difference.cls == "reordered" or difference.happened not in ("", allowed)
