"""Whether the effects that an episode lacks may still come, and how long a run must have waited for them."""

from tests.oracle.episode_differences import Difference
from tests.oracle.episode_standard import Effect, Standard, on
from tests.rundata import Row

_SURPLUS_S = 3
_MISSING_S = 12
_FINDABLE_S = 65


class Finality:
    """`complete` has the whole episodes that lack nothing. The outputs had not changed for `rested_s` at the end."""

    def __init__(self, standard: Standard, complete: list[Row], rested_s: float) -> None:
        self._standard = standard
        self._complete = complete
        self._rested_s = rested_s
        self.has_waited = rested_s >= _FINDABLE_S
        reached = {effect[0] for effects in standard.beginnings for effect in effects}
        self._tables = set(filter(standard.has_rows, reached.union(standard.stored["shared_outputs"])))

    def may_come(self, copy: Row, difference: Difference, of_episode: list[Difference], actual: list[Effect]) -> bool:
        holders = [row for other in of_episode if "ends-otherwise" in other.doubts for row in other.extra]
        if self.is_too_early(difference, {other.output for other in of_episode}, is_held=bool(holders)):
            return True
        if difference.as_if == "repeated" or self._standard.promised.get("always_finishes"):
            return False
        if holders and difference.steps & self._standard.steps_about(holders):
            return True
        has_row = any(effect[0] in self._tables - {difference.output} for effect in actual)
        return has_row and difference.cls != "reordered" and not self._is_passed(copy, difference, actual)

    def is_too_early(self, difference: Difference, differing: set[str], *, is_held: bool = False) -> bool:
        if difference.as_if == "repeated":
            return self._rested_s < _SURPLUS_S
        hides_work = any("." not in waiver for waiver in self._standard.waivers)
        is_findable = is_held or hides_work or (self._tables & differing and self._tables - differing)
        return self._rested_s < (_FINDABLE_S if is_findable else _MISSING_S)

    def _is_passed(self, copy: Row, difference: Difference, actual: list[Effect]) -> bool:
        if any(other["partition"] == copy["partition"] and other["began"] > copy["ended"] for other in self._complete):
            return True
        later_steps = range(max(difference.steps, default=copy["length"]) + 1, copy["length"])
        later = (effect for step in later_steps for effect in on(difference.output, self._standard.written_by(step)))
        return difference.cls == "lost" and any(effect in actual for effect in later)
