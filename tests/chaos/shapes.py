"""An application of many shapes, for test_shapes.py. Its inputs and outputs are JSON objects with a number.

Without transactions, one step is always a batch behind the other. So a kill at any moment repeats a batch
(write-first) or loses one (commit-first).
"""

import argparse
import json
import signal
import sqlite3
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

BATCH, POLL_S, TIMEOUT_S = 200, 0.3, 30


class Input(NamedTuple):
    key: bytes | str
    fields: dict
    topic: str = ""
    partition: int = 0
    offset: int = 0


def arguments():
    parser = argparse.ArgumentParser()
    for name in ("bootstrap", "group", "transactional-id", "target", "database"):
        parser.add_argument(f"--{name}")
    parser.add_argument("--topics", nargs="+", help="read these topics")
    parser.add_argument("--checkpoint", type=Path, help="keep their offsets in this file, and join no group")
    parser.add_argument("--file", type=Path, help="read the lines of this file")
    parser.add_argument("--table", help="read the rows of this table")
    parser.add_argument("--delivery", choices=["transactions", "write-first", "commit-first"], default="transactions")
    parser.add_argument("--multiply", type=int, default=1, help="the amount by this")
    parser.add_argument("--add", type=int, default=0, help="this to the amount")
    parser.add_argument("--metadata", action="store_true", help="add the timestamp and the header region as fields")
    parser.add_argument("--dead-letters", help="the topic for inputs whose amount ends in 0")
    parser.add_argument("--misroute", action="store_true", help="00 goes to both topics, and 10 to neither")
    parser.add_argument("--rows", help="insert a row for each input into this table as well")
    parser.add_argument("--idempotent", action="store_true", help="that table has a primary key")
    parser.add_argument("--create", help="create this topic at the start")
    return parser.parse_args()


def new_consumer(options, **settings):
    return Consumer(
        {
            "bootstrap.servers": options.bootstrap,
            "group.id": options.group,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "isolation.level": "read_committed",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
            **settings,
        }
    )


def partitions(consumer, topic):
    return set(consumer.list_topics(topic, TIMEOUT_S).topics[topic].partitions)


def connect(options):
    return sqlite3.connect(options.database.removeprefix("jdbc:sqlite:"), timeout=TIMEOUT_S)


def next_offsets(batch):
    ends = {(each.topic, each.partition): each.offset + 1 for each in batch}
    return [TopicPartition(topic, partition, offset) for (topic, partition), offset in ends.items()]


class Topics:
    """Inputs from topics, whose offsets are kept by a group or in a checkpoint."""

    def __init__(self, options):
        self.options, self.consumer = options, new_consumer(options)
        if options.checkpoint is None:
            self.consumer.subscribe(options.topics)
            return
        [topic] = options.topics
        self.saved = json.loads(options.checkpoint.read_text()) if options.checkpoint.exists() else {}
        starts = {each: self.saved.get(str(each), 0) for each in partitions(self.consumer, topic)}
        self.consumer.assign([TopicPartition(topic, partition, offset) for partition, offset in starts.items()])

    def poll(self):
        return [self.parse(each) for each in self.consumer.consume(BATCH, POLL_S) if each.error() is None]

    def parse(self, record):
        fields = json.loads(record.value())
        if self.options.metadata:
            fields |= {"timestamp_ms": record.timestamp()[1], "region": dict(record.headers())["region"].decode()}
        return Input(record.key(), fields, record.topic(), record.partition(), record.offset())

    def commit(self, batch):
        if not batch:
            return
        if self.options.checkpoint is None:
            self.consumer.commit(offsets=next_offsets(batch), asynchronous=False)
            return
        self.saved |= {str(each.partition): each.offset for each in next_offsets(batch)}
        draft = self.options.checkpoint.with_suffix(".new")
        draft.write_text(json.dumps(self.saved))
        draft.replace(self.options.checkpoint)


