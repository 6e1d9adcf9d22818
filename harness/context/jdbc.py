"""Find a table through the JDBC driver in Spark's JVM, and say in one line why a database refuses.

    find(spark, url, "shop.orders")     Table(sql='"shop"."orders"', types={"id": "uuid", "payload": "jsonb"})

A name is text, never SQL, and its case counts. It is first taken as the name of a table, dots included, and then as a
schema and a table. `"shop"."orders"` is only the latter.
"""

from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from py4j.protocol import Py4JJavaError
from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import HarnessError, UnreadableStore, WorkloadError
from onceproof.harness.base.redaction import Redaction, secrets_in, without_passwords
from onceproof.harness.model.stores import row_security
from onceproof.harness.model.stores.databases import (
    OTHER_DATABASE,
    QUALIFIED,
    address,
    is_sqlite,
    spellings,
    variables_in,
)
from onceproof.harness.model.stores.databases import quoted as quoted

_SQLITE = {"driver": "org.sqlite.JDBC"}
_POSTGRESQL = {
    "driver": "org.postgresql.Driver",
    "connectTimeout": "30",
    "socketTimeout": "30",
    "fetchsize": "10000",
    # The driver gives a session the JVM's zone. With a fetch size, Spark executes this in the query's transaction.
    "sessionInitStatement": f"SET TIME ZONE 'UTC'; {row_security.READ_ALL_ROWS}",
}
_UNDEFINED_TABLE = "42P01"  # an SQLSTATE, which PostgreSQL also gives for a schema that it does not have
_LINE_MAX = 300


@dataclass(frozen=True, kw_only=True)
class Table:
    """A table that can be read: its quoted name, and the database's name for the type of each column.

    `scales` has the places of each decimal column of SQLite that declares its digits.
    """

    sql: str
    types: Mapping[str, str]
    scales: Mapping[str, int] = field(default_factory=dict)


def options(url: str) -> dict[str, str]:
    """Return the options of Spark's source `jdbc` for a database."""
    return {"url": address(url), **(_SQLITE if is_sqlite(url) else _POSTGRESQL)}


def load(spark: SparkSession, url: str, relation: str, **more: str) -> DataFrame:
    """Return a table or a subquery, read with `more` options of Spark's source."""
    return spark.read.format("jdbc").options(dbtable=relation, **options(url), **more).load()


def find(spark: SparkSession, url: str, table: str) -> Table:
    """Return the table that a name stands for.

    Raises WorkloadError when there is none, and HarnessError with the driver's words when the database does not answer
    or refuses. That is an UnreadableStore if a policy would hide rows.
    """
    try:
        connection = _connect(spark, url)
    except Py4JJavaError as error:
        raise HarnessError(f"the database of the table {table} does not answer: {_reason(error, url)}") from None
    if connection is None:
        allowed = "jdbc:postgresql://HOST:PORT/DATABASE?user=…, jdbc:sqlite:FILE; " + OTHER_DATABASE
        raise HarnessError(f"the database of the table {table}: no driver reads its URL; allowed: {allowed}")
    with closing(connection):
        try:
            for sql in spellings(table):
                if (found := _described(connection, sql)) is not None:
                    if not is_sqlite(url):
                        _require_all_rows(connection, url, table, sql)
                    return found
            raise WorkloadError(f"table {table} does not exist{_without_schema(connection, table)}")
        except Py4JJavaError as error:
            raise HarnessError(f"the database refuses to read the table {table}: {_reason(error, url)}") from None


def _require_all_rows(connection: Any, url: str, table: str, sql: str) -> None:
    """Let PostgreSQL refuse now what it would refuse in the middle of a job."""
    connection.setAutoCommit(False)
    try:
        connection.createStatement().execute(f"{row_security.READ_ALL_ROWS}; SELECT 1 FROM {sql} WHERE 1 = 0")
    except Py4JJavaError as error:
        if error.java_exception.getSQLState() != row_security.DENIED:
            raise
        says = f"the table {table} cannot be read whole: {_reason(error, url)}"
        raise UnreadableStore(f"{says}; allowed: {row_security.ALLOWED}") from None


def _connect(spark: SparkSession, url: str) -> Any:
    jvm: Any = spark._jvm
    given, properties = options(url), jvm.java.util.Properties()
    for name in given.keys() & {"connectTimeout", "socketTimeout"}:
        properties.setProperty(name, given[name])
    return getattr(jvm, given["driver"])().connect(given["url"], properties)


def _described(connection: Any, sql: str) -> Table | None:
    try:
        columns = connection.createStatement().executeQuery(f"SELECT * FROM {sql} WHERE 1 = 0").getMetaData()
    except Py4JJavaError as error:
        refusal = error.java_exception
        if refusal.getSQLState() == _UNDEFINED_TABLE or "(no such table: " in refusal.getMessage():
            return None
        raise
    places = {columns.getColumnName(at): at for at in range(1, columns.getColumnCount() + 1)}
    types = {name: columns.getColumnTypeName(at) for name, at in places.items()}
    decimals = {name: at for name, at in places.items() if types[name] in ("NUMERIC", "DECIMAL")}
    scales = {name: columns.getScale(at) for name, at in decimals.items() if columns.getPrecision(at)}
    return Table(sql=sql, types=types, scales=scales)


def _without_schema(connection: Any, table: str) -> str:
    schema, dot, _ = table.partition(".")
    if not dot or QUALIFIED.fullmatch(table):
        return ""
    schemas = connection.getMetaData().getSchemas()
    while schemas.next():
        if table.startswith(f"{schemas.getString(1)}."):
            return ""
    return f": there is no schema {schema}"


def _reason(error: Py4JJavaError, url: str) -> str:
    """Return what the driver says, with its cause, and without passwords and the values of variables."""
    refusal = error.java_exception
    says, cause = str(refusal.getMessage() or refusal.toString()), refusal.getCause()
    if cause is not None and str(cause.getMessage()) not in says:
        says += f" ({cause.toString()})"
    hidden = without_passwords(Redaction(secrets=[*secrets_in(address(url)), *variables_in(url)]).text(says))
    return " ".join(hidden.split())[:_LINE_MAX]
