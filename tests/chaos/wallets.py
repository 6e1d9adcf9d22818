"""Opens wallets and credits them, from two topics whose keys are binary numbers. A credit has its id in a header.

    python wallets.py BOOTSTRAP DATABASE_FILE

It publishes a receipt at least once. Only with REMEMBER=yes does it skip a credit that it has applied before.
"""

import io
import json
import os
import sqlite3
import sys

import fastavro
from confluent_kafka import Consumer, Producer

CREDIT = {"type": "record", "name": "Credit", "fields": [{"name": "details", "type": "string"}]}
SCHEMA = """
CREATE TABLE IF NOT EXISTS wallets (number integer PRIMARY KEY, owner text, cents integer DEFAULT 0);
CREATE TABLE IF NOT EXISTS applied (id text PRIMARY KEY, invoice text UNIQUE);
"""


def apply(database, record):
    """Return the receipt of a credit."""
    wallet = int.from_bytes(record.key())
    if record.topic() == "opened":
        owner = json.loads(record.value())["owner"]
        database.execute("INSERT OR IGNORE INTO wallets (number, owner) VALUES (?, ?)", [wallet, owner])
        return None
    details = json.loads(fastavro.schemaless_reader(io.BytesIO(record.value()[5:]), CREDIT)["details"])
    credit = dict(record.headers())["id"].decode()
    is_new = database.execute("INSERT OR IGNORE INTO applied VALUES (?, ?)", [credit, details["invoice"]]).rowcount
    if is_new or os.environ.get("REMEMBER") != "yes":
        database.execute("UPDATE wallets SET cents = cents + ? WHERE number = ?", [details["cents"], wallet])
    return {"key": record.key(), "value": record.value(), "headers": {"credit": credit}}


def main(bootstrap, file):
    database = sqlite3.connect(file, timeout=30)
    database.executescript(SCHEMA)
    settings = {"group.id": "wallets", "auto.offset.reset": "earliest", "session.timeout.ms": 6_000}
    consumer = Consumer({"bootstrap.servers": bootstrap, "enable.auto.commit": False, **settings})
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    consumer.subscribe(["opened", "credited"])
    while True:
        records = [record for record in consumer.consume(100, 0.2) if not record.error()]
        with database:
            receipts = [apply(database, record) for record in records]
        for receipt in filter(None, receipts):
            producer.produce("receipts", on_delivery=lambda error, _: error and os._exit(1), **receipt)
        if records:
            producer.flush()
            consumer.commit(asynchronous=False)


if __name__ == "__main__":
    main(*sys.argv[1:])
