"""Keep the properties of each user in PostgreSQL. The argument names one way of merging an event into its profile.

read-then-write    the profile is read, merged and written back
check-then-insert  a profile is inserted if a query finds none, into a table without a unique key
conflict-ignored   the write checks a version, and nothing happens if that has changed
row-lock, advisory-lock, redis-lock, version, serializable, upsert, unique-key    these protect the profile
"""

import json
import os
import sys
import time
import uuid
from contextlib import contextmanager, nullcontext, suppress

import psycopg
from confluent_kafka import Consumer, KafkaException
from psycopg.types.json import Jsonb

WAY = sys.argv[1]
KEY = "" if WAY == "check-then-insert" else "PRIMARY KEY"
TABLE = f"CREATE TABLE IF NOT EXISTS profiles (person text {KEY}, properties jsonb)"
READ = "SELECT properties FROM profiles WHERE person = %(user)s" + (" FOR UPDATE" if WAY == "row-lock" else "")
CREATE = "INSERT INTO profiles VALUES (%(user)s, '{}') ON CONFLICT DO NOTHING"
INSERT = "INSERT INTO profiles VALUES (%(user)s, %(new)s)"
MERGE = "UPDATE profiles SET properties = properties || %(new)s WHERE person = %(user)s"
UPSERT = f"{INSERT} ON CONFLICT (person) DO UPDATE SET properties = profiles.properties || %(new)s"
REPLACE = "UPDATE profiles SET properties = %(merged)s WHERE person = %(user)s"
IF_UNCHANGED = " AND properties = %(known)s" if WAY in ("version", "conflict-ignored") else ""


@contextmanager
def redis_lock(user):
    import redis

    server = redis.from_url(os.environ["REDIS_URL"])
    while not server.set(f"lock:{user}", uuid.uuid4().hex, nx=True, ex=10):
        time.sleep(0.05)
    yield
    server.delete(f"lock:{user}")


def merge(database, values):
    """Return whether the profile has the event."""
    if WAY == "advisory-lock":
        database.execute("SELECT pg_advisory_xact_lock(hashtext(%(user)s))", values)
    row = database.execute(READ, values).fetchone()
    if WAY in ("check-then-insert", "unique-key", "upsert"):
        return database.execute(UPSERT if WAY == "upsert" else MERGE if row else INSERT, values).rowcount
    whole = {"known": Jsonb(row[0]), "merged": Jsonb(row[0] | values["new"].obj)}
    return database.execute(REPLACE + IF_UNCHANGED, values | whole).rowcount or WAY == "conflict-ignored"


def take(event):
    values = {"user": event["user"], "new": Jsonb(event["set"])}
    lock = redis_lock(event["user"]) if WAY == "redis-lock" else nullcontext()
    with lock, psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        if WAY not in ("check-then-insert", "unique-key", "upsert"):
            database.execute(CREATE, values)
        if WAY == "serializable":
            database.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
        with database.transaction():
            return merge(database, values)


def take_with_retries(event):
    while True:
        with suppress(psycopg.Error):
            if take(event):
                return
        time.sleep(0.05)


with psycopg.connect(os.environ["DATABASE_URL"]) as setup:
    setup.execute("SELECT pg_advisory_xact_lock(1)")
    setup.execute(TABLE)
settings = {"group.id": "profiles", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
consumer.subscribe(["events"])
while True:
    record = consumer.poll(0.1)
    if record is not None and not record.error():
        take_with_retries(json.loads(record.value()))
        with suppress(KafkaException):
            consumer.commit(asynchronous=False)
