"""The totals that episodes share. Each must have moved by what the steps that took effect move it in the standard."""

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Any

from tests.oracle.episode_differences import Difference
from tests.oracle.episode_standard import Effect, Standard, amounts, words

_COUNT = ""  # in place of the field of a total that counts rows


class Totals:
    """`steps` says how far a whole episode moves each total."""

    def __init__(self, standard: Standard) -> None:
        self._standard = standard
        stored = standard.stored
        moments = [stored["shared_before"], *stored.get("shared_between", ()), stored["shared_after"]]
        self._moments = [self._sums(counted) for counted in moments]
        first, *_, last = self._moments
        self.steps = {total: last[total] - first[total] for total in {*first, *last} if last[total] != first[total]}

    def differences(self, shared: list[Effect], done: list[int], doubts: list[str]) -> Iterator[Difference]:
        """`done` has each step of the load that has taken effect, and `doubts` one for each open episode."""
        final = self._sums((effect, 1) for effect in shared)
        for total in {*self._moments[-1], *final}:
            step = self.steps.get(total, 0)
            surplus = final[total] - self._moments[-1][total] - sum(self._moved(total, step) for step in done)
            if not surplus:
                continue
            found = Difference(total[0], "wrong-aggregate")
            if step:
                found.as_if = "repeated" if surplus * step > 0 else "dropped"
            else:
                found.doubts.add("ends-otherwise")
            may_exceed = {"ends-otherwise", "no-order"}.intersection(doubts)  # off the course of the standard
            amounts_lacking = (-surplus, surplus) if may_exceed else (-surplus,)
            if any(self._may_lack(total, amount, episodes=len(doubts)) for amount in amounts_lacking):
                found.doubts.update(doubts)
            if not found.is_allowed_by(self._standard.guarantee(found.output)):
                yield found

    def _moved(self, total: Any, step: int) -> Any:
        """Without calls only a whole episode is measured, so its first step stands for all."""
        return self._moments[step + 1][total] - self._moments[step][total] if step + 1 < len(self._moments) else 0

    def _may_lack(self, total: Any, amount: Any, *, episodes: int) -> bool:
        """Only a standard with calls says what single steps move, and so how much an open episode may lack."""
        if not self._standard.has_calls:
            return episodes > 0
        moves = [after[total] - before[total] for before, after in pairwise(self._moments)]
        lowest = sum(move for move in moves if move < 0)
        highest = sum(move for move in moves if move > 0)
        return episodes * lowest <= amount <= episodes * highest

    def _sums(self, counted: Iterable[tuple[Effect, int]]) -> Counter[Any]:
        sums = Counter[Any]()
        for effect, count in counted:
            if self._standard.compares(effect[0]):
                for name, amount in {_COUNT: 1, **amounts(effect)}.items():
                    sums[effect[0], words(effect), name] += count * amount
        return sums
