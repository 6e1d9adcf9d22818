"""The tables of a drawn API, in SQLite or PostgreSQL. Statements name tables and fields as `{entities}` and `{id}`."""

import queue
import sqlite3
import time
from contextlib import contextmanager

_DEADLINE_S = 30


def _schema(drawn):
    serial = "integer PRIMARY KEY AUTOINCREMENT" if drawn.database == "sqlite" else "bigserial PRIMARY KEY"
    id_column = serial if drawn.ids == "serial" else "text PRIMARY KEY"
    id_type = "bigint" if drawn.ids == "serial" else "text"
    tables = ["{journal} (receipt text)"]
    tables.append("{entities} ({id} " + id_column + ", {owner} text, {amount} bigint, {version} bigint)")
    if drawn.has_history:
        tables.append("{history} (line " + serial + ", {id} " + id_type + ", {amount} bigint, {version} bigint)")
    if drawn.has_total:
        tables.append("{total} (name text PRIMARY KEY, {amount} bigint)")
    if drawn.idempotence == "key":
        tables.append("{keys} (token text PRIMARY KEY, result text)")
    if drawn.outbox:
        progress = {"deleted": "", "marked": ", done text", "leased": ", done text, lease bigint"}[drawn.outbox]
        tables.append("{outbox} (line " + serial + ", receipt text, subject text, payload text" + progress + ")")
    statements = [f"CREATE TABLE IF NOT EXISTS {table}" for table in tables]
    if drawn.has_total:
        statements.append("INSERT INTO {total} VALUES ('all', 0) ON CONFLICT DO NOTHING")
    return statements


class Database:
    """`address` is a path or a JDBC URL. Any failure of the database is raised as OSError."""

    def __init__(self, drawn, names, address):
        self._drawn = drawn
        self._address = address
        self._quoted = {own: f'"{outer}"' for own, outer in (names.tables | names.fields).items()}
        self._idle = queue.SimpleQueue()
        self.locks_rows = drawn.database == "postgresql"
        self._driver = sqlite3
        if self.locks_rows:
            import psycopg

            self._driver = psycopg

    def create_tables(self):
        """Two instances that do this at once may collide, so it is tried again."""
        deadline = time.monotonic() + _DEADLINE_S
        while True:
            try:
                with self.transaction() as execute:
                    for statement in _schema(self._drawn):
                        execute(statement)
                return
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.2)

    @contextmanager
    def transaction(self):
        """Yield a function that executes a statement and returns its rows. Commit unless the block raises."""
        connection = None

        def execute(statement, *parameters):
            sql = statement.format(**self._quoted)
            cursor = connection.execute(sql.replace("?", "%s") if self.locks_rows else sql, parameters)
            return cursor.fetchall() if cursor.description else []

        try:
            connection = self._take_connection()
            if not self.locks_rows:
                connection.execute("BEGIN IMMEDIATE")
            yield execute
            connection.commit()
        except BaseException as error:
            if connection:
                connection.close()
            if isinstance(error, self._driver.Error):
                raise OSError(error) from None
            raise
        self._idle.put(connection)

    def _take_connection(self):
        try:
            return self._idle.get_nowait()
        except queue.Empty:
            return self._connect()

    def _connect(self):
        if self.locks_rows:
            return self._driver.connect(self._address.removeprefix("jdbc:"), connect_timeout=5)
        connection = sqlite3.connect(self._address, timeout=8, isolation_level=None, check_same_thread=False)
        connection.execute("PRAGMA journal_mode = WAL")
        return connection
