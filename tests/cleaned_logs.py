"""Replicas of a compacted partition, with a cleaner and a read_committed consumer in plain Python.

The cleaner follows Kafka's rules: a first pass gives tombstones and markers a delete horizon, and a later one removes
them. It shares no code with the verifiers, so `serves` is an oracle for them.
"""

import struct
from dataclasses import dataclass, replace
from itertools import count

from tests.aged_logs import BEGINNING_MS, crc32c, varint


@dataclass(frozen=True)
class Batch:
    """`records` has offset, key and value of each. A marker has `commits`, and one record until it is emptied."""

    first: int
    last: int
    records: tuple
    producer: int = -1
    sequence: int = -1
    commits: bool | None = None
    horizon: bool = False
    leader_epoch: int = 0

    @property
    def marker(self):
        return self.commits is not None

    def encoded(self, codec=None):
        def field(data):
            return b"\1" if data is None else varint(len(data)) + data

        records = [
            b"\0\0" + varint(at - self.first) + field(key) + field(value) + b"\0" for at, key, value in self.records
        ]
        attributes = 0x10 * (self.producer >= 0) | 0x20 * self.marker | 0x40 * self.horizon | bool(codec)
        body = struct.pack(
            ">hiqqqhii",
            *(attributes, self.last - self.first, BEGINNING_MS, BEGINNING_MS),
            *(self.producer, -(self.producer < 0), self.sequence, len(records)),
        )
        body += (codec or bytes)(b"".join(varint(len(each)) + each for each in records))
        crc = crc32c()()
        crc.update(body)
        return struct.pack(">qiibI", self.first, len(body) + 9, self.leader_epoch, 2, crc.getValue()) + body


class Log(list):
    """A log as it is written."""

    def __init__(self):
        super().__init__()
        self._sequences = {}

    @property
    def end(self):
        return self[-1].last + 1 if self else 0

    def send(self, producer, **values):
        records = tuple(
            (self.end + nth, key.encode(), value and value.encode()) for nth, (key, value) in enumerate(values.items())
        )
        sequence = self._sequences.get(producer, 0) if producer >= 0 else -1
        self._sequences[producer] = sequence + len(records)
        self.append(Batch(self.end, self.end + len(records) - 1, records, producer, sequence))
        return self

    def ends(self, producer, *, commits):
        record = self.end, struct.pack(">hh", 0, commits), struct.pack(">hi", 0, 0)
        self.append(Batch(self.end, self.end, (record,), producer, commits=commits))
        return self

    def commit(self, producer, **values):
        return (self.send(producer, **values) if values else self).ends(producer, commits=True)

    def abort(self, producer, **values):
        return (self.send(producer, **values) if values else self).ends(producer, commits=False)


def drawn(dice):
    """Return a healthy log without an open transaction, of plain producers and of transactional ones that overlap."""
    log, opened, values = Log(), set(), count()
    keys, producers = dice.choice([3, 12, 60]), dice.choice([[-1], [1], [1, 2, 3], [-1, 1, 2]])
    for _ in range(dice.randint(10, 120)):
        producer = dice.choice(producers)
        if producer in opened and dice.random() < 0.6:
            log.ends(producer, commits=dice.random() < 0.7)
            opened.remove(producer)
            continue
        some = {f"k{dice.randrange(keys)}": None if dice.random() < 0.3 else str(next(values)) for _ in range(3)}
        log.send(producer, **some)
        opened |= {producer} - {-1}
    for producer in sorted(opened):
        log.commit(producer)
    return log.send(-1, last="1")


def fates(log):
    """Return whether each batch is committed, by its first offset; None if it is open."""
    found, following = {}, {}
    for each in reversed(log):
        if each.marker and each.records:
            following[each.producer] = each.commits
        elif not each.marker:
            found[each.first] = each.producer < 0 or following.get(each.producer)
    return found


def stable(log):
    """Return the last stable offset."""
    return min((first for first, fate in fates(log).items() if fate is None), default=log[-1].last + 1 if log else 0)


def served(log):
    """Return the records that a read_committed consumer gets."""
    fate, end = fates(log), stable(log)
    return [record for each in log if fate.get(each.first) and each.first < end for record in each.records]


def serves(log):
    """Return the offset of the value of each key that such a consumer is left with."""
    last = {key: (offset, value) for offset, key, value in served(log)}
    return {key: offset for key, (offset, value) in last.items() if value is not None}


def cleaned(log, below, *, passes=1, active=()):
    """Return a log after passes of the cleaner below an offset. `active` producers keep their last batch."""
    for _ in range(passes):
        log = _one_pass(log, min(below, stable(log)), active)
    return log


def _one_pass(log, below, active):
    fate, dirty = fates(log), [each for each in log if each.last < below]
    newest = {key: offset for each in dirty if fate.get(each.first) for offset, key, _ in each.records}
    last_of = {each.producer: each for each in log if each.producer in active and not each.marker}
    kept, with_batches = [], set()
    for each in dirty:
        if each.marker:
            needed = each.producer in with_batches
            with_batches.discard(each.producer)
            left = replace(
                each, horizon=each.horizon or not needed, records=each.records * (needed or not each.horizon)
            )
        else:
            with_batches.add(each.producer)
            records = [it for it in each.records if fate[each.first] and newest[it[1]] == it[0]]
            records = [it for it in records if it[2] is not None or not each.horizon]
            left = replace(each, records=tuple(records), horizon=each.horizon or any(it[2] is None for it in records))
        if left.records or each is dirty[-1] or each is last_of.get(each.producer):
            kept.append(left)
    return kept + log[len(dirty) :]


def caught_up(log, down_at, leader):
    """Return the replica of a follower that had a log below an offset, and has fetched the rest from the leader."""
    return [each for each in log if each.first < down_at] + [each for each in leader if each.first >= down_at]


def write(path, partitions, *, codec=None, segments=None):
    """Write a log directory for each broker. `partitions` has the replicas of each topic, in the order of the brokers.

    `segments` has the base offsets of further segments, by topic. Return the directories.
    """
    folders = [path / f"b{number + 1}" for number in range(max(map(len, partitions.values())))]
    for number, folder in enumerate(folders):
        mine = {topic: replicas[number] for topic, replicas in partitions.items() if number < len(replicas)}
        for topic, log in mine.items():
            (folder / f"{topic}-0").mkdir(parents=True)
            bases = [0, *(segments or {}).get(topic, ())]
            for base, end in zip(bases, [*bases[1:], 1 << 62], strict=True):
                batches = [each.encoded(codec) for each in log if base <= each.first < end]
                if batches or not base:
                    (folder / f"{topic}-0" / f"{base:020}.log").write_bytes(b"".join(batches))
        (folder / "meta.properties").write_text(f"node.id={number + 1}\ncluster.id=c1\n")
        ends = {topic: log[-1].last + 1 if log else 0 for topic, log in mine.items()}
        for name, offsets in (("replication", ends), ("cleaner", dict.fromkeys(ends, 0))):
            lines = "".join(f"{topic} 0 {offset}\n" for topic, offset in offsets.items())
            (folder / f"{name}-offset-checkpoint").write_text(f"0\n{len(offsets)}\n{lines}")
    return folders
