"""What the tracker keeps of a process and of a transaction for their events."""

from collections import Counter
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from onceproof.harness.record import requests, transactions
from onceproof.harness.record.requests import Body, produce_results

Owner = tuple[int, int, int]
_BATCH_KEYS = ("producerId", "producerEpoch", "topic", "partition", "baseSequence")


@dataclass(eq=False)
class TrackedProcess:
    """A worker's incarnation. `open` has the latest transaction of each transactional id, unless it was given up."""

    worker: int
    incarnation: int
    events: int = 0
    connections: set[tuple[str, int]] = field(default_factory=set)
    ended: bool = False
    gone_at: float | None = None  # when it had ended and its last connection was closed
    open: "dict[str, TrackedTransaction]" = field(default_factory=dict)
    read_to: dict[int, int] = field(default_factory=dict)
    assigned: list[int] = field(default_factory=list)

    @cached_property
    def key(self) -> requests.Process:
        """The worker and the incarnation."""
        return requests.Process(self.worker, self.incarnation)


@dataclass(eq=False, kw_only=True, slots=True)
class TrackedTransaction(transactions.Transaction):
    """A transaction with what its events say. `ended` is whether its outcome was emitted."""

    number: int = 0  # until its beginning is emitted
    read_to: dict[int, int] = field(default_factory=dict)  # that of its process
    positions: dict[int, int] = field(default_factory=dict)
    sent: float | None = None  # when it sent offsets last
    waiting: Counter[tuple[Any, ...]] = field(default_factory=Counter)  # offsets that were sent and not refused
    outputs: dict[str, tuple[int, int, int]] = field(default_factory=dict)
    acknowledged: set[tuple[Any, ...]] = field(default_factory=set)
    ended: bool = False
    stops: list[dict[str, Any]] = field(default_factory=list)

    @property
    def owner(self) -> Owner:
        """What owns its batches and offsets: worker, incarnation, number."""
        return self.process.worker, self.process.incarnation, self.number

    @property
    def summary(self) -> dict[str, Any]:
        """What the events `invoke` and `outcome` say of it."""
        sources = {str(p): (self.read_to.get(p, 0), position) for p, position in sorted(self.positions.items())}
        records = sum(position - first for first, position in sources.values())
        return {"transaction": self.number, "sources": sources, "records": records}

    def on_acknowledgement(self, request: Body, response: Body) -> None:
        """Add the outputs of a Produce that was acknowledged with their offsets.

        A batch that is sent again, because its acknowledgement was lost, is acknowledged again, with the same offset.
        """
        sent = {(each["topic"], each["partition"]): each for each in request.get("batches", ())}
        for place, result in produce_results(response).items():
            first, count = result["baseOffset"], sent[place]["records"] if place in sent else 0
            if result["errorCode"] or first < 0 or not count or batch_key(sent[place]) in self.acknowledged:
                continue
            self.acknowledged.add(batch_key(sent[place]))
            name = f"{place[0]}/{place[1]}"
            known = self.outputs.get(name, (0, first, first))
            self.outputs[name] = known[0] + count, min(known[1], first), max(known[2], first + count - 1)


def batch_key(batch: Body) -> tuple[Any, ...]:
    """Return where a batch is to be in the log: its producer id, epoch, topic, partition and base sequence."""
    return tuple(map(batch.get, _BATCH_KEYS))
