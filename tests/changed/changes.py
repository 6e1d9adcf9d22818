"""Decide whether something that a test used has changed since it ran."""

from collections import defaultdict
from dataclasses import dataclass
from enum import IntEnum
from functools import cached_property
from itertools import pairwise

from tests.changed.referrers import Referrers, changed_names, differing
from tests.changed.tree import GROUPS, example_of, folders_of, may_define


class Why(IntEnum):
    """Why a test is affected. Those of an earlier kind are likelier to fail."""

    FAILED = 1
    AIMED = 2  # it executes what has changed, and that file is its subject
    EXECUTES = 3
    DEPENDS = 4  # through an import, a child process or a group of files
    NO_RECORD = 5


@dataclass
class Difference:
    files: set
    direct: set
    indirect: set


def _entries(paths):
    """Return each folder with each file or folder that lies directly in it."""
    return {entry for path in paths for entry in pairwise([*folders_of(path), path])}


def _keys(path, names):
    """A call does not tell a property from its setter, so a change of either counts for their plain name too."""
    return {f"{path}::{each}" for name in names for each in (name, name.rstrip("'"))}


def _changed_units(path, old, new):
    names = differing(old, new)
    if "" in names:  # any function may read a constant that has changed
        names = old.keys() | new
    return _keys(path, names)


class Changes:
    def __init__(self, records):
        self._records = records
        self._differences = {}
        self._referrers = Referrers(records)

    def why(self, result, variant=""):
        """Return why a test with this last result must run, or None if its pass holds."""
        if not result or result["outcome"] == "skipped" or result["variant"] != variant:
            return Why.NO_RECORD
        if result["outcome"] == "failed":
            return Why.FAILED
        difference = self.since(result["state"], by_name=result["needs_cluster"])
        if not difference.direct.isdisjoint(result["uses"]):
            return Why.EXECUTES if difference.files.isdisjoint(result["subjects"]) else Why.AIMED
        return None if difference.indirect.isdisjoint(result["uses"]) else Why.DEPENDS

    def executes(self, result, files):
        """Return whether a test has executed or read something that has changed in these files."""
        changed = self.since(result["state"]).direct.intersection(result["uses"])
        return any(key.partition("::")[0] in files for key in changed)

    def since(self, state, *, by_name=False):
        """With `by_name`, a changed definition affects the functions that refer to it, and not its whole module."""
        if (state, by_name) not in self._differences:
            self._differences[state, by_name] = self._compare(self._records.states.get(state), by_name)
        return self._differences[state, by_name]

    def _compare(self, before, by_name):
        now = self._records.tree.digests
        files = {path for path in before.keys() | now if before.get(path) != now.get(path)}
        direct = {folder for folder, _ in _entries(before) ^ _entries(now)} if before.keys() != now.keys() else set()
        for path in files:
            if path.endswith(".py"):
                old, new = (self._records.units(state.get(path)) for state in (before, now))
                direct |= self._changed_by_name(path, old, new) if by_name else _changed_units(path, old, new)
            else:
                direct.add(path)
        groups = {name for name, has in GROUPS.items() if any(map(has, files))}
        groups.update(filter(None, map(example_of, files)))
        return Difference(files, direct, self._with_dependants(direct | files | groups))

    def _changed_by_name(self, path, old, new):
        functions = _keys(path, differing(old, new) - {""})
        return functions | self._referrers.functions({(path, name) for name in changed_names(old, new)})

    def _with_dependants(self, keys):
        waiting = list(keys)
        while waiting:
            new = self._dependants[waiting.pop()] - keys
            keys |= new
            waiting += new
        return keys

    @cached_property
    def _dependants(self):
        """For each key, the units that import it, or whose import used it."""
        tree = self._records.tree
        found = defaultdict(set)
        for path in (each for each in tree.digests if each.endswith(".py")):
            for key in self._records.imports.get(path) or ():
                found[key].add(f"{path}::")
            for name, unit in self._records.units(tree.digests[path]).items():
                for module in {path}.union(*map(may_define, unit["imports"])):
                    found[f"{module}::"].add(f"{path}::{name}")
        return found
