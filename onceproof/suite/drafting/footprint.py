"""What a program uses beside Kafka: the ports on which it listens, the servers that it calls, and its files.

What it keeps there outlasts a run. The next run would then begin with the state of this one, and accuse the program.
"""

import os
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path

import psutil

from onceproof.harness.base import listening

_NO_STATE = re.compile(r"\.(log|out|err|pid|pyc|so|lck)(\.[\w.-]+)?$|/(hsperfdata_[^/]*|\.cache|logs?)/")
_NOT_SEARCHED = {".git", ".venv", "venv", "node_modules", "__pycache__", "runs", "target", "build"}
_SEARCHED_MAX = 20_000


@dataclass(kw_only=True)
class Footprint:
    """What was seen so far. `listens` has the ports that the program has chosen, and `calls` has host and port."""

    listens: set[int] = field(default_factory=set)
    calls: set[tuple[str, int]] = field(default_factory=set)
    _opened: set[Path] = field(default_factory=set)
    _own_ports: set[int] = field(default_factory=set)
    _began: float = field(default_factory=time.time)
    _of_others: frozenset[Path] = frozenset()

    def note_open_files(self, folder: Path) -> None:
        """Note the files of other programs, such as its dependencies, once it has ended."""
        self._of_others = frozenset(_open_files() & set(self.changed_below(folder)))

    def look(self, pid: int) -> None:
        """Note what a process and its descendants have open now."""
        with suppress(psutil.Error):
            for process in ((first := psutil.Process(pid)), *first.children(recursive=True)):
                with suppress(psutil.Error, OSError):
                    self._look_at(process)

    def _look_at(self, process: psutil.Process) -> None:
        self._opened.update(Path(each.path) for each in process.open_files() if each.mode != "r")
        connections = process.net_connections("tcp")
        listens = {each.laddr.port for each in connections if each.status == psutil.CONN_LISTEN}
        self.listens |= listens & listening.chosen_ports() if listens - self._own_ports else set()
        self._own_ports |= listens
        for each in (each for each in connections if each.raddr and each.laddr.port not in self._own_ports):
            self.calls.add((each.raddr.ip.removeprefix("::ffff:"), each.raddr.port))

    def others_called(self) -> set[tuple[str, int]]:
        """Return the addresses that it has called, without its own."""
        return {each for each in self.calls if each[1] not in self._own_ports}

    def changed_below(self, path: Path) -> list[Path]:
        """Return the files with state that were changed at or below a path since the trial began."""
        return [each for each in islice(_files(path), _SEARCHED_MAX) if self._has_new_state(each)]

    def kept_files(self, folder: Path) -> set[Path]:
        """Return the files with state that it had open, or that were changed in its working folder.

        It has ended by now, so a file that is still open is of another program, such as `tee`.
        """
        changed = set(self.changed_below(folder)) - self._of_others
        return {*filter(self._has_new_state, self._opened), *(changed - _open_files() if changed else ())}

    def _has_new_state(self, path: Path) -> bool:
        with suppress(OSError):
            return not _NO_STATE.search(str(path)) and path.is_file() and path.stat().st_mtime >= self._began
        return False


def _files(path: Path) -> Iterator[Path]:
    yield path
    for folder, folders, names in os.walk(path):
        folders[:] = [each for each in folders if each not in _NOT_SEARCHED]
        yield from (Path(folder, each) for each in names)


def _open_files() -> set[Path]:
    processes = psutil.process_iter(["open_files"], ad_value=())
    return {Path(each.path) for process in processes for each in process.info["open_files"]}
