"""The events of faults that change the load."""

from typing import ClassVar, Literal

from onceproof.harness.record.events.base import FaultEvent, ProcessEvent, Range


class OddRecordsSent(ProcessEvent):
    """The brokers acknowledged the records of the fault `odd-records`. `places` has the partition and offset of each.

    `topic` is the name that the scenario uses for the input.
    """

    kind: ClassVar = "odd-records-sent"
    fault: str
    topic: str
    form: Literal["tombstone", "null-key", "poison"]
    places: list[Range]


class HeldRowsCommitted(ProcessEvent):
    """The load generator committed the rows that it had held back for a fault. `offsets` lists the numbers of
    these rows in the input table. The list is empty if none of these rows was committed after a row with a higher
    number.
    """

    kind: ClassVar = "held-rows-committed"
    fault: str
    offsets: list[int]


class KeysRetired(ProcessEvent):
    """The generated load stopped using these keys. Each key is listed with the input number from which on it is not
    used.

    `topic` is the name that the scenario uses for the input, and each key is given by its index.
    """

    kind: ClassVar = "keys-retired"
    topic: str
    keys: list[Range]


class LoadRested(FaultEvent):
    """The load was paused after a fault, and the outputs at that moment were saved in `ledger/rested-NTH.parquet`.

    `next` has the number of the next record of each input that is not preloaded.
    """

    kind: ClassVar = "load-rested"
    nth: int
    next: dict[str, int]

    @property
    def file(self) -> str:
        """The name of that file in the run folder."""
        return f"ledger/rested-{self.nth:05d}.parquet"


class RowsCommittedLate(FaultEvent):
    """Rows of a table were committed after rows with higher numbers. Findings refer to them by these `offsets`.

    `source` is the name that the scenario uses for that input.
    """

    kind: ClassVar = "rows-committed-late"
    offsets: list[int]


class CallsAnswered(ProcessEvent):
    """These instances have acknowledged requests that write, since the last such event."""

    kind: ClassVar = "calls-answered"
    workers: list[int]


class BulkSent(ProcessEvent):
    """A step of so many `episodes` was executed as one transaction. `failure` is why it has failed, if it has."""

    kind: ClassVar = "bulk-sent"
    fault: str
    episodes: int
    failure: str


class CallsDisturbed(ProcessEvent):
    """The requests of the fault `disturb-requests` have ended. So many of these `calls` have reached the program."""

    kind: ClassVar = "calls-disturbed"
    fault: str
    calls: int
