"""Which steps of an episode nothing keeps in order.

Kafka orders the records of one key of a topic, and all records of a topic with one partition. A caller sends a request
after those whose responses it needs. The user may say of further pairs that they are `ordered`, and of two records
that they must have the `same-end` in either order, whatever their keys are.

    1  events, key web-301, user u-71        1 and 3 have one key, so they are in order
    2  events, key phone-455, user u-71      1 and 2, and 2 and 3, have an id in common and may come in any order
    3  events, key web-301, user u-71
"""

from collections.abc import Iterable, Mapping
from itertools import combinations

from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.applications.effects import Pair, PairRule


class StepOrder:
    """That of the samples of inputs with so many `partitions`, under the user's `rules`."""

    def __init__(self, renaming: Renaming, partitions: Mapping[str, int], rules: Mapping[Pair, PairRule]) -> None:
        self._steps = renaming.steps
        self._partitions = partitions
        self._rules = rules
        self._ids = list(map(renaming.ids_of, self._steps))
        self._predecessors: list[set[int]] = []
        for later in range(len(self._steps)):
            direct = [earlier for earlier in range(later) if self._is_kept(Pair(earlier, later))]
            self._predecessors.append(set(direct).union(*(self._predecessors[earlier] for earlier in direct)))

    def unordered_pairs(self) -> list[Pair]:
        """Return the pairs of writing steps that have an id in common, or a rule, and may come in any order."""
        return [pair for pair in self._pairs() if self._may_overtake(pair)]

    def pairs_of_one_key(self) -> list[Pair]:
        """Return the pairs of records with one key, between which no sample comes that may follow from the first."""
        return [pair for pair in self._pairs() if self.has_one_key(pair) and not self.deferred(pair)]

    def deferred(self, pair: Pair) -> list[int]:
        """Return the steps between two others that may follow from the earlier one, and so come after both.

        One does not if it has only some of their common ids, as another order of the same customer has.
        """
        common = self.common_ids(pair)
        later: list[int] = []
        for step in range(pair.earlier + 1, pair.later):
            shared = self.common_ids(Pair(pair.earlier, step))
            is_tied = bool(shared) and not shared < common and not _only_reads(self._steps[step])
            if is_tied or not self._predecessors[step].isdisjoint([pair.earlier, *later]):
                later.append(step)
        return later

    def has_one_key(self, pair: Pair) -> bool:
        """Return whether two steps are records of one topic with the same key."""
        earlier, later = (self._steps[step] for step in pair)
        key = None if earlier.call or later.call else earlier.record["key"]
        return earlier.source == later.source and key is not None and key == later.record["key"]

    def common_ids(self, pair: Pair) -> set[object]:
        """Return the ids that both steps have."""
        return self._ids[pair.earlier] & self._ids[pair.later]

    def around(self, pair: Pair, *, is_whole: bool) -> tuple[list[int], list[int]]:
        """Return the steps to send before a pair and after it. Unless it `is_whole`, only those that it may need."""
        deferred = self.deferred(pair)
        before = [step for step in range(pair.later) if step != pair.earlier and step not in deferred]
        if is_whole:
            return before, [*deferred, *range(pair.later + 1, len(self._steps))]
        return sorted(self._needed_by(pair, before)), deferred

    def count_related_before(self, step: int) -> int:
        """Return how many earlier steps have an id in common with one."""
        return sum(bool(self.common_ids(Pair(earlier, step))) for earlier in range(step))

    def _pairs(self) -> Iterable[Pair]:
        writing = [index for index, step in enumerate(self._steps) if not _only_reads(step)]
        pairs = map(Pair._make, combinations(writing, 2))
        return (pair for pair in pairs if self.common_ids(pair) or pair in self._rules)

    def _may_overtake(self, pair: Pair) -> bool:
        return self._predecessors[pair.later].isdisjoint([pair.earlier, *self.deferred(pair)])

    def _is_kept(self, pair: Pair) -> bool:
        earlier, later = (self._steps[step] for step in pair)
        if self._rules.get(pair) == "ordered" or _is_sql(earlier) or _is_sql(later):
            return True
        if later.call is not None:
            return earlier.call is not None and (earlier.source, earlier.call.position) in later.call.refers_to
        if self._rules.get(pair) == "same-end":  # two producers may race
            return False
        return self.has_one_key(pair) or (earlier.source == later.source and self._partitions[later.source] == 1)

    def _needed_by(self, pair: Pair, candidates: Iterable[int]) -> set[int]:
        """Return the steps that have ids in common with a pair, also through each other, or that have no id."""
        left = set(candidates)
        needed = set(pair)
        while more := {
            step for step in left if not self._ids[step] or any(self._ids[step] & self._ids[other] for other in needed)
        }:
            needed |= more
            left -= more
        return needed.difference(pair)


def _only_reads(step: Step) -> bool:
    return step.call is not None and step.call.only_reads


def _is_sql(step: Step) -> bool:
    return step.call is not None and step.call.is_sql
