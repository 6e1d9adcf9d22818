"""Two programs whose shapes are common. With BROKEN=yes, each loses work at a kill.

spans       keeps ids of eight bytes as numbers, and its offsets in a table; at an error it only stops consuming
reminders   sends each reminder when it is due, and then writes a tombstone for it to its own input
"""

import base64
import json
import os
import sys
import time
from contextlib import suppress

import psycopg
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

IS_BROKEN = os.environ.get("BROKEN") == "yes"
BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
settings = {"group.id": sys.argv[1], "enable.auto.commit": False, "auto.offset.reset": "earliest"}
settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
consumer = Consumer(BROKERS | settings)


def records():
    return [record for record in consumer.consume(100, 0.05) if not record.error()]


def commit():
    with suppress(KafkaException):
        consumer.commit(asynchronous=False)


def store_span(database, record):
    with suppress(TypeError, ValueError):
        span = json.loads(record.value())
        number = int.from_bytes(base64.b64decode(span["id"], validate=True), signed=True)
        database.execute("INSERT INTO stored VALUES (%s, %s)", [number, span["name"]])


def spans():
    database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
    database.execute(
        "SELECT pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS stored (id bigint, name text);"
        "CREATE TABLE IF NOT EXISTS progress (part int PRIMARY KEY, next bigint)"
    )
    advance = "INSERT INTO progress VALUES (%s, %s) ON CONFLICT (part) DO UPDATE SET next = excluded.next"
    advance += " WHERE progress.next < excluded.next"
    consumer.subscribe(["spans"])
    while True:
        batch = records()
        for record in batch:
            with database.transaction():
                is_new = database.execute(advance, [record.partition(), record.offset() + 1]).rowcount
                if is_new and not IS_BROKEN:
                    store_span(database, record)
            if is_new and IS_BROKEN:
                store_span(database, record)
        if batch:
            commit()


def reminders():
    producer = Producer({**BROKERS, "enable.idempotence": True})
    pending = {}

    def send(topic, key, value, partition=-1):
        errors = []
        producer.produce(topic, value, key, partition, on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if any(errors):
            sys.exit(f"giving up: {errors}")

    def start_at_beginning(_, partitions):
        pending.clear()
        for partition in partitions:
            partition.offset = OFFSET_BEGINNING
        consumer.assign(partitions)

    consumer.subscribe(["schedules"], on_assign=start_at_beginning)
    while True:
        batch = records()
        for record in batch:
            pending.pop(record.key(), None)
            with suppress(TypeError, ValueError):
                pending[record.key()] = json.loads(record.value()), record.partition()
        for key in [key for key, (schedule, _) in pending.items() if schedule["due"] <= 1000 * time.time()]:
            schedule, partition = pending.pop(key)
            writes = [("reminders", key, json.dumps(schedule)), ("schedules", key, None, partition)]
            for write in reversed(writes) if IS_BROKEN else writes:
                send(*write)
        if batch:
            commit()


try:
    {"spans": spans, "reminders": reminders}[sys.argv[1]]()
except psycopg.Error:
    consumer.close()
    time.sleep(3_600)
