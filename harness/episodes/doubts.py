"""Add the doubts that come from the rest of an episode, from the run, or from the description.

    other-response   the response to a call differs          covers that call, and the later ones with its ids
    overtaken        a call may have overtaken another       covers what consumers make of the two
    varies           the two measurements of the standard    covers the effects in which they differ
    question         the user has not answered it            covers what a yes would allow
    deleted          the standard's own rows are gone        covers the losses of such rows

Nothing but `varies` and a question covers a duplicate. Where a history can decide a doubt, the doubt holds only until
that is measured, and from then on only for what differs in its end too.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

from onceproof.harness.episodes import amounts, histories
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import REPEATED, STATUS, UNSTORED_ID, Effect
from onceproof.harness.episodes.histories import End, History, comparable
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard

_Lane = tuple[str, object]  # a topic, and the partition or else the key within which its records keep their order


class Doubts:
    """Those of a run with these `effects`. `deleted` has the effects that the standard episode no longer has."""

    def __init__(self, standard: Standard, promises: Promises, effects: Effects, deleted: Iterable[Effect]) -> None:
        self._standard = standard
        self._promises = promises
        self._effects = effects
        self._unsteady = set(() if promises.independent else standard.unsteady or ())
        # The row that marks an ending may have no id that leads to its episode.
        unowned = effects.shared.keys() - dict(standard.shared_after).keys()
        has_unowned_ending = any(promises.marks_ending(None, effect) for effect in unowned)
        self._has_only_known_ends = promises.always_finishes and not has_unowned_ending
        self._purged = {effect.output for effect in deleted} & effects.tables

    def add(self, copy: Copy, differences: Sequence[Difference]) -> Iterator[Difference]:
        """Yield the differences of an episode with their doubts."""
        unacknowledged = list(self._unacknowledged(copy, differences))
        for difference in differences:
            doubted = self._within_run(copy, difference)
            if difference.cls != "duplicate":
                for step, wanted in unacknowledged:
                    if difference.is_about(self._standard.with_followers([step])):
                        doubted = doubted.in_doubt("other-response", wanted)
                doubted = self._unless_overtaken(copy, doubted)
            yield doubted

    def _within_run(self, copy: Copy, difference: Difference) -> Difference:
        if self._promises.asks_about(difference.output, _kind_of(difference), difference.fields):
            difference = difference.in_doubt("question")
        if self._unsteady.intersection(difference.missing or difference.extra):
            difference = difference.in_doubt("varies")
        if difference.cls == "lost" and self._may_lack_only_repeats(copy, difference):
            difference = difference.in_doubt("guarantee")
        if not copy.in_order:
            difference = difference.in_doubt("no-order")
        if difference.output in self._effects.unread and difference.cls != "duplicate":
            difference = difference.in_doubt("unread")
        if difference.output in self._purged and difference.cls == "lost":
            difference = difference.in_doubt("deleted")
        return difference

    def _may_lack_only_repeats(self, copy: Copy, loss: Difference) -> bool:
        """Return whether an at-least-once topic still has the records of which one step has left several."""
        if loss.output in self._effects.tables or self._promises.guarantee(loss.output) != "at-least-once":
            return False
        written = [effect for step in loss.steps for effect in self._standard.added_by(step)]
        actual = self._effects.of_episodes.get(copy.episode, ())
        return all(written.count(effect) > 1 and effect in actual for effect in loss.missing)

    def _unacknowledged(self, copy: Copy, differences: Sequence[Difference]) -> Iterator[tuple[int, list[History]]]:
        """Yield each step whose response is not the usual one, with the history that would show a retry's."""
        for difference in differences:
            if difference.output in self._standard.responses:
                yield from ((step, []) for step in difference.steps)
        for response in self._effects.of_episodes.get(copy.episode, ()) if copy.retried else ():
            step, usual = self._standard.usual_response(response, copy.length)
            if REPEATED not in response.cells or _says(response, usual) == _says(usual, usual):
                continue
            retry = histories.one_at_a_time([*range(step + 1), step])
            end = self._standard.end_of(retry)
            of_retry = (effect for effect in (end.effects if end else ()) if effect[:2] == response[:2])
            if _says(response, usual) not in (_says(effect, usual) for effect in of_retry):
                yield step, [retry] if end is None else []

    def _unless_overtaken(self, copy: Copy, difference: Difference) -> Difference:
        orders = self._other_orders(copy, difference)
        if not orders or difference.is_repeat or self._is_repeated_often(copy, difference):  # no order repeats a step
            return difference
        ends = [end for end in map(self._standard.end_of, orders) if end is not None]
        if len(ends) < len(orders):
            return difference.in_doubt("overtaken", orders)
        is_covered = any(self._may_explain(end, copy, difference) for end in ends)
        return difference.in_doubt("overtaken") if is_covered else difference

    def _other_orders(self, copy: Copy, difference: Difference) -> set[History]:
        """Return the orders in which the steps of a difference may have reached the program's consumers."""
        pairs = [(earlier, later) for later, of_step in enumerate(self._standard.follows) for earlier in of_step]
        pairs = [pair for pair in pairs if pair[1] < copy.length and difference.is_about(pair)]
        if not pairs or difference.cls == "phantom" or difference.output in self._standard.responses:
            return set()
        lanes = self._lanes(copy, but=difference.output if difference.cls == "reordered" else "")
        orders = set()
        for earlier, later in pairs:
            steps = (earlier, later) if self._promises.may_compensate else (earlier,)
            if not any(difference.is_about([step]) and self._is_passed_on(step, lanes) for step in steps):
                continue
            orders |= histories.hurried(copy.length)
            if self._promises.may_compensate and self._is_passed_on(later, lanes):
                ahead = (lanes[earlier].get(lane, position) < position for lane, position in lanes[later].items())
                if not (lanes[later] and all(ahead)):
                    orders.add(histories.delayed(copy.length, earlier, later))
        return orders

    def _lanes(self, copy: Copy, *, but: str) -> list[dict[_Lane, int]]:
        """Return, for each step, the lanes that have a record of it which may be read, with the place of the first."""
        effects = self._effects.of_episodes.get(copy.episode, [])
        places = self._effects.places.get(copy.episode, [])
        unplaced = [Counter(self._standard.added_by(step)) for step in range(copy.length)]
        lanes: list[dict[_Lane, int]] = [{} for _ in unplaced]
        for index, effect in enumerate(effects):
            step = next((step for step, own in enumerate(unplaced) if own[effect] > 0), None)
            if step is None or effect.output in (but, *self._effects.tables, *self._promises.unread_outputs):
                continue
            unplaced[step][effect] -= 1
            place = places[index] if index < len(places) else None
            partition, position = place or (effect.key or index, index)
            keeps_order = effect.output not in (*self._promises.unordered, *self._promises.fanned_out)
            lanes[step].setdefault((effect.output, partition if keeps_order else ("alone", index)), position)
        return lanes

    def _is_passed_on(self, step: int, lanes: Sequence[dict[_Lane, int]]) -> bool:
        """Return whether a call has left a record to read, or whether its API passes it on unseen."""
        outputs = {effect.output for effect in self._standard.stored(self._standard.added_by(step))}
        return bool(lanes[step]) or (self._promises.may_compensate and outputs.issubset(self._promises.downstream))

    def _may_explain(self, end: End, copy: Copy, difference: Difference) -> bool:
        """Return whether an episode may have gone as a history did, which differs on the same output."""
        actual = comparable(self._effects.of_episodes.get(copy.episode, ()))
        if self._has_only_known_ends:
            return actual.keys() == comparable(end.effects).keys()
        if not end.is_answered_as(self._standard.statuses):
            return True  # its API has refused that order, so nothing shows what its consumers would do
        usual = comparable(self._standard.beginnings[copy.length])
        measured = comparable(end.effects)
        lacking = usual - measured
        new = {effect for effect in measured - usual if not self._promises.waives(effect.output)}
        if difference.cls == "reordered":
            return end.history.steps != tuple(range(copy.length)) or _has_other_order(end, difference)
        if difference.missing and lacking.keys().isdisjoint(comparable(difference.missing)):
            return False
        if difference.extra and all(effect.output != difference.output for effect in new):
            return False
        signs = {effect.without_amounts() for effect in new} - {effect.without_amounts() for effect in usual}
        return not signs or any(effect.without_amounts() in signs for effect in actual)

    def _is_repeated_often(self, copy: Copy, difference: Difference) -> bool:
        if difference.cls != "wrong-aggregate" or difference.happened or difference.output not in self._effects.tables:
            return False
        beginnings = self._standard.beginnings[: copy.length + 1]
        states = [[row for row in effects if row.output == difference.output] for effects in beginnings]
        return amounts.is_multiple(amounts.moves(difference.missing, difference.extra), states)


def _kind_of(difference: Difference) -> str:
    """Return which question, as the end of its name, would allow a difference."""
    if difference.cls == "reordered":
        return "order"
    return "" if difference.happened == "dropped" or difference.cls == "phantom" else "repeats"


def _says(response: Effect, usual: Effect) -> dict[str, str]:
    """Return the body of a response. Whether a retry's new id is stored is another question (`unseen`)."""
    cells = {
        path: usual.cells.get(path, text) if text == UNSTORED_ID else text for path, text in response.cells.items()
    }
    return {path: text for path, text in cells.items() if path not in (STATUS, REPEATED)}


def _has_other_order(end: End, difference: Difference) -> bool:
    in_order = [effect.content for effect in difference.missing]
    contents: Collection[str] = set(in_order)
    measured = [effect.content for effect in end.effects if effect.output == difference.output]
    return [content for content in measured if content in contents] != in_order
