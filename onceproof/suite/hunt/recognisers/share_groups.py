"""A share coordinator that stores the start offset of a write which later writes of the same leader have overtaken."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from math import inf
from typing import Any

from onceproof.harness.record import requests, share_requests, share_states, store_commits
from onceproof.harness.record.share_requests import Acquisition
from onceproof.harness.record.share_states import UNCHANGED, ShareState
from onceproof.suite.hunt.recogniser import Known, Shown, StoredRun, Symptom

Deliveries = Sequence[tuple[float, Acquisition]]  # each with the time of its answer, on the history's clock


@dataclass(frozen=True, kw_only=True)
class _StaleWrite:
    """A stored state, the `offsets` over which it took the start offset back, and when a new leader then read it."""

    state: ShareState
    offsets: range
    read_at: float

    def explains(self, sample: Mapping[str, Any], start: float) -> bool:
        """Return whether a sample is of this state, or of a record that the new leader has delivered again."""
        if sample["offset"] not in self.offsets:
            return False
        if "delivered_s" in sample:
            return bool(start + sample["delivered_s"] > self.read_at)
        return sample.get("stored_at") == f"{share_states.TOPIC}/{self.state.log} offset {self.state.offset}"


def _start_goes_back(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether an overtaken write explains each of the records."""
    if symptom.cls not in ("state-regression", "accepted-redelivery") or not symptom.partitions:
        return False
    folder, group, [place] = run.evidence.path, symptom.samples[0].get("group"), symptom.partitions
    states = [it for it in share_states.read(folder) if (it.group_id, (it.topic, it.partition)) == (group, place)]
    if not states or not (folder / "tables" / "requests.parquet").exists():
        return False
    deliveries = [
        (fetch.answered, each)
        for fetch in requests.stream(folder, run.events, of=share_requests.APIS)
        if fetch.answered and fetch.group == group
        for each in share_requests.acquisitions(fetch.response)
        if each.partition == place
    ]
    stale = list(_stale_writes(states, deliveries, store_commits.epoch(run.events)))
    return all(any(each.explains(sample, run.start) for each in stale) for sample in symptom.samples)


def _stale_writes(states: Sequence[ShareState], deliveries: Deliveries, epoch_s: float) -> Iterator[_StaleWrite]:
    """Yield the writes with a start offset that their leader once had, behind one of its writes with a higher one.

    A leader that goes back itself, as in KAFKA-19632, has no such write. It writes a start offset below the one that it
    has read, or writes of a delivery that came after the higher one was stored.
    """
    terms = _terms(states)
    for own, following in zip_longest(terms, terms[1:]):
        highest = own[0].start_offset
        for state in own:
            highest = max(highest, state.start_offset)
            if not own[0].start_offset <= state.start_offset < highest:
                continue
            overtaken_ms = next(each.timestamp_ms for each in own if each.start_offset > state.start_offset)
            if _delivered_before(state, deliveries, epoch_s + overtaken_ms / 1000):
                read = following and state is own[-1] and following[0].start_offset == state.start_offset
                read_at = epoch_s + following[0].timestamp_ms / 1000 if read else inf
                yield _StaleWrite(state=state, offsets=range(state.start_offset, highest), read_at=read_at)


def _terms(states: Sequence[ShareState]) -> list[list[ShareState]]:
    """Return the states with a start offset, of each leader epoch in each state epoch. The first is what it read."""
    terms: list[list[ShareState]] = [[]]
    state_epoch = leader_epoch = None
    for each in states:
        if each.state_epoch not in (None, state_epoch) or each.leader_epoch not in (UNCHANGED, leader_epoch):
            terms.append([])
        state_epoch = state_epoch if each.state_epoch is None else each.state_epoch
        leader_epoch = leader_epoch if each.leader_epoch == UNCHANGED else each.leader_epoch
        if each.start_offset != UNCHANGED:
            terms[-1].append(each)
    return [each for each in terms if each]


def _delivered_before(state: ShareState, deliveries: Deliveries, moment: float) -> bool:
    """Return whether a state tells of deliveries from before a moment. It may also have markers, which have none."""
    times = [
        at
        for batch in state.batches
        for at, each in deliveries
        if each.first <= batch.last and batch.first <= each.last and each.deliveries == batch.deliveries
    ]
    return bool(times) and min(times) < moment


KNOWN = (
    Known(
        name="apache/kafka#23074",
        about="A share coordinator stores an older start offset, because a delayed write arrives after newer ones.",
        scenario="share-start-goes-back",
        shown=_start_goes_back,
    ),
)
