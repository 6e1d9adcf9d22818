"""An API for documents with an ETag, which also reads events. The argument says whether it heeds `If-Match`.

POST /documents          creates one
PUT /documents/ID        sets some fields; with `if-match`, 412 unless the ETag is still that of the document
the topic `events`       sets a field too, by reading the document and writing it back unless `if-match`
"""

import json
import os
import sys
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from confluent_kafka import Consumer, KafkaException
from psycopg.types.json import Jsonb

CHECKS = sys.argv[1] == "if-match"
READ = "SELECT fields, version FROM documents WHERE id = %s"
WRITE = "UPDATE documents SET fields = %s, version = %s WHERE id = %s AND (version = %s OR NOT %s)"


def connect():
    return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


def change(name, fields, etag=None):
    """Return the status of the change. An event may create its document, and does not count as a version."""
    with connect() as database:
        if etag is None:
            database.execute("INSERT INTO documents VALUES (%s, '{}', 1) ON CONFLICT DO NOTHING", [name])
        row = database.execute(READ, [name]).fetchone()
        if row is None:
            return 404
        if etag is None and CHECKS:
            database.execute("UPDATE documents SET fields = fields || %s WHERE id = %s", [Jsonb(fields), name])
            return 200
        expected = row[1] if etag is None else etag
        statement = WRITE.replace("fields = %s", "fields = fields || %s") if CHECKS else WRITE
        values = [Jsonb(fields if CHECKS else row[0] | fields), row[1] + (etag is not None), name, expected, CHECKS]
        return 200 if database.execute(statement, values).rowcount else 412


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        with connect() as database:
            database.execute("INSERT INTO documents VALUES (%s, '{}', 1) ON CONFLICT DO NOTHING", [self.body()["id"]])
        self.answer(201)

    def do_PUT(self):
        self.answer(change(self.path.rpartition("/")[2], self.body(), int(self.headers["If-Match"])))

    def body(self):
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def answer(self, status):
        self.send_response(status)
        self.send_header("ETag", "1")
        self.send_header("Content-Length", "0")
        self.end_headers()


with psycopg.connect(os.environ["DATABASE_URL"]) as setup:
    setup.execute("SELECT pg_advisory_xact_lock(1)")
    setup.execute("CREATE TABLE IF NOT EXISTS documents (id text PRIMARY KEY, fields jsonb, version int)")
threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", 8080), Handler).serve_forever, daemon=True).start()
settings = {"group.id": "profiles", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
consumer.subscribe(["events"])
while True:
    record = consumer.poll(0.1)
    if record is not None and not record.error():
        event = json.loads(record.value())
        change(event["user"], event["set"])
        with suppress(KafkaException):
            consumer.commit(asynchronous=False)
