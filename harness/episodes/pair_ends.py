"""Judge the episodes in which two steps have met, by those that had the same steps one after the other.

    the two steps came            their allowed ends
    at once                       that of either order
    in one batch, in their order  that of this order
    in the other order            any, or that of the samples' order if the user has promised `same-end`

A call that was rejected must have changed nothing, so the end without it is allowed too. One that was acknowledged must
be acknowledged in its order. The bodies of responses are not compared, and the order of records only after a batch.

A program may ignore a change that comes too late. So a topic ends alike in both orders if the last record of each key
does. Rows without a key may be a history, and stay open if the program's other outputs end alike.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from http import HTTPStatus
from typing import Literal, NamedTuple

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.comparison import compare_order
from onceproof.harness.episodes.differences import Class, Difference, Doubt
from onceproof.harness.episodes.effect import LINKS, SAMPLE, STATUS, Effect, on, serialize
from onceproof.harness.episodes.histories import in_any_run
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.shared import Total
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.episodes.states import States
from onceproof.harness.model.applications.effects import Pair
from onceproof.harness.record.events import PairedEpisodeEnded

RESPONSES = "the responses"  # in place of an output
Fate = Literal["taken", "not-taken", "unknown"]


class Swap(NamedTuple):
    """The end of a `pair` in the other order has these `differences` from that in the samples' order."""

    pair: Pair
    differences: Sequence[Difference]


def status_of(event: PairedEpisodeEnded, step: int) -> int | None:
    """Return the status of a call, 0 if its outcome is unknown, and None for a record or a step that was not sent."""
    return dict(zip(event.order, event.statuses, strict=True)).get(step)


def fate_of(event: PairedEpisodeEnded, step: int) -> Fate:
    """Return whether the program has taken a step of an episode."""
    status = status_of(event, step)
    if status is None:
        return "taken" if step in event.order else "not-taken"
    if not status or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return "unknown"
    return "taken" if status < HTTPStatus.BAD_REQUEST else "not-taken"


@dataclass(frozen=True)
class _End:
    """`written` has its compared effects in the order of their logs, and `waived` counts the others by output."""

    event: PairedEpisodeEnded
    effects: Counter[Effect]
    written: Sequence[Effect]
    waived: Counter[str]

    @property
    def pair(self) -> Pair:
        return Pair(*self.event.pair)

    @property
    def sent(self) -> list[int]:
        """The steps of the pair that it has had, in their order."""
        return [step for step in self.event.order if step in self.pair]

    @property
    def is_swapped(self) -> bool:
        return self.event.how == "serial" and self.sent == [self.pair.later, self.pair.earlier]

    @property
    def moves(self) -> dict[Total, Decimal]:
        return {
            Total(Effect(move.output, move.key, move.content), move.path): Decimal(move.amount)
            for move in self.event.moves
        }

    def agrees_with(self, other: "_End") -> bool:
        """Return whether another episode has taken the same steps of the pair, as far as that is known."""
        return all(fate_of(self.event, step) in ("unknown", fate_of(other.event, step)) for step in self.pair)

    def has_same_others(self, other: "_End") -> bool:
        """Return whether another episode had the same steps apart from the pair."""
        return set(self.event.order).symmetric_difference(other.event.order).issubset(self.pair)

    def last_of_keys(self, output: str) -> dict[str, Effect]:
        return {effect.key: effect for effect in on(output, self.written)}

    def distance(self, other: "_End") -> tuple[int, bool, int]:
        unequal = (self.effects - other.effects) + (other.effects - self.effects)
        return unequal.total(), self.moves != other.moves, -len(other.sent)


