"""Learn what the child processes of tests use."""

import os
import re
import shutil
import tempfile
from pathlib import Path

from tests.changed import calls
from tests.changed.tree import EVERYTHING, EXAMPLES, PROGRAMS, SOURCE

_HOOK = str(Path(__file__).with_name("child"))
_READ_THE_CHECKOUT = {"ls-files", "clone", "archive", "make"}


class Children:
    def __init__(self, tree, *, by_call):
        self._tree = tree
        self._folder = Path(tempfile.mkdtemp(prefix="test-uses-"))
        os.environ["TEST_USES_ROOT"] = str(tree.root)
        os.environ["TEST_USES_FOLDER"] = str(self._folder)
        os.environ["TEST_USES_CALLS"] = "1" if by_call else ""
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), _HOOK]))

    def unobserved(self, command, environment):
        """Return the files and groups that a new process may read without reporting it."""
        environment = os.environ if environment is None else environment
        words = set(map(str, command))
        groups = {PROGRAMS}
        has_hook = _HOOK in str(environment.get("PYTHONPATH")) and "TEST_USES_FOLDER" in environment
        if "-S" in words and not any("python" in str(word) for word in command[1:]):  # it can import nothing of ours
            groups.update(filter(None, map(self._tree.key, filter(_is_script, words))))
        elif not has_hook or words & {"-I", "-E", "-S"}:
            groups.add(SOURCE)
        if any(re.search(r"applications(/?$|/\*)", word) for word in words):
            groups.add(EXAMPLES)
        groups.update(f"*{example}" for word in words for example in re.findall(r"applications/[\w-]+", word))
        if words & _READ_THE_CHECKOUT:
            groups.add(EVERYTHING)
        return groups

    def reported(self):
        """Return what the processes have read that have ended since the last call, and what the living ones have."""
        ended, living = set(), set()
        for listing in self._folder.iterdir():
            is_alive = _is_alive(int(listing.name))
            keys = self._keys(os.fsdecode(listing.read_bytes()).splitlines())
            (living if is_alive else ended).update(keys)
            if not is_alive:
                listing.unlink()
        return ended, living

    def _keys(self, lines):
        for line in lines:
            file, is_call, function = line.partition("\t")
            if path := self._tree.key(file):
                yield from calls.keys(path, function) if is_call else [path]

    def close(self):
        shutil.rmtree(self._folder, ignore_errors=True)


def _is_script(word):
    return word.endswith(".py")


def _is_alive(process_id):
    try:
        os.kill(process_id, 0)
    except OSError:
        return False
    return True
