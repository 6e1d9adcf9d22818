"""Which requests make up a transaction, and how it ends. The tracker, the causes and the lints all follow this rule.

    Produce, AddPartitionsToTxn,        belongs to the open transaction of its transactional id, producer id and epoch,
    AddOffsetsToTxn, TxnOffsetCommit    and begins one if there is none
    EndTxn                              ends the last transaction of these three, or repeats the request that did
    InitProducerId                      ends the transactions of its id, unless it keeps a prepared one (KIP-939)

Any process may end a transaction, as Flink does after a restore. A process does not know of another's InitProducerId,
so what it sends after that still belongs to its transaction. A late request, of an older producer than the last
transaction of its process, belongs to the last transaction of that producer. One of the same producer cannot be told
from the first of the next, and counts as that. The request proxy numbers transactions alike (`Lane.java`).
"""

import math
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Generic, Literal, TypeVar

from onceproof.harness.record import apis
from onceproof.harness.record.refusals import RETRIABLE, TRANSACTION_APIS
from onceproof.harness.record.requests import Body, Call, Process, Producer, producer_of, transactional_id_of


@dataclass(eq=False, kw_only=True, slots=True)
class Transaction:
    """A transaction that `process` has begun. `commits` and `aborts` are its EndTxn requests."""

    process: Process
    transactional_id: str
    began_at: float
    producer: Producer | None = None
    timeout_s: float = math.inf  # of the InitProducerId of its process
    commits: list[Call] = field(default_factory=list)
    aborts: list[Call] = field(default_factory=list)
    initialised_at: float = math.inf  # the next InitProducerId of its id, if it is the last one of its producer

    @property
    def end_requests(self) -> int:
        """The number of its EndTxn requests."""
        return len(self.commits) + len(self.aborts)

    @property
    def ended_at(self) -> float:
        """When a request first asked for its end; infinite if none did."""
        return min([self.initialised_at, *(each.at for each in (*self.commits[:1], *self.aborts[:1]))])


_PRODUCERS_MAX = 1_000  # of a transactional id that are remembered; with KIP-890 each transaction has an epoch
_T = TypeVar("_T", bound=Transaction)


class Transactions(Generic[_T]):
    """Groups requests into transactions of the class `kind`, to which a reader may add fields of its own."""

    def __init__(self, kind: type[_T]) -> None:
        self._kind = kind
        self._of_process: dict[tuple[Process, str], _T] = {}  # the last one since it has initialised the id
        self._of_producer: dict[str, dict[Producer, _T]] = {}  # the last ones, in the order of their beginnings
        self._timeouts_s: dict[tuple[Process, str], float] = {}

    def on_request(self, call: Call, api: int, body: Body) -> _T | None:
        """Take the next request in the order of time. Returns the transaction to which it belongs, if any."""
        name = transactional_id_of(body)
        if not name or api not in TRANSACTION_APIS:
            return None
        key, latest = (call.process, name), self._of_producer.setdefault(name, {})
        if api == apis.INIT_PRODUCER_ID:
            self._timeouts_s[key] = body.get("transactionTimeoutMs", math.inf) / 1000
            if aborts_previous(api, body):
                self._of_process.pop(key, None)
                for each in takewhile(lambda each: each.initialised_at == math.inf, reversed(latest.values())):
                    each.initialised_at = call.at
            return None
        own, producer = self._of_process.get(key), producer_of(body)
        if producer and producer[0] < 0 and api == apis.PRODUCE:  # a batch without a producer id
            producer = None
        found = own if not producer or (own and own.producer in (None, producer)) else latest.get(producer)
        if api == apis.END_TXN:
            if found:
                (found.commits if body.get("committed") else found.aborts).append(call)
            return found
        if own and own.producer and producer and _is_late(producer, own.producer, known=found is not None):
            return found
        if own and not own.end_requests:
            found = own
        elif not found or found.end_requests or found.initialised_at < math.inf:
            found = self._of_process[key] = self._kind(process=call.process, transactional_id=name, began_at=call.at)
            found.timeout_s = self._timeouts_s.get(key, math.inf)
        if producer and producer != found.producer:
            latest.pop(found.producer or producer, None)  # so that it is the last one, and under one producer
            found.producer, latest[producer] = producer, found
            if len(latest) > _PRODUCERS_MAX:
                del latest[next(iter(latest))]
        return found


def aborts_previous(api: int, body: Body) -> bool:
    """Return whether a request is an InitProducerId that ends the open transaction of its id."""
    return api == apis.INIT_PRODUCER_ID and not body.get("keepPreparedTxn")


def outcome(transaction: Transaction, body: Body, response: Body) -> Literal["ok", "fail", "info"] | None:
    """Return what the response to an EndTxn says: committed, aborted or unknown; None if the client is to repeat it."""
    if code := response.get("errorCode"):
        return None if code in RETRIABLE else "info"
    # An abort after a commit without an answer may have found nothing left to abort.
    return "ok" if body["committed"] else "info" if transaction.commits else "fail"


def _is_late(producer: Producer, current: Producer, *, known: bool) -> bool:
    """Epochs rise, but producer ids have no order: another one is a former one if it is `known` from a transaction."""
    return producer < current if producer[0] == current[0] else known
