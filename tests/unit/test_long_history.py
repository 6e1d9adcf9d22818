"""A long history gives the same events as a short one, and keeps none of a transaction in memory."""

from contextlib import closing

import pytest

from onceproof.bench import made_run
from onceproof.harness.base.errors import BadInput, DeadlineError
from onceproof.harness.record import history, long_history, worker_transactions
from onceproof.harness.record.events import Assigned, Began, Event, OfTransaction, Outcome, ProcessEvent
from onceproof.harness.record.results import Finding
from onceproof.report import curves, selection, timeline


@pytest.fixture
def path(tmp_path, monkeypatch):
    made_run.write(tmp_path, 10)
    monkeypatch.setattr(long_history, "BYTES_IN_MEMORY", 0)
    return tmp_path / "history.jsonl"


def test_the_events_are_the_same(path):
    long, short = long_history.read(path), history.read(path)
    assert isinstance(long, long_history.LongEvents)
    assert not any(isinstance(each, Began | OfTransaction) for each in long._index.others.values())
    assert list(long) == list(short)
    assert (len(long), long[0], long[7], long[-2], long[3:9]) == (len(short), short[0], short[7], short[-2], short[3:9])
    assert long.tally == short.tally
    assert long.tally.outcomes == {"ok": 10}
    for kind in (Event, ProcessEvent, OfTransaction, Began, Outcome, Assigned):
        assert long.of(kind, source="worker-1") == short.of(kind, source="worker-1") != []
    assert long.first(Outcome, type="fail") is None


def test_later_lines_are_not_among_them(path):
    long, last = long_history.read(path), path.read_text().splitlines(keepends=True)[-2]
    with path.open("a") as file:
        file.write(last + last[:20])
    assert len(long.of(Outcome)) == 10


def test_every_line_is_checked(path):
    path.write_text(path.read_text().replace('"type": "ok"', '"type": "fine"', 1))
    with pytest.raises(BadInput, match="line 8: "):
        long_history.read(path)


def test_a_run_finds_the_events_that_it_has_left_to_the_file(path, monkeypatch):
    monkeypatch.setattr(history, "EVENTS_IN_MEMORY", 6)
    with closing(history.History(again := path.with_name("again.jsonl"))) as live:
        for event in history.read(path)[1:]:
            live.append(event.source, event)
            assert len(live._events) <= 6
        whole = history.read(again)
        assert (list(live.events()), len(live), live.events().tally) == (list(whole), len(whole), whole.tally)
        for index in range(len(whole) - 1):
            assert live.since(index) == list(whole[index:])
            assert live.wait("one", Outcome, deadline_s=0, since=index) == history.Events(whole[index:]).first(Outcome)
        with pytest.raises(DeadlineError):
            live.wait("an abort", Outcome, lambda each: each.type == "fail", deadline_s=0.1)
        live.forget()
        assert list(live.events()) == list(whole)


def test_a_report_draws_what_matters_and_counts_all(path, monkeypatch):
    events = long_history.read(path)
    every, totals = timeline.transactions(events), curves.Totals(events)
    monkeypatch.setattr(worker_transactions, "_RECENT", 1)
    monkeypatch.setattr(selection, "TRANSACTIONS_MAX", 3)
    finding = Finding(cls="lost", count=1, says="", samples=[{"worker": 1, "incarnation": 1, "transaction": 5}])
    fault = timeline.FaultSpan(id="0-kill", begin=3.0, end=3.1, note="")
    drawn = selection.drawn(map(totals.add, timeline.each_transaction(events)), [fault], [finding])
    assert [each.number for each in drawn] == [3, 3, 5]
    assert curves.of(events, totals) == curves.of(events, every)
