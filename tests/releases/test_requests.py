"""What release 0.2.0 had for requests and transactions behaves as it did."""

import math

from onceproof.harness.record import requests, transaction_state
from onceproof.harness.record.events import RequestDropped
from onceproof.harness.record.history import Events
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.verifiers.causes import clients


def test_a_transaction_of_the_tracker_is_made_from_a_process():
    process = transaction_state.Process(2, 3, read_to={0: 10})
    transaction = transaction_state.Transaction(process, 4, (7, 0), {0: 15})
    result = {"index": 1, "errorCode": 0, "baseOffset": 40}
    transaction.on_acknowledgement(
        {"batches": [{"topic": "out", "partition": 1, "records": 5}]},
        {"responses": [{"name": "out", "partitionResponses": [result]}]},
    )
    assert (transaction.owner, transaction.outputs) == ((2, 3, 4), {"out/1": (5, 40, 44)})
    assert transaction.summary == {"transaction": 4, "sources": {"0": (10, 15)}, "records": 5}


def test_what_the_tracker_returns_has_its_members():
    tracker = TransactionTracker(read=lambda _: "in", emit=lambda *_: None)
    tracker.started(0, 1)
    row, body = {"worker": 0, "link": "a", "connection": 1, "at": 1.0, "answered": 2.0}, {"transactionalId": "app"}
    transaction = tracker.asked(row | {"api": 25}, body)
    assert (transaction.process.key, transaction.invoked, transaction.committed) == ((0, 1), False, False)
    row, body = row | {"api": 26}, body | {"committed": True}
    tracker.told(row, body, {"errorCode": 0}, tracker.asked(row, body))
    assert (transaction.invoked, transaction.committed, transaction.ended) == (True, True, True)


def test_a_transaction_of_the_causes_takes_its_arguments():
    process = clients.Process(0, 1)
    begun = {"process": process, "transactional_id": "app", "began_at": 1.0}
    bare = clients.Transaction(**begun)
    assert (bare.batches, bare.offsets, bare.committed, bare.ended_at) == ([], {}, False, math.inf)
    aborted = clients.Transaction(**begun, offsets={0: 5}, aborts=[clients.Call(process, 2.0)], initialised_at=3.0)
    assert (aborted.offsets, aborted.ended_at) == ({0: 5}, 2.0)


def test_dropped_responses():
    events = Events([RequestDropped(at=1.0, fault="0-drop", link="a", connection=4, correlation=9)])
    assert requests.dropped_responses(events) == {("a", 4, 9)}
