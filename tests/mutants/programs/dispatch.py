"""The two programs of the run `overtaking`. Their end is the same in whichever order the two topics are read.

dispatch.py gateway    publishes each order to `placed`, and each cancellation to `cancelled`
dispatch.py shipper    keeps a row for each order
"""

import json
import os
import signal
import sqlite3
import sys

from confluent_kafka import Consumer
from json_api import Publisher, serve

SCHEMA = "CREATE TABLE IF NOT EXISTS shipments (id text PRIMARY KEY, cents int, status text)"
UPSERTS = {
    "placed": "INSERT INTO shipments VALUES (:id, :cents, 'OPEN') ON CONFLICT DO UPDATE SET cents = :cents",
    "cancelled": "INSERT INTO shipments VALUES (:id, 0, 'CANCELLED') ON CONFLICT DO UPDATE SET status = 'CANCELLED'",
}


def gateway():
    publisher = Publisher()

    def respond(_, path, body):
        publisher.publish({"/orders": "placed", "/cancellations": "cancelled"}[path], body["id"], body)
        return 202, {}

    serve(respond)


def shipper():
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    database = sqlite3.connect(os.environ["DATABASE"], timeout=30)
    database.execute(SCHEMA)
    group = {"group.id": "shipper", "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({"bootstrap.servers": os.environ["BOOTSTRAP"], **group, **offsets})
    consumer.subscribe(list(UPSERTS))
    while not stopped:
        if records := [record for record in consumer.consume(50, 0.2) if not record.error()]:
            with database:
                for record in records:
                    database.execute(UPSERTS[record.topic()], json.loads(record.value()))
            consumer.commit(asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    {"gateway": gateway, "shipper": shipper}[sys.argv[1]]()
