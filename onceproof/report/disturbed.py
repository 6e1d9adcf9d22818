"""The requests that faults have held, delayed, cut off or answered, each with what became of it.

The proxy reports a delivery after it has made it, so the history may date a request after its own effect. The effect
of an accepted request is a record of its kind and its producer that was written after it was sent and before its
answer, and that nobody else had asked for. The request arrived no later than that. Only a request without
such a record may have arrived at any time up to `LAG_S` before it was reported, and no effect is looked for earlier.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf

from onceproof.harness.judge.log_times import Place, State
from onceproof.harness.record import apis
from onceproof.harness.record.events import RequestAnswered, RequestDelivered, RequestDropped, RequestMatched
from onceproof.harness.record.history import Events
from onceproof.harness.record.refusals import error_name
from onceproof.report import timeline

LAG_S = 0.1  # on a busy machine, a proxy may report a delivery this long after it took effect
TICK_S = 0.001  # a broker's timestamp is cut off to whole milliseconds
WRITES = ("Produce", "TxnOffsetCommit")
DECISIONS = {state: state.removeprefix("Prepare").lower() for state in ("PrepareCommit", "PrepareAbort")}  # → marker
_HELD = ("hold", "withhold", "delay", "late")
# An action of the request proxy → its name among the ways of `late-requests`, and what it does.
_ACTIONS = {
    "hold": ("held", "the request is held"),
    "withhold": ("", "the request is held"),
    "delay": ("", "the request is held"),
    "late": ("reset", "the connection is closed, and the request is held"),
    "close": ("", "the connection is closed before the broker gets it"),
    "drop-response": ("answer-lost", "the broker gets it, and its answer is dropped"),
    "keep-response": ("", "the broker gets it, and its answer is held"),
    "hold-response": ("answer-held", "the broker gets it, and its answer is held"),
    "answer": ("", "the harness answers instead of the broker"),
}
_RECORDED = {"EndTxn": tuple(DECISIONS), "AddPartitionsToTxn": ("Ongoing",), "AddOffsetsToTxn": ("Ongoing",)}


@dataclass(frozen=True, kw_only=True)
class Marker:
    """A marker at an offset of the partition `log`; its `name` is `commit` or `abort`."""

    at: float
    log: Place
    offset: int
    producer: int
    epoch: int
    name: str


@dataclass(frozen=True, kw_only=True)
class DisturbedRequest:
    """A request that a fault took at `sent`. Times are seconds since the run's start.

    - `path`: `clients`, `brokers` or `controllers`.
    - `how`, `fate`: what the fault did, as a way of `late-requests` if it is one, and in words.
    - `arrived`: when it reached the broker; `sent` if it was never `delivered`. It may have been `held` until then.
    - `errors`: the names of those in its answer; None if no answer was seen.
    - `state`: that of its transactional id when it arrived, if it has one.
    - `overtaken`, `outdated`: whether meanwhile a transaction of its producer had ended, or that had another epoch.
    - `effects`: what it made the brokers record.
    """

    fault: str
    path: str
    api: str
    how: str
    fate: str
    sender: str
    receiver: str
    producers: Sequence[int]
    sent: float
    arrived: float
    delivered: bool
    held: bool
    answered: float | None
    errors: Sequence[str] | None
    state: str = ""
    overtaken: bool = False
    outdated: bool = False
    effects: Sequence[State | Marker] = ()

    @property
    def accepted(self) -> bool:
        """Whether the broker got it, and answered without an error."""
        return self.delivered and self.errors is not None and not self.errors

    @property
    def displaced(self) -> bool:
        """Whether it was accepted after its own transaction, and so wrote to a later one or ended that."""
        decided = self.api == "EndTxn" and bool(self.effects)
        marked = self.api == "WriteTxnMarkers" and not self.state.startswith("Complete")
        return self.accepted and self.overtaken and (self.api in WRITES or decided or marked)

    @property
    def answer(self) -> str:
        """What the broker did with it: `accepted it`, `refused it with PRODUCER_FENCED`."""
        if self.errors is None:
            return "was not seen to answer"
        return f"refused it with {', '.join(self.errors)}" if self.errors else "accepted it"

    @property
    def combination(self) -> str:
        """What a hunt counts as covered."""
        answer = "no answer" if self.errors is None else ", ".join(sorted(self.errors)) or "ok"
        return " | ".join((self.path, self.api, self.how, self.state + " after a later end" * self.overtaken, answer))

    def arrived_between(self, first: float, last: float) -> bool:
        """Return whether it may have arrived between two times. If no effect dates it, the lag counts."""
        return first < self.arrived and max(self.sent, self.arrived - LAG_S * (not self.effects)) < last

    def is_for(self, worker: str, producers: Collection[int]) -> bool:
        """Return whether a worker or a broker sent it for that worker's producers, as far as these are known."""
        own = not (producers and self.producers) or not set(producers).isdisjoint(self.producers)
        return own and (self.sender == worker or not self.sender.startswith("worker-"))


