"""Tell which cells of a shared run can have caused what was found in it.

Each anomaly is placed in time: an output when it was appended or committed to its store, an input when a committed
offset passed it or a member of a share group ended it, and a wrong row when its replayed inputs were committed or last
read. A cell's stretch lasts from its fault to that of the next cell.
This tells when something went wrong, and not why.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from math import inf
from typing import Any

from onceproof.harness.record import apis, share_requests
from onceproof.harness.record.events import (
    Began,
    Exited,
    FaultBegins,
    Outcome,
    OutputMaintained,
    Stalled,
    WorkloadFailed,
)
from onceproof.harness.record.history import Events
from onceproof.harness.record.requests import Partition, Process, Request, partition_entries
from onceproof.harness.record.results import Finding, InputRange, Results

Sample = Mapping[str, Any]
_BUFFERED_S = 5.0  # for which outputs are taken to wait in a producer after their offsets were committed


class Clock:
    """When each offset of a run was appended, or passed by its group. `input_topic` is that of samples without one."""

    def __init__(self, requests: Sequence[Request], events: Events, input_topic: str) -> None:
        self._input_topic = input_topic
        told: tuple[Began | Outcome, ...] = (*events.of(Began), *events.of(Outcome))
        self._ended = {(each.worker, each.transaction): each.at for each in told}
        self._rewritten_at = next((each.at for each in events.of(OutputMaintained)), None)
        self._begun = {each.fault: each.at for each in events.of(FaultBegins)}
        self._appended: dict[Partition, list[tuple[int, float]]] = {}
        self._passed: dict[Partition, list[tuple[int, float]]] = {}
        self._ended_by_members: dict[Partition, list[tuple[int, int, float]]] = {}
        self._fetches = [each for each in requests if each.api == apis.FETCH]
        self._unflushed = _ends_before_flush(requests, events)
        for each in requests:
            if each.api == apis.PRODUCE:
                self._on_produce(each)
            elif each.api in (apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT):
                for partition, offset in each.offsets.items():
                    known = self._passed.setdefault(partition, [])
                    if not known or offset > known[-1][0]:
                        known.append((offset, each.at))
            elif each.api in share_requests.APIS and each.decoded:
                for partition, first, last, kind in share_requests.acknowledgements(each.body):
                    if kind in (share_requests.ACCEPT, share_requests.REJECT):
                        self._ended_by_members.setdefault(partition, []).append((first, last, each.at))
        for batches in self._appended.values():
            batches.sort()

    def _on_produce(self, request: Request) -> None:
        for topic in request.response.get("responses", ()):
            for each in topic["partitionResponses"]:
                if not each["errorCode"] and each["baseOffset"] >= 0:
                    place = topic.get("name", ""), each["index"]
                    self._appended.setdefault(place, []).append((each["baseOffset"], request.at))

    def of_range(self, wrong: InputRange) -> float | None:
        """Return when inputs went wrong; None if that is not known.

        That is when the fault began during which they were sent, unless they were committed or read again later: the
        inputs of one fault may still be on their way at the next. So may the outputs of inputs that were committed.
        """
        begun, place = self._begun.get(wrong.fault), (wrong.topic, wrong.partition)
        passed = [at for offset, at in self._passed.get(place, ()) if offset > wrong.last][:1]
        if wrong.happened == "dropped":
            passed = [self._unflushed.get(at, at) for at in passed]
        fetches = ((it.at, *pair) for it in self._fetches for pair in partition_entries(it.body))
        read = (at for at, of, entry in fetches if of == place and entry.get("fetchOffset", inf) <= wrong.first)
        return begun and max([begun, *passed, *read])

    def of_cause(self, finding: Finding) -> float | None:
        """Return when the damage of a finding's cause was complete; None unless it has a time and explains all."""
        if finding.cause is None or finding.cause.is_partial:
            return None
        times = list(_of_finding(finding, self)) if finding.ranges else [finding.cause.last_at]
        return None if None in times else min(filter(None, times), default=None)

    def of(self, sample: Sample) -> float | None:
        """Return the time of a sample; None if its place is not known."""
        if sample.get("committed_at") is not None:
            return float(sample["committed_at"])
        if "where" in sample and self._rewritten_at:  # by the cell with which the run began
            return self._rewritten_at
        place, offset = (sample.get("topic", ""), sample.get("partition", -1)), sample.get("offset")
        if "commit_offset" not in sample and offset is not None:
            if batches := self._appended.get(place):
                return batches[max(0, bisect_right(batches, (offset, float("inf"))) - 1)][1]
            if ends := [at for first, last, at in self._ended_by_members.get(place, ()) if first <= offset <= last]:
                return ends[-1]
            if commits := self._passed.get(place):
                return commits[min(len(commits) - 1, bisect_left(commits, (offset + 1, 0.0)))][1]
        if at := self._ended.get((sample.get("worker", -1), sample.get("transaction", -1))):
            return at
        source = sample.get("input")
        return self.of({"topic": self._input_topic, **source}) if source else None


