"""Take each order from a stock in PostgreSQL, once. The argument names one way of doing that.

read-then-write  the stock is read, and the rest is written back, in one transaction
atomic           the database subtracts
row-lock         the read locks the row
version          the write succeeds only if the stock is still the one that was read
give-up          as atomic, but an order is skipped after three failed attempts
"""

import json
import os
import sys
import time
from contextlib import suppress
from itertools import count

import psycopg
from confluent_kafka import Consumer, KafkaException

WAY = sys.argv[1]
READ = "SELECT units FROM stock WHERE item = %(item)s" + (" FOR UPDATE" if WAY == "row-lock" else "")
SUBTRACT = "UPDATE stock SET units = units - %(units)s WHERE item = %(item)s"
REPLACE = "UPDATE stock SET units = %(rest)s WHERE item = %(item)s"
WRITES = {"atomic": SUBTRACT, "give-up": SUBTRACT, "version": f"{REPLACE} AND units = %(read)s"}
TABLES = """
CREATE TABLE stock (item text PRIMARY KEY, units int);
CREATE TABLE taken (id text PRIMARY KEY);
INSERT INTO stock VALUES ('tea', 1000000), ('sugar', 2000000);
"""


def take(order):
    with psycopg.connect(os.environ["DATABASE_URL"]) as database:
        is_open = database.execute("INSERT INTO taken VALUES (%(id)s) ON CONFLICT DO NOTHING", order).rowcount
        while is_open:
            (read,) = database.execute(READ, order).fetchone()
            amounts = {"read": read, "rest": read - order["units"]}
            is_open = not database.execute(WRITES.get(WAY, REPLACE), order | amounts).rowcount


def take_with_retries(order):
    for _ in range(3) if WAY == "give-up" else count():
        with suppress(psycopg.Error):
            take(order)
            return
        time.sleep(0.1)


with psycopg.connect(os.environ["DATABASE_URL"]) as setup:
    setup.execute("SELECT pg_advisory_xact_lock(1)")
    if setup.execute("SELECT to_regclass('stock')").fetchone() == (None,):
        setup.execute(TABLES)
settings = {"group.id": "stock", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(0.1)
    if record is not None and not record.error():
        with suppress(TypeError, ValueError):  # a tombstone, or a poison record
            take_with_retries(json.loads(record.value()))
        with suppress(KafkaException):
            consumer.commit(asynchronous=False)
