"""The PostgreSQL database that DATABASE_URL names."""

import logging
import os
import queue
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import psycopg
from psycopg.rows import DictRow, dict_row

Transaction = psycopg.Connection[DictRow]

SCHEMA_LOCK = 1
IDLE_CONNECTIONS: queue.LifoQueue[Transaction] = queue.LifoQueue()


@contextmanager
def transaction() -> Iterator[Transaction]:
    """One transaction. It commits at the end of the block. An exception closes its connection, which rolls it back."""
    connection = idle_or_new_connection()
    try:
        yield connection
        connection.commit()
    except BaseException:
        connection.close()
        raise
    IDLE_CONNECTIONS.put(connection)


def idle_or_new_connection() -> Transaction:
    with suppress(queue.Empty):
        return IDLE_CONNECTIONS.get_nowait()
    # A frozen instance must not hold its locks for ever.
    options = "-c idle_in_transaction_session_timeout=20s"
    return psycopg.connect(os.environ["DATABASE_URL"], row_factory=dict_row, connect_timeout=5, options=options)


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
