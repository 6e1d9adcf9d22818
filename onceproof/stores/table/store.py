"""A table of PostgreSQL or SQLite, read through JDBC. `jdbc = "URL"` is short for it.

mode          PostgreSQL                                   SQLite
refused       an error of each statement                   the same
outage        no connection; in one of yours, an error     a lock
answer-lost   the connection is closed after a commit
killed        the server is killed
held          a statement waits                            a lock
"""

# ruff: noqa: D102  # the protocols describe the methods

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, ClassVar

from onceproof.harness.cluster.network import topology
from onceproof.harness.context.store import Disturbance, HarnessError, Mode, Place, StoreTraits, UnreadableStore
from onceproof.harness.model.applications.endpoints import Jdbc
from onceproof.harness.model.stores.databases import OF_THE_RUN, address, in_sql, is_sqlite, snapshot
from onceproof.harness.model.stores.input_store import Owner
from onceproof.harness.model.stores.store import DependencyTableSpec
from onceproof.stores.table import disturbances, inputs, server

if TYPE_CHECKING:
    from pyspark.sql import DataFrame, SparkSession


class TableSpec(DependencyTableSpec):
    """The keys of the store `table`.

    - `url`: as `jdbc` of an output (default: the database of the run).
    - `dependency`: in place of `url`, a dependency that is PostgreSQL.
    - `table`: the name of the table in that dependency, or `DATABASE/TABLE` if it is in another of its databases.
    """

    url: Jdbc = ""

    @property
    def of_the_run(self) -> bool:
        """Whether it is in the database of the run."""
        return self.url in ("", OF_THE_RUN) and not self.dependency

    def problem(self, *, run: bool) -> str:
        if self.dependency or self.table:
            return "url: cannot be combined with dependency" if self.url else super().problem(run=run)
        return "url: allowed here: the URL of a database that exists" if self.of_the_run and not run else ""


@dataclass(frozen=True)
class _Table:
    params: TableSpec
    place: Place

    @property
    def _name(self) -> str:
        return server.split(self.params.table)[1] or self.place.location

    @property
    def _url(self) -> str:
        if self.params.dependency and self.place.run and self.place.run.dependencies:
            reader = self.place.run.dependencies.reader(self.params.dependency)
            database = server.split(self.params.table)[0] or reader.database
            return server.jdbc_url(replace(reader, database=database))
        return self.place.run.database if self.place.run and self.params.of_the_run else self.params.url

    def size(self) -> int:
        """Return the number of rows; 0 if the table does not exist, or the run's database does not answer.

        Raises UnreadableStore if some rows may not be read.
        """
        run = self.place.run
        try:
            table = in_sql(self._url, self._name)
            with snapshot(self._url) as cursor:
                if not (is_sqlite(self._url) or cursor.execute("SELECT to_regclass(%s)", [table]).fetchone()[0]):
                    return 0
                return int(cursor.execute(f"SELECT count(*) FROM {table}").fetchone()[0])
        except UnreadableStore as error:
            raise UnreadableStore(f"outputs.{self.place.name}: {error}") from None
        except HarnessError:
            if is_sqlite(self._url) or self.params.of_the_run or self.params.dependency or run is None:
                return 0
        return self.read(run.spark()).count()  # a user's URL may have parameters that only the JDBC driver knows

    def read(self, spark: "SparkSession") -> "DataFrame":
        from onceproof.stores.table import rows

        return rows.read(spark, self._url, self._name)

    def disturb(self, mode: Mode, fault: str) -> Disturbance:
        run = self.place.run
        if run and run.dependencies and self.params.dependency and mode == "answer-lost":
            links = run.dependencies.links
            return disturbances.in_doubt(links.proxies, links.names[self.params.dependency], self._url, self._name)
        if run and run.database_is_node and self.params.of_the_run:
            return disturbances.of_node(run, self.place.location, mode, fault)
        return disturbances.of_table(address(self._url), self._name, mode, fault)

    def locks(self) -> bool:
        return is_sqlite(self._url)


class TableStore:
    """Rows of a table."""

    name: ClassVar = "table"
    about: ClassVar = "A table of PostgreSQL or SQLite."
    params: ClassVar = TableSpec

    def traits(self, params: TableSpec) -> StoreTraits:
        if params.dependency:  # `fail-dependency` has the other failures
            modes: tuple[Mode, ...] = ("refused", "answer-lost", "held")
            return StoreTraits(noun="table", row="a row of the table", shared=True, modes=modes)
        return StoreTraits(
            noun="table",
            row="a row of the table",
            placeholder="table",
            modes=("refused", "outage", "answer-lost", "killed", "held"),
            node=topology.DATABASE if params.of_the_run else "",
            node_modes=("answer-lost", "killed"),
            commits_late=True,
        )

    def open(self, params: TableSpec, place: Place) -> _Table:
        return _Table(params, place)

    def create_input(self, source: Mapping[str, Any], owner: Owner) -> None:
        owner.table(source["url"], source["input"], inputs.COLUMNS)

    def destination(self, source: Mapping[str, Any]) -> inputs.InputTable:
        return inputs.InputTable(source)


STORE = TableStore()
