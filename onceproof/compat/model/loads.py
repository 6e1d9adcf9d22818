"""`records_max` of a load: how many inputs it has at most, or None if no end is known."""

from functools import cached_property
from itertools import count

from onceproof.workloads.load import _OfFile


class EndlessLoadMembers:
    """The old members of a load that is generated."""

    @property
    def records_max(self) -> None:
        """No end is known."""


class FileLoadMembers(_OfFile):
    """The old members of a load from a file."""

    @cached_property
    def records_max(self) -> int:
        """The number of records in the file, for which all of it is read."""
        for number in count(self._next):
            try:
                self._read(number)
            except IndexError:
                break
        return self._next
