"""A long history gives the same events as a short one, and keeps none of a transaction in memory."""

import pytest

from onceproof.bench import made_run
from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import history, long_history
from onceproof.harness.record.events import Assigned, Began, Event, OfTransaction, Outcome, ProcessEvent


@pytest.fixture
def path(tmp_path, monkeypatch):
    made_run.write(tmp_path, 10)
    monkeypatch.setattr(long_history, "BYTES_IN_MEMORY", 0)
    return tmp_path / "history.jsonl"


def test_the_events_are_the_same(path):
    long, short = long_history.read(path), history.read(path)
    assert isinstance(long, long_history.LongEvents)
    assert not any(isinstance(each, Began | OfTransaction) for each in long._others.values())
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
