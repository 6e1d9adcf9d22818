"""Execute the same step of thousands of episodes in one transaction, as a migration or a batch job does."""

import time
from collections.abc import Callable, Iterable
from dataclasses import replace

from onceproof.harness.context import sql_session
from onceproof.harness.episodes.copies import Copy, Ending
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.sql import transactions
from onceproof.workloads.load import Record
from onceproof.workloads.processes.streams import Stream


class Bulk:
    """Some episodes of the only input, which is SQL. `finished` gets each of them when the bulk is closed."""

    def __init__(
        self, renaming: Renaming, stream: Stream, planned: Iterable[Copy], finished: Callable[[Copy], None]
    ) -> None:
        self._renaming = renaming
        self._stream = stream
        self._copies = [replace(copy, mode="bulk") for copy in planned]
        self._finished = finished

    def send(self, index: int) -> tuple[int, str]:
        """Execute a step of all episodes that have it. Return how many those are, and why it failed, if it did."""
        step = self._renaming.steps[index]
        assert step.call is not None
        copies = [copy for copy in self._copies if len(copy.numbers) == index < copy.length and not copy.ending]
        records = [self._renaming.copy(step, copy.episode, {}) for copy in copies]
        began = time.monotonic()
        ended = sql_session.insist(self._stream.source["url"], transactions.of_records(step.call.sample, records))
        ending: Ending = "" if ended.outcome == "done" else "unknown" if ended.outcome == "unknown" else "rejected"
        entry = Record(step.call.name.encode(), str(step.call.sample).encode(), ())
        for copy in copies:
            copy.numbers.append(self._stream.source["first_number"] + self._stream.sent)
            self._stream.enter(entry)(not ending)
            copy.began = copy.began or began
            copy.ended = time.monotonic()
            copy.ending = ending
        return len(copies), ended.says

    def close(self) -> None:
        """End each episode with the steps that it has."""
        for copy in (copy for copy in self._copies if copy.numbers):
            self._finished(replace(copy, length=len(copy.numbers)))
