"""The lints about whether the right process is fenced. Each function yields the requests that break its rule."""

from collections import defaultdict
from collections.abc import Iterator

from onceproof.harness.record import apis as api
from onceproof.harness.record.refusals import FENCED
from onceproof.harness.record.requests import Process, Request
from onceproof.verifiers.lints.design import Design, takes_id

_CONCURRENT_TRANSACTIONS = 51  # the coordinator has fenced the previous producer, and aborts its transaction


def no_generation(design: Design) -> Iterator[Request]:
    """Yield the offsets of a group member that would be accepted after it has lost its partitions."""
    return (each for each in _unfenced(design) if each.process in design.joined)


def _unfenced(design: Design) -> Iterator[Request]:
    commits = design.of(api.TXN_OFFSET_COMMIT)
    return (each for each in commits if not each.of_member and each.transactional_id not in design.bound)


def new_transactional_id(design: Design) -> Iterator[Request]:
    """Yield the InitProducerId of a restarted worker that takes a new id, and leaves its predecessor's unfenced."""
    unfenced: dict[Process, set[str]] = defaultdict(set)
    for each in _unfenced(design):
        unfenced[each.process].add(each.transactional_id)
    taken = {(each.process, each.transactional_id) for each in design.inits}
    known: set[str] = set()
    for each in design.inits:
        worker, start = each.process
        left = any((each.process, name) not in taken for name in unfenced.get(Process(worker, start - 1), ()))
        if left and each.transactional_id not in known:
            yield each
        known.add(each.transactional_id)


def shared_transactional_id(design: Design) -> Iterator[Request]:
    """Yield the InitProducerId with which an instance fenced another one that was at work.

    One such request may be a hand-over. It is none if the instances fence each other in both directions, or if a group
    member is fenced by one that has not yet joined, and so has been given nothing.
    """
    if design.connect:  # its leader and its tasks take their ids with them
        return
    fenced = [
        (init, victim)
        for init, victim in _fenced(design)
        if init.transactional_id not in design.bound and not any(at <= init.at <= end for at, end in design.faults)
    ]
    directions = {(init.worker, victim[0]) for init, victim in fenced}
    for init, victim in fenced:
        given_nothing = victim in design.joined and init.at < design.joined.get(init.process, float("inf"))
        if given_nothing or (victim[0], init.worker) in directions:
            yield init


def _fenced(design: Design) -> Iterator[tuple[Request, Process]]:
    """Yield each InitProducerId after which another worker was refused for the same id, with that worker's process."""
    holder: dict[str, Process] = {}
    taken_from: dict[tuple[Process, str], Request] = {}
    for each in design.of():
        name = each.transactional_id
        if takes_id(each):
            if set(each.errors) <= {_CONCURRENT_TRANSACTIONS}:
                taken_from.pop((each.process, name), None)
                if name in holder and holder[name][0] != each.worker:
                    taken_from[holder[name], name] = each
                holder[name] = each.process
        elif (each.process, name) in taken_from and not FENCED.isdisjoint(each.errors):
            yield taken_from.pop((each.process, name)), each.process
