"""Read the tables that a program has written, from PostgreSQL or SQLite."""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, NamedTuple

from onceproof.harness.model.stores.databases import is_sqlite, quoted, transaction
from onceproof.suite.drafting import samples
from onceproof.suite.drafting.written import Item, Output
from onceproof.workloads.sample_load import Content, document

_ROWS_MAX = 20_000
_OF_MIGRATIONS = re.compile(r"flyway_\w+|databasechangelog\w*|alembic_version|\w*_?migrations(_lock)?|goose_db_version")
_OF_POSTGRESQL = """
SELECT n.nspname, c.relname,
  ARRAY(SELECT attname::text FROM pg_attribute a JOIN pg_index i ON i.indrelid = c.oid AND a.attnum = ANY(i.indkey)
        WHERE a.attrelid = c.oid AND i.indisunique AND i.indnatts = 1 ORDER BY i.indisprimary DESC),
  ARRAY(SELECT attname::text FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
        AND pg_get_serial_sequence(c.oid::regclass::text, attname) IS NOT NULL)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)'
ORDER BY c.oid
"""
_OF_SQLITE = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"
_UNIQUE_IN_SQLITE = """
SELECT min(c.name) FROM pragma_index_list(?) i, pragma_index_info(i.name) c
WHERE i."unique" GROUP BY i.name HAVING count(*) = 1 AND count(c.name) = 1 ORDER BY i.origin = 'pk' DESC
"""


class _Table(NamedTuple):
    """`unique` has the columns that are unique by themselves, and `numbered` those that the database numbers."""

    name: str
    rows: Sequence[Mapping[str, Any]]
    unique: Sequence[str]
    numbered: Sequence[str]


def tables(url: str) -> dict[str, Output]:
    """Return the tables of a database, without those of migration tools. Raises HarnessError."""
    with transaction(url) as cursor:
        found = list((_of_sqlite if is_sqlite(url) else _of_postgresql)(cursor))
    return {
        each.name: Output(
            name=each.name,
            items=[Item(fields=_fields(row)) for row in each.rows],
            is_table=True,
            unique=list(_fields(dict.fromkeys(each.unique, 0))),
            numbered=list(_fields(dict.fromkeys(each.numbered, 0))),
        )
        for each in found
    }


def _of_postgresql(cursor: Any) -> Iterator[_Table]:
    cursor.execute("SET LOCAL lock_timeout = 2000")
    for schema, table, unique, numbered in cursor.execute(_OF_POSTGRESQL).fetchall():
        if not _OF_MIGRATIONS.fullmatch(table):
            query = f"SELECT to_jsonb(whole_row)::text FROM {quoted(schema)}.{quoted(table)} whole_row"
            texts = sorted(cursor.execute(f"{query} LIMIT {_ROWS_MAX}").fetchall())
            name = table if schema == "public" else f"{schema}.{table}"
            yield _Table(name, [document(each.encode()) for (each,) in texts], unique, numbered)


def _of_sqlite(cursor: Any) -> Iterator[_Table]:
    for (table,) in cursor.execute(_OF_SQLITE).fetchall():
        if not _OF_MIGRATIONS.fullmatch(table):
            columns = cursor.execute("SELECT name, upper(type), pk FROM pragma_table_info(?)", [table]).fetchall()
            keys = [(name, kind) for name, kind, in_key in columns if in_key]
            row_id = [name for name, kind in keys if kind == "INTEGER" and len(keys) == 1]  # it has no index
            unique = [name for (name,) in cursor.execute(_UNIQUE_IN_SQLITE, [table]).fetchall()]
            query = f"SELECT {', '.join(quoted(name) for name, *_ in columns)} FROM {quoted(table)} LIMIT {_ROWS_MAX}"
            rows = [
                {name: _in_json(each, kind) for (name, kind, _), each in zip(columns, row, strict=True)}
                for row in cursor.execute(query).fetchall()
            ]
            is_counted = [name for name in row_id if [each[name] for each in rows] == [*range(1, len(rows) + 1)]]
            yield _Table(table, rows, [*row_id, *unique], is_counted)


def _in_json(value: object, declared: str) -> object:
    """Return a value of SQLite as a run reads it (docs/reference/stores.md)."""
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, float):
        return Decimal(repr(value))
    if declared in ("BOOL", "BOOLEAN") and value in (0, 1):
        return bool(value)
    if declared == "JSON" and isinstance(value, str):
        return document(value.encode())
    return value


def _fields(row: Mapping[str, Any]) -> dict[str, Any]:
    return samples.fields(Content(key=None, value=row, headers={}))
