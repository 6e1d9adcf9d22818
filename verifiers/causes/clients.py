"""What the clients of each process did, from tables/requests.parquet: transactions, batches and offset commits.

Times are those of the table, in seconds. A `partition` of an input is its partition index.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from http import HTTPStatus

import pyarrow.parquet as pq

from onceproof.harness.record import apis, requests, transactions
from onceproof.harness.record.events import Started
from onceproof.harness.record.refusals import FENCED, NOT_APPENDED
from onceproof.harness.record.requests import Body, Call, Process, Request, partition_entries, produce_results
from onceproof.verifiers.evidence.facts import Facts


@dataclass(eq=False, kw_only=True, slots=True)
class ClientTransaction(transactions.Transaction):
    """A transaction with what was sent in it. `offsets` has those that were refused too.

    `committed` is what the log shows (`log.py`); without a batch in the log, what the coordinator answered. It is
    `overruled` if a batch is visible although no commit was sent, or hidden although one was acknowledged. A late
    EndTxn or marker does that, and it is no mistake of the application.
    """

    batches: list["Batch"] = field(default_factory=list)
    offsets: dict[int, int] = field(default_factory=dict)
    committed: bool = False
    overruled: bool = False


@dataclass(eq=False, kw_only=True, slots=True)
class Batch:
    """A record batch in a Produce, or a call of a service, which is a batch of one record.

    `offset` is the acknowledged one, or the number of the call. `error` is None if no answer reached the client, and
    `answered` when one came. `appended` is whether it took effect.
    """

    process: Process
    transaction: ClientTransaction | None
    at: float
    topic: str
    partition: int
    records: int
    crc: int | None
    offset: int | None
    error: int | None
    appended: bool = False
    answered: float | None = None
    timestamp_ms: int = 0  # the highest of its records; 0 if it was not recorded


@dataclass(eq=False, kw_only=True, slots=True)
class Commit:
    """An offset of an input partition that a process sent, in a transaction or by OffsetCommit.

    In a share group it is an accept, of the inputs from `first` on that are below `offset`. It is `confirmed` if a
    broker has answered it without an error, at the time `answered`.
    """

    process: Process
    transaction: ClientTransaction | None
    sent_at: float
    partition: int
    offset: int
    group: str = ""
    first: int = 0
    confirmed: bool = False
    answered: float | None = None

    @property
    def at(self) -> float:
        """When the process asked for it to take effect."""
        ended_at = self.transaction.ended_at if self.transaction else math.inf
        return ended_at if ended_at < math.inf else self.sent_at


@dataclass(frozen=True, kw_only=True, slots=True)
class Fetch:
    """The offset from which a process asked for an input partition."""

    process: Process
    at: float
    offset: int


class Clients:
    """The requests of a run, in the order of their times.

    `initialised` has the InitProducerId requests of each transactional id that succeeded, `fenced` its requests that
    were refused for their epoch, and `fetched` the times at which a process fetched the offset of a partition;
    `without_offset` has those at which it was told that there is none. `uncommitted` has the Fetches of an input under
    `read_uncommitted`, and `first_fetch` the time and offset of a process's first recorded Fetch of a partition.
    `fetch_offsets` has the offsets of all of these Fetches. `seeks` has the Fetches of each partition with which a
    process began or went back.
    `other_without_offset` has the times at which a group was told that it has no offset of another topic.
    """

    def __init__(self, facts: Facts) -> None:
        self._facts = facts
        self.batches: list[Batch] = []
        self.commits: list[Commit] = []
        self.initialised: dict[str, list[Call]] = {}
        self.fenced: dict[str, list[Call]] = {}
        self.fetched: dict[tuple[Process, int], list[float]] = {}
        self.without_offset: dict[tuple[Process, int], list[float]] = {}
        self.other_without_offset: dict[tuple[str, str], list[float]] = {}
        self.first_fetch: dict[tuple[Process, int], tuple[float, int]] = {}
        self.fetch_offsets: dict[tuple[Process, int], list[int]] = {}
        self.seeks: dict[int, list[Fetch]] = {}
        self.uncommitted: list[Call] = []
        self.fetched_topics: set[str] = set()
        self._transactions = transactions.Transactions(ClientTransaction)
        found = map(self._take, requests.stream(facts.folder, facts.events))
        self.transactions = list(dict.fromkeys(filter(None, found)))
        self.batches += _calls(facts)

    def _take(self, request: Request) -> ClientTransaction | None:
        """Take the next request, and return its transaction."""
        call, name = request.call, request.transactional_id
        transaction = self._transactions.on_request(call, request.api, request.body)
        if transaction and not FENCED.isdisjoint(request.errors):
            self.fenced.setdefault(name, []).append(call)
        if request.api == apis.FETCH:
            self.fetched_topics.update(topic for (topic, _), _ in partition_entries(request.body))
        if request.api == apis.PRODUCE:
            self._produce(request, transaction)
        elif request.api in (apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT):
            self._offsets(request, transaction)
        elif request.api == apis.END_TXN and transaction and request.response:
            transaction.committed |= transactions.outcome(transaction, request.body, request.response) == "ok"
        elif request.api == apis.INIT_PRODUCER_ID and name and call.error == 0:
            self.initialised.setdefault(name, []).append(call)
        elif request.api == apis.OFFSET_FETCH:
            for partition, each in self.of_inputs(request.response):
                self.fetched.setdefault((call.process, partition), []).append(call.at)
                if each.get("committedOffset") == -1 and not each.get("errorCode"):
                    self.without_offset.setdefault((call.process, partition), []).append(call.at)
            for (topic, number), offset in request.offsets.items():
                if offset == -1 and self._facts.input_index(topic, number) is None:
                    self.other_without_offset.setdefault((request.group, topic), []).append(call.at)
        elif request.api == apis.FETCH and (read := list(self.of_inputs(request.body))):
            self.uncommitted += [] if request.body.get("isolationLevel") else [call]
            for partition, each in (it for it in read if "fetchOffset" in it[1]):
                self._fetch(call, partition, each)
        return transaction

    def _fetch(self, call: Call, partition: int, entry: Body) -> None:
        offset = entry["fetchOffset"]
        self.first_fetch.setdefault((call.process, partition), (call.at, offset))
        offsets = self.fetch_offsets.setdefault((call.process, partition), [])
        if not offsets or offset < offsets[-1] or "rewoundFrom" in entry:
            self.seeks.setdefault(partition, []).append(Fetch(process=call.process, at=call.at, offset=offset))
        offsets.append(offset)

    def _produce(self, request: Request, transaction: ClientTransaction | None) -> None:
        results = produce_results(request.response)
        for each in request.body.get("batches", ()):
            result = results.get((each["topic"], each["partition"]), {})
            batch = Batch(
                process=request.process,
                transaction=transaction,
                at=request.at,
                topic=each["topic"],
                partition=each["partition"],
                records=each["records"],
                crc=each.get("crc"),
                offset=result["baseOffset"] if result.get("errorCode") == 0 else None,
                error=None if request.dropped else result.get("errorCode"),
                answered=request.answered,
                timestamp_ms=each.get("maxTimestamp", 0),
            )
            self.batches.append(batch)
            if transaction:
                transaction.batches.append(batch)

    def _offsets(self, request: Request, transaction: ClientTransaction | None) -> None:
        codes = {index: each["errorCode"] for index, each in self.of_inputs(request.response)}
        for partition, each in self.of_inputs(request.body):
            offset = each["committedOffset"]
            if transaction:
                transaction.offsets[partition] = offset
            if codes.get(partition) not in NOT_APPENDED:
                self.commits.append(
                    Commit(
                        process=request.process,
                        transaction=transaction,
                        sent_at=request.at,
                        partition=partition,
                        offset=offset,
                        group=request.group,
                        confirmed=codes.get(partition) == 0,
                        answered=request.answered,
                    )
                )

    def of_inputs(self, body: Body) -> Iterator[tuple[int, Body]]:
        """Yield the entries of a request or response that are about input partitions, each with its partition index."""
        for partition, each in partition_entries(body):
            if (index := self._facts.input_index(*partition)) is not None:
                yield index, each


def _calls(facts: Facts) -> Iterator[Batch]:
    """Yield the calls of services that took effect, were refused, or had no answer."""
    path, starts = facts.folder / "tables" / "calls.parquet", facts.events.of(Started)
    for row in pq.read_table(path).to_pylist() if path.exists() else ():
        before = (each for each in starts if each.source == f"worker-{row['worker']}" and each.at <= row["at"])
        status = row["status"]
        yield Batch(
            process=Process(row["worker"], max((each.incarnation or 1 for each in before), default=1)),
            transaction=None,
            at=row["at"],
            topic=facts.topic(row["output"]),
            partition=0,
            records=1,
            crc=row["number"],
            offset=row["number"],
            error=None if status is None else 0 if row["effect"] or status < HTTPStatus.MULTIPLE_CHOICES else status,
            appended=row["effect"],
            answered=row["answered"],
        )
