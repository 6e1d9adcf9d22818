"""No query of `[episodes.invariants]` returns a row at rest. SQLite runs them, so they name only outermost fields."""

import json
import sqlite3
from contextlib import closing

from tests.mutants.episode_run import RawEpisodes
from tests.oracle.case import Verdict
from tests.rundata import Row


def judge(raw: RawEpisodes, scenario: Row, verdict: Verdict, *, has_halted: bool) -> None:
    with closing(sqlite3.connect(":memory:")) as database:
        for name in {row["output"] for row in raw.outputs}:
            _load(database, name, [row["content"] for row in raw.outputs if row["output"] == name])
        for name, query in scenario.get("episodes", {}).get("invariants", {}).items():
            try:
                rows = database.execute(query).fetchall()
            except sqlite3.Error:
                verdict.wonder("indeterminate", "query-fails", name)
                continue
            if rows and has_halted:
                verdict.wonder("indeterminate", "broken-at-work", name)
            elif rows:
                verdict.add("wrong-aggregate", name, -1, -1)


def _load(database: sqlite3.Connection, name: str, items: list[Row]) -> None:
    fields = sorted({field for item in items for field in item})
    columns = ", ".join(f"value ->> '{field}' AS [{field}]" for field in fields)
    database.execute(f"CREATE TABLE [{name}] AS SELECT {columns} FROM json_each(?)", [json.dumps(items)])