class PairEnds:
    """The ends of the `paired` episodes among some effects.

    `moves` has what each of them may do to the shared totals, and `other_endings` counts those with an ending that the
    user allows.
    """

    def __init__(
        self, standard: Standard, promises: Promises, effects: Effects, paired: Sequence[PairedEpisodeEnded]
    ) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = effects.tables
        ends = [self._end(event, effects.of(event.episode)) for event in paired]
        self._serial = grouped((end.pair, end) for end in ends if end.event.how == "serial")
        self._differences: dict[int, list[Difference]] = {}
        self.moves: list[Mapping[Total, Decimal]] = []
        self.other_endings = 0
        for end in ends:
            self._judge(end)

    def differences(self, episode: int) -> list[Difference]:
        """Return how an episode differs from the nearest of its allowed ends."""
        return self._differences.get(episode, [])

    def swaps(self) -> Iterator[Swap]:
        """Yield the pairs whose two orders have ended differently, whatever the user has promised."""
        for pair, ends in self._serial.items():
            swapped = next((end for end in ends if end.is_swapped), None)
            allowed = self._allowed(swapped) if swapped else []
            if swapped and allowed and (differences := self._compare(swapped, min(allowed, key=swapped.distance))):
                yield Swap(pair, differences)

    def _judge(self, end: _End) -> None:
        is_promised = end.is_swapped and self._promises.pairs.get(end.pair) == "same-end"
        allowed = self._allowed(end) if is_promised or end.event.how != "serial" else []
        nearest = min(allowed, key=end.distance, default=end)
        differences = self._compare(end, nearest)
        if any(self._promises.marks_ending(*row) for difference in differences for row in difference.pairs()):
            self.other_endings += 1
            self.moves.append(end.moves)
            return
        self.moves.append(nearest.moves)
        doubts = list(self._doubts_of_end(end, nearest, allowed)) if differences else []
        self._differences[end.event.episode] = [
            self._with_doubts(replace(difference, doubts=frozenset(doubts)), end, nearest, allowed)
            for difference in differences
        ]

    def _allowed(self, end: _End) -> list[_End]:
        """If no order has the same responses, the whole ones show what is wrong with them."""
        may_swap = end.event.how in ("overlapped", "interleaved")
        serial = [other for other in self._serial.get(end.pair, ()) if may_swap or not other.is_swapped]
        if any(map(end.agrees_with, serial)):
            return [other for other in serial if end.agrees_with(other) and end.has_same_others(other)]
        is_taken = all(fate_of(end.event, step) == "taken" for step in end.pair)
        return [other for other in serial if is_taken and may_swap and len(other.sent) == len(end.pair)]

    def _end(self, event: PairedEpisodeEnded, effects: Sequence[Effect]) -> _End:
        promises = self._promises
        written = [
            in_any_run(effect)
            for effect in self._standard.compared(effects, promises)
            if effect.output != LINKS and not promises.is_for_retries(effect.output, self._standard.outputs)
        ]
        counted = Counter(written)
        for effect in counted:
            if promises.guarantee(effect.output) == "at-least-once":
                counted[effect] = 1
        waived = Counter(effect.output for effect in effects if promises.waives(effect.output))
        return _End(event, counted, written, waived)

    def _compare(self, end: _End, wanted: _End) -> list[Difference]:
        outputs = sorted({effect.output for effect in (*wanted.effects, *end.effects)})
        differences = [difference for output in outputs for difference in self._compare_output(output, end, wanted)]
        if not end.agrees_with(wanted):
            differences.append(
                Difference(output=RESPONSES, cls="corrupted", missing=_responses(wanted), extra=_responses(end))
            )
        return differences

    def _compare_output(self, output: str, end: _End, wanted: _End) -> Iterator[Difference]:
        missing = tuple(on(output, (wanted.effects - end.effects).elements()))
        extra = tuple(on(output, (end.effects - wanted.effects).elements()))
        is_topic = output not in self._tables
        last = end.last_of_keys(output)
        if end.is_swapped and is_topic and "" not in last and last == wanted.last_of_keys(output):
            return
        if missing or extra:
            difference = Difference(output=output, cls=_class(missing, extra, wanted), missing=missing, extra=extra)
            yield self._with_lost_step(difference, end)
        elif end.event.how == "batch" and is_topic and output not in self._promises.unordered:
            yield from compare_order(output, on(output, wanted.written), on(output, end.written))

    def _with_lost_step(self, difference: Difference, end: _End) -> Difference:
        """Name a step, if the output is as without that step."""
        own = Counter(on(difference.output, end.effects.elements()))
        without = {
            step
            for other in self._serial.get(end.pair, ())
            for step in end.sent
            if other.sent == [kept for kept in end.sent if kept != step]
            and Counter(on(difference.output, other.effects.elements())) == own
        }
        if len(without) != 1 or not difference.missing:
            return difference
        return replace(difference, happened="dropped", steps=(without.pop(),))

    def _doubts_of_end(self, end: _End, nearest: _End, allowed: Sequence[_End]) -> Iterator[Doubt]:
        """A program may answer a conflict or an early step in a way that no order shows, and finish it later.

        If it `always_finishes`, what it has made of an early step is its end.
        """
        may_go_on = not self._promises.always_finishes
        if (may_go_on or not end.is_swapped) and self._has_other_state(end):
            yield "ends-otherwise"
        if may_go_on and end.waived - nearest.waived:
            yield "may-come"
        if end.event.how == "interleaved" and end.agrees_with(nearest) and _is_mixture(end, allowed):
            yield "mixed-orders"

    def _with_doubts(self, difference: Difference, end: _End, nearest: _End, allowed: Sequence[_End]) -> Difference:
        if end.is_swapped and _may_be_history(difference, end, nearest):
            difference = difference.in_doubt("history")
        if self._promises.guarantee(difference.output) == "at-most-once":
            difference = difference.in_doubt("guarantee")
        for first, *again in grouped((tuple(other.sent), other) for other in allowed).values():
            unequal = (effect for other in again for effect, _ in first.effects.items() ^ other.effects.items())
            if on(difference.output, unequal):
                difference = difference.in_doubt("varies")
        return difference

    def _has_other_state(self, end: _End) -> bool:
        """Return whether it has a text or a flag that no other order has, as a dead letter or a count of attempts."""
        serial = (other for other in self._serial[end.pair] if not (end.is_swapped and other.is_swapped))
        beginnings = [*self._standard.beginnings, *(list(other.effects) for other in serial)]
        states = States(replace(self._standard, beginnings=beginnings), self._promises, self._tables)
        return any(states.has_new_text(effect) or states.has_other_flag(effect) for effect in end.effects)


