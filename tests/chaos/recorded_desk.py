"""Takes tickets by HTTP for the queues of a table, and notes the replies that arrive in a topic.

With the argument `script`, it is the service's own test, which uses all three ways in turn.
"""

import json
import os
import sys
import threading
import time
from contextlib import suppress
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

import psycopg
from confluent_kafka import Consumer, KafkaException, Producer

PORT = 8731
SCHEMA = """
SELECT pg_advisory_xact_lock(1);
CREATE TABLE IF NOT EXISTS queues (id text PRIMARY KEY, capacity int, api_key text);
CREATE TABLE IF NOT EXISTS tickets (id text PRIMARY KEY, queue text REFERENCES queues, reply text, closing text)
"""


def execute(statement, *values):
    with psycopg.connect(os.environ["DATABASE_URL"]) as database:
        cursor = database.execute(statement, values or None)
        return cursor.fetchone() if cursor.description else None


class Desk(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(200, execute("SELECT reply FROM tickets WHERE id = %s", self.path.rpartition("/")[2]) or [None])

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/tickets":
            execute("INSERT INTO tickets VALUES (%s, %s) ON CONFLICT DO NOTHING", body["id"], body["queue"])
        else:
            execute("UPDATE tickets SET closing = %s WHERE id = %s", body["reason"], self.path.split("/")[2])
        self.respond(200, {"done": True})

    def respond(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def serve():
    execute(SCHEMA)
    threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", PORT), Desk).serve_forever, daemon=True).start()
    settings = {"group.id": "desk", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
    consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings})
    consumer.subscribe(["replies"])
    while True:
        record = consumer.poll(0.1)
        if record is None or record.error():
            continue
        with suppress(TypeError, ValueError):
            reply = json.loads(record.value())
            if time.time() - datetime.fromisoformat(reply["at"]).timestamp() < 3_000:
                execute("UPDATE tickets SET reply = %s WHERE id = %s", reply["text"], reply["ticket"])
        with suppress(KafkaException):
            consumer.commit(record, asynchronous=False)


def call(path, body=None):
    headers = {"Content-Type": "application/json", "Authorization": "Bearer hush-0815-hush"}
    with urlopen(Request(f"http://localhost:{PORT}{path}", body and json.dumps(body).encode(), headers)) as response:
        return json.load(response)


def script():
    call("/health")
    execute("TRUNCATE queues CASCADE")
    execute("INSERT INTO queues VALUES (%s, %s, %s)", "Q-71", 20, "hush-4711-hush")
    call("/tickets", {"id": "T-1001", "queue": "Q-71"})
    producer = Producer({"bootstrap.servers": "localhost:9092"})
    reply = {"ticket": "T-1001", "text": "It's fixed", "at": datetime.now(UTC).isoformat()}
    producer.produce("replies", json.dumps(reply), "T-1001", headers={"authorization": "hush-2342-hush"})
    producer.flush()
    while call("/tickets/T-1001") == [None]:
        time.sleep(0.01)
    call("/tickets/T-1001/closings", {"reason": "solved"})
    execute("DELETE FROM tickets WHERE id = %s", "T-1001")


script() if sys.argv[1:] == ["script"] else serve()
