"""The API of the run `requests`. It stores orders and their payments, and announces each through an outbox."""

import json
import os
import sqlite3
import threading
import time
import uuid
from contextlib import closing

from json_api import Publisher, serve

SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, cents int);
CREATE TABLE IF NOT EXISTS payments (receipt text PRIMARY KEY, order_id text, cents int);
CREATE TABLE IF NOT EXISTS revenue (shop text PRIMARY KEY, cents int);
CREATE TABLE IF NOT EXISTS outbox (order_id text, event text);
INSERT OR IGNORE INTO revenue VALUES ('main', 0);
"""
publisher = Publisher()


def connect():
    return closing(sqlite3.connect(os.environ["DATABASE"], timeout=30))


def announce(database, order, event):
    database.execute("INSERT INTO outbox VALUES (?, ?)", [order, json.dumps({"order": order, "event": event})])


def place(database, order):
    database.execute("INSERT INTO orders VALUES (:id, :cents)", order)
    announce(database, order["id"], "placed")
    return 201, {"id": order["id"], "result": "stored"}


def pay(database, payment):
    if not database.execute("SELECT 1 FROM orders WHERE id = :order", payment).fetchall():
        return 404, {"result": "no such order"}
    receipt = str(uuid.uuid4())
    database.execute("INSERT INTO payments VALUES (?, ?, ?)", [receipt, payment["order"], payment["cents"]])
    database.execute("UPDATE revenue SET cents = cents + :cents", payment)
    announce(database, payment["order"], "paid")
    return 201, {"receipt": receipt, "result": "charged"}


def track(_, visit):
    for page in visit["pages"]:
        publisher.publish("clicks", visit["visitor"], {"page": page})
    return 202, {}


def show(database, order):
    rows = database.execute("SELECT cents FROM orders WHERE id = ?", [order]).fetchall()
    return (200, {"id": order, "cents": rows[0][0]}) if rows else (404, {})


def respond(method, path, body):
    with connect() as database, database:
        if method == "GET":
            return show(database, path.rpartition("/")[2])
        return {"/orders": place, "/payments": pay, "/visits": track}[path](database, body)


def relay():
    with connect() as database:
        while True:
            for row, order, event in database.execute("SELECT rowid, * FROM outbox ORDER BY rowid").fetchall():
                publisher.publish("events", order, json.loads(event))
                with database:
                    database.execute("DELETE FROM outbox WHERE rowid = ?", [row])
            time.sleep(0.05)


if __name__ == "__main__":
    with connect() as first:
        first.executescript(SCHEMA)
    threading.Thread(target=relay, daemon=True).start()
    serve(respond)
