"""Draw what is unusual about each transaction of a worker (`[workload.mix]`). Without that table, nothing is."""

import random
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from onceproof.harness.model.workload import Source
from onceproof.workloads.clients import Batch

IN_FLIGHT = "in-flight"  # the records are sent, and may not be acknowledged yet
_OPEN = ("produced", "offsets-sent", "before-commit")
_PAUSE_MAX_S = 0.5
_AROUND_TIMEOUT_S = (-0.2, 1.5)  # the coordinator looks for expired transactions twice a second


class Mix:
    """The draws of one process. `waits_s` and `aborts_at` are those of its current transaction, by phase."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._shares: Mapping[str, float] = config.get("mix", {})
        self._timeout_s: float = config["transaction_timeout_ms"] / 1000
        self._dice = random.Random(f"{config.get('seed')} {config['worker']} {config['incarnation']}")
        self.waits_s: dict[str, float] = {}
        self.aborts_at = ""

    def seeks(self) -> bool:
        """Draw whether the records of a poll are read again."""
        return self._drawn("seeks")

    def parts(self, batch: Batch) -> Iterator[Batch]:
        """Yield a batch for each transaction. Together they have each record once, in the order of its partition."""
        if self._drawn("empty"):
            unchanged = {partition: (first, first) for partition, (first, _) in batch.ranges.items()}
            yield Batch(records=[], ranges=self._dice.choice((unchanged, {})))
        if not self._drawn("splits"):
            yield batch
            return
        cuts = {number: self._dice.choice((*span, self._dice.randint(*span))) for number, span in batch.ranges.items()}
        for before in (True, False):
            if records := [each for each in batch.records if (each.offset < cuts[each.partition]) == before]:
                yield Batch(records=records, ranges=_ranges(records))

    def draw(self, transaction: int) -> None:
        """Draw where the transaction of this number waits, and where it is aborted."""
        dice, least = self._dice, 0.5 * (transaction == 1)
        self.waits_s, self.aborts_at = {}, ""
        if self._drawn("timeouts", least):
            phase = dice.choice(_OPEN)
            self.waits_s[phase] = self._timeout_s + dice.uniform(*_AROUND_TIMEOUT_S)
            self.aborts_at = dice.choice((phase, ""))
            return
        if self._drawn("pauses", least):
            self.waits_s[dice.choice(("begun", *_OPEN))] = dice.uniform(0, _PAUSE_MAX_S)
        if self._drawn("aborts", least):
            self.aborts_at = dice.choice((IN_FLIGHT, *_OPEN))

    def _drawn(self, name: str, least: float = 0.0) -> bool:
        share = self._shares.get(name, 0.0)
        return share > 0 and self._dice.random() < max(share, least)


def _ranges(records: Sequence[Source]) -> dict[int, tuple[int, int]]:
    firsts = {each.partition: each.offset for each in reversed(records)}
    return {each.partition: (firsts[each.partition], each.offset + 1) for each in records}
