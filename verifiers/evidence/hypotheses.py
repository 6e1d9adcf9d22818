"""Explain wrong rows by replay: look for what must have become of the inputs for the model to give these rows.

    forgotten     the state began anew where a process took a partition over; a key without later inputs keeps its row,
                  unless its window was still open
    overwritten   keys have the row of an older input, and the later ones are scattered over the partition
    dropped       the model without a range of each partition
    repeated      the model with such a range twice
    unwritten     keys whose last inputs are in such a range have the row that they had before it

However it was found, a hypothesis counts only if the whole model, replayed under it, gives at least half of the wrong
rows, and leaves the right ones alone.
"""

import math
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from onceproof.harness.record.results import Happened, InputRange
from onceproof.verifiers.evidence import range_search, stretches
from onceproof.verifiers.evidence.facts import Facts
from onceproof.verifiers.evidence.final_state import FinalState, in_order
from onceproof.verifiers.evidence.replay import Choice, Key, NotReplayable, Places, by_value

_INPUTS_MAX = 2_000_000
_SINGLES_MAX = 200_000  # choices of one input in one question
_PROBED_KEYS = 16
_SEARCHES_MAX = 3
_TOTAL = re.compile(r"\b(sum|count|avg)\s*\(", re.IGNORECASE)
_CLUSTERED_SHARE = 2 / 3  # of the number of ranges that a random order of the inputs gives
_SCATTERED_DEVIATIONS = 2  # so far below that number, ranges may still be chance
_BROKEN_SHARE = 0.1  # the ends of a range are not exact where inputs leave no trace


class Affected(NamedTuple):
    """Some inputs of one partition, and what happened to them. If `ambiguous`, other inputs give the same rows."""

    happened: Happened
    inputs: Choice
    ambiguous: bool = False


class Explanation(NamedTuple):
    """A hypothesis, and the wrong keys that it gives."""

    affected: Sequence[Affected]
    keys: set[Key]


class _Missing(NamedTuple):
    """The `inputs` behind those that have stayed, how many `keys` they have, and the `ranges` that they form.

    They may be neither clustered nor scattered, and then show no cause.
    """

    inputs: Choice
    keys: int
    ranges: list[Choice]
    ranges_by_chance: float
    variance: float

    @property
    def is_clustered(self) -> bool:
        return len(self.ranges) <= _CLUSTERED_SHARE * self.ranges_by_chance

    @property
    def is_scattered(self) -> bool:
        return len(self.ranges) >= self.ranges_by_chance - _SCATTERED_DEVIATIONS * math.sqrt(self.variance)


def eras(facts: Facts, places: Places) -> list[Choice]:
    """Return the inputs that come before the first restart in their partition, between it and the next, and so on."""
    era = np.zeros(len(places.number), dtype=np.int64)
    for partition, offset in {(each.partition, each.offset) for each in stretches.restarts(facts) if each.offset}:
        era += (places.partition == partition) & (places.offset >= offset)
    return by_value(era)


def forgotten(places: Places, parts: Sequence[Choice]) -> list[Affected]:
    """Return the inputs whose state is lost if it begins anew with each of these parts."""
    found: dict[int, list[Affected]] = {}
    for own in (part[each] for part in parts for each in by_value(places.partition[part])):
        found.setdefault(int(places.partition[own[0]]), []).append(Affected("forgotten", own))
    return [each for some in found.values() for each in some[:-1]]


def ranges(facts: Facts, places: Places, affected: Sequence[Affected]) -> list[InputRange]:
    """Return affected inputs as a finding has them. State is lost at the end of its inputs, and not at their time."""
    found = []
    for happened, inputs, ambiguous in affected:
        source, partition = facts.pipeline.source_at(int(places.partition[inputs[0]]))
        first, last = stretches.due(facts, places.number[inputs[[-1 if happened == "forgotten" else 0, -1]]])
        found.append(
            InputRange(
                happened=happened,
                topic=source.location,
                partition=partition,
                first=int(places.offset[inputs].min()),
                last=int(places.offset[inputs].max()),
                inputs=len(inputs),
                fault=stretches.nearest(stretches.of_faults(facts), first, last),
                ambiguous=ambiguous,
            )
        )
    return sorted(found, key=lambda each: (each.topic, each.partition, each.first))


def explain(facts: Facts, state: FinalState, wrong: set[Key]) -> Explanation | None:
    """Return the hypothesis that gives most of the wrong keys of a state; None if there is none."""
    if len(state.replay.places.number) > _INPUTS_MAX:
        return None
    search, found = _Search(facts, state, wrong), list[Explanation]()
    ways = [search.by_older_values(), search.by_ranges()]
    if _TOTAL.search(facts.pipeline.expectation.model):  # speed: the likelier one first
        ways.reverse()
    for way in (search.at_restarts(), *ways, search.by_stale_rows()):
        with suppress(NotReplayable):
            for each in way:
                if each.keys == wrong:
                    return each
                found.append(each)
    best = max(found, key=lambda each: len(each.keys), default=None)
    return best if best and 2 * len(best.keys) >= len(wrong) else None


