"""What the two tiers have of a partition, from the files of running brokers and of their remote store."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from math import inf
from pathlib import Path

from onceproof.harness.cluster.storage import remote_store, segment_archive
from onceproof.harness.record import segment_file, transaction_index
from onceproof.harness.record.segment_file import StoredBatch


@dataclass(frozen=True, kw_only=True)
class Shortfall:
    """Both tiers have `stored_bytes` of a partition, and would have the offsets from `first` on if they had enough."""

    first: int
    stored_bytes: int


@dataclass(frozen=True, kw_only=True)
class Tiers:
    """The files of a partition, in the cluster with this `folder` and these log `directories`."""

    folder: Path
    directories: Mapping[str, Path]
    topic: str
    partition: int

    def local_start(self) -> int:
        """Return the lowest offset that any broker has on its disk. Only the remote store can serve those below it."""
        return min((int(each.stem) for replica in self._replicas() for each in replica.glob("*.log")), default=0)

    def uploaded(self, suffix: str) -> list[Path]:
        """Return the files of one kind that the remote store has."""
        return remote_store.files(remote_store.of_cluster(self.folder), self.topic, self.partition, suffix)

    def in_both(self) -> int:
        """Return the size of the uploaded records that every broker still has on its disk. Raises OSError."""
        starts = (min((int(each.stem) for each in replica.glob("*.log")), default=inf) for replica in self._replicas())
        everywhere_from = max(starts)
        return sum(batch.size for batch in self._uploaded_batches() if batch.first >= everywhere_from)

    def only_local(self) -> int:
        """Return the size of the records behind the last uploaded one, on the broker with most. Raises OSError."""
        local_from = max((batch.last + 1 for batch in self._uploaded_batches()), default=0)
        return self._local_size(local_from)

    def shadowed(self) -> list[transaction_index.Shadowed]:
        """Return the aborted transactions that any index, uploaded or of a broker, may have hidden. Raises OSError."""
        local = (each for folder in self._kept() for each in folder.glob("*.txnindex"))
        return transaction_index.shadowed(self.uploaded(".txnindex"), local)

    def shortfall(self, start: int, retention_bytes: int) -> Shortfall | None:
        """Return what a log with this start lacks of `retention.bytes`; None if nothing. Raises OSError.

        Kafka deletes a remote segment only if so many bytes stay: those of the other remote segments, also where the
        uploads of two leaders overlap, and of the local ones behind them. That size never falls between two deletions,
        except by an end that is truncated. The largest segment is allowed for such an end.
        """
        uploads = (list(segment_file.batches(each)) for each in self.uploaded(".log"))
        retained = [each for each in uploads if each and each[-1].last >= start]
        local_from = max((each[-1].last + 1 for each in retained), default=start)
        remote_size = sum(batch.size for segment in retained for batch in segment)
        stored = remote_size + self._local_size(local_from)
        if self.local_start() > local_from:  # a segment has changed tiers meanwhile, and was counted in neither
            return None
        largest = max((each.stat().st_size for folder in self._kept() for each in folder.glob("*.log")), default=0)
        if (lacking := retention_bytes - stored - largest) <= 0:
            return None
        deleted = {each.first: each.size for folder in self._kept() for each in _batches(folder) if each.last < start}
        first = start
        for base in sorted(deleted, reverse=True):
            if (lacking := lacking - deleted[base]) < 0:
                break
            first = base
        return Shortfall(first=first, stored_bytes=stored) if first < start else None

    def _uploaded_batches(self) -> Iterator[StoredBatch]:
        for segment in self.uploaded(".log"):
            yield from segment_file.batches(segment)

    def _local_size(self, first: int) -> int:
        return max(
            sum(batch.size for batch in _batches(replica) if batch.last >= first) for replica in self._replicas()
        )

    def _replicas(self) -> list[Path]:
        return [each / f"{self.topic}-{self.partition}" for each in self.directories.values()]

    def _kept(self) -> list[Path]:
        return [segment_archive.kept(each.parent) / each.name for each in self._replicas()]


def _batches(folder: Path) -> Iterator[StoredBatch]:
    for segment in folder.glob("*.log"):
        with suppress(FileNotFoundError):
            yield from segment_file.batches(segment)
