"""Keep on disk what grows with the transactions of a run, in temporary databases that end with their owners."""

import pickle
import sqlite3
import weakref
from collections.abc import Iterator, MutableMapping, Sequence
from itertools import chain, islice
from typing import TypeVar, cast

IN_MEMORY = 4_000
_VARIABLES_MAX = 999  # of a statement, in any release of SQLite
_FILTER_BITS = 1 << 23
K = TypeVar("K")
V = TypeVar("V")


def temporary(owner: object, table: str) -> sqlite3.Connection:
    """Return a database with one table, for one thread at a time. Its file has no name, and is made beyond 2 MB."""
    database = sqlite3.connect("", check_same_thread=False)
    weakref.finalize(owner, database.close)
    database.executescript(f"PRAGMA journal_mode = OFF; PRAGMA temp_store = FILE; CREATE TABLE {table}")
    return database


def insert(database: sqlite3.Connection, table: str, rows: Sequence[Sequence[object]]) -> None:
    """Add rows with few statements. `executemany` would hand the interpreter to another thread after each row."""
    if not rows:
        return
    columns = len(rows[0])
    at_once = _VARIABLES_MAX // columns
    marks = f"({','.join('?' * columns)})"
    for first in range(0, len(rows), at_once):
        some = rows[first : first + at_once]
        database.execute(f"INSERT INTO {table} VALUES {','.join([marks] * len(some))}", list(chain.from_iterable(some)))


class SpilledDict(MutableMapping[K, V]):
    """A mapping that has only its most recently used items in memory. Equal keys must have the same `repr`.

    A value may be changed in place right after it was looked up. Keys come in any order.
    """

    def __init__(self) -> None:
        self._recent: dict[K, V] = {}
        self._disk: sqlite3.Connection | None = None
        self._filter = (
            bytearray()
        )  # a bit for the hash of each key that went to the disk, so that a new key needs no query

    def __getitem__(self, key: K) -> V:
        value = self._take(key)
        self._put(key, value)
        return value

    def __setitem__(self, key: K, value: V) -> None:
        if self._disk and key not in self._recent and self._may_be_on_disk(key):
            self._disk.execute("DELETE FROM items WHERE key = ?", (repr(key),))
        self._put(key, value)

    def __delitem__(self, key: K) -> None:
        self._take(key)

    def __iter__(self) -> Iterator[K]:
        return iter([key for key, _ in self.each()])

    def __len__(self) -> int:
        return len(self._recent) + (self._disk.execute("SELECT count(*) FROM items").fetchone()[0] if self._disk else 0)

    def setdefault(self, key: K, default: V, /) -> V:
        """Return the value of a key, which is set to `default` if it has none."""
        if key in self._recent or self._may_be_on_disk(key):
            return super().setdefault(key, default)
        self._put(key, default)
        return default

    def each(self) -> Iterator[tuple[K, V]]:
        """Yield the items one at a time, the least recently used first. Nothing may be looked up meanwhile."""
        for (item,) in self._disk.execute("SELECT item FROM items ORDER BY rowid") if self._disk else ():
            yield pickle.loads(item)
        yield from self._recent.items()

    def _may_be_on_disk(self, key: K) -> bool:
        byte, bit = _place_in_filter(key)
        return bool(self._filter and self._filter[byte] & bit)

    def _take(self, key: K) -> V:
        if self._disk is None or key in self._recent or not self._may_be_on_disk(key):
            return self._recent.pop(key)
        found = self._disk.execute("SELECT rowid, item FROM items WHERE key = ?", (repr(key),)).fetchone()
        if found is None:
            raise KeyError(key)
        self._disk.execute("DELETE FROM items WHERE rowid = ?", found[:1])
        return cast("V", pickle.loads(found[1])[1])

    def _put(self, key: K, value: V) -> None:
        self._recent[key] = value
        if len(self._recent) > IN_MEMORY:
            self._spill(list(islice(self._recent, IN_MEMORY // 2)))

    def _spill(self, keys: Sequence[K]) -> None:
        if self._disk is None:
            self._disk = temporary(self, "items (key TEXT UNIQUE, item BLOB)")
            self._filter = bytearray(_FILTER_BITS // 8)
        for byte, bit in map(_place_in_filter, keys):
            self._filter[byte] |= bit
        insert(self._disk, "items", [(repr(key), pickle.dumps((key, self._recent.pop(key)))) for key in keys])


def _place_in_filter(key: object) -> tuple[int, int]:
    """Return the index of a byte, and the mask of a bit in it."""
    place = hash(key) % _FILTER_BITS
    return place >> 3, 1 << (place & 7)
