"""Follows who holds each offset of a share group's partition, and finds the deliveries that brokers must not make.

Only what is certain counts. A lock is held until it can have expired, unless its member has sent an acknowledgement,
its session may have ended, or the leader may have begun anew. An accept is *binding* if a broker has confirmed it while
its member held the lock: a later one is confirmed too if the record has ended in any other way.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from onceproof.harness.record.requests import Request
from onceproof.harness.record.share_requests import ACCEPT, REJECT
from onceproof.verifiers.evidence.share_ledger import Answer, Delivery, ShareLedger, broker_of

_NOBODY = -1
_CLOCK_S = 0.5  # a stored state has the time of the broker's wall clock, and is written after its leader has begun


class Conflict(NamedTuple):
    """The `offsets` of a delivery that an `earlier` one still holds, or that an `earlier` accept has ended."""

    delivery: Delivery
    earlier: Request
    offsets: NDArray[np.int64]


@dataclass(kw_only=True)
class Conflicts:
    """What the requests about a partition show.

    `stale` are redeliveries by a broker that may not have known that it led no longer. `binding_at` is when each
    offset's first binding accept or reject since the state last began anew was sent; infinite if it has none.
    """

    binding_at: NDArray[np.float64]
    redeliveries: list[Conflict] = field(default_factory=list)
    stale: list[Conflict] = field(default_factory=list)
    overlaps: list[Conflict] = field(default_factory=list)


def conflicts(ledger: ShareLedger, sessions: Mapping[Request, float]) -> Conflicts:
    """Return the conflicts of a partition. `sessions` says until when the session of each request has lasted."""
    size, found = len(ledger.records), Conflicts(binding_at=np.empty(0))
    holders, enders = np.full(size, _NOBODY), np.full(size, _NOBODY)  # numbers of deliveries, and of answers
    steps = [(each.at, 1, nth) for nth, each in enumerate(ledger.deliveries)]
    steps += [(each.request.at, 0, nth) for nth, each in enumerate(ledger.answers)]
    for _, is_delivery, nth in sorted([*steps, *((at - _CLOCK_S, 2, 0) for at in ledger.resets)]):
        if is_delivery == 2:
            holders[:], enders[:] = _NOBODY, _NOBODY
        elif is_delivery:
            delivery = ledger.deliveries[nth]
            for number, offsets in _by_number(enders, delivery, ledger):
                _after_end(ledger, found, Conflict(delivery, ledger.answers[number].request, offsets))
            for number, offsets in _by_number(holders, delivery, ledger):
                if _is_held(ledger, ledger.deliveries[number], delivery, sessions):
                    found.overlaps.append(Conflict(delivery, ledger.deliveries[number].request, offsets))
            holders[delivery.first : delivery.last + 1] = nth
        else:
            answer = ledger.answers[nth]
            for number, offsets in _by_number(holders, answer, ledger):
                if (held := ledger.deliveries[number]).request.body["memberId"] == answer.request.body["memberId"]:
                    holders[offsets] = _NOBODY
                    enders[offsets[_is_binding(answer, held) & (enders[offsets] == _NOBODY)]] = nth
    found.binding_at = np.array([*(each.request.at for each in ledger.answers), np.inf])[enders]  # `_NOBODY` is last
    return found


def _by_number(
    numbers: NDArray[np.int64], span: Delivery | Answer, ledger: ShareLedger
) -> Iterator[tuple[int, NDArray[np.int64]]]:
    """Yield each number that the records of a span have, with their offsets."""
    within = slice(span.first, span.last + 1)
    there = np.where(ledger.records[within], numbers[within], _NOBODY)
    for number in np.unique(there[there != _NOBODY]).tolist():
        yield number, np.flatnonzero(there == number) + span.first


def _is_binding(answer: Answer, held: Delivery) -> bool:
    in_time = answer.confirmed and (answer.request.answered or held.locked_until) < held.locked_until
    return in_time and answer.type in (ACCEPT, REJECT) and answer.request.link == held.request.link


def _is_held(ledger: ShareLedger, held: Delivery, later: Delivery, sessions: Mapping[Request, float]) -> bool:
    if held.request is later.request:
        return True
    lasted = later.at < min(held.locked_until, sessions[held.request])
    settled = not ledger.is_unsettled(held.request.at - _CLOCK_S, later.at + _CLOCK_S)
    return lasted and settled and broker_of(held.request) == broker_of(later.request)


def _after_end(ledger: ShareLedger, found: Conflicts, conflict: Conflict) -> None:
    """Add a delivery of what an answer has ended, if its fetch began after the confirmation."""
    fetch, ended = conflict.delivery.request, conflict.earlier
    if fetch.at > (ended.answered or fetch.at):
        known = broker_of(fetch) == broker_of(ended) or _is_newer(ledger, conflict.delivery, ended)
        (found.redeliveries if known else found.stale).append(conflict)


def _is_newer(ledger: ShareLedger, delivery: Delivery, ended: Request) -> bool:
    """Return whether the broker of a delivery is known to have become the leader after another has confirmed an end.

    It has if it confirms an acknowledgement between the last change of the leader before the delivery and the next.
    """
    since = max((at for at in ledger.new_leaders if ended.at - _CLOCK_S < at < delivery.at), default=None)
    until = min((at for at in ledger.new_leaders if at >= delivery.at), default=float("inf"))
    confirmed = (each.request for each in ledger.answers if each.confirmed)
    own = (each for each in confirmed if broker_of(each) == broker_of(delivery.request))
    return since is not None and any(since < each.at and (each.answered or until) < until for each in own)
