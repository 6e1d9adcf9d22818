"""Write the inputs of a run as rows of a table."""

from collections.abc import Mapping
from typing import Any

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.stores.databases import is_sqlite, status_of_transaction, transaction
from onceproof.harness.model.stores.input_store import Stored
from onceproof.stores.table.late_rows import LateRows

COLUMNS = "number bigint PRIMARY KEY, key text, value text"
_DATABASE_DEADLINE_S = 60.0


class InputTable:
    """A table with the columns number, key and value, to which an application may add others.

    Rows are committed in the order of their numbers, except after `commit_late`.
    """

    def __init__(self, source: Mapping[str, Any]) -> None:
        self._source = source
        self._rows: list[tuple[int, str | None, str | None]] = []
        self._sqlite, self._in_doubt = is_sqlite(source["url"]), ""
        places = ", ".join(["?" if self._sqlite else "%s"] * 3)
        self._insert = f'INSERT INTO "{source["input"]}" (number, key, value) VALUES ({places})'
        self._late: list[LateRows] = []

    def write(self, number: int, record: Any, _timestamp_ms: int, stored: Stored, /) -> None:
        """Take a row, which `flush` commits."""
        try:
            key, value = (None if each is None else each.decode() for each in (record.key, record.value))
        except UnicodeDecodeError:
            raise BadInput(
                f"{self._source['where']}.value: input {number}: the key or the value is not UTF-8; allowed for a "
                "table: text"
            ) from None
        row = self._source["first_number"] + number, key, value
        if late := next((each for each in self._late if each.due), None):
            self.flush()
            late.hold(number, row)
        else:
            self._rows.append(row)
        stored(0, number, True)

    def commit_late(self) -> LateRows:
        """Begin to commit a row a second after later ones."""
        self._late.append(LateRows(self._source["url"], self._insert))
        return self._late[-1]

    def flush(self) -> None:
        """Commit the rows, once. Raises DeadlineError when the database has refused them for a minute."""
        if self._rows:
            until("the database to take the inputs", self._commit, deadline_s=_DATABASE_DEADLINE_S)
            self._rows.clear()
            for each in self._late:
                each.overtake()

    def _commit(self) -> bool:
        """A fault may kill PostgreSQL in a commit. The rows, which a relay may delete, do not show its effect."""
        with transaction(self._source["url"]) as cursor:
            if not (self._in_doubt and status_of_transaction(cursor, self._in_doubt) == "committed"):
                self._in_doubt = ""
                cursor.executemany(self._insert, self._rows)
                if not self._sqlite:
                    self._in_doubt = cursor.execute("SELECT pg_current_xact_id()::text").fetchone()[0]
        self._in_doubt = ""
        return True
