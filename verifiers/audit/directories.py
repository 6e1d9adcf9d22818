"""Find the replicas in copies of brokers' log directories."""

import fnmatch
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import pyarrow as pa

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.harness.record.tables import TRANSACTION_INDEX
from onceproof.verifiers.audit.checkpoints import Checkpoints, DirectoryCheckpoints, Place
from onceproof.verifiers.collect import transaction_indexes
from onceproof.verifiers.collect.segments import Replica

UNREAD = ("__cluster_metadata", "__share_group_state")  # no producer writes to them
_DEPTH = 4  # folders between a path and a log directory in it
_META = "meta.properties"
_PARTITION = re.compile(r"([a-zA-Z0-9._-]{1,249})-([0-9]{1,10})")  # Kafka accepts no other names of topics
_PARTITION_MAX = (1 << 31) - 1


@dataclass(frozen=True, kw_only=True)
class Found:
    """Replicas, what their brokers noted of them, the bytes of their segments, and the topics that had several ids.

    `index_entries` is the table `transaction_index`; None if the copies have no indexes.
    """

    replicas: Sequence[Replica]
    noted: Mapping[tuple[Place, str], Checkpoints]
    size: int
    made_again: Sequence[str]
    index_entries: pa.Table | None = None


def read(paths: Sequence[Path], topics: Sequence[str]) -> Found:
    """Return the replicas of __transaction_state and of the topics that fit these patterns, or of all.

    Raises BadInput when a path holds no log directory or cannot be read, when the directories are of several clusters,
    and when they have no partition to judge.
    """
    try:
        directories = [each for path in paths for each in _directories(path)]
        _one_cluster(directories)
        every = list(_replicas(directories))
        wanted = {*chosen({each.topic for each in every}, topics), COORDINATORS}
        replicas, made_again = _of_one_id([each for each in every if each.topic in wanted])
        if all(each.topic == COORDINATORS for each in replicas):
            raise BadInput(f"{paths[0]}: nothing to audit; allowed: log directories with the folders of topics")
        notes = {directory: DirectoryCheckpoints(directory) for directory in directories}
        places = (((each.topic, each.partition), each) for each in replicas)
        noted = {(place, each.broker): notes[each.folder.parent].of(place, each.folder) for place, each in places}
        size = sum(files.regular(segment) for each in replicas for segment in each.folder.glob("*.log"))
        indexed = [
            each for each in replicas if noted[(each.topic, each.partition), each.broker].indexed_from is not None
        ]
        parts = [
            pa.Table.from_pylist(list(transaction_indexes.rows(each)), TRANSACTION_INDEX.arrow) for each in indexed
        ]
    except OSError as error:
        raise BadInput(f"{error.filename}: cannot be read: {error.strerror}") from None
    entries = pa.concat_tables(parts).combine_chunks() if parts else None
    return Found(replicas=replicas, noted=noted, size=size, made_again=made_again, index_entries=entries)


def chosen(there: Iterable[str], patterns: Sequence[str]) -> list[str]:
    """Return the topics that fit a pattern, or all, without Kafka's own logs. Raises BadInput for a pattern of none."""
    names = sorted(set(there) - {COORDINATORS, *UNREAD})
    for pattern in (each for each in patterns if not fnmatch.filter(names, each)):
        raise BadInput(f"--topics: {pattern[:250]}: no such topic{suggestion(pattern, names)}")
    return [name for name in names if not patterns or any(fnmatch.fnmatchcase(name, each) for each in patterns)]


def _replicas(directories: Sequence[Path]) -> Iterator[Replica]:
    seen = set()
    for directory in directories:
        broker = f"broker {_meta(directory).get('node.id') or _meta(directory).get('broker.id', '?')}"
        for folder in sorted(path for path in directory.iterdir() if path.is_dir()):
            named = _PARTITION.fullmatch(folder.name)  # not `-delete`, `-future`, `-stray`
            if not named or int(named[2]) > _PARTITION_MAX:
                continue
            if (folder.name, broker) in seen:
                raise BadInput(
                    f"{folder}: {broker} has two folders for this partition; allowed: one copy of each broker's log "
                    "directories"
                )
            seen.add((folder.name, broker))
            yield Replica(topic=named[1], partition=int(named[2]), broker=broker, folder=folder)


def _of_one_id(replicas: Sequence[Replica]) -> tuple[list[Replica], list[str]]:
    """Return the replicas with the id that most replicas of their topic have, and the topics with several ids.

    A broker that was down when a topic was deleted and made again still has the old one.
    """
    by_id: dict[str, dict[str, list[Replica]]] = defaultdict(lambda: defaultdict(list))
    for each in replicas:
        file = each.folder / "partition.metadata"
        by_id[each.topic][file.read_text(errors="replace").strip() if file.is_file() else ""].append(each)
    kept, several = [], []
    for topic, ids in sorted(by_id.items()):
        kept += ids.pop("", []) + max(ids.values(), key=len, default=[])
        several += [topic] * (len(ids) > 1)
    return kept, several


def _directories(path: Path) -> list[Path]:
    """Return the log directories at or below a path."""
    if not path.is_dir():
        raise BadInput(f"{path}: no such directory; expected a broker's log directory, which has a {_META}")
    level, found = [path], list[Path]()
    for _ in range(_DEPTH):
        found += [each for each in level if (each / _META).is_file()]
        others = [each for each in level if not (each / _META).is_file()]
        level = [child for each in others for child in each.iterdir() if child.is_dir()]
    if found:
        return sorted(found)
    raise BadInput(f"{path}: no broker's log directory was found in it, since no folder has a {_META}")


def _meta(directory: Path) -> dict[str, str]:
    lines = (directory / _META).read_text(errors="replace").splitlines()
    pairs = (line.partition("=") for line in lines if "=" in line and not line.startswith("#"))
    return {key.strip(): value.strip() for key, _, value in pairs}


def _one_cluster(directories: Iterable[Path]) -> None:
    clusters = {_meta(each).get("cluster.id", ""): each for each in directories}
    if len(clusters) > 1:
        named = ", ".join(f"{path} of {cluster or 'an unnamed cluster'}" for cluster, path in sorted(clusters.items()))
        raise BadInput(f"log directories of several clusters: {named}; allowed: those of one cluster")
