"""What no effect can show about the calls that failed or came again. Each of these differences is open.

the program may have forgotten an earlier call     a later one for the same id has failed as it then does
a retry may have taken effect again                only the id in its response leads to its effects
a retry was refused                                although the call has had no effect
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from http import HTTPStatus

from onceproof.harness.episodes import histories
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import REPEATED, SAMPLE, STATUS, UNSTORED_ID, Effect, field_of, serialize
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


class UnseenCalls:
    """`tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables

    def differences(self, copy: Copy, effects: Sequence[Effect]) -> Iterator[Difference]:
        """Yield those of an episode beside its match."""
        if copy.ending:
            yield from self._forgotten(copy)
        if copy.retried:
            yield from self._repeated(copy, effects)
            yield from self._refused(copy, effects)

    def _refused(self, copy: Copy, effects: Sequence[Effect]) -> Iterator[Difference]:
        last = copy.length - 1
        added = self._standard.written_by(last, self._promises)
        undone = list(added - (Counter(effects) - Counter(self._standard.beginnings[last])))
        if HTTPStatus.BAD_REQUEST <= copy.status < HTTPStatus.INTERNAL_SERVER_ERROR and undone:
            yield Difference(output=undone[0].output, cls="lost", missing=(undone[0],)).in_doubt("retry-refused")

    def _forgotten(self, copy: Copy) -> Iterator[Difference]:
        """Without an earlier call, the last one may get another response than it has, which rules that out."""
        last = copy.length - 1
        forgettable = [earlier for earlier in self._standard.follows[last] if self._may_be_forgotten(earlier, copy)]
        omissions = (left_out for earlier in forgettable for left_out in ([earlier], forgettable))
        ends, unmeasured = self._standard.ends_of({histories.without(copy.length, steps) for steps in omissions})
        if not unmeasured and all(end.is_complete and end.statuses[-1] != copy.status for end in ends):
            return
        for usual in self._responses(last):
            failure = {SAMPLE: usual.cells[SAMPLE], STATUS: str(copy.status or "no response")}
            failed = usual._replace(content=serialize(failure))
            difference = Difference(output=usual.output, cls="lost", missing=(usual,), extra=(failed,))
            yield difference.in_doubt("unanswered", unmeasured)

    def _may_be_forgotten(self, earlier: int, copy: Copy) -> bool:
        changes = self._changes(earlier)
        is_refused = copy.ending == "rejected" and copy.status > 0
        is_stored = any(effect.output in self._tables for effect in changes)
        has_crashed = copy.status == HTTPStatus.INTERNAL_SERVER_ERROR and not is_stored
        return is_refused or has_crashed or not (changes or self._standard.shares_rows)

    def _repeated(self, copy: Copy, effects: Sequence[Effect]) -> Iterator[Difference]:
        standard = self._standard
        for response in (effect for effect in effects if REPEATED in effect.cells):
            _, usual = standard.usual_response(response, copy.length)
            unstored = {(usual.output, field_of(path)) for path, text in response.cells.items() if text == UNSTORED_ID}
            if unstored.intersection(standard.stored_ids) and not self._promises.waives(response.output):
                difference = Difference(output=usual.output, cls="lost", missing=(usual,), extra=(response,))
                yield difference.in_doubt("differs")
        askable = {effect[:2] for effect in standard.beginnings[0]}
        for step in range(copy.length) if not standard.shares_rows else ():
            changes = self._changes(step)
            by_its_id = (
                effect.output in standard.reads and effect.key and effect[:2] not in askable for effect in changes
            )
            for usual in self._responses(step) if changes and all(by_its_id) else ():
                yield Difference(output=usual.output, cls="lost", missing=(usual,)).in_doubt("unanswered")
                return

    def _responses(self, step: int) -> list[Effect]:
        return [effect for effect in self._standard.added_by(step) if effect.output in self._standard.responses]

    def _changes(self, step: int) -> list[Effect]:
        return self._standard.changes_by(step, self._promises)
