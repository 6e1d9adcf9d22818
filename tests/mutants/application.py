"""The application of the recorded runs: a running total by key, with confluent-kafka and nothing of onceproof.

    input    k3  {"number":17,"key":"k3","amount":812,"text":"9c…"}
    output   k3  {"number":17,"amount":812,"text":"9C…","total":1040}        in the partition of its input

The totals of a partition are the metadata of its committed offset, so they are in the transaction of the outputs.
"""

import json
import os
import signal
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

RECORDS_MAX, FILL_S, CALL_S = 12, 0.3, 30


class Totals:
    def __init__(self):
        common = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
        self.producer = Producer(
            {**common, "transactional.id": os.environ["TRANSACTIONAL_ID"], "transaction.timeout.ms": 10_000}
        )
        self.producer.init_transactions(CALL_S)
        self.consumer = Consumer(
            {
                **common,
                "group.id": os.environ["GROUP"],
                "enable.auto.commit": False,
                "auto.offset.reset": "earliest",
                "isolation.level": "read_committed",
                "session.timeout.ms": 6000,
                "heartbeat.interval.ms": 1000,
            }
        )
        self.records, self.totals = [], {}
        self.consumer.subscribe([os.environ["SOURCE"]], on_revoke=self.forget, on_lost=self.forget)

    def forget(self, *_):
        """The next owner of the partitions begins at their committed offsets."""
        self.records, self.totals = [], {}

    def fill(self):
        deadline = time.monotonic() + FILL_S
        while len(self.records) < RECORDS_MAX and time.monotonic() < deadline:
            record = self.consumer.poll(0.05)
            if record is not None and record.error() is None:
                self.records.append(record)

    def totals_of(self, record):
        if record.partition() not in self.totals:
            [committed] = self.consumer.committed([TopicPartition(record.topic(), record.partition())], CALL_S)
            self.totals[record.partition()] = json.loads((committed.metadata or "{}").rstrip("\0"))
        return self.totals[record.partition()]

    def commit(self):
        """An error ends the process, and the next one begins with what was committed."""
        offsets = {}
        self.producer.begin_transaction()
        for record in self.records:
            order, totals = json.loads(record.value()), self.totals_of(record)
            total = totals[order["key"]] = totals.get(order["key"], 0) + order["amount"]
            value = {
                "number": order["number"],
                "amount": order["amount"],
                "text": order["text"].upper(),
                "total": total,
            }
            partition = record.partition()
            self.producer.produce(os.environ["TARGET"], json.dumps(value), record.key(), partition)
            offsets[partition] = TopicPartition(record.topic(), partition, record.offset() + 1, json.dumps(totals))
        self.producer.flush(CALL_S)
        group = self.consumer.consumer_group_metadata()
        self.producer.send_offsets_to_transaction(list(offsets.values()), group, CALL_S)
        self.producer.commit_transaction(CALL_S)
        self.records = []


def main():
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    totals = Totals()
    while not stopping.is_set():
        totals.fill()
        if totals.records:
            totals.commit()
    totals.consumer.close()


if __name__ == "__main__":
    main()