def _ends_before_flush(requests: Sequence[Request], events: Events) -> dict[float, float]:
    """Return when a process ended, by the time of each late commit before which it had sent a Produce in vain."""
    ends = {event.process: event.at for event in events.of(Exited)}
    first_unanswered: dict[Process, float] = {}
    found = {}
    for request in requests:
        worker, incarnation = request.process
        ended_at = ends.get((f"worker-{worker}", incarnation), inf)
        if request.api == apis.PRODUCE and request.answered is None:
            first_unanswered.setdefault(request.process, request.at)
        is_ahead = request.api == apis.OFFSET_COMMIT and first_unanswered.get(request.process, inf) < request.at
        if is_ahead and ended_at - request.at < _BUFFERED_S:
            found[request.at] = ended_at
    return found


def halts(events: Events) -> list[float]:
    """Return the times at which the workers were found to hang, or to have crashed for good."""
    return [each.at for kind in (Stalled, WorkloadFailed) for each in events.of(kind)]


def times(results: Results, clock: Clock, events: Events) -> list[float] | None:
    """Return the time of everything that keeps a run from being valid; None if something cannot be placed."""
    halted = halts(events)
    if results.reasons and not (
        halted and all(r.kind in ("stalled", "workload-error", "vacuous") for r in results.reasons)
    ):
        return None
    found = [at for each in results.findings for at in _of_finding(each, clock)]
    return None if None in found else [*filter(None, found), *halted]


def cells_of(finding: Finding, begins: Sequence[float], clock: Clock) -> set[int]:
    """Return the cells whose stretches have an anomaly of a finding. `begins` has the time of each cell."""
    return {cell_at(begins, at) for at in _of_finding(finding, clock) if at is not None}


def _of_finding(finding: Finding, clock: Clock) -> Iterator[float | None]:
    if finding.ranges:  # a wrong row was last written long after its inputs went wrong
        scattered = any(each.happened == "overwritten" for each in finding.ranges)
        yield from [None] * (finding.reproduced < finding.count or scattered)
        yield from (clock.of_range(each) for each in finding.ranges if not scattered)
        return
    if len(finding.samples) < finding.count or any("differs_in" in it and "key" in it for it in finding.samples):
        yield None
    if finding.cls != "duplicate":
        yield from map(clock.of, finding.samples)
        return
    for each in _copies(finding, clock):  # the first output of an input was right
        yield from each[len(each) > 1 :]


def _copies(finding: Finding, clock: Clock) -> list[list[float | None]]:
    """Return the times of the outputs of each input of a `duplicate`, in order."""
    copies: dict[object, list[float | None]] = {}
    for each in finding.samples:
        copies.setdefault((each.get("topic"), each.get("number"), each.get("commit")), []).append(clock.of(each))
    return [sorted(each, key=lambda at: float("inf") if at is None else at) for each in copies.values()]


def read_again(begins: Sequence[float], results: Results, clock: Clock) -> set[int]:
    """Return the cells whose inputs may have been processed again later, which would have hidden a loss among them."""
    duplicates = (each for each in results.findings if each.cls == "duplicate")
    spans = {
        (cell_at(begins, each[0] or 0.0), cell_at(begins, each[-1] or float("inf")))
        for finding in duplicates
        for each in _copies(finding, clock)
    }
    wrong = [at for it in results.findings if it.ranges for at in _of_finding(it, clock) if at is not None]
    spans |= {(cell_at(begins, min(wrong)), len(begins))} if wrong else set()  # a key that is wrong shows no more
    return {index for first, last in spans for index in range(first, last)}


def cell_at(begins: Sequence[float], at: float) -> int:
    """Return the cell whose stretch has a time. `begins` has the time of each cell."""
    return max(0, bisect_right(begins, at) - 1)


def streaks(begins: Sequence[float], anomalies: Sequence[float]) -> list[range]:
    """Return the ranges of consecutive cells whose stretches have an anomaly. `begins` has the time of each cell."""
    touched = sorted({cell_at(begins, at) for at in anomalies})
    found: list[range] = []
    for index in touched:
        if found and found[-1].stop == index:
            found[-1] = range(found[-1].start, index + 1)
        else:
            found.append(range(index, index + 1))
    return found
