"""Store each event once, and remember its id in Redis. Unless FIXED is set, the mark comes before the row."""

import json
import os
import sqlite3
from contextlib import suppress

import redis
from confluent_kafka import Consumer, KafkaException

IS_FIXED = "FIXED" in os.environ
marks = redis.Redis.from_url(os.environ["REDIS_URL"])
database = sqlite3.connect(os.environ["DB_FILE"], isolation_level=None, timeout=60)
database.execute("PRAGMA synchronous = OFF")
database.execute("CREATE TABLE IF NOT EXISTS notifications (id text PRIMARY KEY, title text)")
settings = {"group.id": "notifier", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
consumer = Consumer({**settings, "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
consumer.subscribe(["events"])


def handle(event):
    is_known = marks.exists(event["id"]) if IS_FIXED else not marks.set(event["id"], 1, nx=True)
    if not is_known:
        database.execute("INSERT OR IGNORE INTO notifications VALUES (:id, :title)", event)
        if IS_FIXED:
            marks.set(event["id"], 1)


while True:
    records = [record for record in consumer.consume(100, 0.2) if not record.error()]
    for record in records:
        with suppress(ValueError):
            handle(json.loads(record.value()))
    if records:
        with suppress(KafkaException):
            consumer.commit(asynchronous=False)
