"""Make the logs of an aged cluster whole again, from the segments that were kept (`cluster/segment_archive.py`).

    data/broker1/at-rest/output-0/      the segments that the replica has at rest
    data/broker1/restored/output-0/     its log as it was written

A batch that the replica has at rest stays, unless the cleaner has changed it. Kept batches only fill in what retention
or the cleaner may have removed: those of the same broker first, and those of the others where it never had them. A
batch that a broker has truncated is known by its leader epoch (KIP-101), and is left out. What no broker has kept stays
missing, and makes the verdict `unknown`.
"""

import os
import shutil
from bisect import bisect_right
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path

from onceproof.harness.cluster.storage import segment_archive
from onceproof.harness.record import checkpoint_file, segment_file
from onceproof.harness.record.segment_file import StoredBatch
from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.verifiers.collect.source import BrokerLogs

Epochs = dict[int, int]  # leader epoch → its first offset


def at_rest(directory: Path) -> Path:
    """Return where `restore` leaves the replicas of a log directory as they are at rest."""
    return directory.with_name("at-rest")


def restored(logs: BrokerLogs) -> BrokerLogs:
    """Return the logs with the directories that `restore` fills."""
    return replace(logs, directories={name: each.with_name("restored") for name, each in logs.directories.items()})


def restore(logs: BrokerLogs, partitions: Sequence[PartitionSnapshot], compacted: Collection[str]) -> None:
    """Write the replicas of these partitions as they were written. Raises OSError, and DeadlineError as `freeze`."""
    for each in partitions:
        name = f"{each.topic}-{each.partition}"
        for broker in each.replicas:
            directory = logs.directories[broker]
            segment_archive.freeze(directory / name, at_rest(directory) / name)
        kept = {broker: segment_archive.kept(directory) / name for broker, directory in logs.directories.items()}
        earlier = _kept_batches(kept, each.replicas) if each.topic in {*compacted, *logs.cut, *logs.tiered} else {}
        files = {it: sorted((at_rest(logs.directories[it]) / name).glob("*.log")) for it in each.replicas}
        held = {
            broker: {batch.first: batch for segment in segments for batch in segment_file.batches(segment)}
            for broker, segments in (files.items() if earlier else ())
        }
        # The active segment is never cleaned, and retention removes segments from the beginning.
        below = {it: int(own[-1 if each.topic in compacted else 0].stem) if own else 0 for it, own in files.items()}
        for broker, segments in files.items():
            target = restored(logs).directories[broker] / name
            shutil.rmtree(target, ignore_errors=True)
            target.mkdir(parents=True)
            if not earlier:
                for segment in segments:
                    os.link(segment, target / segment.name)
                continue
            fills = {first: batch for other in (*earlier, broker) for first, batch in earlier[other].items()}
            gone = {first for first in fills if first < below[broker]}
            if each.topic in compacted:  # a follower does not get what its leader has cleaned before it was fetched
                unfetched = fills.keys() - earlier[broker].keys()
                gone |= {at for at in unfetched if any(at < below[it] and at not in held[it] for it in held)}
            _write(_filled(held[broker], fills, gone), target / f"{0:020}.log")


def _kept_batches(kept: Mapping[str, Path], replicas: Sequence[str]) -> dict[str, dict[int, StoredBatch]]:
    """Return the batches that each broker has kept as they were written, and that were not truncated."""
    epochs: Epochs = {}
    for broker in replicas:
        for epoch, first in _epochs(kept[broker]).items():
            epochs[epoch] = min(first, epochs.get(epoch, first))
    numbers = sorted(epochs)
    firsts = [min(epochs[later] for later in numbers[at:]) for at in range(len(numbers))]

    def stands(batch: StoredBatch) -> bool:
        return (
            batch.as_written and (at := bisect_right(firsts, batch.first)) > 0 and numbers[at - 1] == batch.leader_epoch
        )

    return {
        broker: {
            batch.first: batch
            for path in sorted(folder.glob("*.log"))
            for batch in segment_file.batches(path)
            if stands(batch)
        }
        for broker, folder in kept.items()
    }


def _epochs(folder: Path) -> Epochs:
    """Return the last leader epochs of a replica, with those that it has dropped as its log start advanced.

    An epoch begins where the replica had it first. One that is replicated anew lacks what was cleaned by then.
    """
    known: Epochs = {}
    for path in sorted(folder.glob(f"*-{segment_archive.EPOCHS}")):
        if new := dict(checkpoint_file.epochs(path)):
            oldest = min(new)
            dropped = {epoch: first for epoch, first in known.items() if epoch < oldest and first < new[oldest]}
            known = dropped | {epoch: min(first, known.get(epoch, first)) for epoch, first in new.items()}
    return known


def _filled(
    own: Mapping[int, StoredBatch], fills: Mapping[int, StoredBatch], gone: Collection[int]
) -> list[StoredBatch]:
    """Return the batches of a replica in order, with those of `fills` that are rightly `gone`, or were changed."""
    merged = {first: batch for first, batch in fills.items() if first in gone or first in own}
    merged |= {first: batch for first, batch in own.items() if batch.as_written or first not in merged}
    return [merged[first] for first in sorted(merged)]


def _write(batches: Sequence[StoredBatch], target: Path) -> None:
    with target.open("wb") as segment:
        for path, following in groupby(batches, key=lambda each: each.path):
            with path.open("rb") as file:
                segment.writelines(os.pread(file.fileno(), each.size, each.at) for each in following)
