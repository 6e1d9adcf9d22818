"""Sends notices to an API and stores them. Each letter of TRAITS adds something that has tripped a first attempt.

a   it stores how many attempts a call has needed
b   it sends all records of a poll in one call
l   a second instance ends at once, since the first has a lock
s   it skips a notice after three attempts, between which it pauses for long
t   it exits at a tombstone
u   its database user is built in, and it takes only one address of a broker
"""

import json
import os
import sys
import time
from contextlib import suppress
from itertools import count
from urllib.request import Request, urlopen

import psycopg
from confluent_kafka import Consumer, KafkaException

TRAITS = os.environ["TRAITS"]


def connect():
    if "u" in TRAITS:
        return psycopg.connect(host=os.environ["DB_HOST"], port=os.environ["DB_PORT"], user="clerk", autocommit=True)
    return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


def brokers():
    if "u" not in TRAITS:
        return os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    host, port = os.environ["KAFKA_BROKER_LIST"].split(":")
    return f"{host}:{int(port)}"


def post(body):
    """Return the number of the attempt that has succeeded."""
    request = Request(os.environ["ARCHIVE_URL"], json.dumps(body).encode(), {"Content-Type": "application/json"})
    for attempt in count(1):
        with suppress(OSError), urlopen(request, timeout=5):
            return attempt
        if "s" in TRAITS and attempt == 3:
            return attempt
        time.sleep(8 if "s" in TRAITS else 0.05)
    raise AssertionError


def main():
    consumer = Consumer(
        {
            "bootstrap.servers": brokers(),
            "group.id": "archiver",
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "session.timeout.ms": 6_000,
            "heartbeat.interval.ms": 500,
        }
    )
    database = connect()
    if "l" in TRAITS and database.execute("SELECT pg_try_advisory_lock(1)").fetchone() != (True,):
        sys.exit("another instance has the lock")
    with database.transaction():
        database.execute("SELECT pg_advisory_xact_lock(2)")
        database.execute("CREATE TABLE IF NOT EXISTS archived (id text PRIMARY KEY, text text, attempts int)")
    consumer.subscribe(["notices"])
    while True:
        records = [record for record in consumer.consume(100, 0.05) if not record.error()]
        notices = []
        for record in records:
            if "t" in TRAITS and record.value() is None:
                sys.exit("a notice has no value")
            with suppress(TypeError, ValueError):
                notices.append(json.loads(record.value()))
        if notices and "b" in TRAITS:
            post({"items": notices})
        for notice in notices:
            attempts = 1 if "b" in TRAITS else post(notice)
            row = [notice["id"], notice["text"], attempts if "a" in TRAITS else None]
            database.execute("INSERT INTO archived VALUES (%s, %s, %s) ON CONFLICT DO NOTHING", row)
        if records:
            with suppress(KafkaException):
                consumer.commit(asynchronous=False)


main()
