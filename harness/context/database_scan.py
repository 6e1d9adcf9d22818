"""Read all tables of a run's PostgreSQL or SQLite, at one moment and without Spark."""

import json
import zlib
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import Any

from onceproof.harness.context import narrow_sequences
from onceproof.harness.model.stores.databases import is_sqlite, quoted, snapshot, transaction
from onceproof.harness.record.written import Written

# An index with an expression is no key, since its other columns alone are not unique.
_OF_POSTGRESQL = """
WITH named AS (
  SELECT c.oid, c.oid::regclass::text AS in_sql, concat(nullif(n.nspname, 'public') || '.', c.relname) AS name
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)')
SELECT name, in_sql,
  ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = t.oid AND ARRAY[attnum] <@ (
          SELECT indkey::int2[] FROM pg_index WHERE indrelid = t.oid AND indisunique AND indpred IS NULL
            AND indexprs IS NULL
          ORDER BY indisprimary DESC, indexrelid LIMIT 1) ORDER BY attnum),
  ARRAY(SELECT attname::text FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
        WHERE attrelid = t.oid AND NOT attisdropped
          AND (attidentity <> '' OR starts_with(pg_get_expr(adbin, adrelid), 'nextval('))),
  ARRAY(SELECT ARRAY[own.attname::text, parent.name, other.attname::text]
        FROM pg_constraint JOIN named parent ON parent.oid = confrelid
        JOIN pg_attribute own ON own.attrelid = conrelid AND own.attnum = conkey[1]
        JOIN pg_attribute other ON other.attrelid = confrelid AND other.attnum = confkey[1]
        WHERE conrelid = t.oid AND contype = 'f' AND cardinality(conkey) = 1),
  (SELECT json_object_agg(attname, atttypmod - 4) FROM pg_attribute
   WHERE attrelid = t.oid AND atttypid IN ('varchar'::regtype, 'bpchar'::regtype) AND atttypmod > 0),
  (SELECT json_object_agg(attname, CASE base.typtype WHEN 'e' THEN 'enum' ELSE base.typname END ORDER BY attnum)
   FROM pg_attribute JOIN pg_type own ON own.oid = atttypid
   JOIN pg_type base ON base.oid = coalesce(nullif(own.typbasetype, 0), own.oid)
   WHERE attrelid = t.oid AND attnum > 0),
  pg_relation_size(t.oid) > 0
FROM named t ORDER BY oid
"""
_OF_SQLITE = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"
_PRIMARY_IN_SQLITE = "SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk"
_UNIQUE_IN_SQLITE = """
SELECT name FROM pragma_index_info((
  SELECT name FROM pragma_index_list(?) listed WHERE "unique" AND NOT partial
    AND NOT EXISTS (SELECT 1 FROM pragma_index_info(listed.name) part WHERE part.name IS NULL) LIMIT 1))
"""
_FOREIGN_IN_SQLITE = """
SELECT "from", "table", coalesce("to", (SELECT name FROM pragma_table_info("table") WHERE pk = 1))
FROM pragma_foreign_key_list(?)
"""
_DIGESTS_IN_POSTGRESQL = """
SELECT member.key, sum(hashtext(member.value::text)) FROM {table} whole_row, json_each(to_json(whole_row)) member
WHERE json_typeof(member.value) <> 'null' GROUP BY member.key
"""
_SPREAD_SEQUENCES = """
SELECT nth, setval(name, 200000 * nth) FROM (
  SELECT format('%%I.%%I', schemaname, sequencename) AS name,
    row_number() OVER (ORDER BY schemaname, sequencename) + %s nth
  FROM pg_sequences WHERE increment_by > 0 AND max_value > 1e8 AND coalesce(last_value, start_value) < 1e5) low
WHERE nth < 400 AND name::regclass::oid <> ALL(%s::oid[]) AND has_sequence_privilege(name, 'UPDATE')
"""
Digests = Mapping[str, Mapping[str, int]]  # by table and column
_DECODER = json.JSONDecoder(parse_float=Decimal)


def tables(url: str) -> list[Written]:
    """Return each table with its rows. Raises HarnessError, also if a table stays locked for two seconds."""
    with snapshot(url) as cursor:
        return list(_of_sqlite(cursor) if is_sqlite(url) else _of_postgresql(cursor))


def spread_sequences(url: str, earlier: int = 0) -> int:
    """Move each sequence of PostgreSQL to a range of its own, so that a number shows from which one it is.

    The `narrow_sequences` stay. `earlier` is how many ranges other databases have taken. Returns the last range that
    is taken now.
    """
    if is_sqlite(url):
        return earlier
    with transaction(url) as cursor:
        moved = cursor.execute(_SPREAD_SEQUENCES, [earlier, narrow_sequences.find(cursor)]).fetchall()
        return max((int(nth) for nth, _ in moved), default=earlier)


def column_digests(url: str) -> Digests:
    """Return a checksum of each column that has a value, without keeping the rows. Raises as `tables` does."""
    with snapshot(url) as cursor:
        if is_sqlite(url):
            names = [name for (name,) in cursor.execute(_OF_SQLITE).fetchall()]
            cursor.connection.text_factory = bytes
            return {name: _sqlite_digests(cursor, name) for name in names}
        cursor.execute("SET LOCAL lock_timeout = 2000")
        return {
            name: dict(cursor.execute(_DIGESTS_IN_POSTGRESQL.format(table=in_sql)).fetchall())
            for name, in_sql, *_ in cursor.execute(_OF_POSTGRESQL).fetchall()
        }


def _sqlite_digests(cursor: Any, table: str) -> dict[str, int]:
    cursor.execute(f"SELECT * FROM {quoted(table)}")
    columns = [described[0] for described in cursor.description]
    digests: dict[str, int] = {}
    for row in cursor:
        for column, value in zip(columns, row, strict=True):
            if value is not None:
                digests[column] = digests.get(column, 0) + zlib.crc32(repr(value).encode())
    return digests


def _of_postgresql(cursor: Any) -> Iterator[Written]:
    cursor.execute("SET LOCAL lock_timeout = 2000")
    for name, in_sql, key, numbered, foreign, widths, types, has_pages in cursor.execute(_OF_POSTGRESQL).fetchall():
        texts = cursor.execute(f"SELECT to_json(whole_row)::text FROM {in_sql} whole_row").fetchall()
        yield Written(
            name=name,
            is_table=True,
            items=[_DECODER.decode(text) for (text,) in texts],
            key=tuple(key),
            numbered=tuple(numbered),
            widths=widths or {},
            types=types or {},
            has_had_rows=bool(has_pages),
            references={column: (table, target) for column, table, target in foreign},
        )


def _of_sqlite(cursor: Any) -> Iterator[Written]:
    cursor.connection.text_factory = lambda data: data.decode(errors="replace")
    for (name,) in cursor.execute(_OF_SQLITE).fetchall():
        key = cursor.execute(_PRIMARY_IN_SQLITE, [name]).fetchall()
        key = key or cursor.execute(_UNIQUE_IN_SQLITE, [name]).fetchall()
        foreign = cursor.execute(_FOREIGN_IN_SQLITE, [name]).fetchall()
        yield Written(
            name=name,
            is_table=True,
            items=_sqlite_rows(cursor, name),
            key=tuple(column for (column,) in key),
            references={column: (table, target) for column, table, target in foreign},
        )


def _sqlite_rows(cursor: Any, table: str) -> list[Mapping[str, Any]]:
    rows = cursor.execute(f"SELECT * FROM {quoted(table)}").fetchall()
    columns = [described[0] for described in cursor.description]
    return [dict(zip(columns, row, strict=True)) for row in rows]
