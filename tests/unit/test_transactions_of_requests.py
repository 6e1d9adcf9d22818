"""Which process sent a request, which requests make up a transaction, and how it ends."""

import math

import pytest

from onceproof.harness.model import registry
from onceproof.harness.record import apis, requests
from onceproof.harness.record.events import RequestDropped
from onceproof.harness.record.requests import Call, Process
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.harness.record.transactions import Transaction, Transactions, outcome
from onceproof.verifiers import lints
from tests.unit.wire import Wire

FIRST, RESTARTED, OTHER = Process(0, 1), Process(0, 2), Process(1, 1)


def of_producer(epoch, producer=7, **body):
    return {"transactionalId": "app", "producerId": producer, "producerEpoch": epoch, **body}


class Requests:
    """Requests with one transactional id, one each second. Each method returns the transaction of its request."""

    def __init__(self):
        self.transactions, self.now = Transactions(Transaction), 0

    def send(self, process, api, body):
        self.now += 1
        return self.transactions.on_request(Call(process, self.now), api, body)

    def init(self, process=FIRST, timeout_ms=60_000, **body):
        return self.send(process, apis.INIT_PRODUCER_ID, of_producer(-1, -1, transactionTimeoutMs=timeout_ms, **body))

    def produce(self, epoch, process=FIRST, producer=7):
        return self.send(process, apis.PRODUCE, {"transactionalId": "app", "batches": [of_producer(epoch, producer)]})

    def end(self, epoch, process=FIRST, producer=7, committed=True):
        return self.send(process, apis.END_TXN, of_producer(epoch, producer, committed=committed))


@pytest.fixture
def sent():
    return Requests()


@pytest.mark.parametrize("next_epoch", [0, 1])
def test_a_transaction_lasts_until_its_first_end(sent, next_epoch):
    first = sent.produce(0)
    assert [sent.produce(0), sent.end(0), sent.end(0, committed=False)] == [first] * 3
    assert (first.began_at, first.ended_at, first.commits, first.aborts) == (1, 3, [(FIRST, 3, 0)], [(FIRST, 4, 0)])
    assert sent.produce(next_epoch).began_at == 5


def test_another_process_goes_on_with_a_transaction_by_its_producer(sent):
    first = sent.produce(3)
    assert sent.end(2, RESTARTED) is None
    assert [sent.produce(3, RESTARTED), sent.end(3, RESTARTED)] == [first] * 2


def test_a_fenced_process_goes_on_with_its_transaction(sent):
    first = sent.produce(0)
    sent.init(OTHER)
    assert sent.produce(1, OTHER).process == OTHER
    assert (sent.produce(0), first.ended_at) == (first, 2)


@pytest.mark.parametrize("process", [FIRST, RESTARTED])
def test_what_follows_an_initialisation_is_another_transaction_whatever_its_epoch(sent, process):
    first = sent.produce(0)
    sent.init(process)
    assert (first.ended_at, sent.produce(0, process).began_at) == (2, 3)


def test_an_initialisation_that_keeps_a_prepared_transaction_does_not_end_it(sent):
    first = sent.produce(0)
    sent.init(keepPreparedTxn=True)
    assert (first.ended_at, sent.end(0)) == (math.inf, first)


def test_an_initialisation_ends_the_transactions_of_all_epochs(sent):
    sent.produce(0)
    sent.init(OTHER)
    sent.produce(1, OTHER)
    sent.init(OTHER)
    sent.end(0, committed=False)
    of_the_fenced = sent.produce(0)
    sent.init(OTHER)
    assert (of_the_fenced.began_at, of_the_fenced.ended_at) == (6, 7)


def test_the_time_out_is_that_which_the_process_itself_has_asked_for(sent):
    sent.init(timeout_ms=500)
    sent.init(OTHER, timeout_ms=9_000)
    assert [sent.produce(0).timeout_s, sent.produce(1, OTHER).timeout_s] == [0.5, 9]
    assert sent.produce(2, RESTARTED).timeout_s == math.inf


@pytest.mark.parametrize("producer", [{"epoch": 6}, {"epoch": 0, "producer": 3}, {"epoch": 0, "producer": 9}])
def test_a_late_request_is_not_in_the_open_transaction(sent, producer):
    first = sent.produce(5)
    sent.end(5)
    second = sent.produce(**producer)
    assert [sent.produce(5), sent.end(5), sent.produce(**producer)] == [first, first, second]
    assert (second.began_at, second.ended_at) == (3, math.inf)


def test_a_request_of_an_older_epoch_without_a_transaction_is_in_none(sent):
    sent.produce(5)
    assert sent.produce(4) is None