def seen(events: Events) -> Iterator[DisturbedRequest]:
    """Yield the disturbed requests as the history alone has them, in the order in which they were sent."""
    start, later = events[0].at, dict[tuple[bool, str, int, int], RequestDelivered | RequestAnswered | RequestDropped]()
    for event in events.without_transactions():
        if isinstance(event, RequestDelivered | RequestAnswered | RequestDropped):
            later[isinstance(event, RequestDelivered), event.link, event.connection, event.correlation] = event
    for each in (each for each in events.of(RequestMatched) if each.action in _ACTIONS):
        delivery, answer = (later.get((first, each.link, each.connection, each.correlation)) for first in (True, False))
        sender, _, receiver = each.link.partition("->")
        yield DisturbedRequest(
            fault=each.fault,
            path="clients" if sender.startswith("lane") else f"{receiver[:-1]}s",
            api=apis.ALL_NAMES.get(each.key, f"the request with API key {each.key}"),
            how=_ACTIONS[each.action][0],
            fate=_ACTIONS[each.action][1],
            sender=timeline.worker_of(each.link) or sender,
            receiver=receiver,
            producers=each.producers,
            sent=each.at - start,
            arrived=min(it.at for it in (delivery, answer) if it) - start if delivery else each.at - start,
            delivered=delivery is not None,
            held=delivery is not None and each.action in _HELD,
            answered=answer.at - start if answer else None,
            errors=[*map(error_name, answer.errors)] if isinstance(answer, RequestAnswered | RequestDropped) else None,
        )


class Arrivals:
    """What the brokers' records, and the workers' transactions, add to the requests that were delivered."""

    def __init__(
        self, states: Sequence[State], markers: Sequence[Marker], told: Iterable[timeline.Transaction]
    ) -> None:
        self._records: dict[int, list[State | Marker]] = defaultdict(list)
        records: list[State | Marker] = [*states, *markers]
        for each in records:
            self._records[each.producer].append(each)
        self._calls = [(each.begin, each.source, each.asked, each.end) for each in told]

    def corrected(self, request: DisturbedRequest) -> DisturbedRequest:
        """Return a request with its effects, the time of its arrival, and what it met then."""
        effects = self._effects(request) if request.accepted else []
        arrived = min([request.arrived, *(each.at for each in effects)])
        sent = min(request.sent, arrived)
        before = [each for name in request.producers for each in self._states(name) if each.at < arrived]
        last = {each.producer: each.name for each in before}.values()  # markers may be those of several producers
        epochs = {each.producer: each.epoch for each in before if each.at < sent}
        ended = any(each.name.startswith(("Prepare", "Complete")) and each.at > sent for each in before)
        if request.api == "EndTxn":  # a retry may be sent when its transaction has just ended, and meet the next one
            ended |= any(one.name.startswith("Complete") and it.at > sent + LAG_S for one, it in pairwise(before))
        return replace(
            request,
            sent=sent,
            arrived=arrived,
            state="Ongoing" if "Ongoing" in last else next(iter(last), ""),
            overtaken=request.held and ended,
            outdated=request.held and any(each.epoch != epochs.get(each.producer, each.epoch) for each in before[-1:]),
            effects=effects,
        )

    def _states(self, producer: int) -> list[State]:
        return [each for each in self._records[producer] if isinstance(each, State)]

    def _effects(self, request: DisturbedRequest) -> list[State | Marker]:
        """Return for each log the record that a request has caused; of several, the nearest to its delivery."""
        of_clients = _RECORDED.get(request.api, ()) if request.path == "clients" else ()
        names = tuple(DECISIONS.values()) if request.api == "WriteTxnMarkers" else of_clients
        first, last = max(request.arrived - LAG_S, request.sent if request.held else -inf), request.answered or inf
        own = (each for producer in request.producers for each in self._records[producer] if each.name in names)
        ranked = sorted(
            ((self._is_asked(each, request), each) for each in own if first - TICK_S < each.at <= last),
            key=lambda each: (each[0], abs(each[1].at - request.arrived)),
            reverse=True,
        )
        return [*{it.log: it for asked, it in ranked if not asked or self._is_pending(it, request.arrived)}.values()]

    def _is_asked(self, record: State | Marker, request: DisturbedRequest) -> bool:
        """Return whether a worker had asked for a decision, or a coordinator for a marker, when it was written."""
        if isinstance(record, Marker):
            known = [it for it in self._states(record.producer) if it.at + TICK_S * (not it.is_open) <= record.at]
            return any(DECISIONS.get(each.name) == record.name for each in known[-1:])
        begun = (each for each in self._calls if each[1] == request.sender and each[0] < record.at)
        _, _, asked, end = max(begun, key=lambda each: each[0], default=(0, "", None, inf))
        since = asked or (end if record.name == "PrepareAbort" else inf)
        return record.name in DECISIONS and since - TICK_S <= record.at

    def _is_pending(self, record: State | Marker, at: float) -> bool:
        """Return whether a decision was not yet carried out. Until then, a coordinator accepts no other EndTxn."""
        done = (each for each in self._states(record.producer) if not each.is_open)
        return isinstance(record, State) and not any(record.at <= each.at < at for each in done)
