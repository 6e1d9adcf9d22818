"""A consumer that gives an INSERT for each batch to the command in its arguments. It loses 41, and repeats 97."""

import json
import os
import signal
import subprocess
import sys

from confluent_kafka import Consumer

stopping = []
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
settings = {"bootstrap.servers": os.environ["BOOTSTRAP"], "group.id": os.environ["GROUP"]}
settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
consumer = Consumer({**settings, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
consumer.subscribe([os.environ["SOURCE"]])
while not stopping:
    if records := [each for each in consumer.consume(500, 0.5) if each.error() is None]:
        orders = [json.loads(each.value()) for each in records]
        rows = [
            f"({it['number']}, {it['amount']})" for it in orders for _ in range({41: 0, 97: 2}.get(it["number"], 1))
        ]
        if rows:
            insert = f"INSERT INTO {os.environ['TABLE']} VALUES {', '.join(rows)}"
            subprocess.run(sys.argv[1:], input=insert, text=True, check=True)
        consumer.commit(asynchronous=False)
consumer.close()
