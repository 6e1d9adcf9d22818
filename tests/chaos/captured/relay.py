"""Copy a table into a topic once, and then the changes that its trigger logs: relay.py BOOTSTRAP JDBC_URL STATE.

With HASTY set, it takes a snapshot or a transaction for complete as soon as it has begun it.
"""

import os
import sys
import time
from pathlib import Path

import psycopg
from confluent_kafka import Producer

BATCH = 200
IS_HASTY = "HASTY" in os.environ
producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True})
database = psycopg.connect(sys.argv[2].removeprefix("jdbc:"), autocommit=True)
snapshot_mark = Path(sys.argv[3], "snapshot")
last_transaction = Path(sys.argv[3], "transaction")


def fail(error, _record):
    if error:
        os._exit(1)


def publish(rows):
    for key, content in rows:
        producer.produce("shop.customers", key=str(key), value=content, on_delivery=fail)
    producer.flush()


def take_snapshot():
    if IS_HASTY:
        snapshot_mark.touch()
    database.execute("DELETE FROM changelog")
    rows = database.execute("SELECT id, to_json(customers)::text FROM customers").fetchall()
    for first in range(0, len(rows), BATCH):
        publish(rows[first : first + BATCH])
    snapshot_mark.touch()


if not snapshot_mark.exists():
    take_snapshot()
if IS_HASTY and last_transaction.exists():
    database.execute("DELETE FROM changelog WHERE tx = %s", [int(last_transaction.read_text() or 0)])
while True:
    changes = database.execute("SELECT seq, tx, id, content FROM changelog ORDER BY seq LIMIT %s", [BATCH]).fetchall()
    if not changes:
        time.sleep(0.1)
        continue
    publish(change[2:] for change in changes)
    database.execute("DELETE FROM changelog WHERE seq = ANY(%s)", [[change[0] for change in changes]])
    last_transaction.write_text(str(changes[-1][1]))
