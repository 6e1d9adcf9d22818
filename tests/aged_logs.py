"""Healthy histories of transactions as the bytes of logs, and what retention, compaction and copying make of them."""

import random
import struct
from dataclasses import dataclass, field
from functools import cache
from itertools import count

from onceproof.harness.base import coordinators
from tests.kafka_writer import java

STATES = "__transaction_state"
EMPTY, ONGOING, PREPARE_COMMIT, PREPARE_ABORT, COMPLETE_COMMIT, COMPLETE_ABORT = range(6)
BEGINNING_MS = 1_790_000_000_000


@dataclass(frozen=True)
class Batch:
    """A batch of one record. `at` is when it was appended, and `skew` by how much its broker's clock was ahead."""

    offset: int
    at: int
    key: bytes
    value: bytes | None
    producer: int = -1
    epoch: int = -1
    sequence: int = -1
    attributes: int = 0
    skew: int = 0
    leader: int = 0

    def encoded(self, timed=True):
        value = b"\1" if self.value is None else varint(len(self.value)) + self.value
        record = b"\0\0\0" + varint(len(self.key)) + self.key + value + b"\0"
        at = self.at + self.skew if timed else -1
        body = struct.pack(">hiqqqhii", self.attributes, 0, at, at, self.producer, self.epoch, self.sequence, 1)
        body += varint(len(record)) + record
        crc = crc32c()()
        crc.update(body)
        return struct.pack(">qiibI", self.offset, len(body) + 9, self.leader, 2, crc.getValue()) + body


@cache
def crc32c():
    return java("java.util.zip.CRC32C")


def varint(number):
    number, written = number << 1, b""
    while number > 127:
        number, written = number >> 7, written + bytes([number & 127 | 128])
    return written + bytes([number])