class Numbered:
    """Inputs from a file or a table. The committed outputs say with which number to go on."""

    def __init__(self, options):
        self.options, self.next = options, 0
        self.database = connect(options) if options.table else None
        reader = new_consumer(options, **{"enable.partition.eof": True})
        left = partitions(reader, options.target)
        reader.assign([TopicPartition(options.target, partition, OFFSET_BEGINNING) for partition in left])
        while left:
            record = reader.poll(TIMEOUT_S)
            if record is None:
                sys.exit(f"the end of {options.target} was not reached in the partitions {sorted(left)}")
            if record.error() is None:
                self.next = max(self.next, json.loads(record.value())["number"] + 1)
            elif record.error().code() == KafkaError._PARTITION_EOF:
                left.discard(record.partition())
        reader.close()

    def poll(self):
        time.sleep(POLL_S)
        if self.database is None:
            values = self.options.file.read_bytes().split(b"\n")[self.next : -1]  # the last line is not complete
        else:
            query = f'SELECT value FROM "{self.options.table}" WHERE number >= ? ORDER BY number'
            values = [value for (value,) in self.database.execute(query, (self.next,))]
        self.next += len(values)
        return [Input(fields["key"], fields) for fields in map(json.loads, values)]


class Writer:
    """Writes the outputs of a batch."""

    def __init__(self, options):
        self.options = options
        settings = {"bootstrap.servers": options.bootstrap, "enable.idempotence": True}
        if options.delivery == "transactions":
            settings |= {"transactional.id": options.transactional_id, "transaction.timeout.ms": 10_000}
        self.producer = Producer(settings)
        if options.delivery == "transactions":
            self.producer.init_transactions(TIMEOUT_S)
        if options.rows:
            self.database = connect(options)
            columns = f"number bigint {'PRIMARY KEY' * options.idempotent}, key text, amount bigint"
            self.database.execute(f'CREATE TABLE IF NOT EXISTS "{options.rows}" ({columns})')

    def topics(self, amount):
        options = self.options
        if options.dead_letters is None or amount % 10:
            return [options.target]
        mistakes = {0: [options.dead_letters, options.target], 10: []} if options.misroute else {}
        return mistakes.get(amount % 100, [options.dead_letters])

    def write(self, batch):
        options, errors = self.options, []

        def delivered(error, _record):
            errors.append(error)

        for each in batch:
            amount = each.fields["amount"]
            value = json.dumps(each.fields | {"amount": amount * options.multiply + options.add})
            for topic in self.topics(amount):
                self.producer.produce(topic, value, each.key, each.partition, on_delivery=delivered)
        if self.producer.flush(TIMEOUT_S) or any(errors):
            sys.exit(f"outputs were not acknowledged: {next(filter(None, errors), 'timed out')}")
        if options.rows:
            with self.database:
                insert = f'INSERT OR IGNORE INTO "{options.rows}" VALUES (:number, :key, :amount)'
                self.database.executemany(insert, [each.fields for each in batch])


def create_topic(options):
    admin = AdminClient({"bootstrap.servers": options.bootstrap})
    try:
        admin.create_topics([NewTopic(options.create, 1, 3)])[options.create].result(TIMEOUT_S)
    except KafkaException as error:
        if error.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
            raise


def in_transaction(source, writer, batch):
    producer = writer.producer
    producer.begin_transaction()
    writer.write(batch)
    if isinstance(source, Topics):
        producer.send_offsets_to_transaction(next_offsets(batch), source.consumer.consumer_group_metadata(), TIMEOUT_S)
    producer.commit_transaction(TIMEOUT_S)


def main():
    options, stopping = arguments(), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    if options.create:
        create_topic(options)
    writer = Writer(options)  # before the source, so that the last transaction of an earlier process has ended
    source = Topics(options) if options.topics else Numbered(options)
    sys.stdout.write("reading\n")
    sys.stdout.flush()
    previous = []
    while previous or not stopping.is_set():
        batch = [] if stopping.is_set() else source.poll()
        if options.delivery == "write-first":
            writer.write(batch)
            source.commit(previous)
        elif options.delivery == "commit-first":
            source.commit(batch)
            writer.write(previous)
        elif batch:
            in_transaction(source, writer, batch)
        previous = batch
    if options.topics:
        source.consumer.close()


if __name__ == "__main__":
    main()
