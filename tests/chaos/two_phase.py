"""A sink with two-phase commit: two_phase.py BOOTSTRAP GROUP TOPIC DATABASE TABLE

It prepares a batch's rows, commits the offsets, and then the rows. Each input whose number ends in 99 gets a
transaction of its own, which it never commits. It also leaves a replication slot and a publication behind.
"""

import json
import sys

import psycopg
from confluent_kafka import Consumer


def main(bootstrap, group, topic, url, table):
    database = psycopg.connect(url.removeprefix("jdbc:"), autocommit=True)
    database.execute(f'CREATE TABLE "{table}" (number bigint, key text, amount bigint)')
    database.execute(f'CREATE PUBLICATION rows FOR TABLE "{table}"')
    database.execute("SELECT pg_create_logical_replication_slot('rows', 'pgoutput')")

    def prepare(name, rows):
        database.execute("BEGIN")
        database.cursor().executemany(f'INSERT INTO "{table}" VALUES (%(number)s, %(key)s, %(amount)s)', rows)
        database.execute(f"PREPARE TRANSACTION '{name}'")

    settings = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, **settings})
    consumer.subscribe([topic])
    while True:
        if rows := [json.loads(each.value()) for each in consumer.consume(500, 0.2) if not each.error()]:
            for forgotten in (each for each in rows if each["number"] % 100 == 99):
                prepare(forgotten["number"], [forgotten])
            prepare("batch", [each for each in rows if each["number"] % 100 != 99])
            consumer.commit(asynchronous=False)
            database.execute("COMMIT PREPARED 'batch'")


if __name__ == "__main__":
    main(*sys.argv[1:])
