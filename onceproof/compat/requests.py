"""What release 0.2.0 had for requests and transactions: two classes called `Transaction`, and `dropped_responses`."""

import math
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from onceproof.harness.record.events import RequestDropped
from onceproof.harness.record.history import Events
from onceproof.harness.record.requests import Call, Process, Producer
from onceproof.harness.record.transaction_state import Owner, TrackedProcess, TrackedTransaction
from onceproof.verifiers.causes.clients import Batch, ClientTransaction


@dataclass(eq=False)
class TrackerTransaction:
    """`transaction_state.Transaction`, whose `process` is the state of a process."""

    process: TrackedProcess
    number: int
    producer: Producer | None = None
    positions: dict[int, int] = field(default_factory=dict)
    sent: float | None = None
    waiting: Counter[tuple[Any, ...]] = field(default_factory=Counter)
    outputs: dict[str, tuple[int, int, int]] = field(default_factory=dict)
    acknowledged: set[tuple[Any, ...]] = field(default_factory=set)
    invoked: bool = False
    committed: bool = False
    ended: bool = False
    stops: list[dict[str, Any]] = field(default_factory=list)

    @property
    def read_to(self) -> dict[int, int]:
        """How far its process has read."""
        return self.process.read_to

    @property
    def owner(self) -> Owner:
        """What owns its batches and offsets: worker, incarnation, number."""
        return *self.process.key, self.number

    summary = vars(TrackedTransaction)["summary"]
    on_acknowledgement = vars(TrackedTransaction)["on_acknowledgement"]


class OldMembers:
    """What a transaction that the tracker returns, and its process, had."""

    invoked = property(lambda transaction: transaction.end_requests > 0)
    committed = property(lambda transaction: bool(transaction.commits))
    key = property(tuple)


class CauseTransaction(ClientTransaction):
    """`clients.Transaction`."""

    def __init__(
        self,
        *,
        process: Process,
        transactional_id: str,
        began_at: float,
        timeout_s: float = math.inf,
        batches: list[Batch] | None = None,
        offsets: dict[int, int] | None = None,
        commits: list[Call] | None = None,
        aborts: list[Call] | None = None,
        initialised_at: float = math.inf,
        committed: bool = False,
    ) -> None:
        super().__init__(
            process=process,
            transactional_id=transactional_id,
            began_at=began_at,
            timeout_s=timeout_s,
            batches=[] if batches is None else batches,
            offsets={} if offsets is None else offsets,
            commits=[] if commits is None else commits,
            aborts=[] if aborts is None else aborts,
            initialised_at=initialised_at,
            committed=committed,
        )


def dropped_responses(events: Events) -> set[tuple[str, int, int]]:
    """Return the link, the connection and the correlation id of each request whose response a fault has dropped."""
    return {(each.link, each.connection, each.correlation) for each in events.of(RequestDropped)}
