"""The program that the run `episodes` was recorded with. It books each order once, and announces it at least once."""

import json
import os
import signal
import sqlite3
import uuid

from confluent_kafka import Consumer, Producer

SCHEMA = """
CREATE TABLE IF NOT EXISTS totals (customer text PRIMARY KEY, cents int);
CREATE TABLE IF NOT EXISTS revenue (shop text PRIMARY KEY, cents int);
CREATE TABLE IF NOT EXISTS outbox (id text PRIMARY KEY, customer text, item text, receipt text, sent int);
INSERT OR IGNORE INTO revenue VALUES ('main', 0);
"""


def book(database, order):
    row = {**order, "receipt": str(uuid.uuid4())}
    if database.execute("INSERT OR IGNORE INTO outbox VALUES (:id, :customer, :item, :receipt, 0)", row).rowcount:
        add = "UPDATE SET cents = cents + :cents"
        database.execute(f"INSERT INTO totals VALUES (:customer, :cents) ON CONFLICT DO {add}", row)
        database.execute("UPDATE revenue SET cents = cents + :cents", row)


def announce(database, producer):
    unsent = database.execute("SELECT id, customer, item, receipt FROM outbox WHERE NOT sent ORDER BY rowid").fetchall()
    errors = []
    for order, customer, item, receipt in unsent:
        value = json.dumps({"id": order, "item": item, "receipt": receipt})
        producer.produce(os.environ["TARGET"], value, customer, on_delivery=lambda error, _: errors.append(error))
    if producer.flush(30) or any(errors):
        raise SystemExit("an announcement was not acknowledged")
    with database:
        database.execute("UPDATE outbox SET sent = 1 WHERE NOT sent")


def main():
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    database = sqlite3.connect(os.environ["DATABASE"], timeout=30)
    database.executescript(SCHEMA)
    servers = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
    group = {"group.id": os.environ["GROUP"], "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    producer = Producer({**servers, "enable.idempotence": True})
    consumer = Consumer({**servers, **group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([os.environ["SOURCE"]])
    while not stopped:
        if records := [record for record in consumer.consume(50, 0.2) if not record.error()]:
            with database:
                for record in records:
                    book(database, json.loads(record.value()))
            announce(database, producer)
            consumer.commit(asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    main()
