"""The drawn APIs without a cluster: their files of requests, their mistakes, and the truth that their logs give."""

import json
from dataclasses import replace
from email.message import Message
from itertools import count
from threading import Barrier, Thread

import pytest

from onceproof.suite.drafting.start import with_placeholders
from tests.drawn.apis import program, service
from tests.drawn.apis.database import Database
from tests.drawn.apis.owner import ApiOwner
from tests.drawn.apis.truth import truth_of
from tests.drawn.busy import busy_cores

_DAMAGE = {
    "commit-then-publish": "dropped",
    "publish-then-commit": "wrong",
    "response-before-confirmation": "dropped",
    "relay-marks-first": "dropped",
    "key-checked-first": "repeated",
    "put-appends-again": "repeated",
}


class Broker:
    """A publisher whose first send fails: it is refused, or only its answer is lost."""

    def __init__(self, *, loses_answer):
        self.receipts = []
        self._loses_answer = loses_answer
        self._sends = count()

    def send(self, events, wait_s=None):
        fails = bool(events) and next(self._sends) == 0
        if self._loses_answer or not fails:
            self.receipts += [event.receipt for event in events]
        return [] if fails else events

    def publish(self, event):
        if not self.send([event]):
            raise OSError


@pytest.mark.parametrize("number", range(48))
def test_init_reads_each_request_and_follows_the_ids_of_the_server(number, tmp_path):
    owner = ApiOwner.of(0, number)
    [read] = owner.export_samples(tmp_path)
    assert read.port == owner.names.port
    assert not read.secrets
    for request, sample in zip(read.requests, owner.samples, strict=True):
        assert (request.method, request.body) == (sample.method, sample.body)
        if owner.drawn.ids != "client" and sample.path.startswith(f"{owner.names.collection_path}/"):
            assert "{{1." in request.path
    start = owner.install(tmp_path / "program")
    assert with_placeholders(start) == start


def _send(routes, sample, copies, entries):
    """Send copies of a request at once, and log what is acknowledged."""
    headers = Message()
    for name, value in sample.headers.items():
        headers[name] = value
    responses = []
    together = Barrier(copies)

    def call():
        together.wait()
        responses.append(routes.respond(sample.method, sample.path, headers, json.dumps(sample.body)))

    callers = [Thread(target=call) for _ in range(copies)]
    for caller in callers:
        caller.start()
    for caller in callers:
        caller.join()
    entries += [{"acknowledged": response.receipt} for response in responses if response.receipt]


@pytest.mark.parametrize("number", range(24))
def test_each_mistake_does_its_damage_and_a_right_api_none(number, tmp_path, monkeypatch):
    monkeypatch.setattr(service, "_AFTER_KEY_CHECK_S", 0.3)
    owner = ApiOwner.of(0, number)
    drawn = replace(owner.drawn, database=owner.drawn.database and "sqlite", is_rate_limited=False)
    entries = []

    def log(**entry):
        entries.append(entry)

    broker = Broker(loses_answer=drawn.plan == "kill-worker")
    database = Database(drawn, owner.names, tmp_path / "db") if drawn.database else None
    if database:
        database.create_tables()
    api = service.Service(drawn, owner.names, database=database, publisher=broker, log=log)
    routes = program.Routes(drawn, owner.names, api)
    retries = drawn.idempotence and drawn.mistake != "publish-then-commit"  # a retry would commit its phantom
    for sample in owner.samples:
        _send(routes, sample, 2 if retries else 1, entries)
    pending = []
    if api.outbox:
        for _ in owner.samples:
            api.outbox.relay()
        with database.transaction() as execute:
            pending = api.outbox.pending_receipts(execute)
    truth = truth_of(drawn, [*entries, {"in_journal": [], "in_outbox": pending, "in_topic": broker.receipts}])
    damage = {kind for kind in ("dropped", "repeated", "wrong") if getattr(truth, kind)}
    assert damage == ({_DAMAGE[drawn.mistake]} if drawn.mistake else set())


def test_without_an_audit_there_is_no_truth():
    assert truth_of(ApiOwner.of(0, 0).drawn, [{"acknowledged": "receipt"}]) is None


def test_the_busy_processes_end_with_the_block(monkeypatch):
    monkeypatch.setenv("ONCEPROOF_DRAWN_BUSY", "2")
    with busy_cores() as processes:
        assert [process.poll() for process in processes] == [None, None]
    assert all(process.returncode for process in processes)