def _may_be_history(difference: Difference, end: _End, nearest: _End) -> bool:
    """Return whether only items without a key differ, beside some with a key that do not."""
    keyed = [{effect[:2]: effect for effect in other.written if effect.key} for other in (end, nearest)]
    has_no_keys = not any(effect.key for effect in (*difference.missing, *difference.extra))
    return has_no_keys and bool(keyed[0]) and keyed[0] == keyed[1]


def _class(missing: Sequence[Effect], extra: Sequence[Effect], wanted: _End) -> Class:
    if not extra:
        return "lost"
    return "duplicate" if not missing and wanted.effects.keys() >= set(extra) else "wrong-aggregate"


def _responses(end: _End) -> tuple[Effect, ...]:
    statuses = ((str(step + 1), status_of(end.event, step)) for step in end.pair)
    return tuple(
        Effect(RESPONSES, serialize({SAMPLE: sample}), serialize({SAMPLE: sample, STATUS: str(status)}))
        for sample, status in statuses
        if status is not None
    )


def _is_mixture(end: _End, allowed: Sequence[_End]) -> bool:
    """Return whether each field is as in one of the orders, as when each statement is atomic by itself."""
    own = _cells(end)
    common = possible = _cells(allowed[0])
    for cells in map(_cells, allowed[1:]):
        common = common & cells
        possible = possible | cells
    return common <= own <= possible


def _cells(end: _End) -> Counter[tuple[str, str, str, str]]:
    effects = end.effects.elements()
    return Counter((effect.output, effect.key, *cell) for effect in effects for cell in effect.cells.items())
