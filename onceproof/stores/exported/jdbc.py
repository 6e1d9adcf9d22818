"""A table of any database, read by the JDBC driver that the user names.

    store = { name = "jdbc", url = "jdbc:mariadb://db/shop", driver = "org.mariadb.jdbc:mariadb-java-client:3.5.6" }

`Export.java` reads it in a JVM of its own. In Spark's, the driver's libraries would meet other versions of themselves,
and Spark quotes names wrongly for a database whose dialect it lacks: MariaDB then returns each column's name as its
value.

One statement at READ COMMITTED reads the rows, which is a snapshot if the database has snapshots. Fields have the names
that the driver reports, and the forms that they have for PostgreSQL.
"""

# ruff: noqa: D102  # the protocols describe the methods

import base64
import os
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, ClassVar

from pydantic import BeforeValidator, Field

from onceproof.harness.artifacts import jars, java, java_options
from onceproof.harness.base.redaction import secrets_in, without_password
from onceproof.harness.context.store import BadInput, Place, Row, StoreTraits
from onceproof.harness.model.applications.app import Word
from onceproof.harness.model.stores.databases import address, is_variable, variables_in
from onceproof.stores.exported.output import Export, ExportedOutput, ExportSpec, Lines, plain_rows
from onceproof.stores.exported.program import Program

_SOURCE = Path(__file__).with_name("Export.java")
_COORDINATES = re.compile(r"[\w.-]+:[\w.-]+:[\w.-]+")
_TABLE = "{table}"
_OPTIONS = ("-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xlog:disable", "-Duser.timezone=UTC")


def _listed(given: Any) -> Any:
    return [given] if isinstance(given, str) else given


Texts = Annotated[tuple[Word, ...], Field(strict=False, max_length=20), BeforeValidator(_listed)]
Text = Annotated[str, Field(max_length=4_000, pattern=r"^[^\x00]*$")]


class JdbcSpec(ExportSpec):
    """The keys of the store `jdbc`, in addition to `timeout_s` and `output_mb`.

    - `url`: the JDBC URL. `{env:NAME}` reads all or part of it from an environment variable, whose value is never
      stored.
    - `driver`: the JDBC driver, as `GROUP:NAME:VERSION` on Maven Central or as the path of a jar. You can also give a
      list of these.
    - `driver_class`: the class name of the driver, if its jar does not declare one.
    - `user`: the database user, unless the URL names it.
    - `password`: the password, as `{env:NAME}`.
    - `table`: the name of the table, which may be `schema.table`. By default, a run generates a name and gives it to
      the application as `{table:NAME}`, and `reconcile` uses the name of the output.
    - `query`: the SQL statement that reads the rows, in which `{table}` is the quoted name of the table. By default,
      the whole table is read.
    - `prepare`: SQL statements that create or empty `{table}`. A run executes them before the instances start.
    """

    url: Text
    driver: Texts
    driver_class: Annotated[str, Field(max_length=300, pattern=r"^[A-Za-z0-9_.$]*$")] = ""
    user: Text = ""
    password: Text = ""
    table: Text = ""
    query: Text = ""
    prepare: Texts = ()

    def problem(self, *, run: bool) -> str:  # noqa: ARG002
        if not (self.url.startswith("jdbc:") or is_variable(self.url)):
            return "url: allowed: a URL that begins with jdbc:, or {env:NAME}"
        if without_password(self.url) != self.url:
            return "url: it contains a password, which would be stored with the results; allowed: {env:NAME} instead"
        if self.password and not is_variable(self.password):
            return "password: it would be stored with the results; allowed: {env:NAME}"
        wrong = [each for each in self.driver if not (_COORDINATES.fullmatch(each) or each.endswith(".jar"))]
        if wrong or not self.driver:
            return f"driver: {''.join(wrong[:1]) or 'empty':.80}; allowed: GROUP:NAME:VERSION, or the path of a jar"
        return ""

    def require(self) -> None:
        self.classpath()

    def classpath(self) -> list[Path]:
        """Return the jars of the reader and the driver. Raises BadInput, and HarnessError when a download fails."""
        files = [Path(address(each)).absolute() for each in self.driver if each.endswith(".jar")]
        if missing := next((each for each in files if not each.is_file()), None):
            raise BadInput(f"store 'jdbc': driver: {missing}: no such file")
        named = [each for each in self.driver if not each.endswith(".jar")]
        fetched = sorted(jars.artifacts(named).glob("*.jar")) if named else []
        return [jars.compiled("jdbc", [_SOURCE], [jars.compiler()]), *files, *fetched]

    @property
    def shared(self) -> bool:
        """Whether every run reads the same table."""
        return bool(self.table or (self.query and _TABLE not in self.query))


def _program(params: JdbcSpec, place: Place, *arguments: str) -> Program:
    """The settings are passed in the environment, which other users of the machine cannot see."""
    settings = {name: address(getattr(params, name)) for name in ("url", "user", "password", "driver_class")}
    settings |= {"table": place.location, "query": params.query or f"SELECT * FROM {_TABLE}"}
    variables = {f"ONCEPROOF_JDBC_{name.upper()}": _encoded(each) for name, each in settings.items()}
    classpath = os.pathsep.join(map(str, params.classpath()))
    return Program(
        what="the JDBC client",
        words=[str(java.program()), *_OPTIONS, "-cp", classpath, "onceproof.Export", *arguments],
        environment=java_options.only_properties() | variables,
        timeout_s=params.timeout_s,
        output_mb=params.output_mb,
        secrets=[*variables_in(params.url, params.password), *secrets_in(settings["url"])],
    )


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode(errors="surrogateescape")).decode()


def _rows(lines: Lines) -> Iterator[Row]:
    """The first line says whether the column `key` has bytes, which JSON has as Base64."""
    binary = next(lines)[1]["binary_key"]
    for row in plain_rows(lines):
        yield replace(row, key=base64.b64decode(row.key)) if binary and row.key else row


class JdbcStore:
    """Rows of a table."""

    name: ClassVar = "jdbc"
    about: ClassVar = "A table of any database, read with the JDBC driver that you name."
    params: ClassVar = JdbcSpec

    def traits(self, params: JdbcSpec) -> StoreTraits:
        return StoreTraits(
            noun="table", row="a row of the table", placeholder="table", shared=params.shared, buffered=True
        )

    def open(self, params: JdbcSpec, place: Place) -> ExportedOutput:
        named = replace(place, location=params.table or place.location)
        export = Export(
            programs=lambda: [_program(params, named, "print")],
            prepare=lambda: [_program(params, named, "execute", *map(_encoded, params.prepare))],
            rows=_rows,
        )
        return ExportedOutput(export, named)


STORE = JdbcStore()
