"""The events of a history with so many transactions that nothing should keep them in memory."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Self

from onceproof.harness.base import files
from onceproof.harness.record import history_file
from onceproof.harness.record.events import Event
from onceproof.harness.record.history_file import OF_TRANSACTIONS, E, Events, Tally

BYTES_IN_MEMORY = 8_000_000  # some ten thousand transactions
_OTHER = len(OF_TRANSACTIONS)


def read(path: Path) -> Events:
    """Return the events of a history file, as `LongEvents` if it is large. Raises as `history.read` does."""
    return LongEvents(path) if path.is_file() and files.regular(path) > BYTES_IN_MEMORY else history_file.read(path)


class Index:
    """The first lines of a history. `kinds` has an index of `OF_TRANSACTIONS` for each, or it is among the `others`."""

    def __init__(self) -> None:
        self.kinds, self.others = bytearray(), dict[int, Event]()

    def __len__(self) -> int:
        return len(self.kinds)

    def add(self, event: Event) -> None:
        """Take the event of the next line."""
        if type(event) in OF_TRANSACTIONS:
            self.kinds.append(OF_TRANSACTIONS.index(type(event)))
        else:
            self.others[len(self.kinds)] = event
            self.kinds.append(_OTHER)

    def events(self, path: Path, later: Sequence[Event] = ()) -> "LongEvents":
        """Return the events of these lines of a file, followed by `later` ones."""
        copy = Index()
        copy.kinds = self.kinds + bytes([_OTHER]) * len(later)
        copy.others = self.others | dict(enumerate(later, len(self)))
        return LongEvents(path, copy)


class LongEvents(Events):
    """Events of which those of transactions are read from the file again whenever they are asked for.

    Lines that are appended later are not among its events.
    """

    _path: Path
    _index: Index

    def __new__(cls, path: Path, index: Index | None = None) -> Self:
        """Read a history file and check all of its lines, unless their `index` is known."""
        self = super().__new__(cls)
        self._path, self._index = path, index or Index()
        if index is None:
            self.tally = Tally()
            for event in history_file.stream(path):
                self.tally.add(event)
                self._index.add(event)
        return self

    def __len__(self) -> int:
        return len(self._index)

    def __iter__(self) -> Iterator[Event]:
        return self.each(Event)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return tuple(self)[index]
        return next(self.since(range(len(self))[index], Event))

    def each(self, kind: type[E], **keys: object) -> Iterator[E]:
        """Yield the events that `of` returns."""
        return (each for each in self.since(0, kind) if history_file.has(each, keys))

    def without_transactions(self) -> Iterator[Event]:
        """Yield all events but the three of each transaction."""
        return (each for each in self._index.others.values() if type(each) not in OF_TRANSACTIONS)

    def since(self, first: int, kind: type[E] | tuple[type[E], ...]) -> Iterator[E]:
        """Yield the events of a kind from an index on."""
        wanted = {index for index, each in enumerate(OF_TRANSACTIONS) if issubclass(each, kind)}
        others = (each for line, each in self._index.others.items() if line >= first)
        return (each for each in (self._with(first, wanted) if wanted else others) if isinstance(each, kind))

    def _with(self, first: int, wanted: set[int]) -> Iterator[Event]:
        """Yield the events that are in memory, and those of these kinds from the file."""
        kinds, lines = self._index.kinds, range(first, len(self))
        parsed = history_file.stream(self._path, lambda line: line in lines and kinds[line] in wanted)
        for line in lines:
            if kinds[line] == _OTHER:
                yield self._index.others[line]
            elif kinds[line] in wanted:
                yield next(parsed)
