"""Check that what the workers say of their transactions is what their clients sent to the brokers and were told.

The history has the worker's word; the requests that the proxy recorded tell the same transactions:

    worker 0: commit of transaction 7 succeeded      an EndTxn that commits was sent, and answered without an error
    worker 0: transaction 8 was aborted              no EndTxn that commits was sent for it
    worker 0: 12 records in output/3, offsets 40..51 the responses to Produce say the same
    worker 0: transaction 7 read input/3 up to 44    TxnOffsetCommit has 44

Where the two differ, the history is no witness, and the verdict is `unknown` at best. A transaction of the requests is
the one that its process began last before its first request. If that one is over before the first record or offset is
sent, it is the one that began last before these: librdkafka aborts without an EndTxn while AddPartitionsToTxn is
unanswered, and the next transaction goes on from there. A worker's transaction of which no request was sent is not
compared.
"""

import json
from array import array
from bisect import bisect_right
from collections.abc import Iterator, MutableSequence
from functools import partial
from heapq import heappop, heappush
from operator import itemgetter
from typing import Any

from onceproof.harness.base.spilled import SpilledDict
from onceproof.harness.record import apis, requests
from onceproof.harness.record.events import Began, Invoked, Outcome, Started
from onceproof.harness.record.tables import REQUESTS as TABLE
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.verifiers.evidence.check import DECODED_REQUESTS, REQUESTS, TRANSACTIONAL, Check, Judged, Reason, Tables

CLAIM = "what the workers report about their transactions matches the requests and responses of their clients"
_SHOWN = 5
_OF_A_TRANSACTION = ("begin", "writes", "invoke", "outcome")
_START, _REQUEST, _RESPONSE = range(3)  # their order at equal times
Key = tuple[int, int, int]
_Began = dict[tuple[int, int], tuple[MutableSequence[float], MutableSequence[int]]]  # times in order, and numbers


def narrated(tables: Tables) -> list[tuple[int, dict[str, Any]]]:
    """Return the events that the requests tell, each with its worker, in their order.

    Raises BadInput when the table is damaged.
    """
    return [each for each in _narrated(tables) if each[1]["event"] != "writes"]


def _narrated(tables: Tables) -> Iterator[tuple[int, dict[str, Any]]]:
    """Give a tracker the starts, requests and responses in the order of their times, and yield its events.

    The further event `writes` is the first Produce or TxnOffsetCommit of a transaction that was not refused.
    """
    path, pipeline = tables.folder / "tables" / "requests.parquet", tables.pipeline
    TABLE.check([path])
    found: list[tuple[int, dict[str, Any]]] = []
    tracker = TransactionTracker(
        read=lambda worker: pipeline.reads(pipeline.stage_of(worker)),
        emit=lambda worker, event: found.append((worker, event)),
    )
    due: list[tuple[float, int, int, partial[None]]] = sorted(
        (each.at, _START, nth, partial(tracker.started, each.worker, each.incarnation or 1))
        for nth, each in enumerate(tables.events.of(Started))
        if each.source.startswith("worker-")
    )
    writing: dict[requests.Process, int] = {}  # the number of the last transaction that has written
    for nth, row in enumerate(requests.rows(path)):
        while due and due[0][:2] < (row["at"], _REQUEST):
            heappop(due)[-1]()
        transaction = tracker.on_request(row, body := json.loads(row["request"]))
        if transaction and transaction.number > writing.get(transaction.process, 0) and _may_have_written(row):
            worker, incarnation, writing[transaction.process] = transaction.owner
            told = {"incarnation": incarnation, "transaction": transaction.number, "t": row["at"]}
            found.append((worker, {"event": "writes", **told}))
        if row["answered"] is not None:
            answer = partial(tracker.on_response, row, body, json.loads(row["response"]), transaction)
            heappush(due, (row["answered"], _RESPONSE, nth, answer))
        yield from found
        found.clear()
    while due:
        heappop(due)[-1]()
    yield from found


def _may_have_written(row: requests.Body) -> bool:
    """Return whether a request has records or offsets, and was not answered with an error for each partition."""
    if row["api"] not in (apis.PRODUCE, apis.TXN_OFFSET_COMMIT):
        return False
    response = json.loads(row["response"] or "{}")
    results = [*requests.produce_results(response).values(), *dict(requests.partition_entries(response)).values()]
    return not results or not all(each.get("errorCode") for each in results)


