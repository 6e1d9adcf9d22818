"""Follow a changed constant, class or import to the functions that refer to it.

A test with a cluster takes minutes, and loads most modules. So it depends on the names that its functions refer to,
and not on everything else that their modules define.
"""

from collections import defaultdict
from functools import cached_property
from pathlib import PurePath


def differing(before, now):
    """Return the names that have different digests, or that only one of the two has."""
    names = before.keys() | now
    return {name for name in names if before.get(name, {}).get("digest") != now.get(name, {}).get("digest")}


def changed_names(old, new):
    """Return the names whose definitions differ between the units of two versions of a file."""
    before, now = (units.get("", {}).get("defines", {}) for units in (old, new))
    if not before or not now:  # it is new, is gone, or does not parse
        return {""}
    return differing(before, now)


class Referrers:
    def __init__(self, records):
        self._records = records
        self._tree = records.tree

    def functions(self, changed):
        """Return the keys that are affected if these definitions change. Each is a pair of a file and a name."""
        reached = set()
        keys = set()
        waiting = list(changed)
        while waiting:
            path, name = definition = waiting.pop()
            if definition in reached:
                continue
            reached.add(definition)
            if not name or self._is_found_by_name(definition):
                keys.add(f"{path}::")
            definitions, functions = self._referrers[definition]
            waiting += definitions
            keys |= {f"{file}::{function}" for file, function in functions}
        return keys

    def _is_found_by_name(self, definition):
        """An entry point is, and so may be any public name that no other module refers to, such as `MISTAKES`."""
        if definition in self._tree.entry_points:
            return True
        path, name = definition
        if name.startswith("_") or PurePath(path).name.startswith("test_"):
            return False
        defined = self._units(path).get("", {}).get("defines", {}).get(name)
        if not defined or defined["is_import"]:
            return False
        definitions, functions = self._referrers[definition]
        others = {file for file, _ in definitions | functions} - {path}
        return not any(path.startswith("tests/") or not file.startswith("tests/") for file in others)

    def _units(self, path):
        return self._records.units(self._tree.digests.get(path))

    @cached_property
    def _referrers(self):
        """For each definition, the definitions and the functions that refer to it. A method refers to its class."""
        found = defaultdict(lambda: (set(), set()))
        for path in (each for each in self._tree.digests if each.endswith(".py")):
            units = self._units(path)
            for name, defined in units[""].get("defines", {}).items():
                for reference in defined["refers"]:
                    found[self._definition(path, reference)][0].add((path, name))
            for name, unit in units.items():
                for reference in [*unit["refers"], name.partition(".")[0]] if name else ():
                    found[self._definition(path, reference)][1].add((path, name.rstrip("'")))
        return found

    def _definition(self, path, reference):
        if not reference.startswith("/"):
            return path, reference
        dotted = reference.removeprefix("/")
        file = self._tree.module(dotted)
        name = None
        while file and self._tree.module(dotted.rpartition(".")[0]) == file:
            dotted, _, name = dotted.rpartition(".")
        return file, name
