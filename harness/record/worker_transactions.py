"""The transactions of a run's workers, each put together from its events in the history."""

import itertools
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from onceproof.harness.record.events import (
    Began,
    ClientFailed,
    Exited,
    Invoked,
    OfTransaction,
    Outcome,
    ProcessEvent,
    RunDescribed,
)
from onceproof.harness.record.history import Events

COMMITTED, ABORTED, INDETERMINATE, OPEN = "committed", "aborted", "indeterminate", "open"
_OUTCOMES = {"ok": COMMITTED, "fail": ABORTED, "info": INDETERMINATE}
_RECENT = 1_000  # transactions for which an error may still be reported after their outcome
Name = tuple[str, int | None, int]  # a worker, its incarnation, and the number of a transaction


@dataclass(kw_only=True)
class Transaction:
    """A transaction, as its worker or its requests tell of it. Times are seconds since the run's start.

    `slot` tells transactions apart that a worker has open at one time, as an application with several producers has.
    """

    source: str
    incarnation: int
    number: int
    begin: float
    end: float
    asked: float | None = None
    outcome: str = OPEN
    slot: int = 0
    records: int = 0
    sources: list[tuple[int, int, int]] = field(default_factory=list)
    outputs: list[tuple[str, int, int, int, int]] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)


def each_transaction(events: Events) -> Iterator[Transaction]:
    """Yield all transactions, without slots. One without an outcome ends with its process, or with the run."""
    start, last = events[0].at, events[-1].at - events[0].at
    described = events.first(RunDescribed)
    roles = {name: role for role, name in described.names.items()} if described else {}
    found: dict[tuple[str, int | None, int], Transaction] = {}
    for event in events:
        if not isinstance(event, ProcessEvent):
            continue
        at = event.at - start
        key = (*event.process, getattr(event, "transaction", 0))
        if isinstance(event, Began):
            began = min(at, event.t - start) if event.t else at
            found[key] = Transaction(
                source=event.source, incarnation=event.incarnation, number=event.transaction, begin=began, end=last
            )
        elif isinstance(event, Exited):
            for each in found.values():
                if (each.source, each.incarnation) == event.process and each.outcome == OPEN:
                    each.end = min(each.end, at)
        elif key in found:
            _tell(found[key], event, event.t - start if event.t else at, roles)
        if isinstance(event, Outcome) and len(found) > 2 * _RECENT:
            oldest = itertools.islice(found.items(), len(found) - _RECENT)
            yield from map(found.pop, [name for name, each in oldest if each.outcome != OPEN])
    yield from found.values()


def by_name(told: Iterable[Transaction]) -> dict[Name, Transaction]:
    """Return transactions by their worker, its incarnation, and their number."""
    return {(each.source, each.incarnation, each.number): each for each in told}


def named_by(sample: Mapping[str, Any]) -> list[Name]:
    """Return the names of the transactions that a sample of a finding names: in its events, its header, and itself."""
    found: list[Name] = [
        (each["source"], each["incarnation"], each["transaction"]) for each in sample.get("transactions") or ()
    ]
    for owner in (sample.get("header") or {}, sample):
        if owner.get("worker") is not None and owner.get("transaction") is not None:
            found.append((f"worker-{owner['worker']}", owner.get("incarnation"), owner["transaction"]))
    return found


def _tell(transaction: Transaction, event: ProcessEvent, at: float, roles: Mapping[str, str]) -> None:
    if isinstance(event, OfTransaction):
        transaction.records = event.records
        transaction.sources = [(int(p), *span) for p, span in event.sources.items()]
    if isinstance(event, Invoked):
        transaction.asked = at
        for name, placed in event.outputs.items():
            topic, _, partition = name.rpartition("/")
            transaction.outputs.append((roles.get(topic, topic), int(partition), *placed))
    elif isinstance(event, Outcome):
        transaction.end, transaction.outcome = max(at, transaction.begin), _OUTCOMES[event.type]
    elif isinstance(event, ClientFailed):
        transaction.errors.append(str(event))