def _singles(own: Choice, room: int) -> Iterable[Choice]:
    return (each[None] for each in own[:-1][-max(1, room) :])


def _prefixes(own: Choice, room: int) -> Iterable[Choice]:
    return (own[:end] for end in range(max(1, len(own) - 1 - room // max(1, len(own))), len(own)))


@dataclass(frozen=True)
class _Search:
    facts: Facts
    state: FinalState
    wrong: set[Key]

    @cached_property
    def places(self) -> Places:
        return self.state.replay.places

    def _tested(self, affected: Sequence[Affected], *parts: Choice) -> Iterator[Explanation]:
        """Yield the explanation unless it spoils right rows. Without `parts`, the choice follows from `affected`."""
        if not affected:
            return
        times = np.ones(len(self.places.number), dtype=np.int64)
        for each in affected:
            times[each.inputs] += 1 if each.happened == "repeated" else -1
        left = self.state.left_different(*parts or [np.repeat(self.state.replay.everything, times.clip(0))])
        if (keys := self.wrong - left) and len(left - self.state.different) <= _BROKEN_SHARE * len(keys):
            yield Explanation(affected, keys)

    def at_restarts(self) -> Iterator[Explanation]:
        parts = eras(self.facts, self.places)
        for each in self._tested(forgotten(self.places, parts), *parts):
            yield each
            if self.facts.pipeline.expectation.windowed:
                yield Explanation(each.affected, each.keys | self._open_at_restarts(each.affected))

    def _open_at_restarts(self, forgotten: Sequence[Affected]) -> set[Key]:
        """Return the keys without an output whose windows were still in the state when it was lost."""
        state, due = self.state, stretches.due(self.facts, self.places.number)
        spans = (due[own[-1]] - due[own[0]] for own in state.replay.members(state.compared).values() if len(own))
        open_s = max(spans, default=0) + self.facts.pipeline.expectation.grace_ms / 1000
        waiting = np.concatenate([it.inputs[due[it.inputs] >= due[it.inputs[-1]] - open_s] for it in forgotten])
        return {key for key in self.wrong - state.present if np.isin(state.members(key)[-1:], waiting).any()}

    def by_older_values(self) -> Iterator[Explanation]:
        """Where an input replaces the row of its key, the row tells the last input that has stayed.

        Leaving out all inputs behind those always gives the rows. That shows an overwrite only if ranges do not.
        """
        if (stayed := self._stayed(_singles)) is None or (missing := self._behind(stayed)) is None:
            return
        are_ranges = self._are_ranges(missing)
        joins_keys = len(missing.ranges) <= _CLUSTERED_SHARE * missing.keys
        if are_ranges and not joins_keys and not self._are_at_faults(missing.ranges):
            return  # a few single keys fit both
        dropped_ranges = [Affected("dropped", inputs) for inputs in missing.ranges if are_ranges]
        for explanation in self._tested(dropped_ranges):
            yield explanation
            unexplained = self.wrong - explanation.keys
            if len(unexplained) <= _BROKEN_SHARE * len(self.wrong):
                return
        if missing.is_scattered and any(each >= 0 for each in stayed.values()):
            lost = missing.inputs
            yield from self._tested([Affected("overwritten", lost[it]) for it in by_value(self.places.partition[lost])])

    def by_stale_rows(self) -> Iterator[Explanation]:
        """A count that is too low is always an earlier one, so the missing updates must be those of a fault."""
        if (stayed := self._stayed(_prefixes)) is None or (missing := self._behind(stayed)) is None:
            return
        if self._are_ranges(missing) and self._are_at_faults(missing.ranges):
            rest = np.setdiff1d(self.state.replay.everything, missing.inputs, assume_unique=True)
            yield from self._tested([Affected("unwritten", each) for each in missing.ranges], rest)

    def _are_ranges(self, missing: _Missing) -> bool:
        """Whether there is about one range for each fault and partition, or there are far fewer than by chance."""
        faults = len(stretches.of_faults(self.facts)) or 1
        partitions = len(np.unique(self.places.partition[missing.inputs]))
        return len(missing.ranges) <= 1.5 * faults * partitions or missing.is_clustered

    def _are_at_faults(self, ranges: Sequence[Choice]) -> bool:
        faults, due = stretches.of_faults(self.facts), stretches.due(self.facts, self.places.number)
        return all(any(it.distance(due[each[0]], due[each[-1]]) <= 0 for it in faults) for each in ranges)

    def _stayed(self, choices: Callable[[Choice, int], Iterable[Choice]]) -> dict[Key, int] | None:
        """Return the last input of a choice that gives each wrong key its output, or -1; None if few keys have one."""
        state, keys = self.state, in_order(self.wrong)
        found: dict[Key, int] = {}
        probed = keys[:: max(1, len(keys) // _PROBED_KEYS)]  # speed: most models fail on these
        for some in [probed, keys] if probed != keys else [keys]:
            trials = [(key, each) for key in some for each in choices(state.members(key), _SINGLES_MAX // len(keys))]
            fitting = zip(trials, state.give_outputs(trials), strict=True)
            found = {key: -1 for key in some if key not in state.present}
            found |= {key: int(choice[-1]) for (key, choice), fits in fitting if fits}
            if 4 * len(found) < len(some):
                return None
        return found

    def _behind(self, stayed: Mapping[Key, int]) -> _Missing | None:
        """Return the inputs behind those that have stayed; None if most wrong keys have none."""
        state, partition = self.state, self.places.partition
        later = {key: own for key, last in stayed.items() if len(own := (it := state.members(key))[it > last])}
        if 2 * len(later) < len(self.wrong):
            return None
        lost = np.unique(np.concatenate(list(later.values())))
        of_wrong_keys = [last for key, last in stayed.items() if key in state.present]
        applied = np.array([*self._last_of_right_keys(lost), *of_wrong_keys], dtype=np.int64)
        keys_in = Counter(number for inputs in later.values() for number in set(partition[inputs]))
        ranges: list[Choice] = []
        by_chance = variance = 0.0
        for own in (lost[each] for each in by_value(partition[lost])):
            ranges += self._between(own, applied)
            keys = keys_in[partition[own[0]]]
            beside = applied[partition[applied] == partition[own[0]]]
            amid = int(np.count_nonzero((own[0] < beside) & (beside < own[-1])))
            by_chance += keys * (amid + 1) / (keys + amid)  # the mean number of runs in a random order
            variance += (keys * amid) ** 2 / (keys + amid) ** 3
        return _Missing(inputs=lost, keys=len(later), ranges=ranges, ranges_by_chance=by_chance, variance=variance)

    def _last_of_right_keys(self, lost: Choice) -> list[int]:
        """Return the inputs amid the lost ones that were applied: their right key would differ without them."""
        state = self.state
        right = ((key, state.members(key)) for key in in_order(state.present - state.different))
        amid = [(key, own) for key, own in right if len(own) and lost[0] < own[-1] < lost[-1]][:_SINGLES_MAX]
        same = state.give_outputs([(key, own[-2:-1]) for key, own in amid])
        return [int(own[-1]) for (_, own), alike in zip(amid, same, strict=True) if not alike]

    def _between(self, lost: Choice, applied: Choice) -> Iterator[Choice]:
        """Yield the ranges of a partition that have its lost inputs, and none that was applied."""
        partition = self.places.partition
        own = np.flatnonzero(partition == partition[lost[0]])
        for each in by_value(np.searchsorted(np.intersect1d(applied, own), lost)):
            yield own[(lost[each[0]] <= own) & (own <= lost[each[-1]])]

    def by_ranges(self) -> Iterator[Explanation]:
        places, affected, left = self.places, list[Affected](), self.wrong
        free = dict.fromkeys(self._anchors, len(stretches.of_faults(self.facts)) or 1)  # a range for each fault
        for _ in range(_SEARCHES_MAX):
            anchors = {partition: some for partition, some in self._anchors.items() if free[partition]}
            if not (further := range_search.search(self.state, left, anchors)):
                return
            for partition, (each, _, ambiguous) in further.items():
                free[partition] -= 1
                inside = (places.partition == partition) & (each.first <= places.offset) & (places.offset <= each.last)
                affected.append(Affected(each.kind, np.flatnonzero(inside), ambiguous))
            found = next(self._tested(list(affected)), None)
            if found is None or not found.keys & left:
                return
            yield found
            left = self.wrong - found.keys

    @cached_property
    def _anchors(self) -> dict[int, list[int]]:
        """The offsets of each partition at which a process took it over, or a fault began or ended."""
        places, found = self.places, dict[int, list[int]]()
        times = [it for each in stretches.of_faults(self.facts) for it in (each.injected, each.healed)]
        for own in by_value(places.partition):
            at = np.searchsorted(stretches.due(self.facts, places.number[own]), times).clip(max=len(own) - 1)
            found[int(places.partition[own[0]])] = places.offset[own[at]].tolist()
        for each in stretches.restarts(self.facts):
            found.setdefault(each.partition, []).append(each.offset)
        return found
