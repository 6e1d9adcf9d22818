"""A process of a worker and its transactions, as far as their requests have shown them."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

Owner = tuple[int, int, int]
Producer = tuple[int, int]
_BATCH = ("producerId", "producerEpoch", "topic", "partition", "baseSequence")


@dataclass(eq=False)
class Process:
    """A worker's incarnation. `open` has the latest transaction of each transactional id."""

    worker: int
    incarnation: int
    events: int = 0
    connections: set[tuple[str, int]] = field(default_factory=set)
    ended: bool = False
    gone_at: float | None = None  # when it had ended and its last connection was closed
    open: "dict[str, Transaction]" = field(default_factory=dict)
    read_to: dict[int, int] = field(default_factory=dict)
    assigned: list[int] = field(default_factory=list)

    @property
    def key(self) -> tuple[int, int]:
        """The worker and the incarnation."""
        return self.worker, self.incarnation


@dataclass(eq=False)
class Transaction:
    """A transaction. `process` has begun it; whoever has its `producer`, the producer id and epoch, may end it."""

    process: Process
    number: int
    producer: Producer | None = None
    positions: dict[int, int] = field(default_factory=dict)
    sent: float | None = None  # when it sent offsets last
    waiting: Counter[tuple[Any, ...]] = field(default_factory=Counter)  # offsets that were sent and not refused
    outputs: dict[str, tuple[int, int, int]] = field(default_factory=dict)
    acknowledged: set[tuple[Any, ...]] = field(default_factory=set)
    invoked: bool = False
    committed: bool = False
    ended: bool = False
    stops: list[dict[str, Any]] = field(default_factory=list)

    @property
    def owner(self) -> Owner:
        """What owns its batches and offsets: worker, incarnation, number."""
        return self.process.worker, self.process.incarnation, self.number

    @property
    def summary(self) -> dict[str, Any]:
        """What the events `invoke` and `outcome` say of it."""
        read_to = self.process.read_to
        sources = {str(p): (read_to.get(p, 0), position) for p, position in sorted(self.positions.items())}
        records = sum(position - first for first, position in sources.values())
        return {"transaction": self.number, "sources": sources, "records": records}

    def on_acknowledgement(self, request: Mapping[str, Any], response: Mapping[str, Any]) -> None:
        """Add the outputs of a Produce that was acknowledged with their offsets.

        A batch that is sent again, because its acknowledgement was lost, is acknowledged again, with the same offset.
        """
        sent = {(each["topic"], each["partition"]): each for each in request.get("batches", ())}
        for topic in response.get("responses", ()):
            for each in topic.get("partitionResponses", ()):
                place = topic.get("name", ""), each["index"]
                first, count = each["baseOffset"], sent[place]["records"] if place in sent else 0
                if each["errorCode"] or first < 0 or not count or batch_key(sent[place]) in self.acknowledged:
                    continue
                self.acknowledged.add(batch_key(sent[place]))
                name = f"{place[0]}/{place[1]}"
                known = self.outputs.get(name, (0, first, first))
                self.outputs[name] = known[0] + count, min(known[1], first), max(known[2], first + count - 1)


def batch_key(batch: Mapping[str, Any]) -> tuple[Any, ...]:
    """Return where a batch is to be in the log: its producer id, epoch, topic, partition and base sequence."""
    return tuple(batch.get(name) for name in _BATCH)


def transactional_id_of(body: Mapping[str, Any]) -> str:
    """Return the transactional id that a request names; empty if it has none."""
    return body.get("transactionalId") or body.get("v3AndBelowTransactionalId") or ""


def producer_of(body: Mapping[str, Any]) -> Producer | None:
    """Return the producer id and epoch of a request of a transaction; None if it has none."""
    if "v3AndBelowProducerId" in body:
        return body["v3AndBelowProducerId"], body["v3AndBelowProducerEpoch"]
    holder = next(iter(body.get("batches", ())), body)
    return (holder["producerId"], holder["producerEpoch"]) if "producerId" in holder else None
