"""What a broker notes of its replicas beside their segments.

    replication-offset-checkpoint      the high watermark of each replica, below which its log cannot change
    cleaner-offset-checkpoint          the first offset of each compacted log that its cleaner has not reached
    log-start-offset-checkpoint        the log start offset of each replica, if it is inside of its first segment
    leader-epoch-checkpoint            in the folder of a replica: leader epochs, each with its first offset (KIP-101)

A broker writes the first one every five seconds and at its shutdown, the log start offsets every minute, and the
others when they change.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from onceproof.harness.record import checkpoint_file, transaction_index

Place = tuple[str, int]
_MARKS, _CLEANED, _EPOCHS = "replication-offset-checkpoint", "cleaner-offset-checkpoint", "leader-epoch-checkpoint"
_STARTS = "log-start-offset-checkpoint"


@dataclass(frozen=True, kw_only=True)
class Checkpoints:
    """What is known of a replica besides its batches.

    `hw` is its high watermark, and `cleaned` the offset below which its cleaner has removed and rewritten batches; None
    if that is not known. `start` is its log start offset, `bases` are the base offsets of its segments, and `base` is
    that of the last one. `epochs` are the leader epochs with their first offsets. No transaction is open below
    `stable`. Its segments have their indexes from `indexed_from` on, and its broker has noted a `clean_shutdown`.
    """

    hw: int | None = None
    cleaned: int | None = None
    base: int = 0
    stable: int = 0
    start: int = 0
    bases: Sequence[int] = ()
    epochs: Sequence[tuple[int, int]] = ()
    indexed_from: int | None = None
    clean_shutdown: bool = False

    def epoch(self, last: int) -> int:
        """Return the leader epoch of the batch that ends a log with this last offset; −1 if none is known."""
        return max((epoch for epoch, first in self.epochs if first <= last), default=-1)


class DirectoryCheckpoints:
    """The checkpoints of a log directory."""

    def __init__(self, directory: Path) -> None:
        self._marks, self._cleaned, self._starts = (
            checkpoint_file.offsets(directory / name) for name in (_MARKS, _CLEANED, _STARTS)
        )
        self._clean_shutdown = (directory / ".kafka_cleanshutdown").exists()

    def of(self, place: Place, folder: Path) -> Checkpoints:
        """Return what is noted of a replica, whose segments are in `folder`."""
        bases = sorted(int(segment.stem) for segment in folder.glob("*.log") if segment.stem.isdigit())
        return Checkpoints(
            hw=self._marks.get(place),
            cleaned=self._cleaned.get(place),
            base=max(bases, default=0),
            start=max(self._starts.get(place, 0), min(bases, default=0)),
            bases=bases,
            epochs=checkpoint_file.epochs(folder / _EPOCHS),
            indexed_from=transaction_index.indexed_from(folder),
            clean_shutdown=self._clean_shutdown,
        )
