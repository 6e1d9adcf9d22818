"""Can something still come? The waits of a run and its verdict both ask here.

    an episode                                              its effects
    has an input that is not committed                      may come
    has a row in another state, as in an outbox             may come, as far as they have that row's ids
    has a row, and no later episode is complete             may come
    has a row in one table, and lacks one in another        are final after 65 s, since a job can find such rows
    lacks effects from which nothing is left                are final after 12 s
    has effects too often                                   are final after 3 s

Those are seconds in which no output changes. A row does not hold work if it only waits for a consumer, as an order does
that is `PENDING` until its payment is reported. A history in which the consumers get no record shows such rows.
If the user promises that the program `always_finishes`, nothing may come after those seconds.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import TypeVar

from onceproof.harness.episodes import histories
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference, Doubt
from onceproof.harness.episodes.effect import Effect, on
from onceproof.harness.episodes.histories import End, History, comparable
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.episodes.states import States
from onceproof.harness.record.events import Noted, Stalled, WorkloadFailed
from onceproof.harness.record.events.of_faults import WAIT_CUT_SHORT
from onceproof.harness.record.history import Events

Damage = tuple[Copy, Difference]
Either = TypeVar("Either", Difference, SharedDifference)
SURPLUS_S = 3.0
MISSING_S = 12.0
HELD_S = 65.0  # for a relay or a job that runs once a minute
# An episode with such a doubt has left the course of the standard, so nothing says when or where it ends.
UNSETTLED: frozenset[Doubt] = frozenset(("may-come", "ends-otherwise", "overtaken"))
IN_PASSING: frozenset[Doubt] = frozenset(("may-come", "not-processed", "unread"))


class Passing:
    """Which episodes the program has got past: it has completed a whole one that began later on their partition."""

    def __init__(self, copies: Iterable[Copy], damages: Iterable[Damage], steps: int) -> None:
        self.behind = {copy.episode for copy, difference in damages if _may_be_behind(difference)}
        self._latest: dict[int, float] = {}
        for copy in copies:
            if copy.length == steps and not copy.ending and copy.episode not in self.behind:
                self._latest[copy.partition] = max(copy.began, self._latest.get(copy.partition, -inf))

    def may_be_on_its_way(self, copy: Copy, difference: Difference) -> bool:
        """Return whether a program that is still at work may just not have come to it yet."""
        return _may_be_behind(difference) and self._latest.get(copy.partition, -inf) <= copy.ended


class Finality:
    """That of a run with these `copies` and `damages`. The `unprocessed` episodes have an uncommitted step.

    Nothing says whether the `paired` ones are complete.
    """

    def __init__(
        self,
        standard: Standard,
        promises: Promises,
        effects: Effects,
        *,
        copies: Sequence[Copy],
        damages: Sequence[Damage],
        unprocessed: Collection[int],
        paired: Collection[int] = (),
    ) -> None:
        self._standard = standard
        self._promises = promises
        self._effects = effects
        self._unprocessed = unprocessed
        self._states = States(standard, promises, effects.tables)
        self._passing = Passing(copies, damages, standard.steps)
        reached = {*standard.outputs, *standard.shared_outputs}
        self._tables = (reached & effects.tables).difference(standard.responses)
        visible = (reached - self._tables).union(standard.responses)
        self._hides_work = promises.hides_work or not promises.waives_only_fields_of(visible)
        self._unowned = [row for row in effects.shared if row.output in standard.emptied]
        self._retried_until: dict[tuple[str, int], int] = {}
        for episode in effects.of_episodes.keys() - self._passing.behind - set(paired):
            for record, partition, offset in self._retries(episode):
                lane = record.output, partition
                self._retried_until[lane] = max(offset, self._retried_until.get(lane, -1))

    def add(self, copy: Copy, differences: Sequence[Difference], explained: Sequence[Difference]) -> list[Difference]:
        """Return the differences of an episode, each with its patience, and with a doubt if it is not final.

        A row may hold work also if an allowed ending has `explained` it.
        """
        holders = list(self._holders(copy, [*differences, *explained]))
        ends, unmeasured = self._standard.ends_of(self._showing_waits(copy, holders))
        held_steps = self._standard.steps_about(holders) if holders else set()
        if self._only_wait(copy, holders, ends):
            differences = [self._as_stuck(copy, difference) for difference in differences]
            held_steps = set()
        differences = [replace(other, histories=other.histories | unmeasured) for other in differences]
        patience_s = HELD_S if holders else self._patience_s({difference.output for difference in differences})
        return [self._final(copy, difference, held_steps, patience_s) for difference in differences]

    def add_to_pair(self, copy: Copy, differences: Sequence[Difference]) -> list[Difference]:
        """Do as `add` does, for an episode whose end follows from other episodes, and not from the standard."""
        outputs = {difference.output for difference in differences}
        may_come = self.may_empty(outputs) or (not self._promises.always_finishes and any(self._retrying(copy)))
        if may_come:
            differences = [difference.in_doubt("may-come") for difference in differences]
        if copy.episode in self._unprocessed:
            differences = [difference.in_doubt("not-processed") for difference in differences]
        return [_with_patience(difference, self._patience_s(outputs)) for difference in differences]

    def add_to_total(self, total: SharedDifference) -> SharedDifference:
        """Return the difference of a total with its patience."""
        return _with_patience(total, SURPLUS_S if total.went_too_far else self._patience_s({total.output}))

    def may_empty(self, differing: Iterable[str]) -> bool:
        """Return whether the program may yet empty one of the tables that differ, as it does an outbox."""
        return not self._promises.always_finishes and not set(self._standard.emptied).isdisjoint(differing)

    def _final(self, copy: Copy, difference: Difference, held_steps: Collection[int], patience_s: float) -> Difference:
        if copy.episode in self._unprocessed and difference.cls != "duplicate":  # nothing that comes can undo that
            difference = difference.in_doubt("not-processed")
        if not self._promises.always_finishes and self._may_come(copy, difference, held_steps):
            difference = difference.in_doubt("may-come")
        return _with_patience(difference, SURPLUS_S if difference.is_repeat else patience_s)

    def _may_come(self, copy: Copy, difference: Difference, held_steps: Collection[int]) -> bool:
        if difference.may_follow_from(held_steps) and (self._promises.may_compensate or not difference.is_repeat):
            return True
        stored = {effect.output for effect in self._effects.of(copy.episode)} & self._effects.tables
        may_hold = self._promises.hides_work or bool(stored - {difference.output, *self._standard.responses})
        is_passed = not self._passing.may_be_on_its_way(copy, difference) or self._has_later_effects(copy, difference)
        return may_hold and not is_passed

    def _has_later_effects(self, copy: Copy, difference: Difference) -> bool:
        """Return whether a step after a lost one has its effects on the same output."""
        later = range(max(difference.steps, default=copy.length) + 1, copy.length)
        written = {effect for step in later for effect in on(difference.output, self._standard.added_by(step))}
        present = set(self._effects.of(copy.episode)).difference(difference.missing)
        return difference.cls == "lost" and not written.isdisjoint(present)

    def _patience_s(self, lacking: set[str]) -> float:
        """A program can repair only what it can find. A row whose record is missing looks like any other."""
        return HELD_S if self._hides_work or (self._tables & lacking and self._tables - lacking) else MISSING_S

    def _holders(self, copy: Copy, differences: Sequence[Difference]) -> Iterator[Effect]:
        """Yield the rows and records of an episode that may stand for work which is not finished."""
        lacks_records = any(other.missing and other.output not in self._effects.tables for other in differences)
        for difference in differences:
            if "ends-otherwise" in difference.doubts:
                yield from difference.extra
            elif lacks_records and difference.output in self._effects.tables:
                yield from filter(self._states.is_new_combination, self._standard.stored(difference.extra))
        yield from self._unowned if lacks_records else ()  # rows of an outbox that lead to no episode
        usual = self._standard.beginnings[copy.length]
        effects = self._effects.of(copy.episode)
        unusual = self._standard.stored(set(effects).difference(usual))
        for row in (effect for effect in unusual if self._promises.waives(effect.output)):
            is_further = len(on(row.output, effects)) > len(on(row.output, usual))
            if is_further or self._states.has_other_flag(row):
                yield row
        yield from self._retrying(copy)

    def _retrying(self, copy: Copy) -> Iterator[Effect]:
        """Yield the records of an episode in topics for retries that no complete episode has passed."""
        for record, partition, offset in self._retries(copy.episode):
            if self._retried_until.get((record.output, partition), -1) <= offset:
                yield record

    def _retries(self, episode: int) -> Iterator[tuple[Effect, int, int]]:
        """Yield the records of an episode in topics for retries, each with its partition and offset."""
        effects = self._effects.of(episode) if self._promises.retry_topics else ()  # speed
        places = iter(self._effects.places.get(episode, ()))
        for effect in effects:
            partition, offset = next(places, None) or (0, 0)
            if self._promises.is_for_retries(effect.output, self._standard.outputs):
                yield effect, partition, offset

    def _showing_waits(self, copy: Copy, holders: Sequence[Effect]) -> set[History]:
        """Return the histories that show whether some rows only wait for consumers.

        A program with other endings may give up on them later, unless it `always_finishes`.
        """
        may_give_up = self._promises.endings and not self._promises.always_finishes
        is_consumed = self._standard.statuses and self._promises.may_compensate and not may_give_up
        are_rows = holders and all(holder.output in self._effects.tables for holder in holders)
        return histories.hurried(copy.length) if is_consumed and are_rows else set()

    def _only_wait(self, copy: Copy, holders: Sequence[Effect], ends: Sequence[End]) -> bool:
        """Return whether the program keeps just such rows while its consumers lack records which are there."""
        if not ends:  # speed: most damaged episodes have no such history
            return False
        actual = comparable(self._effects.of(copy.episode))
        waiting: set[Effect] = set()
        for end in ends:
            withheld = comparable(end.withheld)
            earlier = comparable(self._standard.beginnings[end.history.awaited])
            records = {effect for effect in withheld - earlier if effect.output not in self._effects.tables}
            if records and (records <= actual.keys() or self._promises.always_finishes):
                waiting.update(withheld)
        return waiting.issuperset(comparable(holders))

    def _as_stuck(self, copy: Copy, difference: Difference) -> Difference:
        """A row that waits for a record which its consumer has passed is no other ending."""
        if "ends-otherwise" not in difference.doubts:
            return difference
        steps = self._standard.steps_writing(difference.missing, copy.length)
        doubts = difference.doubts - {"ends-otherwise"}
        is_allowed = self._promises.guarantee(difference.output) == "at-most-once"
        return replace(difference, cls="lost", happened="dropped", steps=steps, doubts=doubts, is_allowed=is_allowed)


def has_halted(events: Events) -> bool:
    """Return whether the program has hung or crashed for good, so that it has not come to rest."""
    return bool(events.first(Stalled) or events.first(WorkloadFailed))


def rested_s(events: Events) -> float:
    """Return the patience that the last wait of a run has had. It has had enough, unless it was cut short."""
    noted = events.first(Noted, what=WAIT_CUT_SHORT)
    return float(noted.data["rested_s"] or 0) if noted else inf


def after_rest(difference: Either, rested_s: float) -> Either:
    """Return a difference of a run that has waited only until its outputs had not changed for so long."""
    if difference.patience_s <= rested_s:
        return difference
    return replace(difference.in_doubt("may-come"), histories=frozenset())


def _with_patience(difference: Either, patience_s: float) -> Either:
    if "question" in difference.doubts:  # no wait would close it
        return difference
    return replace(difference, patience_s=HELD_S if difference.doubts & UNSETTLED else patience_s)


def _may_be_behind(difference: Difference) -> bool:
    is_surplus = difference.is_repeat or difference.cls in ("duplicate", "reordered")
    return not (is_surplus or difference.is_allowed or "guarantee" in difference.doubts)