def _judge(tables: Tables) -> Judged:
    began, theirs = _reported(tables)
    seen, of = SpilledDict[Key, dict[str, dict[str, Any]]](), SpilledDict[Key, Key | None]()
    for worker, event in (each for each in _narrated(tables) if each[1]["event"] in _OF_A_TRANSACTION):
        mine = worker, event["incarnation"], event["transaction"]
        kind = event["event"]  # its first event is `begin`
        if kind == "begin" or (kind == "writes" and _is_over(theirs, of[mine], event["t"])):
            of[mine] = _own(began, worker, event)
        if (key := of[mine]) is not None:
            seen.setdefault(key, {})[kind] = event
    says = [
        f"the requests of worker-{worker}.{incarnation} have a transaction {number}, which the worker never reported "
        "to have begun"
        for (worker, incarnation, number), key in of.each()
        if key is None
    ]
    differ = ((key, each) for key, events in seen.each() for each in _differences(key, theirs.get(key, {}), events))
    says += [each for _, each in sorted(differ, key=itemgetter(0))]
    reasons = [
        Reason(kind="indeterminate", code="witnesses-differ", says=f"the witnesses differ: {each}")
        for each in says[:_SHOWN]
    ]
    if len(says) > _SHOWN:
        reasons.append(
            Reason(
                kind="indeterminate",
                code="witnesses-differ",
                says=f"what the workers reported and the Kafka requests that they sent differ in {len(says)} places",
            )
        )
    return Judged(compared={"transactions": len(seen), "requests": tables.snapshot.rows.requests}, reasons=reasons)


def _reported(tables: Tables) -> tuple[_Began, SpilledDict[Key, dict[str, Any]]]:
    """Return when each process began its transactions, and the events `invoke` and `outcome` of each."""
    began: _Began = {}
    ends = SpilledDict[Key, dict[str, Any]]()
    for each in tables.events:
        if isinstance(each, Began):
            times, numbers = began.setdefault((each.worker, each.incarnation), (array("d"), array("q")))
            numbers.insert(place := bisect_right(times, each.t), each.transaction)
            times.insert(place, each.t)
        elif isinstance(each, Invoked | Outcome):
            ends.setdefault((each.worker, each.incarnation, each.transaction), {})[each.kind] = each
    return began, ends


def _is_over(theirs: SpilledDict[Key, dict[str, Any]], key: Key | None, at: float) -> bool:
    """Return whether a worker had reported the outcome of a transaction at that time, or had begun none."""
    if key is None:
        return True
    outcome = theirs.get(key, {}).get("outcome")
    return outcome is not None and outcome.t < at


def _own(began: _Began, worker: int, event: dict[str, Any]) -> Key | None:
    """Return the worker's transaction that a transaction of the requests is: the last one that it had begun."""
    times, numbers = began.get((worker, event["incarnation"]), ([], []))
    place = bisect_right(times, event["t"])
    return (worker, event["incarnation"], numbers[place - 1]) if place else None


def _differences(key: Key, theirs: dict[str, Any], seen: dict[str, dict[str, Any]]) -> Iterator[str]:
    """Yield what a worker says of a transaction that its requests contradict."""
    worker, incarnation, number = key
    name = f"transaction {number} of worker-{worker}.{incarnation}"
    outcome, invoked = theirs.get("outcome"), theirs.get("invoke")
    told = seen.get("outcome", {}).get("type", "info")
    if outcome is not None and outcome.type == "ok" and told != "ok":
        yield f"the worker reports that {name} was committed, but no broker confirmed that to its client"
    elif outcome is not None and outcome.type == "fail" and "invoke" in seen:
        yield f"the worker reports that {name} was aborted, but its client asked to commit it"
    if invoked is None or told != "ok":
        return
    sent = seen["invoke"]
    known = {place: tuple(each) for place, each in invoked.outputs.items() if each[1] >= 0}
    if known != {place: tuple(each) for place, each in sent["outputs"].items() if place in known}:
        yield f"{name} has other outputs in the responses to its client than in the worker's report"
    ends = {partition: end for partition, (_, end) in invoked.sources.items()}
    sent_ends = {partition: end for partition, (_, end) in sent["sources"].items()}
    if sent_ends and ends != sent_ends:  # there are none if the offsets are not in the transaction
        yield f"{name} has other offsets in the requests of its client than in the worker's report"


CHECK = Check(name="witnesses", claim=CLAIM, run=_judge, needs=(TRANSACTIONAL, REQUESTS, DECODED_REQUESTS))
