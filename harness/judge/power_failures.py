"""Tell a loss that Kafka's documentation allows from one that it does not (`faults/brokers/power_failure.py`).

A power failure reaches, in each partition of which Kafka promises nothing:

- the offsets that were lost, the transactions that read them, and those that read earlier ones again after a reset;
- the transactions that relied on that partition, from the first one that was not complete in what is left, until their
  worker has committed on the same partitions again, and at most until a transaction time-out after the brokers were
  back. All rely on the partitions of their coordinators.

A broker that was killed earlier, and has not been in sync since, counts as having lost power. The ISRs are read just
after the kill. If no broker answers within 3 s, the earlier ones count, so a loss in a partition whose ISR shrank in
between lacks this cause.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import inf
from pathlib import Path
from typing import Any

from onceproof.harness.judge.log_times import LogTimes
from onceproof.harness.judge.record_owners import Owners, Place, partitions_of
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record import snapshot
from onceproof.harness.record.events import FaultBegins, FaultHealed, PowerLost
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import DOCUMENTED_LIMIT, Cause, Finding
from onceproof.harness.record.worker_transactions import COMMITTED, Transaction, each_transaction

_NAMED = 3
_CARRIED_ON = ("wrong-aggregate",)  # a total that is wrong stays so
CAUSE = Cause(
    name=DOCUMENTED_LIMIT,
    says="Every record of this finding depended on a partition whose in-sync replicas all lost power.",
    advice="Give the brokers separate power supplies, and use eligible leader replicas (KIP-966, the default since "
    "Kafka 4.1). flush.messages=1 makes a broker flush each write, at a high cost.",
)


@dataclass(frozen=True, kw_only=True)
class Loss:
    """The `offsets` that a failure took from a partition `at` a time, and from when until when it was relied on."""

    failure: PowerLost
    place: Place
    offsets: range
    at: float
    since: float
    until: float

    @property
    def of_coordinator(self) -> bool:
        """Whether the partition is one of an internal topic."""
        return self.place[0].startswith("__")

    @property
    def of_last_replica(self) -> bool:
        """Whether eligible leader replicas (KIP-966) are what was missing."""
        return len(self.failure.brokers) == 1 and not self.failure.eligible_leaders


def unprotected(events: Events) -> list[PowerLost]:
    """Return the power failures that have hit partitions of which Kafka promises nothing."""
    return [each for each in events.of(PowerLost) if each.unprotected]


class PowerFailures:
    """What the power failures of a run have reached. Nothing is read of a run without an `unprotected` one."""

    def __init__(self, folder: Path, plan: Plan, pipeline: Pipeline, events: Events) -> None:
        self._folder, self._plan, self._pipeline, self._events = folder, plan, pipeline, events

    @cached_property
    def losses(self) -> list[Loss]:
        """The losses in the partitions that the pipeline uses."""
        events, found = self._events, []
        timeout_s = self._plan.scenario.workload.transaction_timeout_ms / 1000
        for failure in unprotected(events):
            back = events.first(FaultHealed, fault=failure.fault)
            for name in failure.unprotected:
                lost = [each for each in failure.lost if f"{each.topic}/{each.partition}" == name]
                if lost and self._is_used(place := (lost[0].topic, lost[0].partition)):
                    offsets = range(min(each.first for each in lost), max(each.last for each in lost) + 1)
                    at = (events.first(FaultBegins, fault=failure.fault) or failure).at - events[0].at
                    since = self._logs.complete_before(place, offsets.start) if self._has_outcomes(place) else at
                    until = back.at - events[0].at + timeout_s if back else inf
                    found.append(Loss(failure=failure, place=place, offsets=offsets, at=at, since=since, until=until))
        return found

    def explained(self, finding: Finding) -> Finding | None:
        """Return a finding as a documented limit if a failure has reached each of its records; None if it has none.

        Otherwise it has no cause, and its first samples are those that were not reached.
        """
        losses = [self.of_sample(finding.cls, each) for each in finding.samples] if self.losses else []
        if not any(losses):
            return None
        if all(losses) and not finding.unlisted:
            return replace(finding, cause=_cause(losses[0][0]))
        samples = [each for _, each in sorted(zip(losses, finding.samples, strict=True), key=lambda it: bool(it[0]))]
        says = f"{finding.says}; a power failure explains {sum(map(bool, losses)):,} of them, and not the others"
        return replace(finding, says=says, samples=samples)

    def of_sample(self, cls: str, sample: Mapping[str, Any]) -> list[Loss]:
        """Return the losses that have reached a record of a finding."""
        losses = [replace(each, until=inf) for each in self.losses] if cls in _CARRIED_ON else self.losses
        transactions = self._owners.of(sample) if losses else []
        if cls == "duplicate" and transactions and all(each.outcome == COMMITTED for each in transactions):
            losses = [each for each in losses if any(each.at <= it.end for it in transactions)]  # or it was one before
        return [each for each in losses if self._reaches(each, sample, transactions)]

    def relies(self, transaction: Transaction, loss: Loss) -> bool:
        """Return whether a transaction may have relied on what was lost."""
        if loss.place in self._read:
            again = loss.at <= transaction.end
            for index, first, end in transaction.sources:
                source, partition = self._pipeline.source_at(index)
                reached = first < loss.offsets.stop and (again or loss.offsets.start < end)
                if reached and (source.location, partition) == loss.place:
                    return True
        for topic, partition, _, first, last in transaction.outputs:
            reached = last < 0 or (first < loss.offsets.stop and loss.offsets.start <= last)  # -1 if it was not told
            if reached and (self._pipeline.location(topic), partition) == loss.place:
                return True
        used, commits = partitions_of(self._pipeline, transaction), self._first_commits[loss.failure.fault]
        if transaction.asked is None:  # it names its outputs only when it commits
            used |= {place for worker, place in commits if worker == transaction.source} - self._read
            used |= set() if loss.of_coordinator else {loss.place} - self._read
        recovered = max((commits.get((transaction.source, each), inf) for each in used), default=inf)
        during = loss.since <= transaction.end and transaction.begin <= min(loss.until, recovered)
        return during and (loss.of_coordinator or loss.place in used)

    @cached_property
    def _first_commits(self) -> dict[str, dict[tuple[str, Place], float]]:
        """By fault, when each worker began the first transaction after it that it committed on each partition."""
        failures = {each.fault: each.at - self._events[0].at for each in unprotected(self._events)}
        found: dict[str, dict[tuple[str, Place], float]] = {fault: {} for fault in failures}
        for each in (each for each in each_transaction(self._events) if each.outcome == COMMITTED):
            for firsts in (found[fault] for fault, at in failures.items() if at < each.begin):
                for place in partitions_of(self._pipeline, each):
                    firsts[each.source, place] = min(each.begin, firsts.get((each.source, place), inf))
        return found

    def _reaches(self, loss: Loss, sample: Mapping[str, Any], transactions: Sequence[Transaction]) -> bool:
        place, offset = (sample.get("topic", ""), sample.get("partition", -1)), sample.get("offset")
        if offset is None:
            return False
        if place == loss.place and offset in loss.offsets:
            return True
        if transactions:
            return any(self.relies(each, loss) for each in transactions)
        if place != loss.place and not (loss.of_coordinator and sample.get("producer_id") is not None):
            return False
        earliest, latest = self._logs.between(place, offset, sample.get("marker") or offset)
        return place not in self._read and loss.since <= latest and earliest <= loss.until

    def _has_outcomes(self, place: Place) -> bool:
        """Return whether a partition has markers, states or offsets that decide on records of the workers."""
        written = self._pipeline.name_of(place[0]) in self._pipeline.topics
        return place[0].startswith("__") or (written and self._pipeline.claim.transactional)

    def _is_used(self, place: Place) -> bool:
        if place[0] != snapshot.OFFSETS or not (self._folder / snapshot.FILE).exists():
            return True
        return any(each.place == place for each in snapshot.parse(self._folder).of_internal(snapshot.OFFSETS))

    @cached_property
    def _read(self) -> set[Place]:
        return set(self._pipeline.partitions(*self._pipeline.read_topics))

    @cached_property
    def _owners(self) -> Owners:
        return Owners(self._pipeline, each_transaction(self._events))

    @cached_property
    def _logs(self) -> LogTimes:
        return LogTimes(self._folder, self._events)


def _cause(loss: Loss) -> Cause:
    event = loss.failure
    lost = [each for each in event.lost if f"{each.topic}/{each.partition}" in event.unprotected]
    places = ", ".join(f"{each.node} {each.topic}/{each.partition} from offset {each.first}" for each in lost[:_NAMED])
    partitions = "a partition" if len(event.unprotected) == 1 else f"{len(event.unprotected)} partitions"
    why = "it does not flush before it acknowledges, and relies on at least one replica surviving"
    if loss.of_last_replica:
        why = "without eligible leader replicas (KIP-966), the last replica in the ISR leads again whatever it has lost"
    return replace(
        CAUSE,
        says=f"Fault {event.fault} took unflushed records from every in-sync replica of {partitions} "
        f"({places}{', …' * (len(lost) > _NAMED)}). This is a documented limit of Kafka, not a bug: {why}.",
    )
