"""The allowed ends of a call that is not acknowledged, and has written only some of its records.

Kafka writes several records atomically only in a transaction. The caller sends such a batch again, and an at-least-once
topic then has all of its records. So a call that only adds records to one such topic may have any of them. If it has
other effects too, those are open, except for what a consumer has failed to make of a record that is there.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import GENERATED_ID, Effect, restored_ids
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


class Batches:
    """`tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables

    def unsent(self, step: int, effects: Sequence[Effect]) -> list[Effect]:
        """Return the records of a call that an episode lacks on a topic which has others of them."""
        own = Counter(self._standard.added_by(step))
        actual = Counter(effects)
        sent = own & (actual - Counter(self._standard.beginnings[step]))
        begun = {effect.output for effect in sent}.difference(self._promises.downstream)
        return [effect for effect in own - sent if effect.output in begun and self._may_repeat(effect.output)]

    def without(self, step: int, unsent: Sequence[Effect], differences: Sequence[Difference]) -> Iterator[Difference]:
        """Yield what is left of an episode's differences if a call has not sent some records."""
        unsent_ids = frozenset[str]().union(*map(restored_ids, unsent))
        for difference in differences:
            if difference.cls == "duplicate" or not difference.is_about([step]):
                yield difference
            elif not difference.is_loss_of(step):
                yield difference.in_doubt("part-of-batch")
            elif not self._only_adds_records(step):
                is_consumed = difference.output in self._promises.downstream
                lost = tuple(
                    effect for effect in difference.missing if is_consumed and restored_ids(effect) - unsent_ids
                )
                if lost:
                    yield replace(difference, missing=lost)
                if others := tuple(effect for effect in difference.missing if effect not in lost):
                    yield replace(difference, missing=others).in_doubt("part-of-batch")

    def _only_adds_records(self, step: int) -> bool:
        """Return whether a call only adds records to one topic, and would add the same ones if it came again."""
        written = (*self._standard.added_by(step), *self._standard.removed_by(step))
        stored = [effect for effect in written if effect.output not in self._standard.responses]
        if len({effect.output for effect in stored}) != 1 or self._standard.emptied:
            return False
        if self._standard.may_move_shared([step]):
            return False
        return not any(GENERATED_ID in effect.content for effect in stored)

    def _may_repeat(self, output: str) -> bool:
        return output not in self._tables and self._promises.guarantee(output) == "at-least-once"
