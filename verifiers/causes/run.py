"""All evidence of a run that a mistake may ask for, and the words for its times and partitions."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property

from onceproof.harness.record.events import Assigned, Exited
from onceproof.harness.record.requests import Process
from onceproof.verifiers.causes import symptoms
from onceproof.verifiers.causes.clients import Batch, Clients, ClientTransaction, Commit
from onceproof.verifiers.causes.log import RequestEffects
from onceproof.verifiers.causes.symptoms import Gap, Surplus
from onceproof.verifiers.evidence.facts import Facts


class Run:
    """The requests, logs and history of a run. What is costly is computed when it is first asked for."""

    def __init__(self, facts: Facts) -> None:
        self.facts, self.pipeline = facts, facts.pipeline
        self.clients = Clients(facts)
        self.log = RequestEffects(facts, self.clients)
        self._lost: dict[tuple[object, ...], int] = {}

    @property
    def direct(self) -> bool:
        """Whether whoever reads an input also writes its outputs, with no topic in between."""
        return len(self.pipeline.stages) == 1 and self.pipeline.claim.position != "transactional"

    @cached_property
    def surpluses(self) -> list[Surplus]:
        """See `symptoms.surpluses`."""
        return symptoms.surpluses(self.facts, self.log)

    @cached_property
    def gaps(self) -> list[Gap]:
        """See `symptoms.gaps`."""
        return symptoms.gaps(self.facts, self.log)

    @cached_property
    def last_inputs(self) -> dict[int, int]:
        """The offset of the last input of each partition."""
        last = symptoms.ledger(self.facts).group_by("partition").aggregate([("offset", "max")])
        return {row["partition"]: row["offset_max"] for row in last.to_pylist()}

    @cached_property
    def aborted(self) -> list[ClientTransaction]:
        """The transactions that were not committed, in the order of their beginnings."""
        return [each for each in self.clients.transactions if not each.committed]

    @cached_property
    def refused(self) -> list[Batch]:
        """The batches whose clients were told an error, and that are not in the log."""
        return [each for each in self.clients.batches if each.error and not each.appended]

    @cached_property
    def assignments(self) -> list[tuple[float, Process, Sequence[int]]]:
        """When which process was assigned which input partitions, in order of time."""
        events = self.facts.events.of(Assigned)
        return sorted((each.t, Process(each.worker, each.incarnation), each.partitions) for each in events)

    @cached_property
    def exits(self) -> dict[Process, Exited]:
        """The ends of the workers' processes."""
        events = (each for each in self.facts.events.of(Exited) if each.source.startswith("worker-"))
        return {Process(each.worker, each.incarnation or 1): each for each in events}

    def distance(self, commit: Commit) -> int | None:
        """Return how far an offset is beyond the last input of which its transaction wrote an output; 1 is right.

        None if it wrote none of that partition. A filter, and markers in the input, make some distances longer.
        """
        span = commit.transaction and self.log.written.get((commit.transaction, commit.partition))
        return commit.offset - span.last if span and self.direct else None

    @cached_property
    def distances(self) -> Counter[int]:
        """The number of commits at each `distance`."""
        found = (self.distance(each) for commits in self.log.commits.values() for each in commits)
        return Counter(each for each in found if each is not None)

    def all_missing(self, gap: Gap, batches: Iterable[Batch], around: Callable[[Gap, float], bool], at: float) -> bool:
        """Return whether the gaps around a time lack at least as many outputs as these batches had for the gap's sink.

        If they lack fewer, records of the batches were sent again, and something else has made the gap.
        """
        key = gap.sink.name, around, at
        if key not in self._lost:
            self._lost[key] = sum(each.inputs for each in self.gaps if each.sink is gap.sink and around(each, at))
        return self.records(gap, batches) <= self._lost[key] * gap.sink.most

    def records(self, gap: Gap, batches: Iterable[Batch]) -> int:
        """Return the number of records for a gap's sink in these batches. A batch that was repeated counts once."""
        topics = {self.pipeline.location(name) for name in self.pipeline.alternatives(gap.sink.name)}
        return sum({(each.partition, each.crc): each.records for each in batches if each.topic in topics}.values())

    def time(self, at: float) -> str:
        """Return a time in seconds since the start of the run, as on the timeline of its report."""
        return f"{at - self.facts.events[0].at:.1f} s"

    def partition(self, index: int) -> str:
        """Return the name of an input partition, with its source if there are several."""
        source, partition = self.pipeline.source_at(index)
        return f"partition {partition}" + (f" of {source.name}" if len(self.pipeline.sources) > 1 else "")


def inputs(count: int) -> str:
    """Return a number of inputs in words."""
    return "1 input" if count == 1 else f"{count:,} inputs"


def share(count: int, total: int) -> str:
    """Return `all 12` or `7 of the 12`."""
    return f"all {total:,}" if count == total else f"{count:,} of the {total:,}"
