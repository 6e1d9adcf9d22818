"""An at-least-once copier of JSON into a topic, or into a table of SQLite if it has DATABASE.

ODD        what it does with a value that is no JSON: pass, dead-letter, or skip-batch (a mistake)
COMMIT     what it commits: the offset after the last record (next), or the consumer's position
GAPS       `stop`: it takes of a partition's records in a poll only those with contiguous offsets (a mistake)
ISOLATION  the consumer's isolation.level
"""

import json
import os
import signal
import sqlite3
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

ENV = os.environ


def contiguous(batch):
    following = {}
    for record in batch:
        if following.setdefault(record.partition(), record.offset()) == record.offset():
            following[record.partition()] += 1
            yield record


class Copier:
    def __init__(self):
        self.producer = Producer({"bootstrap.servers": ENV["BOOTSTRAP"], "enable.idempotence": True})
        self.database = sqlite3.connect(ENV["DATABASE"].removeprefix("jdbc:sqlite:")) if "DATABASE" in ENV else None
        if self.database:
            self.database.execute(f"CREATE TABLE IF NOT EXISTS {ENV['TARGET']} (number bigint, text text)")

    def write(self, record, fields):
        if self.database:
            self.database.execute(f"INSERT INTO {ENV['TARGET']} VALUES (?, ?)", (fields["number"], fields["text"]))
        else:
            self.producer.produce(ENV["TARGET"], record.value(), record.key())

    def copy(self, batch):
        for record in contiguous(batch) if ENV.get("GAPS") == "stop" else batch:
            try:
                self.write(record, json.loads(record.value()))
            except (TypeError, ValueError) as error:
                if ENV["ODD"] == "skip-batch":
                    break
                if ENV["ODD"] == "pass":
                    self.write(record, {"number": None, "text": None})
                else:
                    self.producer.produce(ENV["DEAD"], json.dumps({"error": str(error), "at": time.time()}))
        self.producer.flush()
        if self.database:
            self.database.commit()


def main():
    stopping, copier = threading.Event(), Copier()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    consumer = Consumer(
        {
            "bootstrap.servers": ENV["BOOTSTRAP"],
            "group.id": ENV["GROUP"],
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "session.timeout.ms": 6_000,
            "heartbeat.interval.ms": 500,
            "enable.partition.eof": True,  # the position then moves over markers
            "isolation.level": ENV.get("ISOLATION", "read_committed"),
        }
    )
    consumer.subscribe([ENV["SOURCE"]])
    while not stopping.is_set():
        polled = consumer.consume(500, 0.1)
        batch = [each for each in polled if each.error() is None]
        copier.copy(batch)
        if ENV.get("COMMIT") == "position":
            offsets = [each for each in consumer.position(consumer.assignment()) if polled and each.offset >= 0]
        else:
            last = {each.partition(): each.offset() for each in batch}
            offsets = [TopicPartition(ENV["SOURCE"], partition, at + 1) for partition, at in last.items()]
        if offsets:
            consumer.commit(offsets=offsets, asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    main()
