"""A table in a page of the manual that a `make` target rewrites, between two marker lines."""

import re
from pathlib import Path

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput


class MarkedTable:
    """The table of the target `target` in a page. Raises BadInput unless the page has the marker lines."""

    def __init__(self, page: Path, target: str) -> None:
        begin, end = f"<!-- make {target}: begin -->", f"<!-- make {target}: end -->"
        self._page, self._table = page.absolute(), re.compile(f"(?<={begin}\n).*(?={end}\n)", re.DOTALL)
        if not (page.is_file() and self._table.search(page.read_text())):
            raise BadInput(f"{page}: allowed: a file with the lines {begin} and {end}")

    def read(self) -> str:
        """Return the table."""
        return "".join(self._table.findall(self._page.read_text()))

    def write(self, table: str) -> None:
        """Replace the table."""
        files.write(self._page, self._table.sub(lambda _: f"\n{table}\n", self._page.read_text()))
