"""Observe what this process uses: coverage.py sees the lines that run, and an audit hook the files that are read.

Work that is done once serves later tests too. So what fills a `functools` cache counts for each test that hits this
cache, and what an import does is kept for its module.
"""

import functools
import importlib
import os
import sys
import threading
import weakref
from collections import defaultdict
from contextlib import contextmanager, suppress
from importlib.machinery import SourceFileLoader
from pathlib import Path

from coverage import Coverage

from tests.changed import calls
from tests.changed.child.sitecustomize import is_incidental, started
from tests.changed.children import Children

_READS = frozenset({"open", "os.scandir", "os.listdir"})
_LINE = 0xFFFFFFF


def arc(packed):
    """Return the two lines of a jump, which coverage.py packs into one number. A negative one is an entry or exit."""
    start = packed & _LINE
    end = packed >> 28 & _LINE
    return -start if packed >> 56 & 1 else start, -end if packed >> 57 & 1 else end


class Uses:
    """Keys, and the packed jumps in each file."""

    def __init__(self):
        self.keys = set()
        self.arcs = defaultdict(set)

    def add(self, other):
        self.keys |= other.keys
        for path, arcs in list(other.arcs.items()):
            self.arcs[path] |= arcs


class Tracer:
    """Without `by_line`, nothing is slowed down, and `by_call` says whether Python can tell which functions run.

    `by_name` has the modules that were imported by a computed name.
    """

    def __init__(self, tree, *, by_line):
        self.imports = {}
        self.by_name = set()
        self.by_call = not by_line and calls.ARE_OBSERVABLE
        self.children = Children(tree, by_call=self.by_call)
        self._tree = tree
        self._root = str(tree.root)
        self._open = []
        self._read = set()
        self._lock = threading.RLock()
        self._caches = weakref.WeakKeyDictionary()
        self._coverage = None
        self._calls = calls.Calls() if self.by_call else None
        sys.addaudithook(self._audit)
        self._watch_caches()
        self._watch_imports()
        for name in ("exists", "is_file", "is_dir"):
            setattr(Path, name, self._as_a_listing(getattr(Path, name)))
        if by_line:
            self._coverage = Coverage(data_file=None, config_file=False, branch=True, include=[f"{self._root}/*"])
            self._coverage.set_option("run:omit", ["*/site-packages/*", "*/tests/changed/*"])
            self._coverage.set_option("run:core", "ctrace")
            self._coverage.start()

    @contextmanager
    def into(self, uses):
        """Add to `uses` what any thread uses during the block."""
        with self._lock:
            self._collect()
            self._open.append(uses)
        try:
            yield uses
        finally:
            with self._lock:
                self._collect()
                self._open.remove(uses)

    @contextmanager
    def step(self):
        """As `into`, for a test or a fixture: with the caches that it hits."""
        before = {cached: cached.cache_info() for cached in list(self._caches)}
        with self.into(Uses()) as uses:
            yield uses
        for cached, info in before.items():
            if cached.cache_info() != info:
                uses.add(self._caches[cached])

    def close(self):
        if self._coverage:
            self._coverage.stop()
        if self._calls:
            self._calls.close()
            self._calls = None
        self.children.close()

    def _collect(self):
        new = Uses()
        new.keys, self._read = self._read, set()
        for code in self._calls.take() if self._calls else ():
            if self._is_ours(code.co_filename) and (path := self._tree.key(code.co_filename)):
                new.keys.update(calls.keys(path, code.co_qualname))
        # The public way to these sets leads through SQLite, which takes longer than most tests.
        for file, arcs in list(self._coverage._collector.data.items()) if self._coverage else ():
            if arcs:
                taken = set(arcs)
                arcs.difference_update(taken)
                new.arcs[file] = taken
        for uses in self._open:
            uses.add(new)

    def _audit(self, event, arguments):
        if event in _READS:
            if isinstance(arguments[0], str | os.PathLike) and not is_incidental(sys._getframe().f_back):
                self._note_file(arguments[0])
        elif event == "subprocess.Popen":
            with suppress(OSError):  # the working folder is gone
                self._read |= self.children.unobserved(*started(arguments))

    def _note_file(self, named):
        with suppress(OSError, ValueError):
            path = os.path.abspath(named)  # noqa: PTH100  this runs for each file that is opened
            if self._is_ours(path) and (key := self._tree.key(path)):
                self._read.add(key)

    def _as_a_listing(self, ask):
        """Whether a file exists depends on the names in its folder. Python has no audit event for this question."""

        def watched(path, **options):
            if self._is_ours(sys._getframe(1).f_code.co_filename):  # pytest asks for each file of tests
                self._note_file(path.parent)
            return ask(path, **options)

        return watched

    def _is_ours(self, path):
        return path.startswith(self._root) and "site-packages" not in path

    def _watch_caches(self):
        lru_cache = functools.lru_cache  # `functools.cache` calls it too

        def watched(function, make):
            if not self._tree.module(getattr(function, "__module__", "")):
                return make(function)
            uses = Uses()

            @functools.wraps(function)
            def fill(*arguments, **keywords):
                with self.into(uses):
                    return function(*arguments, **keywords)

            cached = make(fill)
            self._caches[cached] = uses
            return cached

        def watched_cache(maxsize=128, typed=False):
            if callable(maxsize):  # the decorator without parentheses
                return watched(maxsize, lru_cache)
            return functools.partial(watched, make=lru_cache(maxsize, typed))

        functools.lru_cache = watched_cache

    def _watch_imports(self):
        execute = SourceFileLoader.exec_module
        by_name = importlib._bootstrap._gcd_import

        def exec_module(loader, module):
            if not (self._is_ours(loader.path) and (path := self._tree.key(loader.path))):
                return execute(loader, module)
            with self.into(Uses()) as uses:
                execute(loader, module)
            self.imports[path] = uses
            return None

        def import_module(name, *arguments):
            if path := self._tree.module(name):  # it may be loaded already, and then no line runs
                self._read.add(f"{path}::")
                self.by_name.add(path)
            return by_name(name, *arguments)

        SourceFileLoader.exec_module = exec_module
        importlib._bootstrap._gcd_import = import_module
