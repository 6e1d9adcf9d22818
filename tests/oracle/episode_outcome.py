"""All differences of one run with episodes, each with its doubts."""

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from math import inf

from tests.episode_data import EpisodeData
from tests.oracle import episode_ends
from tests.oracle.episode_differences import Difference
from tests.oracle.episode_doubts import Doubts, is_in_question
from tests.oracle.episode_finality import Finality
from tests.oracle.episode_standard import SHARED, STANDARD, Effect, Standard
from tests.oracle.episode_totals import Totals
from tests.rundata import Row


class Outcome:
    """The `unprocessed` episodes have a step that is not committed, and `histories` are the control run's ends."""

    def __init__(
        self,
        data: EpisodeData,
        scenario: Row,
        *,
        unprocessed: Container[int] = (),
        histories: Sequence[Row] = (),
        rested_s: float = inf,
    ) -> None:
        self.copies = data.copies
        self.standard = Standard(data.summary, scenario, histories)
        self.totals = Totals(self.standard)
        self.effects = defaultdict[int, list[Effect]](list)
        for row in sorted(data.effects, key=lambda row: row["nth"]):
            self.effects[row["episode"]] += self.standard.compared([(row["output"], row["key"], row["content"])])
        self._unprocessed = unprocessed
        self._fits = {
            copy["episode"]: episode_ends.fit(self.standard, copy, self.effects[copy["episode"]])
            for copy in self.copies
        }
        deleted = [effect for lost in self._fits[STANDARD].differences if not lost.extra for effect in lost.missing]
        self._doubts = Doubts(self.standard, deleted)
        self._finality = Finality(self.standard, list(filter(self._is_complete, self.copies)), rested_s)
        self.differences = [difference for copy in self.copies for difference in self._of_copy(copy)]
        self.differences += self._of_totals()

    @property
    def load(self) -> list[Row]:
        return [copy for copy in self.copies if copy["episode"] >= self.standard.first_of_load]

    def _is_complete(self, copy: Row) -> bool:
        differences = self._fits[copy["episode"]].differences
        lacks_nothing = all(other.as_if == "repeated" or other.cls == "reordered" for other in differences)
        return lacks_nothing and copy["length"] == self.standard.steps and not copy.get("ending")

    def _of_copy(self, copy: Row) -> Iterator[Difference]:
        episode = copy["episode"]
        differences = self._fits[episode].differences
        for difference in differences:
            difference.episode = episode
            difference.doubts.update(self._doubts.of(copy, difference, differences, self.effects[episode]))
            if episode in self._unprocessed and difference.cls != "duplicate":
                difference.doubts.add("not-processed")
            if self._finality.may_come(copy, difference, differences, self.effects[episode]):
                difference.doubts.add("may-come")
            yield difference

    def _of_totals(self) -> list[Difference]:
        has_other_endings = any(fit.has_other_ending for fit in self._fits.values())
        if has_other_endings and self.standard.promised.get("invariants"):
            return []
        fits = [self._fits[copy["episode"]] for copy in self.load]
        done = [step for fit in fits for step in range(max(fit.lengths)) if step not in fit.undone]
        doubts = list(filter(None, map(self._why_open, self.copies)))
        found = list(self.totals.differences(self.effects[SHARED], done, doubts))
        for difference in found:
            if is_in_question(self.standard, difference):
                difference.doubts.add("output-in-question")
            if self._finality.is_too_early(difference, {difference.output}):
                difference.doubts.add("may-come")
        return found

    def _why_open(self, copy: Row) -> str:
        """Why the share of an episode in the totals is not known. A wait that was cut short is no such reason."""
        fit = self._fits[copy["episode"]]
        doubts = {doubt for difference in fit.differences for doubt in difference.doubts}
        if not copy["in_order"]:
            return "no-order"
        if copy["episode"] in self._unprocessed:
            return "not-processed"
        if fit.has_other_ending or doubts & {"ends-otherwise", "overtaken"}:
            return "ends-otherwise"
        is_behind = "may-come" in doubts and self._finality.has_waited
        return "may-come" if is_behind or "other-response" in doubts else ""
