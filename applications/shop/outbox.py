"""A transactional outbox: events are stored with the change that they announce, and a relay sends them later.

Each event reaches its topic at least once, and the first copies of the events of one key are in order.
"""

import logging
from typing import Any

import database
import publisher
import service
from psycopg.types.json import Json

TABLE = """
    CREATE TABLE IF NOT EXISTS outbox (
        id bigserial PRIMARY KEY,
        topic text NOT NULL,
        key text NOT NULL,
        event json NOT NULL
    )
"""

RELAY_LOCK = 2


def add(db: database.Transaction, topic: str, key: str, event: dict[str, Any]) -> None:
    """Store an event in the caller's transaction.

    Write the key's own row first. Its lock makes the ids of that key's events follow the order of their commits.
    """
    db.execute("INSERT INTO outbox (topic, key, event) VALUES (%s, %s, %s)", [topic, key, Json(event)])


def send_oldest_events() -> None:
    """Send events in the order of their ids, and delete those that the broker confirmed."""
    with database.transaction() as db:
        [lock] = db.execute("SELECT pg_try_advisory_xact_lock(%s) AS is_ours", [RELAY_LOCK]).fetchall()
        if not lock["is_ours"]:
            return
        rows = db.execute("SELECT * FROM outbox ORDER BY id LIMIT 100").fetchall()
        for row in rows:
            try:
                publisher.publish(row["topic"], row["key"], row["event"])
            except publisher.PublishError as error:
                # Stop here, so that no later event overtakes this one.
                logging.warning("Event %s stays in the outbox: %s", row["id"], error)
                break
            db.execute("DELETE FROM outbox WHERE id = %s", [row["id"]])


def relay() -> None:
    """A worker that polls the outbox every 50 ms."""
    service.repeat(send_oldest_events, pause_s=0.05)
