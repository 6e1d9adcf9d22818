"""The rows that the generator commits late for the fault `late-commits`.

    row 41    BEGIN  INSERT ───────────────────────────────── 3 s ── COMMIT
    rows 42…               BEGIN  INSERT  COMMIT

Each has a connection and a thread of its own, so it is committed even if a reader's lock makes the generator wait for
it. SQLite has one writer at a time, so there the row is inserted when it is committed.
"""

import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

from onceproof.harness.model.stores.databases import is_sqlite, transaction

_EVERY_S = 1.0
_LATE_S = 3.0
_OVERTAKEN_DEADLINE_S = 5.0
_OPEN_MAX = 10  # more than are open within these times


class LateRows:
    """The rows of one fault. `insert` is the statement for a row, and `url` the database's."""

    def __init__(self, url: str, insert: str) -> None:
        self._url, self._insert = url, insert
        self._threads = ThreadPoolExecutor(_OPEN_MAX, thread_name_prefix="late row")
        self._commits: dict[int, Future[bool]] = {}
        self._overtaken = threading.Event()
        self._overtaken.set()
        self._next_at, self._released = 0.0, False

    @property
    def due(self) -> bool:
        """Whether the next row is to be held back."""
        return not self._released and self._overtaken.is_set() and time.monotonic() >= self._next_at

    @property
    def complete(self) -> bool:
        """Whether it takes no more rows, and all of its transactions have ended."""
        return self._released and all(each.done() for each in self._commits.values())

    def hold(self, offset: int, row: Sequence[Any]) -> None:
        """Begin the transaction of a row. Raises HarnessError when the database refuses."""
        with ExitStack() as stack:
            if not is_sqlite(self._url):
                stack.enter_context(transaction(self._url)).execute(self._insert, row)
            self._overtaken, self._next_at = threading.Event(), time.monotonic() + _EVERY_S
            self._commits[offset] = self._threads.submit(self._commit, stack.pop_all(), row, self._overtaken)

    def overtake(self) -> None:
        """Take note that rows with higher numbers than all that are held have been committed."""
        self._overtaken.set()

    def release(self) -> None:
        """Take no more rows."""
        self._released = True

    def offsets(self) -> list[int]:
        """Wait for the commits, and return the offsets of the rows; none if no row was overtaken.

        Raises HarnessError when the database has refused one.
        """
        self._threads.shutdown()
        late = [each.result() for each in self._commits.values()]
        return list(self._commits) if any(late) else []

    def _commit(self, begun: ExitStack, row: Sequence[Any], overtaken: threading.Event) -> bool:
        with begun:
            if overtaken.wait(_OVERTAKEN_DEADLINE_S):
                time.sleep(_LATE_S)
            if is_sqlite(self._url):
                begun.enter_context(transaction(self._url)).execute(self._insert, row)
        return overtaken.is_set()
