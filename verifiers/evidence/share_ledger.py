"""What became of each offset that a share group reads, from its members' requests and its stored states (KIP-932).

    accepted    a member has accepted it                              processed: it needs its outputs
    rejected    a member has rejected it                              needs none
    exhausted   it was archived after its last delivery               needs none
    skipped     the group has passed it without any of these          processed, as by a consumer group
    pending     it awaits its first or its next delivery              may still get its outputs

The proxy sees what brokers were sent and have answered, whether or not a fault has kept the answer from the client.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from onceproof.harness.record import apis, requests, share_requests, share_states, store_commits
from onceproof.harness.record.events import ShareGroupDescribed
from onceproof.harness.record.progress_ranges import InputState, ProgressRange
from onceproof.harness.record.requests import Partition, Request
from onceproof.harness.record.share_requests import ACCEPT, REJECT, RENEW
from onceproof.harness.record.share_states import ACKNOWLEDGED, ARCHIVING, ShareState
from onceproof.harness.record.tables import parts
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.facts import Facts

PENDING, ACCEPTED, REJECTED, EXHAUSTED, SKIPPED = range(5)
Mask = NDArray[np.bool_]
_STATES = 8  # more than there are; deliveries * this + state orders the states of an offset as a coordinator does


class Delivery(NamedTuple):
    """The offsets `first` to `last` in the response to a ShareFetch, which gave them for the `deliveries`-th time."""

    request: Request
    first: int
    last: int
    deliveries: int

    @property
    def at(self) -> float:
        """When the broker answered."""
        return self.request.answered or self.request.at

    @property
    def locked_until(self) -> float:
        """The earliest time at which its locks expire."""
        return self.request.at + float(self.request.response["acquisitionLockTimeoutMs"]) / 1000


class Answer(NamedTuple):
    """An acknowledgement of the offsets `first` to `last`, and whether a broker has `confirmed` it."""

    request: Request
    first: int
    last: int
    type: int
    confirmed: bool


class Regression(NamedTuple):
    """A stored state that has moved the start offset back from `before`, or has taken an offset out of its end."""

    state: ShareState
    at: float
    what: Literal["start", "end"]
    offsets: NDArray[np.int64]
    before: int


@dataclass(eq=False, kw_only=True)
class ShareLedger:
    """One partition in one group. Each array has an entry for each offset below the high watermark.

    `records` are the offsets that are no markers, and `aborted` those of them in aborted transactions. `stored` is the
    state in the end. `unsettled` has the times at which a leader may have dropped its locks, and `resets` those at
    which the group's state began anew. `new_sessions` has the requests with which its members opened share sessions.
    """

    group: str
    partition: Partition
    log_start: int
    records: Mask
    aborted: Mask
    settings: Sequence[ShareGroupDescribed]
    deliveries: list[Delivery] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)
    unsettled: list[float] = field(default_factory=list)
    new_leaders: list[float] = field(default_factory=list)
    resets: list[float] = field(default_factory=list)
    new_sessions: list[Request] = field(default_factory=list)
    regressions: list[Regression] = field(default_factory=list)
    start_offset: int = 0
    stored: NDArray[np.int64] = field(init=False)
    ends: NDArray[np.int8] = field(init=False)

    def covering(self, spans: Iterator[Delivery | Answer]) -> Mask:
        """Return the offsets that are in any of these."""
        found = np.zeros(len(self.records), bool)
        for each in spans:
            found[each.first : each.last + 1] = True
        return found

    def deliveries_of(self, offset: int) -> list[Delivery]:
        """Return the deliveries of an offset, in the order of their times."""
        return [each for each in self.deliveries if each.first <= offset <= each.last]

    def answers_of(self, offset: int) -> list[Answer]:
        """Return the acknowledgements of an offset, in the order in which they were sent."""
        return [each for each in self.answers if each.first <= offset <= each.last]

    def replay(self, states: Sequence[ShareState], epoch_s: float) -> None:
        """Take its stored states, and decide the end of each offset. `epoch_s` is 1970 on the history's clock."""
        ranks, state_epoch, leader_epoch, start = np.zeros(len(self.records), np.int64), None, None, -1
        for each in states:
            at = epoch_s + each.timestamp_ms / 1000
            if each.state_epoch not in (None, state_epoch):
                ranks[:], state_epoch, start = 0, each.state_epoch, -1
                self.resets.append(at)
            if each.leader_epoch not in (share_states.UNCHANGED, leader_epoch):
                self.new_leaders += [] if leader_epoch is None else [at]
                leader_epoch = each.leader_epoch
            if 0 <= each.start_offset < start:
                self.regressions.append(Regression(each, at, "start", np.array([each.start_offset]), start))
            start = each.start_offset if each.start_offset >= 0 else start
            self._apply(each, at, ranks, max(0, start))
        self.stored, self.start_offset = ranks % _STATES, max(0, start)
        self.unsettled = sorted([*self.unsettled, *self.new_leaders, *self.resets])
        self._decide(ranks // _STATES)

    def _apply(self, state: ShareState, at: float, ranks: NDArray[np.int64], start: int) -> None:
        """An update covers its batches, and a snapshot all offsets from the start offset on."""
        whole = state.state_epoch is not None
        first = start if whole else min((each.first for each in state.batches), default=0)
        end = len(ranks) if whole else max((each.last + 1 for each in state.batches), default=0)
        before = ranks[first:end] % _STATES
        if whole:
            ranks[first:] = 0
        for each in state.batches:
            span = ranks[each.first : each.last + 1]
            np.maximum(span, each.deliveries * _STATES + each.state, out=span)
        undone = (before == ACKNOWLEDGED) & (ranks[first:end] % _STATES != ACKNOWLEDGED)
        undone |= (before >= ARCHIVING) & (ranks[first:end] % _STATES < ARCHIVING)
        if undone.any():
            self.regressions.append(Regression(state, at, "end", np.flatnonzero(undone) + first, start))

    def _decide(self, deliveries: NDArray[np.int64]) -> None:
        """What a leader has ended may be stored only as a start offset beyond it, so the requests say how it ended."""
        for each in self.deliveries:
            span = deliveries[each.first : each.last + 1]
            np.maximum(span, each.deliveries, out=span)
        limit = min((each.delivery_limit for each in self.settings if each.delivery_limit), default=2)
        passed = np.arange(len(self.records)) < max(self.start_offset, self.log_start)
        archived = self.stored >= ARCHIVING
        accepted, rejected = (self.covering(it for it in self.answers if it.type == kind) for kind in (ACCEPT, REJECT))
        confirmed = self.covering(each for each in self.answers if each.type == ACCEPT and each.confirmed)
        over = archived | passed
        self.ends = np.select(
            [self.stored == ACKNOWLEDGED, over & rejected, over & (deliveries >= limit), passed & accepted, over],
            [ACCEPTED, REJECTED, np.where(confirmed & ~archived, ACCEPTED, EXHAUSTED), ACCEPTED, SKIPPED],
            PENDING,
        ).astype(np.int8)

    def is_unsettled(self, since: float, until: float) -> bool:
        """Return whether a leader may have dropped its locks between two times."""
        return bisect_left(self.unsettled, since) < bisect_left(self.unsettled, until)

    def may_have_reloaded(self, offset: int, until: float) -> bool:
        """Return whether its leader may have read the stored state again, between an offset's delivery and a time.

        A broker forgets a group's partitions when the last session ends there (SharePartitionManager.onGroupEmpty).
        """
        deliveries = [delivery.request for delivery in self.deliveries_of(offset)]
        since = min((request.at for request in deliveries), default=-inf)
        leaders = set(map(broker_of, deliveries))
        meanwhile = (request for request in self.new_sessions if since < request.at <= until)
        return any(not leaders or broker_of(request) in leaders for request in meanwhile)

    def ranges(self, *, archived_lost: bool) -> Iterator[ProgressRange]:
        """Yield its progress. With `archived_lost`, what was rejected or is exhausted needs its outputs."""
        archived: InputState = "processed" if archived_lost else "rejected"
        states: list[InputState] = ["pending", "processed", archived, archived, "processed"]
        firsts = np.flatnonzero(np.diff(self.ends, prepend=-1)).tolist()
        for first, end in zip(firsts, [*firsts[1:], len(self.ends)], strict=False):
            topic, partition = self.partition
            yield ProgressRange(
                topic=topic, partition=partition, first=first, last=end - 1, state=states[self.ends[first]]
            )


@cached
def ledgers(facts: Facts) -> dict[Partition, ShareLedger]:
    """Return the ledger of each partition that a share group of the pipeline reads."""
    pipeline, found = facts.pipeline, {}
    groups = {topic: stage.group for stage in pipeline.share_stages for topic in pipeline.reads(stage)}
    for each in (each for each in facts.snapshot.partitions if each.topic in groups):
        found[each.place] = ShareLedger(
            group=groups[each.topic],
            partition=each.place,
            log_start=each.start,
            records=np.ones(each.high_watermark, bool),
            aborted=np.zeros(each.high_watermark, bool),
            settings=facts.events.of(ShareGroupDescribed, group=groups[each.topic]),
        )
    if not found:
        return found
    _take_batches(facts, found)
    for request in of_members(facts):
        _take(request, {place: each for place, each in found.items() if each.group == request.group})
    states = defaultdict(list)
    for state in share_states.read(facts.folder):
        states[state.group_id, (state.topic, state.partition)].append(state)
    for place, ledger in found.items():
        ledger.deliveries.sort(key=lambda each: each.at)
        ledger.replay(states[ledger.group, place], store_commits.epoch(facts.events))
    return found


def of_partition(facts: Facts, index: int) -> ShareLedger | None:
    """Return the ledger of a partition index; None if no share group reads it."""
    source, partition = facts.pipeline.source_at(index)
    return ledgers(facts).get((source.location, partition))


@cached
def of_members(facts: Facts) -> list[Request]:
    """Return the ShareFetch and ShareAcknowledge requests that were decoded, in their order."""
    if not (facts.folder / "tables" / "requests.parquet").exists():
        return []
    every = requests.stream(facts.folder, facts.events, of=share_requests.APIS)
    return [each for each in every if each.decoded and (each.answered is None or "errorCode" in each.response)]


@cached
def sessions(facts: Facts) -> dict[Request, float]:
    """Return for each request until when its share session has certainly lasted, and with it the member's locks."""
    begun, keys, until = Counter[tuple[str, int]](), {}, dict[tuple[str, int, int], float]()
    for each in of_members(facts):
        begun[each.link, each.connection] += each.body["shareSessionEpoch"] == 0
        keys[each] = key = each.link, each.connection, begun[each.link, each.connection]
        if each.response.get("errorCode") == 0:
            until[key] = each.at
    return {each: until.get(key, each.at) for each, key in keys.items()}


def progress(facts: Facts) -> list[ProgressRange]:
    """Return the progress of the share groups."""
    lost = facts.pipeline.archived == "lost"
    return [it for each in ledgers(facts).values() for it in each.ranges(archived_lost=lost)]


def _take_batches(facts: Facts, found: dict[Partition, ShareLedger]) -> None:
    path = facts.folder / "tables" / "batches.parquet"
    leaders = {(*each.place, each.leader) for each in facts.snapshot.partitions if each.place in found}
    for part in parts(path, ["topic", "partition", "broker", "first", "last", "fate"]) if path.exists() else ():
        for row in part.to_pylist():
            if row["fate"] != "visible" and (row["topic"], row["partition"], row["broker"]) in leaders:
                ledger, span = found[row["topic"], row["partition"]], slice(row["first"], row["last"] + 1)
                ledger.records[span], ledger.aborted[span] = row["fate"] != "control", row["fate"] != "control"


def _take(request: Request, mine: dict[Partition, ShareLedger]) -> None:
    if request.body["shareSessionEpoch"] == 0:
        for ledger in mine.values():
            ledger.new_sessions.append(request)
    confirmed = share_requests.confirmed(request.api, request.response)
    for place, first, last, kind in share_requests.acknowledgements(request.body):
        if place in mine and kind != RENEW:
            mine[place].answers.append(Answer(request, first, last, kind, place in confirmed))
    for place, first, last, count in share_requests.acquisitions(request.response):
        if place in mine:
            mine[place].deliveries.append(Delivery(request, first, last, count))
    failed = [place for place, each in share_requests.results(request.response) if _has_failed(request, each)]
    forgotten = request.body.get("forgottenTopicsData") or ()
    for place in (*failed, *((it.get("name", ""), each) for it in forgotten for each in it["partitions"])):
        if place in mine:
            mine[place].unsettled += [request.at, request.answered or request.at]


def broker_of(request: Request) -> str:
    """Return the broker that a request went to."""
    return request.link.rpartition("->")[2]


def _has_failed(request: Request, result: requests.Body) -> bool:
    """Return whether a leader has refused a partition for another reason than that a member did not hold a record."""
    codes = [result["errorCode"], *([result["acknowledgeErrorCode"]] if request.api == apis.SHARE_FETCH else [])]
    return any(each not in (0, share_requests.INVALID_RECORD_STATE) for each in codes)
