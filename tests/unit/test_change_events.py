"""Which fields of a trial's outputs are positions in a database's log."""

from types import SimpleNamespace

from onceproof.harness.record.written import Written
from onceproof.suite.drafting import change_events


def test_the_calls_of_an_endpoint_beside_change_events_have_no_positions():
    envelope = {"op": "c", "before": None, "after": {"id": 1}, "source": {"lsn": 24_023_128}}
    changes = Written(name="changes", items=[{"key": "1", "value": envelope}])
    calls = Written(name="merchant", items=[{"key": None, "path": "/hooks", "method": "POST", "body": b"{}"}])
    experiment = SimpleNamespace(original=SimpleNamespace(after=[calls, changes]))
    assert change_events.positions(experiment) == ["changes.value.source.lsn"]
