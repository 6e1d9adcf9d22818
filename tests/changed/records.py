"""What is remembered of the tests, in a SQLite file below build/. Removing that file forgets everything."""

import json
import sqlite3
import zlib

from tests.changed import outline
from tests.changed.tree import Tree

FILE = "build/test-records-3.sqlite"  # the number changes with what a record has


class Shelf:
    """A table of JSON values. Several processes may write to it."""

    def __init__(self, connection, name):
        self._connection = connection
        self._name = name
        connection.execute(f"CREATE TABLE IF NOT EXISTS {name} (key TEXT PRIMARY KEY, value BLOB)")

    def get(self, key):
        row = self._connection.execute(f"SELECT value FROM {self._name} WHERE key = ?", [key]).fetchone()
        return row and json.loads(zlib.decompress(row[0]))

    def put(self, key, value):
        packed = zlib.compress(json.dumps(value, default=list).encode(), 1)
        self._connection.execute(f"REPLACE INTO {self._name} VALUES (?, ?)", [key, packed])

    def keys(self):
        return {key for (key,) in self._connection.execute(f"SELECT key FROM {self._name}")}


class Records:
    """The records of a checkout. `now` names the present state of its files.

    - `states`: the digests of all files, for each state in which tests have run.
    - `listings`: for each file of tests, the tests that it had.
    - `results`: for each test, its last outcome, its wall and processor time, and the keys that it used.
    - `branches`: for each test, the jumps between lines that it made in each file of the product.
    - `imports`: for each module, the keys that its import used.
    """

    def __init__(self, root):
        (root / FILE).parent.mkdir(exist_ok=True)
        self._connection = sqlite3.connect(root / FILE, timeout=120, isolation_level=None)
        self._connection.execute("PRAGMA journal_mode = WAL")
        self._connection.execute("PRAGMA synchronous = OFF")
        self.states = Shelf(self._connection, "states")
        self.listings = Shelf(self._connection, "listings")
        self.results = Shelf(self._connection, "results")
        self.branches = Shelf(self._connection, "branches")
        self.imports = Shelf(self._connection, "imports")
        self._outlines = Shelf(self._connection, "outlines")
        self.tree = Tree(root)
        self.now = self.add_state(self.tree)

    def add_state(self, tree):
        """Remember the files of a tree, and return the name of that state."""
        state = outline.digest(json.dumps(tree.digests, sort_keys=True).encode())
        if state not in self.states.keys():  # noqa: SIM118  a shelf is no dictionary
            known = self._outlines.keys()
            for path, digest in tree.digests.items():
                if path.endswith(".py") and digest not in known:
                    self._outlines.put(digest, outline.of((tree.root / path).read_bytes()))
            self.states.put(state, tree.digests)
        return state

    def units(self, digest):
        """Return the units of a version of a Python file."""
        return self._outlines.get(digest) or {}

    def subjects(self, file):
        """Return a file of tests and the modules that it imports itself."""
        units = self.units(self.tree.digests.get(file)).values()
        modules = {self.tree.module(name) for unit in units for name in unit["imports"]}
        return [file, *filter(None, modules)]

    def close(self):
        self._connection.close()
