"""What the clients of each process did, from tables/requests.parquet: transactions, batches and offset commits.

A transaction is known by its transactional id, producer id and epoch, so the EndTxn of a later process belongs to it as
well. Times are those of the table, in seconds. A `partition` of an input is its partition index.
"""

import json
import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import pyarrow.parquet as pq

from onceproof.harness.record.apis import NAMES
from onceproof.harness.record.events import Started
from onceproof.harness.record.refusals import FENCED, NOT_APPENDED, error_codes
from onceproof.harness.record.requests import dropped_responses
from onceproof.harness.record.transaction_state import Producer, producer_of, transactional_id_of
from onceproof.verifiers.evidence.facts import Facts

_OF_TRANSACTION = ("Produce", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn")
_READ = (*_OF_TRANSACTION, "InitProducerId", "OffsetCommit", "OffsetFetch")
Body = Mapping[str, Any]


class Process(NamedTuple):
    """An incarnation of a worker."""

    worker: int
    incarnation: int

    def __str__(self) -> str:
        return f"worker-{self.worker}"


class Call(NamedTuple):
    """A request of a process. `error` is the code in the response; None if no response reached the client."""

    process: Process
    at: float
    error: int | None = 0


@dataclass(eq=False, kw_only=True, slots=True)
class Transaction:
    """A transaction. `offsets` are those that it sent, accepted or not; `commits` and `aborts` its EndTxn requests.

    `committed` is what the log shows (`log.py`); without a batch in the log, what the coordinator answered.
    """

    process: Process
    transactional_id: str
    began_at: float
    timeout_s: float = math.inf
    batches: list["Batch"] = field(default_factory=list)
    offsets: dict[int, int] = field(default_factory=dict)
    commits: list[Call] = field(default_factory=list)
    aborts: list[Call] = field(default_factory=list)
    initialised_at: float = math.inf  # the next InitProducerId of its transactional id
    committed: bool = False

    @property
    def ended_at(self) -> float:
        """When a request first asked for its end; infinite if none did."""
        return min([self.initialised_at, *(each.at for each in (*self.commits[:1], *self.aborts[:1]))])


@dataclass(eq=False, kw_only=True, slots=True)
class Batch:
    """A record batch in a Produce. `offset` is the acknowledged one, and `appended` whether the log has the batch."""

    process: Process
    transaction: Transaction | None
    at: float
    topic: str
    partition: int
    records: int
    crc: int | None
    offset: int | None
    error: int | None
    appended: bool = False


@dataclass(eq=False, kw_only=True, slots=True)
class Commit:
    """An offset of an input partition that a process sent, in a transaction or by OffsetCommit."""

    process: Process
    transaction: Transaction | None
    sent_at: float
    partition: int
    offset: int

    @property
    def at(self) -> float:
        """When the process asked for it to take effect."""
        ended_at = self.transaction.ended_at if self.transaction else math.inf
        return ended_at if ended_at < math.inf else self.sent_at


class Clients:
    """The requests of a run, in the order of their times.

    `initialised` has the InitProducerId requests of each transactional id that succeeded, `fenced` its requests that
    were refused for their epoch, and `fetched` the times at which a process fetched the offset of a partition.
    """

    def __init__(self, facts: Facts) -> None:
        self._facts = facts
        self.transactions: list[Transaction] = []
        self.batches: list[Batch] = []
        self.commits: list[Commit] = []
        self.initialised: dict[str, list[Call]] = {}
        self.fenced: dict[str, list[Call]] = {}
        self.fetched: dict[tuple[Process, int], list[float]] = {}
        self._latest: dict[str, dict[Producer | None, Transaction]] = {}
        self._timeouts_s: dict[str, float] = {}
        for call, api, request, response in _requests(facts):
            self._take(call, api, request, response)

    def _take(self, call: Call, api: int, request: Body, response: Body) -> None:
        kind = NAMES[api]
        name = transactional_id_of(request)
        transaction = self._transaction(call, kind, name, request) if name and kind in _OF_TRANSACTION else None
        if transaction and not FENCED.isdisjoint(error_codes(response)):
            self.fenced.setdefault(transaction.transactional_id, []).append(call)
        if kind == "Produce":
            self._produce(call, transaction, request, response)
        elif kind in ("OffsetCommit", "TxnOffsetCommit"):
            self._offsets(call, transaction, request, response)
        elif kind == "EndTxn" and transaction:
            (transaction.commits if request["committed"] else transaction.aborts).append(call)
            transaction.committed |= bool(request["committed"]) and response.get("errorCode") == 0
        elif kind == "InitProducerId" and name:
            self._initialise(call, name, request)
        elif kind == "OffsetFetch":
            for group in response.get("groups", [response]):
                for partition, _ in self._of_inputs(group):
                    self.fetched.setdefault((call.process, partition), []).append(call.at)

    def _transaction(self, call: Call, kind: str, name: str, request: Body) -> Transaction | None:
        """Return the transaction of a request; None for an EndTxn that follows no other request of its producer."""
        producer = producer_of(request)
        latest = self._latest.setdefault(name, {})
        current = latest.get(producer)
        if kind == "EndTxn" or (current and not current.commits and not current.aborts):
            return current
        timeout_s = self._timeouts_s.get(name, math.inf)
        begun = Transaction(process=call.process, transactional_id=name, began_at=call.at, timeout_s=timeout_s)
        latest[producer] = begun
        self.transactions.append(begun)
        return begun

    def _initialise(self, call: Call, name: str, request: Body) -> None:
        self._timeouts_s[name] = request["transactionTimeoutMs"] / 1000
        for each in reversed(self._latest.get(name, {}).values()):
            if each.initialised_at < math.inf:
                break
            each.initialised_at = call.at
        if call.error == 0:
            self.initialised.setdefault(name, []).append(call)

    def _produce(self, call: Call, transaction: Transaction | None, request: Body, response: Body) -> None:
        answers = {
            (topic.get("name"), each["index"]): each
            for topic in response.get("responses", ())
            for each in topic["partitionResponses"]
        }
        for each in request.get("batches", ()):
            answer = answers.get((each["topic"], each["partition"]), {})
            batch = Batch(
                process=call.process,
                transaction=transaction,
                at=call.at,
                topic=each["topic"],
                partition=each["partition"],
                records=each["records"],
                crc=each.get("crc"),
                offset=answer["baseOffset"] if answer.get("errorCode") == 0 else None,
                error=None if call.error is None else answer.get("errorCode"),
            )
            self.batches.append(batch)
            if transaction:
                transaction.batches.append(batch)

    def _offsets(self, call: Call, transaction: Transaction | None, request: Body, response: Body) -> None:
        refused = {partition for partition, each in self._of_inputs(response) if each["errorCode"] in NOT_APPENDED}
        for partition, each in self._of_inputs(request):
            offset = each["committedOffset"]
            if transaction:
                transaction.offsets[partition] = offset
            if partition not in refused:
                self.commits.append(
                    Commit(
                        process=call.process,
                        transaction=transaction,
                        sent_at=call.at,
                        partition=partition,
                        offset=offset,
                    )
                )

    def _of_inputs(self, body: Body) -> Iterator[tuple[int, Body]]:
        """Yield the entries of a request or response that are about input partitions, each with its partition index."""
        for topic in body.get("topics", ()):
            for each in topic["partitions"]:
                if (index := self._facts.input_index(topic.get("name", ""), each["partitionIndex"])) is not None:
                    yield index, each


def _requests(facts: Facts) -> Iterator[tuple[Call, int, Body, Body]]:
    """Yield each request that bears on a cause, with its API key, its body, and the broker's response or nothing."""
    dropped = dropped_responses(facts.events)
    starts = [each for each in facts.events.of(Started) if each.source.startswith("worker-")]
    processes: dict[tuple[str, int], Process] = {}
    for part in pq.ParquetFile(facts.folder / "tables" / "requests.parquet").iter_batches(batch_size=4096):
        for row in part.to_pylist():
            connection = row["link"], row["connection"]
            if connection not in processes:  # it belongs to the process that was the latest when it was opened
                mine = (each for each in starts if each.worker == row["worker"] and each.at <= row["at"])
                processes[connection] = Process(row["worker"], max((each.incarnation or 1 for each in mine), default=1))
            if NAMES.get(row["api"]) not in _READ:
                continue
            response = json.loads(row["response"] or "{}")
            reached = row["response"] is not None and (*connection, row["correlation"]) not in dropped
            call = Call(processes[connection], row["at"], response.get("errorCode", 0) if reached else None)
            yield call, row["api"], json.loads(row["request"]), response
