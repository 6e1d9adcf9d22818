"""Leave a difference open if a call may have overtaken an earlier one for the same thing.

A response may come before the other effects. So an order may reach the stock service before its product does:

    POST /products  201  ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ─▶  stock
    POST /orders    202  ──▶ placed ──▶ stock      which does not know the product yet, and reserves nothing
"""

from collections.abc import Sequence
from http import HTTPStatus

from onceproof.harness.episodes.differences import Difference, in_doubt
from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


class OvertakingJudge:
    """Decides which differences another order of the calls would explain."""

    def __init__(self, standard: Standard, promises: Promises) -> None:
        self._standard = standard
        self._promises = promises

    def unless_overtaken(self, difference: Difference, length: int, effects: Sequence[Effect]) -> Difference:
        """Return a difference of an episode with so many steps and these effects, perhaps as an open one."""
        return in_doubt(difference, "overtaken") if self._explains(difference, length, effects) else difference

    def _explains(self, difference: Difference, length: int, effects: Sequence[Effect]) -> bool:
        follows = self._standard.follows[:length]
        overtaken = {step for earlier in follows for step in earlier}
        if not overtaken or difference.cls == "phantom":
            return False
        is_of_earlier = difference.cls == "lost" and overtaken.issuperset(difference.steps)
        if is_of_earlier and difference.output not in self._standard.reads:
            return True
        if not self._promises.may_compensate:
            return False
        if any(map(self._is_seen_to_be_passed_on, overtaken)):
            return True
        # The earlier calls may still be passed on unseen. That can change only what becomes of the later ones.
        if difference.happened == "repeated":
            return False
        later = [step for step in difference.steps or range(length) if follows[step]]
        is_loss = difference.happened == "dropped"
        return any(not (is_loss and self._has_never_begun(step, effects)) for step in later)

    def _is_seen_to_be_passed_on(self, step: int) -> bool:
        """Return whether a call leaves anything from which another program could go on later, or says that it does."""
        if self._standard.statuses[step] == HTTPStatus.ACCEPTED:
            return True
        written = (*self._standard.added_by(step), *self._standard.removed_by(step))
        outputs = {effect.output for effect in written}.difference(self._standard.responses)
        return bool(outputs or self._standard.emptied or self._standard.shares_rows)

    def _has_never_begun(self, step: int, effects: Sequence[Effect]) -> bool:
        """Return whether a call has none of its rows and records, not even those that the API itself writes."""
        answers = {LINKS, *self._standard.responses, *self._standard.reads}
        stored = {effect for effect in self._standard.added_by(step) if effect.output not in answers}
        is_written_by_api = any(effect.output not in self._promises.downstream for effect in stored)
        return is_written_by_api and stored.isdisjoint(effects)
