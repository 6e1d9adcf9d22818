"""Leave out of the episodes the many rows with which a fault has filled the tables, and their records.

They belong to no episode, so each would be stored as a shared effect at every step of the standard. Only
`mirrors` judges them.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import compress

from onceproof.harness.record.written import Written
from onceproof.run.episodes.rig import Look

_ITEMS_MIN = 500  # a smaller table may have rows that the episodes share


class Backdrop:
    """What the large outputs held at one moment."""

    def __init__(self, look: Look) -> None:
        large = [output for output in look if len(output.items) >= _ITEMS_MIN]
        self._places = {output.name: set(output.places) for output in large if not output.is_table}
        self._rows = {output.name: set(map(repr, output.items)) for output in large if output.is_table}

    def remove(self, look: Look) -> Look:
        """Return a later look without the records and the unchanged rows of that moment."""
        return [self._without(output) for output in look]

    def covers(self, output: Written) -> Iterator[bool]:
        """Yield for each row or record of a later output whether it is left out; nothing if none is."""
        if rows := self._rows.get(output.name):
            return (repr(row) in rows for row in output.items)
        if places := self._places.get(output.name):
            return (place in places for place in output.places)
        return iter(())

    def _without(self, output: Written) -> Written:
        stays = [not is_covered for is_covered in self.covers(output)]
        if not stays:
            return output
        return replace(output, items=list(compress(output.items, stays)), places=list(compress(output.places, stays)))
