"""Leave a difference open if the consumers may have got two calls in another order, which leaves it without faults.

    POST /products  201  ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─▶  stock
    POST /orders    202  ──▶ placed ──▶ stock      which does not know the product yet, and reserves nothing

Only calls with an id in common count. The difference is open until the ends of those orders are measured, and from then
on only if one of them has it too.
"""

from math import inf

from onceproof.harness.episodes import amounts, histories
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import on
from onceproof.harness.episodes.histories import End, History, comparable
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard


class OtherOrders:
    """Those of the episodes with these `effects`."""

    def __init__(self, standard: Standard, promises: Promises, effects: Effects) -> None:
        self._standard = standard
        self._promises = promises
        self._effects = effects
        # The row that marks an ending may have no id that leads to its episode.
        unowned = effects.shared.keys() - dict(standard.shared_after).keys()
        has_unowned_ending = any(promises.marks_ending(None, effect) for effect in unowned)
        self._has_only_known_ends = promises.always_finishes and not has_unowned_ending

    def unless_overtaken(self, copy: Copy, difference: Difference) -> Difference:
        """Return a difference as it is, or as open."""
        if difference.is_repeat or difference.cls == "phantom" or difference.output in self._standard.responses:
            return difference
        ends, unmeasured = self._standard.ends_of(self._possible_orders(copy, difference))
        is_covered = unmeasured or any(self._may_explain(end, copy, difference) for end in ends)
        return difference.in_doubt("overtaken", unmeasured) if is_covered else difference

    def _possible_orders(self, copy: Copy, difference: Difference) -> set[History]:
        """Return the orders in which the steps of a difference may have reached the program's consumers."""
        follows = enumerate(self._standard.follows[: copy.length])
        orders: set[History] = set()
        for earlier, later in ((earlier, later) for later, of_step in follows for earlier in of_step):
            racing = (earlier, later) if self._promises.may_compensate else (earlier,)
            passed_on = [step for step in racing if self._offsets(copy, step) or self._is_passed_on_unseen(step)]
            if difference.may_follow_from(passed_on):
                orders |= histories.hurried(copy.length)
                if later in passed_on and self._may_overtake(copy, earlier, later, difference):
                    orders.add(histories.delayed(copy.length, earlier, later))
        return orders

    def _offsets(self, copy: Copy, step: int) -> dict[tuple[str, int], int]:
        """Return the offset of a step's first record in each partition of a topic that a program may read."""
        written = set(self._standard.added_by(step))
        placed = zip(self._effects.of(copy.episode), self._effects.places.get(copy.episode, ()), strict=False)
        return {
            (record.output, place[0]): place[1]
            for record, place in reversed(list(placed))
            if place and record in written and record.output not in self._promises.unread_outputs
        }

    def _is_passed_on_unseen(self, step: int) -> bool:
        """Return whether a call leaves only what consumers write, so that it reaches them by a way that no run sees."""
        outputs = {effect.output for effect in self._standard.stored(self._standard.added_by(step))}
        return self._promises.may_compensate and outputs.issubset(self._promises.downstream)

    def _may_overtake(self, copy: Copy, earlier: int, later: int, difference: Difference) -> bool:
        """A record stays behind an earlier one in its partition. No topic excuses its own wrong order."""
        ahead = self._offsets(copy, earlier)
        unordered = (*self._promises.unordered, *self._promises.fanned_out)
        return self._is_passed_on_unseen(later) or any(
            topic in unordered or offset <= ahead.get((topic, partition), inf)
            for (topic, partition), offset in self._offsets(copy, later).items()
            if (topic, "reordered") != (difference.output, difference.cls)
        )

    def _may_explain(self, end: End, copy: Copy, difference: Difference) -> bool:
        """Return whether an episode may have gone as a history did, and so have got a difference."""
        actual = comparable(self._effects.of(copy.episode))
        measured = comparable(end.effects)
        usual = comparable(self._standard.beginnings[copy.length])
        if self._has_only_known_ends:
            return actual.keys() == measured.keys()
        if not end.is_answered_as(self._standard.statuses):
            return True  # its API has refused that order, so nothing shows what its consumers would do
        if difference.cls == "reordered":
            in_order = list(comparable(difference.missing))
            return [effect for effect in measured if effect in in_order] != in_order
        new = self._standard.compared(measured - usual, self._promises)
        signs = amounts.without_amounts(new) - amounts.without_amounts(usual)
        if signs and signs.isdisjoint(amounts.without_amounts(actual)):
            return False  # that order would have left something which the episode has not
        of_end = amounts.moves(on(difference.output, usual.elements()), on(difference.output, measured.elements()))
        moved = amounts.moves(list(comparable(difference.missing)), list(comparable(difference.extra)))
        if difference.extra and any(amount * of_end.get(name, 0) < 0 for name, amount in moved.items()):
            return False  # that order moves an amount the other way
        if difference.missing:
            return bool(comparable(difference.missing) & (usual - measured))
        return bool(on(difference.output, new))
