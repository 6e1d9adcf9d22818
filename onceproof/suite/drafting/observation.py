"""All that a trial has shown of a program."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from pathlib import Path

from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.offers import Taken
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.traffic import Traffic, is_of_framework
from onceproof.suite.drafting.written import Output, Sent

PARTITIONS = 4
TEMPORARY_FILES = "-Djava.io.tmpdir={state}"  # where Kafka Streams keeps its stores, unless it is told otherwise


@dataclass(frozen=True, kw_only=True)
class Observation:
    """What the program was given and what it did.

    `calls` are the servers that it called beside the run's. `folder` and `prefix` are those of the trial's run.
    `dead_letters` has the topics that got a record only for a poison record, and whether that was passed on unchanged.
    `given_topics` were created because it asked for them, and `assigned` are those that a group assigned to it.
    `has_database` is whether it used PostgreSQL, and `has_temporary_stores` whether it kept state among its
    temporary files.
    """

    start: Start
    taken: Taken
    traffic: Traffic
    footprint: Footprint
    calls: Sequence[tuple[str, int]]
    folder: Path
    prefix: str
    sent: Sequence[Sent]
    outputs: Sequence[Output]
    dead_letters: Mapping[str, bool]
    given_topics: Sequence[str]
    partitions: Mapping[str, int]
    assigned: Set[str]
    groups: Sequence[str]
    protocols: Set[str]
    has_database: bool
    has_temporary_stores: bool
    records_per_s: int

    @property
    def streams(self) -> list[Sent]:
        """The inputs that are not preloaded."""
        return [each for each in self.sent if not each.preloaded]

    @property
    def steps(self) -> list[str]:
        """The topics that it writes and then consumes, such as those of a repartition."""
        return [each for each in self.traffic.written if each in self.assigned]

    @property
    def has_changelog(self) -> bool:
        """Whether a stream processor keeps its state in a topic."""
        return any(
            is_of_framework(each) and "changelog" in each for each in (*self.traffic.created, *self.traffic.written)
        )
