"""What a run asks about the progress of a pipeline."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from onceproof.harness.base.connection import Connection
from onceproof.harness.cluster.admin import Admin
from onceproof.harness.cluster.described import Partition
from onceproof.harness.record.progress_ranges import ProgressRange


@dataclass(frozen=True, kw_only=True)
class Reader:
    """A stage of a pipeline that reads these partitions, and the places in which it may keep its progress.

    `database` is a JDBC URL, and `table` the name of a table there.
    """

    admin: Admin
    connection: Connection
    group: str
    partitions: Sequence[Partition]
    database: str = ""
    table: str = ""


class InputProgress(Protocol):
    """The progress that a stage has recorded. The methods raise HarnessError when it cannot be read."""

    def ranges(self) -> Sequence[ProgressRange]:
        """Return which inputs of its topics are processed, pending or rejected."""
        ...

    def lag(self, *, exact: bool = True) -> Mapping[Partition, int]:
        """Return the number of pending offsets of each partition that has any.

        Unless it is `exact`, which takes longer, a partition may count although these offsets hold only markers.
        """
        ...
