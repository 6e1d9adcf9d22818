"""All that a trial has shown of a program."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field
from pathlib import Path

from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.plans.trials import Odd
from onceproof.run.episodes.recording import NONE_RECORDED, SampleOperations
from onceproof.suite.drafting.experiment.conduct import Experiment
from onceproof.suite.drafting.experiment.swaps import Swaps
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.offers import Taken
from onceproof.suite.drafting.programs import Program
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.traffic import Traffic, is_of_framework

PARTITIONS = 4
TEMPORARY_FILES = "-Djava.io.tmpdir={state}"  # where Kafka Streams keeps its stores, unless it is told otherwise


@dataclass(frozen=True, kw_only=True)
class Calls:
    """The calls of an API: the names of the `headers` of those that write, and one of the `paths` of each method."""

    headers: Sequence[str]
    paths: Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class Breakdown:
    """An odd `record` at which a program `exits`, or else leaves its group and goes on running, with this `error`."""

    record: Odd
    exits: bool
    error: str


@dataclass(frozen=True, kw_only=True)
class Observation:
    """What the program was given and what it did.

    `calls` are the servers that it called beside the run's. `folder` and `prefix` are those of the trial's run.
    `inputs` are in the order of an episode, and the `preloaded` ones are no part of it. `topics` has the codecs of the
    topics that the samples reached, and `tables` the name in its database of each table that they changed.
    `given_topics` were created because it asked for them, and `assigned` are those that a group assigned to it.
    `has_database` is whether it used PostgreSQL, and `has_temporary_stores` whether it kept state among its
    temporary files. `in_dependencies` has the tables of dependencies that the samples changed, and `called` each API
    that it called. `programs` has what each program did, and `ports` where each input of requests went.
    `last_words` quote its log before the odd records of a `breakdown`, as the end of a sentence.
    `objects` are the keys of what it has stored on S3.
    """

    start: Start
    taken: Taken
    traffic: Traffic
    footprint: Footprint
    calls: Sequence[tuple[str, int]]
    folder: Path
    prefix: str
    inputs: Mapping[str, Samples]
    preloaded: Set[str]
    experiment: Experiment
    topics: Mapping[str, Mapping[str, Codec]]
    tables: Mapping[str, str]
    given_topics: Sequence[str]
    partitions: Mapping[str, int]
    assigned: Set[str]
    groups: Sequence[str]
    protocols: Set[str]
    has_database: bool
    has_temporary_stores: bool
    in_dependencies: Mapping[str, str] = field(default_factory=dict)
    called: Sequence[tuple[str, Calls]] = ()
    programs: Sequence[Program] = ()
    ports: Mapping[str, int] = field(default_factory=dict)
    breakdown: Breakdown | None = None
    objects: Sequence[str] = ()
    operations: SampleOperations = NONE_RECORDED
    swaps: Swaps | None = None
    last_words: str = ""

    @property
    def takes_calls(self) -> bool:
        """Whether some of the samples are calls."""
        return any(step.call for step in self.experiment.steps)

    @property
    def source_tables(self) -> set[str]:
        """The outputs that are tables which the samples change themselves."""
        changed = {table for given in self.inputs.values() for sample in given.transactions for table in sample.tables}
        return {name for name in (*self.tables, *self.in_dependencies) if name.rpartition(".")[2] in changed}

    @property
    def written(self) -> list[str]:
        """The names of the outputs that the samples have changed."""
        apis = [name for name, _ in self.called if name in self.experiment.outputs]
        return [*self.topics, *self.tables, *self.in_dependencies, *apis]

    @property
    def written_in_words(self) -> str:
        """The same for a message, with the kind of each."""
        kinds = dict.fromkeys(self.topics, "topic") | dict.fromkeys(self.tables, "table")
        kinds |= dict.fromkeys(self.in_dependencies, "store")
        return ", ".join(f"the {kinds.get(name, 'API')} {name}" for name in self.written) or "no topic and no table"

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
