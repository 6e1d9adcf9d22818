"""The drawn program: `python -m tests.drawn.program SHAPE SINK POSITION WRITES [MISTAKE]`, as a single instance.

It logs each batch that it has read and each write *before* it acts on them, so a SIGKILL cannot hide either. Whether a
write without an answer took effect is not guessed: each write carries a receipt, and at SIGTERM the program logs the
receipts that the sink has. `truth.py` reads that log.
"""

import json
import os
import signal
import sys
import time
import uuid
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from tests.drawn import sinks
from tests.drawn.names import fields_in_environment, renamed
from tests.drawn.shapes import Input, shape_of

MARK = "drawn: "
_ATTEMPTS, _BACKOFF_S = 150, 0.2
_BEFORE_CHECKPOINT_S = 0.03  # in which an aimed kill finds rows that no checkpoint covers


class Source:
    """The input topics. A position has the next offset of each `SIDE.PARTITION` that has been read."""

    def __init__(self, *, member):
        self._topics, self._member = os.environ["SOURCES"].split(), member
        # A static member gets its partitions back without waiting for the session of its predecessor.
        static = {"group.instance.id": "only", "session.timeout.ms": 10_000} if member else {}
        self.consumer = Consumer(sinks.consumer_config() | static)
        self._own_names = {outer: own for own, outer in fields_in_environment().items()}
        self._places = {
            f"{side}.{partition}": (topic, partition)
            for side, topic in enumerate(self._topics)
            for partition in sinks.partitions_of(self.consumer, topic)
        }

    def offsets(self, position):
        return [TopicPartition(*self._places[place], offset) for place, offset in position.items()]

    def position(self):
        found = self.consumer.committed(self.offsets(dict.fromkeys(self._places, 0)), sinks.DEADLINE_S)
        if errors := [each.error for each in found if each.error]:
            raise OSError(errors)
        return {f"{self._topics.index(it.topic)}.{it.partition}": it.offset for it in found if it.offset > 0}

    def commit(self, position):
        self.consumer.commit(offsets=self.offsets(position), asynchronous=False)

    def begin(self, position):
        if self._member:
            self.consumer.subscribe(self._topics)
        else:
            self.consumer.assign(self.offsets(dict.fromkeys(self._places, OFFSET_BEGINNING) | position))

    def read(self, interval_s):
        return [self._decoded(each) for each in self.consumer.consume(5_000, interval_s) if each.error() is None]

    def _decoded(self, record):
        value = {name: each for name, each in json.loads(record.value()).items() if name != "text"}
        place = self._topics.index(record.topic()), record.partition(), record.offset()
        return Input(*place, record.timestamp()[1], record.key().decode(), renamed(value, self._own_names))


class Application:
    """Unless the position is in a checkpoint, the state is saved ahead of each write, under the name of its position.

    A successor so finds the state of whichever position was stored.
    """

    def __init__(self, shape, kept_in, writes, mistake="", *, source, sink, folder, log, sleep=time.sleep):
        self._shape, self._kept_in, self._mistake = shape_of(shape, writes), kept_in, mistake
        self._source, self._sink, self._folder, self._log, self._sleep = source, sink, folder, log, sleep
        self.position, self._state = self._restored()
        if mistake == "state-not-restored":
            self._state = {}
        log(began=self.position)

    def _restored(self):
        if self._kept_in == "checkpoint":
            return self._load("checkpoint") if (self._folder / "checkpoint").exists() else ({}, {})
        position = (self._sink if self._kept_in == "sink" else self._source).position()
        return position, self._load(self._state_file(position)) if position and self._shape.stateful else {}

    def _state_file(self, position):
        if self._mistake == "state-ahead":  # a local store, which no abort rolls back
            return "state"
        return "state" + "".join(f"-{place}.{offset}" for place, offset in sorted(position.items()))

    def _load(self, name):
        return json.loads((self._folder / name).read_text())

    def _save(self, name, content):
        (self._folder / "new").write_text(json.dumps(content))
        (self._folder / "new").replace(self._folder / name)

    def process(self, batch):
        batch = [each for each in batch if each.offset >= self.position.get(each.place, 0)]  # a rebalance may rewind
        if not batch:
            return
        self._log(read=batch)
        rows = [row for each in batch for row in self._shape.step(self._state, each)]
        self.position = self.position | {each.place: each.offset + 1 for each in batch}
        if self._mistake == "older-value-wins":  # one row for each key, as MERGE demands, but the first one
            rows = list({each.key: each for each in reversed(rows)}.values())
        if self._shape.stateful and self._kept_in != "checkpoint":
            self._save(self._state_file(self.position), self._state)
        if self._mistake == "position-first":
            self._save_position()
            self._write(rows)
        else:
            self._write(rows)
            self._save_position()

    def _save_position(self):
        if self._kept_in == "group":
            self._source.commit(self.position)
        elif self._kept_in == "checkpoint":
            self._sleep(_BEFORE_CHECKPOINT_S)
            self._save("checkpoint", [self.position, self._state])

    def _write(self, rows):
        position = self.position if self._kept_in in ("transaction", "sink") else None
        if not rows and position is None:
            return
        for attempt in range(_ATTEMPTS):
            try:
                if attempt and self._kept_in == "sink" and self._sink.position() == position:
                    return  # only the answer was lost
                self._log(write=(receipt := uuid.uuid4().hex[:12]), rows=rows)
                self._sink.write(rows, receipt, position)
                self._log(stored=receipt)
                return
            except OSError as error:
                self._log(failed=str(error)[:300])
                if self._mistake == "failed-write-dropped":
                    return
                self._sleep(_BACKOFF_S)
        raise SystemExit(f"a write has failed {_ATTEMPTS} times")


def log(**entry):
    sys.stdout.write(f"\n{MARK}{json.dumps(entry)}\n")  # a line of the client's own log may be unfinished
    sys.stdout.flush()


def main(shape, sink_name, kept_in, writes, mistake=""):
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    source = Source(member=kept_in in ("transaction", "group"))
    if sink_name == "topic":
        sink = sinks.Topic(source)
    else:
        sink = (sinks.Delta if sink_name == "delta" else sinks.PostgreSQL)(shape_of(shape, writes).columns, writes)
    folder = Path(os.environ["STATE"]) if "STATE" in os.environ else None
    application = Application(shape, kept_in, writes, mistake, source=source, sink=sink, folder=folder, log=log)
    source.begin(application.position)
    while not stopping:
        application.process(source.read(0.4 if sink_name == "delta" else 0.2))
    log(receipts=sink.receipts())
    source.consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