def test_a_late_request_between_two_transactions_makes_no_third(sent):
    sent.produce(0)
    sent.end(0)
    second = sent.produce(0)
    assert [sent.produce(1), sent.end(0), sent.end(1)] == [second, None, second]


def test_a_request_of_an_older_epoch_between_two_transactions_begins_none(sent):
    first = sent.produce(3)
    sent.end(3)
    sent.produce(4)
    sent.end(4, committed=False)
    assert [sent.produce(3), sent.produce(2)] == [first, None]
    assert sent.produce(5).began_at == 7


def test_a_batch_without_a_producer_id_does_not_change_the_producer(sent):
    first = sent.produce(0)
    assert [sent.produce(-1, producer=-1), sent.end(0)] == [first] * 2


@pytest.mark.parametrize(
    ("ends", "code", "expected"),
    [([True], 0, "ok"), ([False], 0, "fail"), ([True, False], 0, "info"), ([True], 90, "info"), ([True], 51, None)],
)
def test_the_outcome(sent, ends, code, expected):
    transaction = sent.produce(0)
    for committed in ends:
        sent.end(0, committed=committed)
    assert outcome(transaction, {"committed": ends[-1]}, {"errorCode": code}) == expected


def test_the_tracker_gives_a_late_batch_and_its_error_to_the_transaction_of_its_epoch():
    events = []
    tracker = TransactionTracker(read=lambda _: "in", emit=lambda _, event: events.append(event))
    tracker.started(0, 1)
    first, second, late = (
        {"transactionalId": "app", "batches": [of_producer(epoch, topic="out", partition=0, baseSequence=sequence)]}
        for epoch, sequence in ((0, 0), (1, 0), (0, 5))
    )
    for api, body, code in ((0, first, 0), (26, of_producer(0, committed=False), 0), (0, second, 0), (0, late, 47)):
        row = {"worker": 0, "link": "lane1->broker1", "connection": 1, "api": api, "at": 1.0, "answered": 1.0}
        tracker.on_response(row, body, {"errorCode": code}, tracker.on_request(row, body))
    said = [(each["event"], each["transaction"]) for each in events]
    assert said == [("begin", 1), ("outcome", 1), ("begin", 2), ("error", 1)]
    assert tracker.batches[7, 0, "out", 0, 5] == {None: (0, 1, 1)}


@pytest.mark.parametrize(("window", "incarnations"), [(None, [1, 1, 2]), ((0.35, 1.0), [1, 2])])
def test_a_request_is_of_the_process_that_has_opened_its_connection(tmp_path, window, incarnations):
    wire = Wire()
    killed = wire.start(0).produce("app")
    restarted = wire.start(0)
    killed.produce("app")
    restarted.init("app")
    wire.write(tmp_path)
    assert [each.process.incarnation for each in requests.read(tmp_path, wire.history, window=window)] == incarnations


def test_a_client_is_told_nothing_by_a_response_that_was_dropped(tmp_path):
    wire = Wire()
    wire.start(0).end("app").end("app", error=None).end("app", error=51).end("app")
    wire.rows[0]["correlation"] = 0
    wire.events.append(RequestDropped(at=wire.at, fault="0-drop", link="lane1->broker2", connection=1, correlation=0))
    wire.write(tmp_path)
    assert [each.call.error for each in requests.read(tmp_path, wire.history)] == [None, None, 51, 0]


def lint_names(wire, folder):
    wire.write(folder)
    return [each.name for each in lints.lints(folder, registry.workload("copy"), events=wire.history)]


def test_the_commit_of_a_known_transaction_after_an_initialisation_is_not_empty(tmp_path):
    wire = Wire()
    wire.start(0).init("app").produce("app")
    wire.start(0).init("app").end("app", error=90)
    assert lint_names(wire, tmp_path) == []


def test_the_commit_of_a_prepared_transaction_is_not_empty(tmp_path):
    wire = Wire()
    wire.start(0).ask(apis.INIT_PRODUCER_ID, of_producer(-1, -1, keepPreparedTxn=True)).end("app")
    assert lint_names(wire, tmp_path) == []


def test_a_late_end_of_an_older_epoch_does_not_cut_a_long_transaction_short(tmp_path):
    wire = Wire()
    instance = wire.start(0).init("app", timeout_ms=500).produce("app").end("app")
    instance.ask(apis.ADD_OFFSETS_TO_TXN, of_producer(1)).end("app", error=90)
    wire.at += 1
    instance.ask(apis.END_TXN, of_producer(1, committed=True))
    assert lint_names(wire, tmp_path) == ["short-timeout"]
