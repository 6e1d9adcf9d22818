"""Adds up each customer's orders in a SQLite file, and keeps its positions in the same transactions.

    python sqlite_totals.py FILE [fixed]

Unless it is fixed, it stores the offset of the last order in place of the next one, and so adds that order again.
"""

import json
import os
import sqlite3
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer

ADD = "INSERT INTO totals VALUES (?, ?) ON CONFLICT (customer) DO UPDATE SET cents = cents + excluded.cents"


def main(file, fixed=""):
    database = sqlite3.connect(file, timeout=30, isolation_level=None)
    database.execute("CREATE TABLE IF NOT EXISTS totals (customer TEXT PRIMARY KEY, cents INTEGER)")
    database.execute("CREATE TABLE IF NOT EXISTS offsets (part INTEGER PRIMARY KEY, next INTEGER)")

    def assigned(consumer, partitions):
        stored = dict(database.execute("SELECT part, next FROM offsets"))
        for each in partitions:
            each.offset = stored.get(each.partition, OFFSET_BEGINNING)
        consumer.assign(partitions)

    settings = {"group.id": "totals", "enable.auto.commit": False, "session.timeout.ms": 6_000}
    consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
    consumer.subscribe(["orders"], on_assign=assigned)
    while True:
        if records := [each for each in consumer.consume(200, 0.2) if not each.error()]:
            database.execute("BEGIN IMMEDIATE")
            stored = dict(database.execute("SELECT part, next FROM offsets"))
            for each in (it for it in records if it.offset() >= stored.get(it.partition(), 0)):
                if (value := each.value() or b"").startswith(b"{"):
                    database.execute(ADD, [(order := json.loads(value))["customer"], order["cents"]])
                database.execute("REPLACE INTO offsets VALUES (?, ?)", [each.partition(), each.offset() + bool(fixed)])
            database.execute("COMMIT")


if __name__ == "__main__":
    main(*sys.argv[1:])