@dataclass
class History:
    """The logs of one topic, and of the partition of __transaction_state with the ids of its producers."""

    topic: str
    version: int = 0
    now: int = BEGINNING_MS
    timeout_ms: int = 60_000
    coordinator: int = 0
    states: list = field(default_factory=list)
    partitions: list = field(default_factory=lambda: [[], []])
    clocks: list = field(default_factory=lambda: [(0, 0), (0, 0)])  # leader epoch and skew
    sequences: dict = field(default_factory=dict)

    def state(self, name, producer, epoch, status, partitions=()):
        value = struct.pack(">hqhib", self.version // 2, producer, epoch, self.timeout_ms, status)
        numbers, topic, times = struct.pack(f">{len(partitions)}i", *partitions), self.topic.encode(), bytes(16)
        if self.version == 2:
            named = bytes([2, len(topic) + 1]) + topic + bytes([len(partitions) + 1]) + numbers + b"\0"
            value += (named if partitions else b"\0") + times + b"\1\2\2\0\2"
        else:
            value += struct.pack(">ih", 1, len(topic)) + topic + struct.pack(">i", len(partitions)) + numbers + times
        self.record(name, value)

    def record(self, name, value):
        self.states.append(Batch(len(self.states), self.now, struct.pack(">hh", 0, len(name)) + name.encode(), value))

    def batch(self, partition, producer, epoch):
        sequence = next(self.sequences.setdefault((partition, producer, epoch), count()))
        self._append(partition, b"key", b"value", producer, epoch, sequence, 0x10)

    def marker(self, partition, producer, epoch, commit):
        key, value = struct.pack(">hh", 0, commit), struct.pack(">hi", 0, self.coordinator)
        self._append(partition, key, value, producer, epoch, -1, 0x30)

    def _append(self, partition, *fields):
        log, (leader, skew) = self.partitions[partition], self.clocks[partition]
        log.append(Batch(len(log), self.now, *fields, skew=skew, leader=leader))

    def transaction(self, name, producer, epoch, *, commit=True, late=False):
        """Append a transaction of 100 ms in partition 0; with `late`, the previous marker comes again in it."""
        ending = epoch + self.version // 2
        self.state(name, producer, epoch, ONGOING, [0])
        self.now += 40
        self.batch(0, producer, epoch)
        if late:
            self.marker(0, producer, epoch, True)
            self.batch(0, producer, epoch)
        self.now += 40
        self.state(name, producer, ending, PREPARE_COMMIT if commit else PREPARE_ABORT, [0])
        self.now += 5
        self.marker(0, producer, ending, commit)
        self.now += 5
        self.state(name, producer, ending, COMPLETE_COMMIT if commit else COMPLETE_ABORT)
        self.now += 10
        return ending


def producer_steps(history, dice, name, ids):
    """Append the transactions of one transactional id, and yield between any two appends."""
    aborts = dice.choice([0, 0.15, 0.5])
    while True:
        producer, epoch = next(ids), 0
        history.state(name, producer, epoch, EMPTY)
        while dice.random() > 0.02:
            partitions = dice.choice([[0], [1], [0, 1]])
            history.state(name, producer, epoch, ONGOING, partitions)
            for partition in (each for each in partitions for _ in range(dice.choice([0, 1, 1, 1, 2]))):
                yield
                history.batch(partition, producer, epoch)
            commit, fenced = dice.random() >= aborts, dice.random() < 0.05
            commit, epoch = commit and not fenced, epoch + (fenced or history.version == 2)
            for _ in range(1 + (dice.random() < 0.03)):  # an append that has timed out is repeated
                yield
                history.state(name, producer, epoch, PREPARE_COMMIT if commit else PREPARE_ABORT, partitions)
            for partition in partitions * (1 + (dice.random() < 0.1)):
                yield
                history.marker(partition, producer, epoch, commit)
            yield
            history.state(name, producer, epoch, COMPLETE_COMMIT if commit else COMPLETE_ABORT)
            yield
            if fenced:
                epoch += 1
                history.state(name, producer, epoch, EMPTY)
        history.record(name, None)  # the id has expired


def drawn(dice, number, logs, *, skewed):
    """Return a healthy history for the partition `number` of so many of __transaction_state."""
    history, ids = History(f"t{number}", version=dice.choice([0, 2]), timeout_ms=86_400_000), count(1000 * number)
    names = (name for each in count() if coordinators.partition(name := f"id-{each}", logs) == number)
    producers = [producer_steps(history, dice, next(names), ids) for _ in range(dice.randint(1, 3))]
    pauses = dice.choice([[0, 1], [3, 20], [1, 5, 50, 9_000]])
    for step in range(dice.randint(20, 600)):
        if skewed and (step == 0 or dice.random() < 0.01):
            history.clocks = [
                (leader + 1, dice.randint(-3_000, 3_000) // dice.choice([1, 30])) for leader, _ in history.clocks
            ]
        history.coordinator += dice.random() < 0.005
        history.now += dice.choice(pauses)
        next(dice.choice(producers))
    return history


def compacted_states(log, below):
    last = {each.key: each for each in log[:below]}
    return [each for each in log[:below] if last[each.key] is each and each.value is not None] + log[below:]


def compacted(log, below, dice):
    """Remove any batches below an offset, and those markers whose transaction has no batch left."""
    kept, with_batches = [], set()
    for each in log[:below]:
        marker = each.sequence < 0
        if dice.random() < 0.5 or (marker and each.producer in with_batches):
            kept.append(each)
            (with_batches.discard if marker else with_batches.add)(each.producer)
    return kept + log[below:]


def aged(history, dice, *, live):
    """Return the logs by their folders, as retention and compaction leave them. Live copies end anywhere."""

    def copied(log):
        return log[: dice.randint(len(log) // 2, len(log))] if live else log

    states = copied(history.states)
    logs = [(STATES, compacted_states(states, dice.choice([0, dice.randrange(len(states))])))]
    for log in map(copied, history.partitions):
        at = dice.randint(0, max(0, len(log) - 1))
        cleaned = compacted(log, at, dice)
        logs.append((history.topic, dice.choice([log, log[at:], cleaned])))
    return logs


def write(path, logs, *, timed=True):
    """Write a log directory; `logs` has the batches by topic and partition."""
    path.mkdir(parents=True)
    (path / "meta.properties").write_text("node.id=1\ncluster.id=c1\n")
    for (topic, partition), log in logs.items():
        (path / f"{topic}-{partition}").mkdir()
        with (path / f"{topic}-{partition}" / f"{log[0].offset if log else 0:020}.log").open("wb") as segment:
            segment.writelines(each.encoded(timed) for each in log)
    cleaned = "".join(f"{topic} {partition} 0\n" for topic, partition in logs)
    (path / "cleaner-offset-checkpoint").write_text(f"0\n{len(logs)}\n{cleaned}")
    return path


def cluster(path, seed, *, live, timed, skewed, logs=200):
    """Write a log directory with so many aged histories."""
    dice, written = random.Random(seed), {}
    for number in range(logs):
        states, *partitions = aged(drawn(dice, number, logs, skewed=skewed), dice, live=live)
        written |= {(STATES, number): states[1], **{(topic, at): log for at, (topic, log) in enumerate(partitions)}}
    return write(path, written, timed=timed)
