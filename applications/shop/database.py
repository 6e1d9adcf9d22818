"""The PostgreSQL database that DATABASE_URL names."""

import logging
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg
from psycopg.rows import DictRow, dict_row

Transaction = psycopg.Connection[DictRow]

SCHEMA_LOCK = 1


@contextmanager
def transaction() -> Iterator[Transaction]:
    """One transaction on a new connection. It commits at the end of the block, and rolls back on an exception."""
    with psycopg.connect(os.environ["DATABASE_URL"], row_factory=dict_row, connect_timeout=5) as connection:
        # A frozen instance must not hold its locks for ever.
        connection.execute("SET LOCAL idle_in_transaction_session_timeout = '20s'")
        yield connection


def create_tables(*statements: str) -> None:
    """Wait for the database and run the statements, one instance at a time."""
    while True:
        try:
            with transaction() as db:
                db.execute("SELECT pg_advisory_xact_lock(%s)", [SCHEMA_LOCK])
                for statement in statements:
                    db.execute(statement)
            return
        except (psycopg.OperationalError, psycopg.errors.IdleInTransactionSessionTimeout) as error:
            logging.warning("Waiting for the database: %s", error)
            time.sleep(0.5)
