"""The allowed ends of a call that is not acknowledged, and has written only some of its records.

Kafka writes several records atomically only in a transaction. The caller sends such a batch again, and an at-least-once
topic then has all of its records. So a call that only adds records to one such topic may have any of them. If it has
other effects too, those are open.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import GENERATED_ID, Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


class Batches:
    """`tables` are the outputs that have rows."""

    def __init__(self, standard: Standard, promises: Promises, tables: Collection[str]) -> None:
        self._standard = standard
        self._promises = promises
        self._tables = tables

    def is_cut(self, step: int, effects: Sequence[Effect]) -> bool:
        """Return whether an at-least-once topic has some records of a call, and lacks others."""
        own = Counter(self._standard.added_by(step))
        sent = own & (Counter(effects) - Counter(self._standard.beginnings[step]))
        partly_written = {effect.output for effect in sent} & {effect.output for effect in own - sent}
        topics = partly_written.difference(self._tables, self._promises.downstream)
        return "at-least-once" in map(self._promises.guarantee, topics)

    def after_cut(self, step: int, differences: Sequence[Difference]) -> Iterator[Difference]:
        """Yield what is left of an episode's differences if a call `is_cut`."""
        for difference in differences:
            if not difference.may_follow_from([step]):
                yield difference
            elif not (difference.is_loss_of(step) and self._only_adds_records(step)):
                yield difference.in_doubt("part-of-batch")

    def _only_adds_records(self, step: int) -> bool:
        """Return whether a call only adds records to one topic, and would add the same ones if it came again."""
        written = (*self._standard.added_by(step), *self._standard.removed_by(step))
        outputs = {effect.output for effect in written}.difference(self._standard.responses)
        if len(outputs) != 1 or self._standard.emptied or self._standard.may_move_shared([step]):
            return False
        return not any(GENERATED_ID in effect.content for effect in self._standard.stored(written))
