"""Keep on disk what grows with the transactions of a run, in temporary databases that end with their owners."""

import pickle
import sqlite3
import weakref
from collections.abc import Iterator, MutableMapping
from itertools import islice
from typing import TypeVar, cast

IN_MEMORY = 4_000
K = TypeVar("K")
V = TypeVar("V")


def temporary(owner: object, table: str) -> sqlite3.Connection:
    """Return a database with one table, for one thread at a time. Its file has no name, and is made beyond 2 MB."""
    database = sqlite3.connect("", check_same_thread=False)
    weakref.finalize(owner, database.close)
    database.executescript(f"PRAGMA journal_mode = OFF; PRAGMA temp_store = FILE; CREATE TABLE {table}")
    return database


class SpilledDict(MutableMapping[K, V]):
    """A mapping that has only its most recently used items in memory. Equal keys must have the same `repr`.

    A value may be changed in place right after it was looked up. Keys come in any order.
    """

    def __init__(self) -> None:
        self._recent: dict[K, V] = {}
        self._disk: sqlite3.Connection | None = None

    def __getitem__(self, key: K) -> V:
        value = self._take(key)
        self._put(key, value)
        return value

    def __setitem__(self, key: K, value: V) -> None:
        if self._disk and key not in self._recent:
            self._disk.execute("DELETE FROM items WHERE key = ?", (repr(key),))
        self._put(key, value)

    def __delitem__(self, key: K) -> None:
        self._take(key)

    def __iter__(self) -> Iterator[K]:
        return iter([key for key, _ in self.each()])

    def __len__(self) -> int:
        return len(self._recent) + (self._disk.execute("SELECT count(*) FROM items").fetchone()[0] if self._disk else 0)

    def each(self) -> Iterator[tuple[K, V]]:
        """Yield the items one at a time, the least recently used first. Nothing may be looked up meanwhile."""
        for (item,) in self._disk.execute("SELECT item FROM items ORDER BY rowid") if self._disk else ():
            yield pickle.loads(item)
        yield from self._recent.items()

    def _take(self, key: K) -> V:
        if self._disk is None or key in self._recent:
            return self._recent.pop(key)
        found = self._disk.execute("SELECT rowid, item FROM items WHERE key = ?", (repr(key),)).fetchone()
        if found is None:
            raise KeyError(key)
        self._disk.execute("DELETE FROM items WHERE rowid = ?", found[:1])
        return cast("V", pickle.loads(found[1])[1])

    def _put(self, key: K, value: V) -> None:
        self._recent[key] = value
        if len(self._recent) > IN_MEMORY:
            self._disk = self._disk or temporary(self, "items (key TEXT UNIQUE, item BLOB)")
            oldest = list(islice(self._recent, IN_MEMORY // 2))
            items = ((repr(each), pickle.dumps((each, self._recent.pop(each)))) for each in oldest)
            self._disk.executemany("INSERT INTO items VALUES (?, ?)", items)
