"""Asks the SQLite files in a run's folders which metadata of an Iceberg table is current.

Java's JdbcCatalog and pyiceberg's SqlCatalog both keep that in the table `iceberg_tables`.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from onceproof.harness.context.lakes.storage import normal
from onceproof.harness.model.stores.databases import is_sqlite_file

_LOCKED_S = 5.0


def current(folder: Path, root: str) -> str:
    """Return the metadata file that catalogs below a folder name for the table at `root`; empty unless it is one."""
    named = {each for each in _locations(folder) if each.startswith(f"{root}/")}
    return named.pop() if len(named) == 1 else ""


def _locations(folder: Path) -> Iterator[str]:
    for path in folder.rglob("*"):
        with suppress(OSError, sqlite3.Error):  # it is gone, or another database
            if is_sqlite_file(path):
                with closing(sqlite3.connect(f"{path.as_uri()}?mode=rw", timeout=_LOCKED_S, uri=True)) as database:
                    found = database.execute("SELECT metadata_location FROM iceberg_tables").fetchall()
                yield from (normal(each) for (each,) in found if isinstance(each, str))
