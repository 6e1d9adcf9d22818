"""Read a broker's checkpoint files: a version, the number of entries, and a line for each. A missing one has none."""

from collections.abc import Iterator
from pathlib import Path


def offsets(path: Path) -> dict[tuple[str, int], int]:
    """Return the offset of each partition in a checkpoint of a log directory."""
    entries = _entries(path, 3)
    return {
        (topic, int(number)): int(offset) for topic, number, offset in entries if number.isdigit() and offset.isdigit()
    }


def epochs(path: Path) -> list[tuple[int, int]]:
    """Return the leader epochs in the checkpoint of a replica, each with its first offset (KIP-101)."""
    return [(int(epoch), int(first)) for epoch, first in _entries(path, 2) if epoch.isdigit() and first.isdigit()]


def _entries(path: Path, fields: int) -> Iterator[list[str]]:
    if path.is_file():
        for line in path.read_text(errors="replace").splitlines()[2:]:
            if len(entry := line.rsplit(" ", fields - 1)) == fields:
                yield entry
