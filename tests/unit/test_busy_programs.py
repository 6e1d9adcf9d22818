"""What takes a program's requests in batches keeps each of them, in its order."""

import io
import json
import sqlite3
from contextlib import closing

import pyarrow.parquet as pq
import pytest

from onceproof.harness.base import spilled
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.network import request_proxy
from onceproof.harness.context import journal
from onceproof.harness.context.recovery import _FreshCommits
from onceproof.harness.context.tracker_thread import TrackerThread
from onceproof.harness.record import apis
from onceproof.harness.record.events import Began, Outcome
from onceproof.harness.record.history import History, read


def request(number):
    about = {"link": "lane1->broker1", "connection": 1, "correlation": number, "api": apis.PRODUCE}
    return {"event": "request", **about, "at": float(number), "version": 9, "client": "c", "body": {"acks": -1}}


def response(number):
    result = {"index": 0, "errorCode": 0, "baseOffset": number}
    body = {"responses": [{"name": "out", "partitionResponses": [result]}]}
    return request(number) | {"event": "response", "at": number + 0.5, "body": body}


@pytest.mark.parametrize("in_flight", [0, 1, 5, 450])
def test_a_response_finds_its_request_in_memory_and_on_disk(tmp_path, in_flight):
    requests = journal.Journal()
    for number in range(1_000):
        requests.takes(request(number))
        requests.takes(response(number - in_flight))
        if number == 333:
            assert requests.write(tmp_path / "early.parquet", {}) == 334
    requests.write(tmp_path / "requests.parquet", {})
    rows = pq.read_table(tmp_path / "requests.parquet").to_pylist()
    expected = [(number + 0.5, json.dumps(response(number)["body"])) for number in range(1_000 - in_flight)]
    assert [(row["answered"], row["response"]) for row in rows] == expected + [(None, None)] * in_flight


def test_the_last_requests_that_cannot_be_kept_are_an_error(tmp_path, monkeypatch):
    def full(*_):
        raise sqlite3.OperationalError("database or disk is full")

    monkeypatch.setattr(spilled, "insert", full)
    requests = journal.Journal()
    requests.takes(request(0))
    with pytest.raises(HarnessError, match="disk is full"):
        requests.write(tmp_path / "requests.parquet", {})


@pytest.mark.parametrize("bytes_max", [1, 3, 100])
def test_it_does_not_matter_where_a_read_divides_the_lines(monkeypatch, bytes_max):
    monkeypatch.setattr(request_proxy, "_READ_BYTES_MAX", bytes_max)
    stream = io.BufferedReader(io.BytesIO(b"one\nthree\ntwo\ncut of"))
    assert list(request_proxy._in_batches(stream)) == [b"one", b"three", b"two"]


def test_the_tracker_goes_on_after_an_error_and_tells_all_before_it_is_closed(monkeypatch):
    monkeypatch.setattr("onceproof.harness.context.tracker_thread._CLOSES_S", 0.1)
    told, failures = [], []
    tracking = TrackerThread(
        lambda _, event: told.append(event["event"]),
        read=lambda _: "in",
        named=lambda body: body,
        failed=failures.append,
        transactional=False,
        commits=False,
    )
    tracking.on_event(request(0))  # of no process
    tracking.started(0, 1)
    for number in range(1, 501):
        tracking.on_event(request(number))
        tracking.on_event(response(number))
    tracking.close()
    tracking.on_event(request(501))
    tracking.close()
    assert told == ["begin", "outcome"] * 500
    assert failures == ["the requests of the instances cannot be followed: KeyError: 0"]
    with pytest.raises(RuntimeError, match="closed"):
        tracking.finish(lambda: None)


def test_a_line_that_fits_on_the_disk_only_in_part_is_taken_back(tmp_path):
    class AlmostFull(io.FileIO):
        room = 10

        def write(self, data):
            if not self.room:
                raise OSError(28, "No space left on device")
            self.room -= 5
            return super().write(data[:5])

    path = tmp_path / "history.jsonl"
    with closing(History(path)) as history:
        before = path.read_bytes()
        history._file.close()
        history._file = AlmostFull(path, "ab")
        history.append("worker-0", Began(incarnation=1, transaction=1))
        assert history.lost is not None and path.read_bytes() == before


def test_a_recovery_counts_the_commits_of_transactions_that_began_during_it():
    def transaction(number, at, how, *partitions):
        keys = {"source": "worker-0", "incarnation": 1, "transaction": number}
        sources = dict.fromkeys(partitions, (0, 1))
        return [Began(**keys, at=at), Outcome(**keys, at=9.0, type=how, sources=sources, records=1)]

    events = transaction(1, 1.0, "ok", "0") + transaction(2, 3.0, "fail", "1")
    fresh = _FreshCommits(events, since=2.0)
    assert fresh.samples() == []
    for number, partition in enumerate("2232", 3):
        for event in transaction(number, 4.0, "ok", partition):
            events.append(event)
            fresh.samples()
    assert [list(commit.sources) for commit in fresh.samples()] == [["2"], ["3"]]


def test_what_is_emitted_is_flushed_without_a_further_report_and_before_the_end():
    kept, flushed = [], []

    def flush():
        flushed.extend(kept)
        kept.clear()

    tracking = TrackerThread(
        lambda _, event: kept.append(event["n"]),
        read=lambda _: "in",
        named=lambda body: body,
        failed=pytest.fail,
        transactional=False,
        commits=False,
        flush=flush,
    )
    with closing(tracking):
        tracking.started(0, 1)
        tracking.answered(0, 0.0)
        until("the first events to be flushed", lambda: flushed == [1, 2], deadline_s=10)
        for number in range(100):
            tracking.on_event(request(number))
            tracking.on_event(response(number))
        tracking.finish(lambda: None)
        assert flushed == list(range(1, 203))


def test_events_that_are_written_together_read_back_and_reach_listeners_in_their_order(tmp_path):
    heard = []
    with closing(History(tmp_path / "history.jsonl")) as history:
        history.listen(heard.append)
        history.extend([])
        history.extend((f"worker-{number}", Began(incarnation=1, transaction=number)) for number in range(3))
        assert [(event.worker, event.transaction) for event in heard] == [(0, 0), (1, 1), (2, 2)]
        assert list(history.events()[1:]) == list(read(tmp_path / "history.jsonl")[1:]) == heard
