"""All evidence of a run that a mistake may ask for, and the words for its times and partitions."""

import math
import signal
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from itertools import pairwise
from typing import Any, TypeVar, cast

import pyarrow.compute as pc

from onceproof.harness.base.grouping import grouped
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record import provenance
from onceproof.harness.record.events import Assigned, Exited, Finished, Sent
from onceproof.harness.record.requests import Process
from onceproof.harness.record.store_commits import Landed
from onceproof.verifiers.causes import symptoms
from onceproof.verifiers.causes.clients import Batch, Clients, ClientTransaction, Commit
from onceproof.verifiers.causes.failures import Failure, failures
from onceproof.verifiers.causes.log import RequestEffects
from onceproof.verifiers.causes.odd_inputs import OddInput, odd_inputs
from onceproof.verifiers.causes.store_log import Repeat, StoreLog
from onceproof.verifiers.causes.symptoms import Gap, Surplus
from onceproof.verifiers.evidence import stretches
from onceproof.verifiers.evidence.facts import Facts

_NOTICED_S = 2.0  # after a failure, for a write that finds its connection dead
T = TypeVar("T")


def _mostly(run: "Run", fits: Callable[["Run", Gap], object]) -> bool:
    return sum(each.inputs * (1 if fits(run, each) else -1) for each in run.gaps) >= 0


def _lost_around(run: "Run", sink: str, around: Callable[[Gap, float], bool], at: float) -> int:
    return sum(each.inputs for each in run.gaps if each.sink.name == sink and around(each, at))


