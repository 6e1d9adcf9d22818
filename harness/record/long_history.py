"""The events of a history with so many transactions that a verdict should not keep them in memory."""

from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any, Self

from onceproof.harness.base import files
from onceproof.harness.record import history
from onceproof.harness.record.events import Began, Event, Invoked, Outcome
from onceproof.harness.record.history import E, Events, Tally

BYTES_IN_MEMORY = 8_000_000  # some ten thousand transactions
_IN_THE_FILE: tuple[type[Event], ...] = (Began, Invoked, Outcome)
_OTHER = len(_IN_THE_FILE)


def read(path: Path) -> Events:
    """Return the events of a history file, as `LongEvents` if it is large. Raises as `history.read` does."""
    return LongEvents(path) if path.is_file() and files.regular(path) > BYTES_IN_MEMORY else history.read(path)


class LongEvents(Events):
    """Events of which those of transactions are read from the file again whenever they are asked for.

    All lines are checked when it is made. Lines that are appended later are not among its events.
    """

    _path: Path
    _kinds: bytearray  # of each line: an index of `_IN_THE_FILE`, or `_OTHER`
    _others: dict[int, Event]

    def __new__(cls, path: Path) -> Self:
        """Read a history file."""
        self = super().__new__(cls)
        self._path, self._kinds, self._others, self.tally = path, bytearray(), {}, Tally()
        for event in history.stream(path):
            self.tally.add(event)
            if type(event) in _IN_THE_FILE:
                self._kinds.append(_IN_THE_FILE.index(type(event)))
            else:
                self._others[len(self._kinds)] = event
                self._kinds.append(_OTHER)
        return self

    def __len__(self) -> int:
        return len(self._kinds)

    def __iter__(self) -> Iterator[Event]:
        return self.each(Event)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return tuple(self)[index]
        line = range(len(self))[index]
        return self._others[line] if line in self._others else next(islice(self, line, None))

    def each(self, kind: type[E], **keys: object) -> Iterator[E]:
        """Yield the events that `of` returns."""
        wanted = {index for index, each in enumerate(_IN_THE_FILE) if issubclass(each, kind)}
        events = self._with(wanted) if wanted else self._others.values()
        return (each for each in events if isinstance(each, kind) and history.has(each, keys))

    def _with(self, wanted: set[int]) -> Iterator[Event]:
        """Yield the events that are in memory, and those of these kinds from the file."""
        parsed = history.stream(self._path, lambda line: line < len(self) and self._kinds[line] in wanted)
        for line, kind in enumerate(self._kinds):
            if kind == _OTHER:
                yield self._others[line]
            elif kind in wanted:
                yield next(parsed)
