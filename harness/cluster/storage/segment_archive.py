"""Keep the segments of running brokers before retention or the cleaner removes them, as hard links.

    data/broker1/log/output-0/00000000000000000040.log            the broker's
    data/broker1/kept/output-0/<time>-00000000000000000040.log    the same file, with the time of the link

A broker renames a segment to `.log.deleted` a minute before it deletes it, so a look every second misses none. Each
version of `leader-epoch-checkpoint` is kept too: it tells which batches the broker has truncated since. Each
`.txnindex` is kept as well, to explain what a reader was served from it.
"""

import os
import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.record import transaction_index

EPOCHS = "leader-epoch-checkpoint"
_DEADLINE_S = 30.0
_FROZEN = (".log", ".swap", *transaction_index.SUFFIXES)


def kept(directory: Path) -> Path:
    """Return the folder with the links of a log directory, which is on the same file system."""
    return directory.with_name("kept")


class SegmentArchive:
    """The links to the files of some log directories. One thread at a time may use it."""

    def __init__(self, directories: Mapping[str, Path]) -> None:
        self._directories = directories
        self._linked: set[tuple[str, int]] = set()  # a link keeps its inode from being used again

    def link(self) -> None:
        """Link the files that are new. Raises OSError when the file system has no hard links, or no room."""
        for broker, directory in self._directories.items():
            for replica in _entries(directory):
                if replica.is_dir() and replica.name.rpartition("-")[2].isdigit() and "__cluster_" not in replica.name:
                    self._link(broker, Path(replica.path))

    def _link(self, broker: str, replica: Path) -> None:
        target = kept(replica.parent) / replica.name
        for each in _entries(replica):
            name = each.name.removesuffix(".deleted")
            if (name.endswith((".log", ".txnindex")) or name == EPOCHS) and (broker, each.inode()) not in self._linked:
                target.mkdir(parents=True, exist_ok=True)
                link = target / f"{time.monotonic_ns():020}-{name}"
                with suppress(FileNotFoundError):  # it has just been renamed, and is linked by its new name
                    os.link(each.path, link)
                    self._linked.add((broker, link.stat().st_ino))


def freeze(replica: Path, target: Path) -> None:
    """Link the segments and indexes that a replica has at one moment into a new folder, while its cleaner goes on.

    Raises DeadlineError when the cleaner does not pause for that within 30 seconds.
    """

    def segments() -> dict[str, int]:
        return {each.name: each.inode() for each in _entries(replica) if each.name.endswith(_FROZEN)}

    def linked() -> bool:
        shutil.rmtree(target, ignore_errors=True)
        target.mkdir(parents=True)
        before = segments()
        with suppress(FileNotFoundError):
            for name in before:
                os.link(replica / name, target / name)
            return segments() == before and not any(name.endswith(".swap") for name in before)
        return False

    until(f"the cleaner to leave the segments of {replica.name} alone", linked, deadline_s=_DEADLINE_S, every_s=0.02)


def _entries(folder: Path) -> Iterator[os.DirEntry[str]]:
    """Yield what a folder has; nothing if a fault or the broker has taken it away."""
    with suppress(FileNotFoundError), os.scandir(folder) as entries:
        yield from entries
