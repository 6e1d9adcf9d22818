"""Add the doubts that come from the rest of an episode, from the run, or from the description.

other-response   the response to a call differs          covers that call, and the later ones with its ids
overtaken        a call may have overtaken another       covers what consumers make of the two (`other_orders`)
varies           the two measurements of the standard    covers the effects in which they differ
no-order         no commit shows the order of the steps  covers that episode
deleted          the standard's own rows are gone        covers the losses of such rows
unread           the program has not answered a read     covers that output
question         the user has not answered it            covers what a yes would allow
"""

from collections.abc import Iterator, Sequence

from onceproof.harness.episodes import histories
from onceproof.harness.episodes.copies import STANDARD, Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import REPEATED, STATUS, UNSTORED_ID, Effect
from onceproof.harness.episodes.finality import Damage, Either
from onceproof.harness.episodes.histories import History
from onceproof.harness.episodes.other_orders import OtherOrders
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard


class Doubts:
    """Those of a run with these `effects` and `damages`."""

    def __init__(self, standard: Standard, promises: Promises, effects: Effects, damages: Sequence[Damage]) -> None:
        self._standard = standard
        self._promises = promises
        self._effects = effects
        self._unsteady = set(() if promises.independent else standard.unsteady or ())
        self._other_orders = OtherOrders(standard, promises, effects)
        deleted = {lost.output for copy, lost in damages if copy.episode == STANDARD and lost.cls == "lost"}
        self._purged = deleted & effects.tables

    def add(self, copy: Copy, differences: Sequence[Difference]) -> Iterator[Difference]:
        """Yield the differences of an episode with their doubts."""
        unacknowledged = list(self._unacknowledged(copy, differences))
        for difference in differences:
            doubted = self.add_to_output(self._other_orders.unless_overtaken(copy, difference))
            if self._unsteady.intersection(difference.missing or difference.extra):
                doubted = doubted.in_doubt("varies")
            if not copy.in_order:
                doubted = doubted.in_doubt("no-order")
            if difference.output in self._purged and difference.cls == "lost":
                doubted = doubted.in_doubt("deleted")
            for steps, unmeasured in unacknowledged:
                if difference.may_follow_from(self._standard.with_followers(steps)):
                    doubted = doubted.in_doubt("other-response", unmeasured)
            yield doubted

    def add_to_output(self, difference: Either) -> Either:
        """Return the difference of an episode or of a total with the doubts about its output."""
        if self._promises.asks_about(difference.output, difference.kind, difference.fields):
            difference = difference.in_doubt("question")
        return difference.in_doubt("unread") if difference.output in self._effects.unread else difference

    def _unacknowledged(
        self, copy: Copy, differences: Sequence[Difference]
    ) -> Iterator[tuple[Sequence[int], set[History]]]:
        """Yield the steps whose responses are not the usual ones, with the history that would show a retry's."""
        for difference in differences:
            if difference.output in self._standard.responses:
                yield difference.steps, set()
        for response in (effect for effect in self._effects.of(copy.episode) if REPEATED in effect.cells):
            step, usual = self._standard.usual_response(response, copy.length)
            ends, unmeasured = self._standard.ends_of([histories.one_at_a_time([*range(step + 1), step])])
            of_retry = (effect for end in ends for effect in end.effects if effect[:2] == response[:2])
            if _says(response, usual) not in (_says(known, usual) for known in (usual, *of_retry)):
                yield [step], unmeasured


def _says(response: Effect, usual: Effect) -> dict[str, str]:
    """Return the body of a response. Whether a retry's new id is stored is another question (`unseen`)."""
    cells = {
        path: usual.cells.get(path, text) if text == UNSTORED_ID else text for path, text in response.cells.items()
    }
    return {path: text for path, text in cells.items() if path not in (STATUS, REPEATED)}
