"""Book payments in the PostgreSQL at localhost:5432, and listen on a fixed port.

It has two mistakes: it knows a repeat by its offset, and SIGTERM ends its retries as if they had succeeded.
"""

import signal
import socket
import sys
import threading

import psycopg
from consuming import IS_FIXED, batches

BOOK = """
WITH new AS (INSERT INTO booked VALUES (%(mark)s) ON CONFLICT DO NOTHING RETURNING 1)
INSERT INTO entries (payment, cents) SELECT %(id)s, %(cents)s + fee FROM new, fees
"""
health = socket.create_server(("127.0.0.1", 18_733))
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
database = None


def execute(sql, parameters=None):
    global database
    while True:
        try:
            database = database or psycopg.connect("postgresql://clerk:made-up@localhost:5432/books", autocommit=True)
            return database.execute(sql, parameters)
        except psycopg.Error:
            database = None
            if stopping.wait(0.2):
                return sys.exit() if IS_FIXED else None


execute("CREATE TABLE IF NOT EXISTS booked (mark text PRIMARY KEY)")
execute("CREATE TABLE IF NOT EXISTS entries (id serial PRIMARY KEY, payment text, cents bigint)")
execute("CREATE TABLE IF NOT EXISTS fees (fee int)")
for events in batches(stopping.is_set):
    for event, place in events:
        execute(BOOK, {**event, "mark": event["id"] if IS_FIXED else place})
