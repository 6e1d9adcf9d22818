"""Derives the transactions of workers from their clients' requests, as the events that our own workers report.

The journal has what a client sent and what it was told (`harness/context/journal.py`). From that follow:

    AddPartitionsToTxn, AddOffsetsToTxn, a transactional Produce     begin, if the process has none open with that id
    TxnOffsetCommit                                                  the offsets that the transaction read up to
    Produce and its response                                         the outputs, with their offsets
    EndTxn                                                           invoke, if it is to commit
    the response of EndTxn                                           outcome: ok, fail (an abort), or info (an error)
    InitProducerId                                                   outcome of a transaction that was left open
    a response of these with an error that a client must report      error (`record/refusals.py`)
    a response with an assignment (`record/memberships.py`)          assigned, with all partitions of the process

A transaction belongs to a producer id and epoch. Its events are those of the process that began it, but any process may
end it, as Flink does after a restore. So a transaction of a process that has ended has no outcome until that happens,
its transactional id is initialised again, or the run ends.

A client repeats an EndTxn of which it got no answer, or a retriable error; that is the same transaction, which has gone
on from the phase at which the first one waits. If it is never answered, the outcome is `info`. What cannot be seen is
what a worker polled: a transaction's inputs begin where the previous one of the same process ended.

Without transactions, progress is told as a transaction that begins and is committed at once. It is an OffsetCommit that
moved an offset; without those, a Produce that was acknowledged; without these, a Fetch from a later offset.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from onceproof.harness.record import apis, memberships, undecodable
from onceproof.harness.record.client_profile import ClientProfile
from onceproof.harness.record.last_requests import LastRequests
from onceproof.harness.record.refusals import NOT_APPENDED, RETRIABLE, refusals
from onceproof.harness.record.transaction_state import (
    Owner,
    Process,
    Transaction,
    batch_key,
    producer_of,
    transactional_id_of,
)

Emit = Callable[[int, dict[str, Any]], None]
Read = Callable[[int], str | Mapping[str, int]]
Body = Mapping[str, Any]
_BEGIN = (apis.PRODUCE, apis.ADD_PARTITIONS_TO_TXN, apis.ADD_OFFSETS_TO_TXN, apis.TXN_OFFSET_COMMIT)


class TransactionTracker:
    """Follows the requests of all workers of a run. `emit` is called with a worker and an event without its source.

    `read` maps a worker to the topic that it reads, or to several, each with the partition index of its partition 0.
    `transactional`, `commits` and `produces` say whether the workers use transactions, commit offsets and write to
    topics. Requests and responses are taken in the order of their times.

    `batches` maps each place of a batch that was sent (producer id, epoch, topic, partition, base sequence) to the CRCs
    that were sent there, each with the transaction (worker, incarnation, number) that sent it first: a client gives a
    sequence number again if the broker refused the batch. `positions` maps what was sent as a committed offset
    (producer id, epoch, partition index, offset) to the transactions that sent it and were not refused, in their order;
    `unconfirmed` has those pairs of which no response says that the offset was appended. `transactional_ids` maps a
    worker to the id of its transaction that waits at a phase, or else of its last one; `all_transactional_ids` has
    every one that was used.
    """

    def __init__(
        self, *, read: Read, emit: Emit, transactional: bool = True, commits: bool = True, produces: bool = True
    ) -> None:
        self._read, self._emit = read, emit
        self._progress = (
            None if transactional else apis.OFFSET_COMMIT if commits else apis.PRODUCE if produces else apis.FETCH
        )
        self.profile, self.memberships, self.last_requests = ClientProfile(), memberships.Memberships(), LastRequests()
        self.members = self.memberships.member_ids
        self.batches: dict[tuple[Any, ...], dict[int | None, Owner]] = {}
        self.positions: dict[tuple[Any, ...], list[Owner]] = {}
        self.unconfirmed: set[tuple[tuple[Any, ...], Owner]] = set()
        self.transactional_ids: dict[int, str] = {}
        self.all_transactional_ids: set[str] = set()
        self._first_indexes: dict[str, int] = {}
        self._latest: dict[int, Process] = {}
        self._all: dict[tuple[int, int], Process] = {}
        self._of_connection: dict[tuple[str, int], Process] = {}
        self._numbers: dict[int, int] = {}
        self._at_phase: set[int] = set()
        self._unended: set[Transaction] = set()

    def started(self, worker: int, incarnation: int) -> None:
        """Note that a process of a worker was started: connections that are opened from now on are its own."""
        self._latest[worker] = self._all[worker, incarnation] = Process(worker, incarnation)
        self._at_phase.discard(worker)

    def ended(self, worker: int, incarnation: int, at: float) -> None:
        """Note that a process of a worker has ended. What it had sent may be read until its connections are closed."""
        process = self._all[worker, incarnation]
        process.ended, process.gone_at = True, None if process.connections else at
        self.memberships.ended(process.key)

    def closed(self, event: Body) -> None:
        """Note that no further request is read from a connection. `event` is the request proxy's `closed`."""
        connection = event["link"], event["connection"]
        self.last_requests.on_close(connection)
        if process := self._of_connection.get(connection):
            process.connections.discard(connection)
            if process.ended and not process.connections:
                process.gone_at = event["at"]

    def closed_all(self) -> bool:
        """Return whether all connections of the processes that have ended are closed."""
        return not any(each.ended and each.connections for each in self._all.values())

    def finish(self, at: float) -> None:
        """Tell the outcome of each transaction that a process has left open when it ended."""
        for process in self._all.values():
            for each in process.open.values() if process.ended else ():
                self._abandon(each, at)

    def open_transactions(self, *, orphaned: bool = False) -> int:
        """Return the number of transactions without an outcome; with `orphaned`, of those whose process has ended."""
        return sum(each.process.ended or not orphaned for each in self._unended.copy())

    def stopped(self, worker: int, event: Body) -> None:
        """Tell that a request waits at a phase of its transaction, or has been delivered after that, as a worker does.

        `event` is the request proxy's `stopped` or `went-on`.
        """
        process = self._latest[worker]
        at = {"phase": event["phase"], "fault": event["rule"]}
        if event["event"] == "went-on":
            self._at_phase.discard(worker)
            self._tell(process, event["at"], "went-on", **at)
            return
        for each in (each for each in self._all.values() if each.worker == worker):
            for name, transaction in each.open.items():
                if transaction.number == event["transaction"]:
                    transaction.stops.append(at)
                    self.transactional_ids[worker], process = name, each
        if event["phase"] != "after-commit":  # at which no request may ever wait
            self._at_phase.add(worker)
        self._tell(process, event["at"], "at-phase", **at, count=event["count"], transaction=event["transaction"])

    def on_request(self, row: Body, body: Body) -> Transaction | None:
        """Take a request: a row of the table `requests`, with its body. Returns the transaction to which it belongs."""
        connection, api, at = (row["link"], row["connection"]), row["api"], row["at"]
        process = self._of_connection.get(connection)
        if process is None:
            process = self._of_connection[connection] = self._latest[row["worker"]]
            process.connections.add(connection)
        self.profile.on_request(process.worker, api, body)
        self.last_requests.on_request(row, body)
        if api in memberships.APIS:
            self.memberships.on_request(process.key, api, body)
        elif api == self._progress == apis.FETCH:
            self._on_fetch(process, body, at)
        elif api == self._progress == apis.PRODUCE and body.get("acks") == 0:
            self._at_once(process, {}, at)
        name = transactional_id_of(body)
        if not name:
            return None
        self.all_transactional_ids.add(name)
        if api in _BEGIN:
            return self._add(self._begun(process, name, at), api, body, at)
        if api == apis.INIT_PRODUCER_ID and name in process.open and not body.get("keepPreparedTxn"):
            self._abandon(process.open.pop(name), at, own=True)
        return self._on_end_txn(process, name, body, at) if api == apis.END_TXN else None

    def on_response(self, row: Body, body: Body, response: Body, transaction: Transaction | None) -> None:
        """Take the response to a request, with the transaction that `on_request` returned for it."""
        if undecodable.KEY in body or undecodable.KEY in response:
            return
        process, api, at = self._of_connection[row["link"], row["connection"]], row["api"], row["answered"]
        self.last_requests.on_response(row, response)
        for refusal in refusals(api, response):
            mine = transaction is not None and transaction.process is process
            self._tell(
                process, at, "error", transaction=transaction.number if transaction and mine else None, **refusal
            )
        if api == apis.OFFSET_FETCH:
            for each in (each for group in response.get("groups", [response]) for each in self._inputs(process, group)):
                process.read_to[each["partitionIndex"]] = max(0, each["committedOffset"])
        elif api in memberships.APIS:
            if self.memberships.on_response(process.key, api, body, response):
                self._on_assignment(process, at)
        elif api == apis.INIT_PRODUCER_ID and not response.get("errorCode") and not body.get("keepPreparedTxn"):
            for gone in (each for each in self._all.values() if each.ended):
                if left := gone.open.pop(transactional_id_of(body), None):
                    self._abandon(left, at)
        elif api == self._progress == apis.OFFSET_COMMIT:
            self._on_offset_commit(process, body, response, at)
        elif api == self._progress == apis.PRODUCE and _any_acknowledged(response):
            self._at_once(process, {}, at)
        elif transaction is not None:
            self._on_answer(transaction, api, body, response, at)

    asked, told = on_request, on_response  # their names in release 09c7219

    def partition_index(self, topic: str, partition: int) -> int:
        """Return the partition index by which `positions` knows a partition."""
        return self._first_indexes.get(topic, 0) + partition

    def _begun(self, process: Process, name: str, at: float) -> Transaction:
        """Return the open transaction of a transactional id; begin one if there is none."""
        current = process.open.get(name)
        if current is not None and not current.invoked:
            return current
        if current is not None and not current.ended:
            self._end(current, at, "info")
        if process.worker not in self._at_phase:
            self.transactional_ids[process.worker] = name
        process.open[name] = self._begin(process, at)
        return process.open[name]

    def _begin(self, process: Process, at: float) -> Transaction:
        number = self._numbers[process.worker] = self._numbers.get(process.worker, 0) + 1
        self._unended.add(begun := Transaction(process, number))
        self._tell(process, at, "begin", transaction=number)
        return begun

    def _add(self, transaction: Transaction, api: int, body: Body, at: float) -> Transaction:
        """Note that the batches of a Produce, or the offsets of a TxnOffsetCommit, belong to a transaction."""
        transaction.producer = max(filter(None, (transaction.producer, producer_of(body))), default=None)
        for batch in body.get("batches", ()):
            self.batches.setdefault(batch_key(batch), {}).setdefault(batch.get("crc"), transaction.owner)
        for each in self._inputs(transaction.process, body) if api == apis.TXN_OFFSET_COMMIT else ():
            sent, transaction.sent = _offset_key(body, each), round(at, 6)
            transaction.waiting[sent] += 1
            known = self.positions.setdefault(sent, [])
            if transaction.owner not in known:
                known.append(transaction.owner)
                self.unconfirmed.add((sent, transaction.owner))
        return transaction

    def _on_end_txn(self, process: Process, name: str, body: Body, at: float) -> Transaction | None:
        """Return the transaction that an EndTxn ends: that of its producer id and epoch, in whichever process."""
        producer, own = producer_of(body), process.open.get(name)
        if own is None or (producer and own.producer and own.producer != producer):
            others = (each.open.get(name) for each in reversed(self._all.values()))
            own = next((each for each in others if each and producer and each.producer == producer), None)
        if own is None:
            return None
        if own.invoked:
            for stop in own.stops:
                self._tell(own.process, at, "went-on", **stop)
            own.stops.clear()
            self._at_phase.discard(process.worker)
            if own.committed or own.ended or not body["committed"]:
                return own
        own.invoked, own.committed = True, body["committed"]
        if own.committed:
            self._tell(own.process, at, "invoke", **own.summary, outputs=dict(own.outputs), sent=own.sent)
        return own

    def _on_answer(self, transaction: Transaction, api: int, body: Body, response: Body, at: float) -> None:
        if api == apis.PRODUCE:
            transaction.on_acknowledgement(body, response)
        elif api == apis.TXN_OFFSET_COMMIT:
            self._on_offsets_answer(transaction, body, response)
        elif api == apis.END_TXN and not transaction.ended:
            code = response.get("errorCode")
            if not code:  # an abort after a commit without an answer may have found nothing left to abort
                self._end(transaction, at, "ok" if body["committed"] else "info" if transaction.committed else "fail")
            elif code not in RETRIABLE:
                self._end(transaction, at, "info")

    def _on_offsets_answer(self, transaction: Transaction, body: Body, response: Body) -> None:
        """Note which offsets a transaction has committed. It does not own those that were refused each time."""
        codes = {each["partitionIndex"]: each["errorCode"] for each in self._inputs(transaction.process, response)}
        for each in self._inputs(transaction.process, body):
            sent, code = _offset_key(body, each), codes.get(each["partitionIndex"])
            if not code:
                transaction.positions[each["partitionIndex"]] = each["committedOffset"]
                self.unconfirmed.discard((sent, transaction.owner))
            elif code in NOT_APPENDED:
                transaction.waiting[sent] -= 1
                if not transaction.waiting[sent]:
                    self.positions[sent].remove(transaction.owner)

    def _topics(self, process: Process) -> Mapping[str, int]:
        read = self._read(process.worker)
        topics = {read: 0} if isinstance(read, str) else read
        self._first_indexes |= topics
        return topics

    def _inputs(self, process: Process, body: Body) -> Iterator[Body]:
        """Yield what a request or response has of each partition that a process reads, with its partition index."""
        read = self._topics(process)
        for topic in body.get("topics", ()):
            name = topic.get("name") or topic.get("topic")
            for each in topic["partitions"] if name in read else ():
                yield {**each, "partitionIndex": read[name] + each.get("partitionIndex", each.get("partition"))}

    def _on_assignment(self, process: Process, at: float) -> None:
        read, held = self._topics(process), self.memberships.of_process(process.key)
        mine = sorted(read[topic] + partition for topic, partition in held if topic in read)
        if mine or process.assigned:
            self._tell(process, at, "assigned", partitions=mine)
        process.assigned = mine

    def _on_offset_commit(self, process: Process, body: Body, response: Body, at: float) -> None:
        """A client that commits at fixed times also commits offsets that have not moved, which is no progress."""
        answers = list(self._inputs(process, response))
        positions = {each["partitionIndex"]: each["committedOffset"] for each in self._inputs(process, body)}
        moved = any(process.read_to.get(partition, 0) != position for partition, position in positions.items())
        if moved and answers and not any(each["errorCode"] for each in answers):
            self._at_once(process, positions, at)

    def _on_fetch(self, process: Process, body: Body, at: float) -> None:
        offsets = {each["partitionIndex"]: each["fetchOffset"] for each in self._inputs(process, body)}
        if any(offset > process.read_to.get(partition, offset) for partition, offset in offsets.items()):
            self._at_once(process, {}, at)
        process.read_to |= offsets

    def _at_once(self, process: Process, positions: dict[int, int], at: float) -> None:
        done = self._begin(process, at)
        done.positions = positions
        self._end(done, at, "ok")

    def _abandon(self, transaction: Transaction, at: float, *, own: bool = False) -> None:
        """Tell the outcome of a transaction that nobody will end, unless it has one.

        It has failed unless its commit was asked for, or such a request may be unread on a connection of its process.
        With `own`, the process itself has given it up.
        """
        gone_at = at if own else transaction.process.gone_at
        if not transaction.ended:
            self._end(transaction, gone_at or at, "info" if transaction.committed or gone_at is None else "fail")

    def _end(self, transaction: Transaction, at: float, how: str) -> None:
        transaction.ended, process = True, transaction.process
        self._unended.discard(transaction)
        self._tell(process, at, "outcome", type=how, **transaction.summary)
        if how == "ok":
            process.read_to |= transaction.positions
            self.profile.on_commit(process.key, at)

    def _tell(self, process: Process, at: float, kind: str, **keys: Any) -> None:
        process.events += 1
        head = {"event": kind, "n": process.events, "t": round(at, 6), "incarnation": process.incarnation}
        self._emit(process.worker, {**head, **keys})


def _any_acknowledged(response: Body) -> bool:
    return any(not each["errorCode"] for topic in response.get("responses", ()) for each in topic["partitionResponses"])


def _offset_key(body: Body, each: Body) -> tuple[Any, ...]:
    """Return what a TxnOffsetCommit sends for a partition, as the offsets' log has it."""
    return body.get("producerId"), body.get("producerEpoch"), each["partitionIndex"], each["committedOffset"]
