"""Derives the transactions of workers from their clients' requests, as the events that our own workers report.

The journal has what a client sent and what it was told (`harness/context/journal.py`), and `transactions.py` says which
requests make up a transaction. From that follow:

    the first request of a transaction                               begin
    TxnOffsetCommit                                                  the offsets that the transaction read up to
    Produce and its response                                         the outputs, with their offsets
    EndTxn                                                           invoke, if it is to commit
    the response of EndTxn                                           outcome: ok, fail (an abort), or info (an error)
    InitProducerId                                                   outcome of a transaction that was left open
    a response of these with an error that a client must report      error (`record/refusals.py`)
    a response with an assignment (`record/memberships.py`)          assigned, with all partitions of the process

The events of a transaction are those of the process that began it. Since any process may end it, a transaction of a
process that has ended has no outcome until that happens, its transactional id is initialised again, or the run ends.

A client repeats an EndTxn of which it got no answer, or a retriable error; that is the same transaction, which has gone
on from the phase at which the first one waits. If it is never answered, the outcome is `info`. What cannot be seen is
what a worker polled: a transaction's inputs begin where the previous one of the same process ended.

Without transactions, progress is told as a transaction that begins and is committed at once. It is an OffsetCommit that
moved an offset; without those, a Produce that was acknowledged; without these, a Fetch from a later offset. In a
share group it is an acknowledgement that a broker has confirmed. Without offsets, the response to an HTTP request that
writes counts too.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

from onceproof.harness.base.spilled import SpilledDict
from onceproof.harness.record import apis, memberships, share_requests, undecodable
from onceproof.harness.record.client_profile import ClientProfile
from onceproof.harness.record.client_usage import ClientUsage
from onceproof.harness.record.last_requests import LastRequests
from onceproof.harness.record.refusals import NOT_APPENDED, refusals
from onceproof.harness.record.requests import Body, Call, partition_entries, produce_results, transactional_id_of
from onceproof.harness.record.share_locks import ShareLocks
from onceproof.harness.record.transaction_state import Owner, TrackedProcess, TrackedTransaction, batch_key
from onceproof.harness.record.transactions import Transactions, aborts_previous, outcome

_POLLS_MIN = 10  # more than one question about each end of the topic to each of three brokers
Emit = Callable[[int, dict[str, Any]], None]
Read = Callable[[int], str | Mapping[str, int]]
Ways = Callable[[int], tuple[bool, bool, bool]]


class TransactionTracker:
    """Follows the requests of all workers of a run. `emit` is called with a worker and an event without its source.

    `read` maps a worker to the topic that it reads, or to several, each with the partition index of its partition 0.
    `transactional`, `commits` and `produces` say whether the workers use transactions, commit offsets and write to
    topics; `ways` says these three of each worker, if they differ. Requests and responses are taken in the order of
    their times.

    `batches` maps each place of a batch that was sent (producer id, epoch, topic, partition, base sequence) to the CRCs
    that were sent there, each with the transaction (worker, incarnation, number) that sent it first: a client gives a
    sequence number again if the broker refused the batch. `positions` maps what was sent as a committed offset
    (producer id, epoch, partition index, offset) to the transactions that sent it and were not refused, in their order;
    `unconfirmed` has those pairs of which no response says that the offset was appended. `transactional_ids` maps a
    worker to the id of its transaction that waits at a phase, or else of its last one; `all_transactional_ids` has
    every one that was used. `first_fetches` has the offset of the first reported Fetch of each input partition.
    `questions` counts the first Metadata, DescribeTopicPartitions and ListOffsets requests by their API and topic.
    """

    def __init__(
        self,
        *,
        read: Read,
        emit: Emit,
        transactional: bool = True,
        commits: bool = True,
        produces: bool = True,
        ways: Ways | None = None,
    ) -> None:
        self._read, self._emit = read, emit
        self._ways = ways or (lambda _: (transactional, commits, produces))
        self.locks = ShareLocks()
        self.profile, self.memberships, self.last_requests = ClientProfile(), memberships.Memberships(), LastRequests()
        self.usage = ClientUsage()
        self.members = self.memberships.member_ids
        self.batches = SpilledDict[tuple[Any, ...], dict[int | None, Owner]]()
        self.positions = SpilledDict[tuple[Any, ...], list[Owner]]()
        self.unconfirmed: set[tuple[tuple[Any, ...], Owner]] = set()
        self.transactional_ids: dict[int, str] = {}
        self.all_transactional_ids: set[str] = set()
        self.first_fetches: dict[int, int] = {}
        self.questions = Counter[tuple[int, str]]()
        self._transactions = Transactions(TrackedTransaction)
        self._first_indexes: dict[str, int] = {}
        self._latest: dict[int, TrackedProcess] = {}
        self._all: dict[tuple[int, int], TrackedProcess] = {}
        self._of_connection: dict[tuple[str, int], TrackedProcess] = {}
        self._numbers: dict[int, int] = {}
        self._at_phase: set[int] = set()
        self._unended: set[TrackedTransaction] = set()

    def started(self, worker: int, incarnation: int) -> None:
        """Note that a process of a worker was started: connections that are opened from now on are its own."""
        self._latest[worker] = self._all[worker, incarnation] = TrackedProcess(worker, incarnation)
        self.profile.on_start(worker)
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
        self.usage.on_close(connection)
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
        return sum(self._all[each.process].ended or not orphaned for each in self._unended.copy())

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

    def on_request(self, row: Body, body: Body) -> TrackedTransaction | None:
        """Take a request: a row of the table `requests`, with its body. Returns the transaction to which it belongs."""
        connection, api, at = (row["link"], row["connection"]), row["api"], row["at"]
        process = self._of_connection.get(connection)
        if process is None:
            process = self._of_connection[connection] = self._latest[row["worker"]]
            process.connections.add(connection)
        self.profile.on_request(process.worker, api, body)
        self.last_requests.on_request(row, body)
        self.usage.on_request(connection, api, body)
        for index, each in self._inputs(process.worker, body) if api == apis.FETCH else ():
            self.first_fetches.setdefault(index, each.get("fetchOffset", 0))
        if api == apis.OFFSET_COMMIT:
            self.profile.on_offset_commit((process.key, body.get("memberId")), at)
        if api in memberships.APIS:
            self.memberships.on_request(process.key, api, body)
        elif api == self._progress(process) == apis.FETCH:
            self._on_fetch(process, body, at)
        elif api == self._progress(process) == apis.PRODUCE and body.get("acks") == 0:
            self._at_once(process, {}, at)
        if name := transactional_id_of(body):
            self.all_transactional_ids.add(name)
        transaction = self._transactions.on_request(Call(process.key, at, None), api, body)
        if aborts_previous(api, body) and name in process.open:
            self._abandon(process.open.pop(name), at, own=True)
        if transaction is None:
            return None
        if api == apis.END_TXN:
            return self._on_end_txn(process, transaction, body, at)
        if not transaction.number:
            self._begin(process, transaction)
        self._add(transaction, api, body, at)
        return transaction

    def on_response(self, row: Body, body: Body, response: Body, transaction: TrackedTransaction | None) -> None:
        """Take the response to a request, with the transaction that `on_request` returned for it."""
        if undecodable.KEY in body or undecodable.KEY in response:
            return
        process, api, at = self._of_connection[row["link"], row["connection"]], row["api"], row["answered"]
        self.last_requests.on_response(row, response)
        for refusal in refusals(api, response):
            number = transaction.number if transaction and transaction.process == process.key else None
            self._tell(process, at, "error", transaction=number, **refusal)
        if api == apis.OFFSET_FETCH:
            for index, each in self._inputs(process.worker, response):
                process.read_to[index] = max(0, each["committedOffset"])
        elif api in memberships.APIS:
            if self.memberships.on_response(process.key, api, body, response):
                self._on_assignment(process, at)
        elif aborts_previous(api, body) and not response.get("errorCode"):
            for gone in (each for each in self._all.values() if each.ended):
                if left := gone.open.pop(transactional_id_of(body), None):
                    self._abandon(left, at)
        elif api in share_requests.APIS:
            if api == apis.SHARE_FETCH:
                self.locks.on_fetch(body, response, at)
            self._on_acknowledgements(process, api, body, response, at)
        elif api == self._progress(process) == apis.OFFSET_COMMIT:
            self._on_offset_commit(process, body, response, at)
        elif api == self._progress(process) == apis.PRODUCE:
            if any(not each["errorCode"] for each in produce_results(response).values()):
                self._at_once(process, {}, at)
        elif transaction is not None:
            self._on_answer(transaction, api, body, response, at)

    def on_answer(self, worker: int, at: float) -> None:
        """Take an acknowledged HTTP request as the progress of a worker that has no commits."""
        process = self._latest[worker]
        if not process.ended and self._progress(process) in (apis.PRODUCE, apis.FETCH):
            self._at_once(process, {}, at)

    def on_asked(self, api: int, topics: list[str]) -> None:
        """Take the topics that a Metadata, DescribeTopicPartitions or ListOffsets request names."""
        self.questions.update((api, each) for each in topics)
        self.usage.on_metadata(topics)

    def polls(self, topic: str) -> bool:
        """Return whether a client asks for the end of a topic again and again, as Spark does until there are inputs."""
        return self.questions[apis.ALL_KEYS["ListOffsets"], topic] >= _POLLS_MIN

    def partition_index(self, topic: str, partition: int) -> int:
        """Return the partition index by which `positions` knows a partition."""
        return self._first_indexes.get(topic, 0) + partition

    def _progress(self, process: TrackedProcess) -> int | None:
        """Return the API whose requests show the progress of a process; None if its transactions do."""
        transactional, commits, produces = self._ways(process.worker)
        return None if transactional else apis.OFFSET_COMMIT if commits else apis.PRODUCE if produces else apis.FETCH

    def _begin(self, process: TrackedProcess, transaction: TrackedTransaction) -> None:
        """Begin a transaction. The outcome of the previous one of its id is unknown if no response has told it."""
        if name := transaction.transactional_id:
            if (previous := process.open.get(name)) and not previous.ended:
                self._end(previous, transaction.began_at, "info")
            if process.worker not in self._at_phase:
                self.transactional_ids[process.worker] = name
            process.open[name] = transaction
        transaction.number = self._numbers[process.worker] = self._numbers.get(process.worker, 0) + 1
        transaction.read_to = process.read_to
        self._unended.add(transaction)
        self._tell(process, transaction.began_at, "begin", transaction=transaction.number)

    def _add(self, transaction: TrackedTransaction, api: int, body: Body, at: float) -> None:
        """Note that the batches of a Produce, or the offsets of a TxnOffsetCommit, belong to a transaction."""
        for batch in body.get("batches", ()):
            self.batches.setdefault(batch_key(batch), {}).setdefault(batch.get("crc"), transaction.owner)
        for index, each in self._inputs(transaction.process.worker, body) if api == apis.TXN_OFFSET_COMMIT else ():
            sent, transaction.sent = _offset_key(body, index, each), round(at, 6)
            transaction.waiting[sent] += 1
            known = self.positions.setdefault(sent, [])
            if transaction.owner not in known:
                known.append(transaction.owner)
                self.unconfirmed.add((sent, transaction.owner))

    def _on_end_txn(
        self, sender: TrackedProcess, transaction: TrackedTransaction, body: Body, at: float
    ) -> TrackedTransaction | None:
        """Take an EndTxn. Returns its transaction, unless that was given up or another one has followed it."""
        process, repeated = self._all[transaction.process], transaction.end_requests > 1
        if process.open.get(transaction.transactional_id) is not transaction:
            return None
        if repeated:
            for stop in transaction.stops:
                self._tell(process, at, "went-on", **stop)
            transaction.stops.clear()
            self._at_phase.discard(sender.worker)
        if body["committed"] and len(transaction.commits) == 1 and not (repeated and transaction.ended):
            outputs = dict(transaction.outputs)
            self._tell(process, at, "invoke", **transaction.summary, outputs=outputs, sent=transaction.sent)
        return transaction

    def _on_answer(self, transaction: TrackedTransaction, api: int, body: Body, response: Body, at: float) -> None:
        if api == apis.PRODUCE:
            transaction.on_acknowledgement(body, response)
        elif api == apis.TXN_OFFSET_COMMIT:
            self._on_offsets_answer(transaction, body, response)
        elif api == apis.END_TXN and not transaction.ended and (how := outcome(transaction, body, response)):
            self._end(transaction, at, how)

    def _on_offsets_answer(self, transaction: TrackedTransaction, body: Body, response: Body) -> None:
        """Note which offsets a transaction has committed. It does not own those that were refused each time."""
        codes = {index: each["errorCode"] for index, each in self._inputs(transaction.process.worker, response)}
        for index, each in self._inputs(transaction.process.worker, body):
            sent, code = _offset_key(body, index, each), codes.get(index)
            if not code:
                transaction.positions[index] = each["committedOffset"]
                self.unconfirmed.discard((sent, transaction.owner))
            elif code in NOT_APPENDED:
                transaction.waiting[sent] -= 1
                if not transaction.waiting[sent]:
                    self.positions[sent].remove(transaction.owner)

    def _topics(self, worker: int) -> Mapping[str, int]:
        read = self._read(worker)
        topics = {read: 0} if isinstance(read, str) else read
        self._first_indexes |= topics
        return topics

    def _inputs(self, worker: int, body: Body) -> list[tuple[int, Body]]:
        """Return what a request or response has of each partition that a worker reads, with its partition index."""
        read = self._topics(worker)
        return [(read[topic] + number, each) for (topic, number), each in partition_entries(body) if topic in read]

    def _on_assignment(self, process: TrackedProcess, at: float) -> None:
        read, held = self._topics(process.worker), self.memberships.of_process(process.key)
        mine = sorted(read[topic] + partition for topic, partition in held if topic in read)
        if mine or process.assigned:
            self._tell(process, at, "assigned", partitions=mine)
        process.assigned = mine

    def _on_offset_commit(self, process: TrackedProcess, body: Body, response: Body, at: float) -> None:
        """A client that commits at fixed times also commits offsets that have not moved, which is no progress."""
        answers = self._inputs(process.worker, response)
        positions = {index: each["committedOffset"] for index, each in self._inputs(process.worker, body)}
        moved = any(process.read_to.get(partition, 0) != position for partition, position in positions.items())
        if moved and answers and not any(each["errorCode"] for _, each in answers):
            self._at_once(process, positions, at, member=body.get("memberId", ""))

    def _on_acknowledgements(self, process: TrackedProcess, api: int, body: Body, response: Body, at: float) -> None:
        """What ends an input is progress. Its range is that from the first to the last such input of a partition."""
        read, confirmed = self._topics(process.worker), share_requests.confirmed(api, response)
        firsts, positions = dict[int, int](), dict[int, int]()
        for (topic, partition), first, last, kind in share_requests.acknowledgements(body):
            ends = kind in (share_requests.ACCEPT, share_requests.REJECT)
            if ends and topic in read and (topic, partition) in confirmed:
                firsts.setdefault(read[topic] + partition, first)
                positions[read[topic] + partition] = last + 1
        if positions and self._progress(process) is not None:
            process.read_to |= firsts
            self._at_once(process, positions, at)
            self.profile.on_offset_commit(process.key, at)

    def _on_fetch(self, process: TrackedProcess, body: Body, at: float) -> None:
        offsets = {index: each["fetchOffset"] for index, each in self._inputs(process.worker, body)}
        if any(offset > process.read_to.get(partition, offset) for partition, offset in offsets.items()):
            self._at_once(process, {}, at)
        process.read_to |= offsets

    def _at_once(self, process: TrackedProcess, positions: dict[int, int], at: float, *, member: str = "") -> None:
        done = TrackedTransaction(process=process.key, transactional_id="", began_at=at, positions=positions)
        self._begin(process, done)
        self._end(done, at, "ok", member=member)

    def _abandon(self, transaction: TrackedTransaction, at: float, *, own: bool = False) -> None:
        """Tell the outcome of a transaction that nobody will end, unless it has one.

        It has failed unless its commit was asked for, or such a request may be unread on a connection of its process.
        With `own`, the process itself has given it up.
        """
        gone_at = at if own else self._all[transaction.process].gone_at
        if not transaction.ended:
            self._end(transaction, gone_at or at, "info" if transaction.commits or gone_at is None else "fail")

    def _end(self, transaction: TrackedTransaction, at: float, how: str, *, member: str = "") -> None:
        transaction.ended, process = True, self._all[transaction.process]
        self._unended.discard(transaction)
        self._tell(process, at, "outcome", type=how, **transaction.summary)
        if how == "ok":
            process.read_to |= transaction.positions
            self.profile.on_commit((process.key, member), at)

    def _tell(self, process: TrackedProcess, at: float, kind: str, **keys: Any) -> None:
        process.events += 1
        head = {"event": kind, "n": process.events, "t": round(at, 6), "incarnation": process.incarnation}
        self._emit(process.worker, {**head, **keys})


def _offset_key(body: Body, index: int, each: Body) -> tuple[Any, ...]:
    """Return what a TxnOffsetCommit sends for a partition, as the offsets' log has it."""
    return body.get("producerId"), body.get("producerEpoch"), index, each["committedOffset"]