class Run:
    """The requests, logs and history of a run. What is costly is computed when it is first asked for."""

    def __init__(self, facts: Facts, read: tuple[Clients, RequestEffects] | None = None) -> None:
        self.facts, self.pipeline = facts, facts.pipeline
        self.clients = read[0] if read else Clients(facts)
        self.log = read[1] if read else RequestEffects(facts, self.clients)
        self._once: dict[object, Any] = {}
        self.failed_mistakes: set[str] = set()  # the names of those that have raised an exception

    @property
    def direct(self) -> bool:
        """Whether whoever reads an input also writes its outputs, with no topic in between."""
        return len(self.pipeline.stages) == 1 and not self.pipeline.claim.commits_in_steps

    @cached_property
    def surpluses(self) -> list[Surplus]:
        """See `symptoms.surpluses`."""
        return symptoms.surpluses(self.facts, self.log)

    @cached_property
    def gaps(self) -> list[Gap]:
        """See `symptoms.gaps`."""
        return symptoms.gaps(self.facts, self.log)

    def with_symptoms(self, found: Sequence[Gap | Surplus]) -> "Run":
        """Return the same run with the gaps and surpluses that a replay has shown."""
        other = Run(self.facts, (self.clients, self.log))
        other.gaps = [each for each in found if isinstance(each, Gap)]
        other.surpluses = [each for each in found if isinstance(each, Surplus)]
        return other

    @cached_property
    def last_inputs(self) -> dict[int, int]:
        """The offset of the last input of each partition."""
        last = symptoms.ledger(self.facts).group_by("partition").aggregate([("offset", "max")])
        return {row["partition"]: row["offset_max"] for row in last.to_pylist()}

    @cached_property
    def aborted(self) -> list[ClientTransaction]:
        """The transactions that were neither committed nor overruled, in the order of their beginnings."""
        return [each for each in self.clients.transactions if not (each.committed or each.overruled)]

    @cached_property
    def _overruled(self) -> list[ClientTransaction]:
        return [each for each in self.clients.transactions if each.overruled and each.commits]

    def is_overruled(self, gap: Gap) -> bool:
        """Return whether a client was told that it had committed past a gap's first input, and its outputs are hidden.

        That client was right to go on, so whatever it committed next is no mistake either.
        """
        passed = (each for each in self._overruled if gap.first < each.offsets.get(gap.partition, 0))
        return any(gap.between_commits(each.ended_at) for each in passed)

    @cached_property
    def _late_offsets(self) -> list[tuple[Commit, float]]:
        """The offsets that a broker accepted after their transaction had ended, with that time."""
        within = ((it, it.transaction, it.answered) for it in self.clients.commits if it.confirmed and it.transaction)
        return [(it, at) for it, its, at in within if its and at is not None and at > its.ended_at]

    def is_moved_back(self, surplus: Surplus) -> bool:
        """Return whether a late TxnOffsetCommit put the offset back before these inputs, between their copies.

        It joined a later transaction, which only transaction version 2 prevents. The client was right to read again.
        """
        own = ((it, at) for it, at in self._late_offsets if it.partition == surplus.partition and surplus.copies)
        return any(
            it.offset <= surplus.offsets[0] and surplus.copies[0].at < at < surplus.copies[-1].at for it, at in own
        )

    @cached_property
    def refused(self) -> list[Batch]:
        """The batches whose clients were told an error, and that are not in the log."""
        topics = self.pipeline.on_cluster
        return [each for each in self.clients.batches if each.error and not each.appended and each.topic in topics]

    @cached_property
    def unanswered(self) -> dict[tuple[Process, str], list[Batch]]:
        """The batches of each process and location that had no answer and no effect."""
        lost = (each for each in self.clients.batches if each.answered is None and not each.appended)
        return grouped(((each.process, each.topic), each) for each in lost)

    @cached_property
    def odd_inputs(self) -> list[OddInput]:
        """See `odd_inputs.odd_inputs`."""
        return odd_inputs(self.facts)

    @cached_property
    def unprocessed(self) -> dict[int, int]:
        """The offset of the first input of each partition that has no output, and that no commit has passed."""
        places = symptoms.places(symptoms.ledger(self.facts))
        found: dict[int, int] = {}
        for place in sorted(pc.filter(places, pc.invert(pc.is_in(places, self.log.outputs["input"]))).to_pylist()):
            partition, offset = provenance.place(place)
            if partition not in found and self.log.covering(partition, offset)[1] is None:
                found[partition] = offset
        return found

    @cached_property
    def lacking_offsets(self) -> dict[ClientTransaction, set[int]]:
        """The transactions with offsets, each with the partitions of which it has outputs and no offset, if any."""
        found: dict[ClientTransaction, set[int]] = {}
        for transaction, partition in self.log.written if self.direct else ():
            if transaction.offsets and partition not in transaction.offsets:
                found.setdefault(transaction, set()).add(partition)
        return found

    @cached_property
    def _failures(self) -> list[Failure]:
        return list(failures(self.facts.plan, self.facts.events, self.pipeline))

    def failures_of(self, sink: Sink) -> list[Failure]:
        """Return the times at which a sink, or one that may stand in for it, failed."""
        return [it for it in self._failures if it.output in self.pipeline.alternatives(sink.name) and it.mode != "held"]

    def failures_beside(self, sink: Sink) -> list[Failure]:
        """Return the times at which a dependency failed that is not known to hold a sink."""
        own = {sink.name, sink.params.get("dependency"), sink.traits.node, *sink.traits.servers}
        others = {fault.traits.dependency for fault in self.facts.plan.faults} - own
        return [failure for failure in self._failures if failure.output in others]

    def holds(self, sink: Sink, at: float) -> list[Failure]:
        """Return the faults that held back the writes to a sink, or to one that may stand in for it, at a time."""
        names = self.pipeline.alternatives(sink.name)
        return [it for it in self._failures if it.output in names and it.mode == "held" and it.since < at < it.until]

    def refused_of(self, gap: Gap) -> list[Batch]:
        """Return the refused batches that had the outputs of a gap; none unless they have enough records for it."""
        commit = gap.commit
        around = Gap.between_commits if commit else Gap.near_outputs

        def passed_it(batch: Batch) -> bool:
            if commit is None:
                return batch.transaction is None and self.went_on(gap, batch.process)
            return batch.process == commit.process and batch.transaction in (None, commit.transaction)

        refused = [
            each
            for each in self.refused
            if passed_it(each)
            and around(gap, each.at)
            and self.records(gap, [each])
            and self.all_missing(gap, [each], around, each.at)
        ]
        return refused if self.records(gap, refused) >= gap.inputs * gap.sink.least else []

    def went_on(self, gap: Gap, process: Process) -> bool:
        """Return whether a process still ran when the output after a gap was written, if that time is known."""
        end = self.exits.get(process)
        return gap.after is not None and (end is None or end.at > gap.after.at)

    def failed_between(self, sink: Sink, since: float, until: float) -> Failure | None:
        """Return a failure of a sink that a write between two times can have met."""
        return next((each for each in self.failures_of(sink) if since < each.until and each.met_before(until)), None)

    def failed_since(self, sink: Sink, commit: Commit | None, until: float) -> bool:
        """Return whether a sink failed before a time. A failure that was over well before `commit` does not count."""
        since = commit.at if commit else -math.inf
        return any(since < each.until + _NOTICED_S and each.since < until for each in self.failures_of(sink))

    def failed_before(self, gap: Gap) -> Failure | None:
        """Return a failure of a gap's sink between its two commits, after which the same process went on."""
        if (commit := gap.commit) is None:
            return None
        since, end = gap.previous.at if gap.previous else -math.inf, self.exits.get(commit.process)
        met = (each for each in self.failures_of(gap.sink) if each.met_before(commit.at))
        return next((each for each in met if since < each.until + _NOTICED_S < (end.at if end else math.inf)), None)

    def failed_amid(self, sink: Sink, partition: int, first: int, last: int) -> Failure | None:
        """Return the failure of a sink during which the inputs between two offsets were sent, if no process has ended.

        That places the rows of a table in time where no commit does. The row of a join may wait for a later input.
        """
        if any(each.at < self.stopped_at for each in self.exits.values()):
            return None
        sent = symptoms.numbered_ledger(self.facts).filter(
            (pc.field("partition") == partition) & pc.field("offset").isin([first, last])
        )
        due = stretches.due(self.facts, sent["number"].to_numpy())
        for failure in (each for each in self.failures_of(sink) if each.reached < math.inf):
            during = next((each for each in stretches.of_faults(self.facts) if failure.since <= each.healed_at), None)
            if (
                during
                and len(due)
                and due.max() <= during.healed
                and (self.pipeline.emits_later or during.first <= due.max())
            ):
                return failure
        return None

    def without_offset(self, gap: Gap) -> float | None:
        """Return when the process that passed the first inputs of a partition, under load, found no offset of it."""
        loaded = self.facts.events.first(Sent)
        if gap.commit is None or gap.previous or gap.below >= 0 or gap.above > gap.commit.offset or loaded is None:
            return None
        if self.clients.first_fetch.get((gap.commit.process, gap.partition), (0.0, math.inf))[1] <= gap.first:
            return None  # it began before them
        alone = all(each is gap for each in self.gaps if each.partition == gap.partition)
        asked = self.clients.without_offset.get((gap.commit.process, gap.partition), ())
        return max(
            (at for at in asked if alone and at < gap.commit.at and self._had_inputs(gap, at, loaded)), default=None
        )

    def _had_inputs(self, gap: Gap, at: float, loaded: Sent) -> bool:
        """A consumer looks for the end of a partition a moment after it has asked for its offset."""
        return self.pipeline.source_at(gap.partition)[0].preloaded or at > loaded.at - _NOTICED_S

    def once(self, find: Callable[..., T], *keys: object) -> T:
        """Return `find(run, *keys)`, which is called only the first time."""
        if (find, keys) not in self._once:
            self._once[find, keys] = find(self, *keys)
        return cast(T, self._once[find, keys])

    def mostly(self, fits: Callable[["Run", Gap], object]) -> bool:
        """Return whether the gaps that fit have at least half of the inputs of all gaps."""
        return self.once(_mostly, fits)

    @cached_property
    def stopped_at(self) -> float:
        """When the load ended, after which the run itself ends the processes."""
        finished = self.facts.events.first(Finished, source="generator")
        return math.inf if finished is None else finished.at

    def ending(self, process: Process) -> str:
        """Return in words how a process has ended."""
        return "was killed" if self.exits[process].code == -signal.SIGKILL else "ended"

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

    def handovers(self, partition: int) -> list[tuple[Process, Process, float, int]]:
        """Return each reader of a partition that ended, the next one, and the time and offset of its first Fetch."""
        reads = sorted((*first, who) for (who, read), first in self.clients.first_fetch.items() if read == partition)
        pairs = ((ended, successor, at, offset) for (*_, ended), (at, offset, successor) in pairwise(reads))
        return [each for each in pairs if each[0] in self.exits and self.exits[each[0]].at < each[2]]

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
        return self.records(gap, batches) <= self.once(_lost_around, gap.sink.name, around, at) * gap.sink.most

    def records(self, gap: Gap, batches: Iterable[Batch]) -> int:
        """Return the number of records for a gap's sink in these batches. A batch that was repeated counts once."""
        topics = {self.pipeline.location(name) for name in self.pipeline.alternatives(gap.sink.name)}
        return sum({(each.partition, each.crc): each.records for each in batches if each.topic in topics}.values())

    @cached_property
    def store_logs(self) -> dict[str, StoreLog]:
        """The commits of each sink whose store keeps a history."""
        return {name: StoreLog(self.facts, name, each) for name, each in self.facts.histories.items()}

    def uncommitted(self, gap: Gap) -> list[str]:
        """See `StoreLog.uncommitted`; a sink without a history has no such files."""
        return self.store_logs[gap.sink.name].uncommitted(gap) if gap.sink.name in self.store_logs else []

    def repeat_behind(self, surplus: Surplus) -> Repeat | None:
        """See `StoreLog.behind`."""
        log = self.store_logs.get(surplus.sink.name) if surplus.sink and surplus.files else None
        return log.behind(surplus) if log else None

    @cached_property
    def repeated(self) -> dict[tuple[Landed, Landed], list[Surplus]]:
        """The inputs with surplus rows that each pair of a store's commits has brought, of all partitions."""
        return grouped(((it.first, it.again), each) for each in self.surpluses if (it := self.repeat_behind(each)))

    def repeats(self, samples: Sequence[Mapping[str, Any]]) -> list[Repeat]:
        """Return the repeated commits among the samples of the check `store-history`."""
        logs = ((self.store_logs[self.facts.role(each["topic"])], each) for each in samples if "first_commit" in each)
        return [log.between(each["first_commit"], each["commit"]) for log, each in logs]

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
