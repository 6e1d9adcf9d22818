"""The parts of a hunt on a real cluster."""

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.report.stored_run import StoredRun
from onceproof.suite.execution import lookup
from onceproof.suite.execution.runner import Runner
from onceproof.suite.hunt import known, search, triage, write_up

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def drawn(faults, **work):
    work = {"records": 1_000, "records_per_s": 300, "partitions": 2, **work}
    return scenario.parse({"name": "hunt", "about": "A test.", "workload": work, "faults": faults}, where="a test")


def late(path, api, how, lasts_s=10):
    return {"name": "late-requests", "path": path, "api": api, "how": [how], "at_s": 0, "lasts_s": lasts_s}


def test_random_transactions_are_valid_under_harmless_delays_on_each_path(tmp_path):
    # Cold clients end few transactions at first, and an EndTxn is refused while the answer to a marker is held.
    lasts_s = 30
    faults = [
        late("clients", "EndTxn", "answer-lost", lasts_s),
        late("brokers", "WriteTxnMarkers", "answer-held", lasts_s),
        late("controllers", "BrokerHeartbeat", "reset", lasts_s),
        late("clients", "Produce", "held", lasts_s),
        {"name": "move-leaders", "topic": "output", "at_s": 1},
    ]
    mix = dict.fromkeys(("aborts", "empty", "splits", "seeks"), 0.2)
    with Runner(folder=tmp_path) as runner:
        run = StoredRun(runner.run(drawn(faults, name="scatter", client="java", mix=mix), 1).run.folder)
    assert (run.results.headline, run.results.reasons) == ("valid", [])
    assert {each.how for each in run.late if each.accepted} == {"answer-lost", "answer-held", "reset", "held"}
    assert {each.outcome for each in run.transactions()} >= {"committed", "aborted"}


def test_a_bug_that_is_not_known_is_shrunk_and_tried_on_the_previous_release(tmp_path, monkeypatch):
    monkeypatch.setattr(known, "KNOWN", ())
    hunt = search.new_hunt("4.3.1", "4.2.1", seed=1)
    held = {"name": "hold-request", "target": "worker-0", "api": "Produce"}
    held |= {"when": {"worker": 0, "phase": "begun", "count": 4}, "until": {"worker": 0, "phase": "polled", "count": 5}}
    work = {"name": "copy", "workers": 1, "partitions": 1, "request_timeout_ms": 1_000, "observer": False}
    with Runner(folder=tmp_path) as runner:
        first = runner.run(drawn([held, late("clients", "Heartbeat", "answer-held", 2)], **work), 1)
        search.add(hunt, StoredRun(first.run.folder), [])
        triage.triage(runner, hunt, minutes=3, say=print)
    [result] = hunt.of_kind("new")
    assert result.triage.age == "old bug"
    smallest = scenario.load(tmp_path / result.triage.scenario)
    assert [each.name for each in smallest.faults] == ["hold-request"]
    assert smallest.expect.client_error.code == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert "4.3.1 and 4.2.1: an old bug" in write_up.write(hunt, tmp_path).read_text()


def test_a_bug_that_the_previous_release_lacks_is_a_regression(tmp_path, monkeypatch):
    """Kafka 3.7.0 began to verify offsets, and so brought KAFKA-16386 to them."""
    monkeypatch.setattr(known, "KNOWN", [each for each in known.KNOWN if each.name != "KAFKA-16386"])
    hunt = search.new_hunt("3.7.0", None, seed=1)
    work = {"name": "copy", "client": "java==3.7.0", "workers": 1, "observer": False}
    planned = lookup.on_release(drawn([late("brokers", "AddPartitionsToTxn", "answer-lost")], **work), hunt.kafka)
    with Runner(folder=tmp_path) as runner:
        search.add(hunt, StoredRun(runner.run(planned, 1).run.folder), [])
        triage.triage(runner, hunt, minutes=5, say=print)
    [result] = hunt.of_kind("new")
    assert result.triage.age == "regression", result
    assert "3.7.0, and not 3.6.2: a regression" in write_up.write(hunt, tmp_path).read_text()
    assert "TxnOffsetCommitResponse" in (tmp_path / "ticket-1.md").read_text()
