"""What a reconciliation has made of the records of its window: balance, incidents, lag and open items."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

ROWS: Mapping[str, str] = {
    "matched": "matched",
    "compared-by-key": "compared by key",
    "lost": "lost",
    "duplicate": "duplicate",
    "aborted-input": "from an aborted input",
    "corrupted": "corrupted",
    "in-flight": "in flight",
    "replayed": "replayed",
    "compacted": "compacted",
    "erased": "erased on purpose",
    "stalled": "stalled",
    "expired": "expired",
    "before-pipeline": "before the pipeline began",
    "without-id": "without an id",
    "undecodable": "undecodable",
    "without-input": "without an input",
    "undecided": "undecided",
}
"""The rows of a balance: their names in JSON and in options, and their words."""
ACCEPTABLE = tuple(list(ROWS)[list(ROWS).index("stalled") :])  # the rows that can make a verdict `unknown`
REPEATED_COMMITS, NEWEST_METADATA = OF_HISTORIES = "repeated-commits", "newest-metadata"  # which can be accepted too
ITEMS = ("lost", "duplicate", "aborted-read", "corrupted", "stalled", "undecided")  # the classes of a state's ledger
CHANGES = ("new", "repaired", "acknowledged")  # what an increment does to items


@dataclass(frozen=True, kw_only=True)
class Balance:
    """A count of every record in the examined range. Each record is counted in exactly one row.

    - `output`: the output topic or table, together with its alternatives, such as a dead-letter topic.
    - `inputs`: the number of inputs in each row of the balance.
    - `outputs`: the number of outputs in each row of the balance.
    """

    output: str
    inputs: Mapping[str, int]
    outputs: Mapping[str, int]

    @property
    def lines(self) -> list[tuple[str, str, str]]:
        """Words, inputs and outputs of the rows that have records, and of their sum."""
        numbers = [(words, self.inputs.get(row, 0), self.outputs.get(row, 0)) for row, words in ROWS.items()]
        total = "all", sum(self.inputs.values()), sum(self.outputs.values())
        shown = [*(each for each in numbers if any(each[1:])), total]
        return [(words, f"{inputs:,}", f"{outputs:,}") for words, inputs, outputs in shown]


@dataclass(frozen=True, kw_only=True)
class InputRange:
    """The inputs of one partition that an incident affects.

    - `topic`: the topic of the waiting inputs.
    - `partition`: the partition of the waiting inputs.
    - `start`: the offset of the first of these inputs.
    - `end`: the offset after the last of these inputs.
    - `inputs`: the number of these inputs.
    """

    topic: str
    partition: int
    start: int
    end: int
    inputs: int

    @property
    def line(self) -> str:
        """The range in words."""
        offsets = f"offset {self.start}" if self.end == self.start + 1 else f"offsets {self.start} to {self.end - 1}"
        return f"{self.topic}/{self.partition} {offsets}"


@dataclass(frozen=True, kw_only=True)
class Incident:
    """A group of findings of one class that are close together in time.

    - `cls`: the class.
    - `output`: the output that is affected, named as in the balance.
    - `inputs`: the number of inputs that are affected.
    - `since`: when the first lost input or the first surplus output was written, in ISO 8601. It is empty if that is
      not known.
    - `until`: when the last such record was written.
    - `pattern`: the pattern that the records form: `gap`, `new-partition`, `removed`, `rewind` or `read-uncommitted`.
      It is empty if they form none.
    - `says`: what the pattern means.
    - `ranges`: the offset ranges of the affected inputs. If a partition has many ranges, they are merged into one.
    """

    cls: str
    output: str
    inputs: int
    since: str
    until: str
    pattern: str
    says: str
    ranges: Sequence[InputRange]

    @property
    def when(self) -> str:
        """Its times in words."""
        return self.since if self.since == self.until else f"{self.since} to {self.until}"


@dataclass(frozen=True, kw_only=True)
class Lag:
    """The inputs of a partition that are still waiting for their outputs.

    - `output`: the output that they are waiting for, named as in the balance.
    - `topic`: the topic of the waiting inputs.
    - `partition`: the partition of the waiting inputs.
    - `inputs`: the number of waiting inputs, or the pipeline's lag in offsets if that is higher.
    - `age_s`: the age of the oldest waiting input, or 0 if none is waiting.
    """

    output: str
    topic: str
    partition: int
    inputs: int
    age_s: float


@dataclass(frozen=True, kw_only=True)
class Items:
    """The items of one class in the ledger of a state, after an increment.

    - `cls`: `lost`, `duplicate`, `aborted-read`, `corrupted`, `stalled` or `undecided`.
    - `new`: those that this increment has opened.
    - `open`: all that are open, the new ones too.
    - `repaired`: those that it has closed, since they are repaired or decided.
    - `acknowledged`: those that it has closed for `onceproof acknowledge`.
    """

    cls: str
    new: int = 0
    open: int = 0
    repaired: int = 0
    acknowledged: int = 0

    @property
    def numbers(self) -> tuple[int, int, int, int]:
        """The new, open, repaired and acknowledged ones."""
        return self.new, self.open, self.repaired, self.acknowledged


@dataclass(frozen=True, kw_only=True)
class PartitionTotal:
    """The offsets of a partition that were read, as the brokers give them, and what they hold.

    - `side`: `inputs` or `outputs`.
    - `topic`: its topic.
    - `partition`: the number of the partition.
    - `start`: the first offset that was read.
    - `end`: the last stable offset.
    - `records`: the committed records. Each is in a row of a balance, or outside of the window.
    - `without_record`: the other offsets: markers, aborted records, and those that compaction has removed.
    """

    side: str
    topic: str
    partition: int
    start: int
    end: int
    records: int
    without_record: int
