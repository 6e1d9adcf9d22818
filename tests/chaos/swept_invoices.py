"""Store the lines of each invoice in PostgreSQL, and announce it. The argument names one way of doing that.

right            one transaction, and an announcement at each delivery
patient          the same, with a long back-off after a failed write
announce-if-new  a redelivery changes no row, so its announcement is never sent
line-by-line     each line has its own transaction, and a redelivery looks only at the first
commit-on-timer  offsets are committed by the client's own thread, whether or not the work is done
"""

import json
import os
import sys
import time
from contextlib import nullcontext

import psycopg
from confluent_kafka import Consumer, KafkaException, Producer

WAY = sys.argv[1]
BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
TABLE = "CREATE TABLE IF NOT EXISTS lines (invoice text, item text, PRIMARY KEY (invoice, item))"
ADD = "INSERT INTO lines VALUES (%s, %s) ON CONFLICT DO NOTHING"


def store(invoice):
    """Return whether it is new."""
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        if database.execute("SELECT 1 FROM lines WHERE invoice = %s", [invoice["id"]]).fetchone():
            return False
        with nullcontext() if WAY == "line-by-line" else database.transaction():
            for item in invoice["items"]:
                database.execute(ADD, [invoice["id"], item])
    return True


def store_patiently(invoice):
    while True:
        try:
            return store(invoice)
        except psycopg.Error:
            time.sleep(9 if WAY == "patient" else 0.1)


def announce(invoice):
    errors = []
    producer.produce("announced", json.dumps(invoice), invoice["id"], on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        sys.exit(str(errors))


def commit():
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        sys.stderr.write(f"{error}\n")


with psycopg.connect(os.environ["DATABASE_URL"]) as setup:
    setup.execute("SELECT pg_advisory_xact_lock(1)")
    if setup.execute("SELECT to_regclass('lines')").fetchone() == (None,):
        setup.execute(TABLE)
producer = Producer({**BROKERS, "enable.idempotence": True})
timer = {"enable.auto.commit": WAY == "commit-on-timer", "auto.commit.interval.ms": 2_000}
consumer = Consumer({**BROKERS, **timer, "group.id": "invoices", "auto.offset.reset": "earliest"})
consumer.subscribe(["invoices"])
while True:
    record = consumer.poll(0.1)
    if record is None or record.error():
        continue
    event = json.loads(record.value())
    if store_patiently(event) or WAY != "announce-if-new":
        announce(event)
    if WAY != "commit-on-timer":
        commit()
