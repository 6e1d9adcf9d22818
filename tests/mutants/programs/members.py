"""The program of the run `members`. It keeps a table, mirrors it into a topic, and calls two APIs for each change.

The CRM may get a call twice. The bank ignores a repeated idempotency key.
"""

import json
import os
import signal
from urllib.request import ProxyHandler, Request, build_opener

import psycopg
from confluent_kafka import Consumer
from json_api import Publisher

SCHEMA = "CREATE TABLE IF NOT EXISTS members (id text PRIMARY KEY, plan text, cents int)"
UPSERT = """
INSERT INTO members VALUES (%(id)s, %(plan)s, %(cents)s)
ON CONFLICT (id) DO UPDATE SET plan = excluded.plan, cents = excluded.cents
"""


def call(method, url, body, headers):
    request = Request(url, json.dumps(body).encode(), {"Content-Type": "application/json", **headers}, method=method)
    build_opener(ProxyHandler({})).open(request, timeout=10).close()


def change(database, publisher, member):
    database.execute(UPSERT, member)
    publisher.publish(os.environ["TARGET"], member["id"], member)
    call("PUT", f"{os.environ['CRM']}/contacts/{member['id']}", {"plan": member["plan"]}, {})
    charge = {"member": member["id"], "cents": member["cents"]}
    call("POST", f"{os.environ['BANK']}/charges", charge, {"Idempotency-Key": f"{member['id']}-{member['plan']}"})


def main():
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    database = psycopg.connect(os.environ["DATABASE"], autocommit=True)
    database.execute(SCHEMA)
    publisher = Publisher()
    group = {"group.id": os.environ["GROUP"], "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({"bootstrap.servers": os.environ["BOOTSTRAP"], **group, **offsets})
    consumer.subscribe([os.environ["SOURCE"]])
    while not stopped:
        if records := [record for record in consumer.consume(50, 0.2) if not record.error()]:
            for record in records:
                change(database, publisher, json.loads(record.value()))
            consumer.commit(asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    main()
