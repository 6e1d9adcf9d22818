"""Learn what the child processes of tests use.

They find `child/sitecustomize.py` by PYTHONPATH alone, since a kept Spark gets few other variables.
"""

import ast
import os
import re
import shutil
import tempfile
from pathlib import Path

from tests.changed import calls
from tests.changed.tree import EVERYTHING, EXAMPLES, PROGRAMS, SOURCE, example_of

UNSEEN = "?"  # before the path of a script that runs without reporting
_HOOK = Path(__file__).with_name("child") / "sitecustomize.py"
_PREFIX = "test-uses-"
_READ_THE_CHECKOUT = {"ls-files", "clone", "archive", "make"}
_RUNS_ONCEPROOF = re.compile(r"(^|\s|bin/)onceproof($|\s|\.[a-z_.]+($|\s))")


class Children:
    def __init__(self, tree, *, by_call):
        self._tree = tree
        self._folder = Path(tempfile.mkdtemp(prefix=_PREFIX))
        self._listings = self._folder / "listings"
        self._listings.mkdir()
        shutil.copy(_HOOK, self._folder)
        (self._folder / "root").symlink_to(tree.root)
        if by_call:
            (self._folder / "by-call").touch()
        given = os.environ.get("PYTHONPATH", "").split(os.pathsep)
        others = [each for each in given if each and not Path(each).name.startswith(_PREFIX)]
        os.environ["PYTHONPATH"] = os.pathsep.join([*others, str(self._folder)])

    def unobserved(self, words, folder, python_path):
        """Return the files and groups that a process in a working folder may read without reporting it."""
        paths = [self._tree.key(Path(folder, word)) for word in (".", *words) if len(word) < 256]
        keys = {PROGRAMS, *(example_of(path) for path in paths if path)}
        keys.update(f"*{example}" for word in words for example in re.findall(r"applications/[\w-]+", word))
        if any(re.search(r"applications(/?$|/\*)", word) for word in words):
            keys.add(EXAMPLES)
        if str(self._folder) not in python_path or {"-I", "-E", "-S"}.intersection(words):
            keys.update(UNSEEN + path for path in paths if path and path.endswith(".py"))
            if any(map(_RUNS_ONCEPROOF.search, words)):
                keys.add(SOURCE)
        if _READ_THE_CHECKOUT.intersection(words):
            keys.add(EVERYTHING)
        return keys - {None}

    def reported(self):
        """Return what the processes have read that have ended since the last call, and what the living ones have."""
        ended, living = set(), set()
        for listing in self._listings.iterdir():
            is_alive = _is_alive(int(listing.name))
            whole_lines = os.fsdecode(listing.read_bytes()).split("\n")[:-1]
            (living if is_alive else ended).update(key for line in whole_lines for key in self._keys(line))
            if not is_alive:
                listing.unlink()
        return ended, living

    def _keys(self, line):
        if line.startswith("("):  # a process that the child has started
            return self.unobserved(*ast.literal_eval(line))
        file, is_call, function = line.partition("\t")
        if path := self._tree.key(file):
            return calls.keys(path, function) if is_call else [path]
        return []

    def close(self):
        shutil.rmtree(self._folder, ignore_errors=True)


def _is_alive(process_id):
    try:
        os.kill(process_id, 0)
    except OSError:
        return False
    return True
