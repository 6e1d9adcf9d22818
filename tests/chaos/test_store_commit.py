"""Faults at the commit of a real writer to a Delta table on a real S3 server."""

import tomllib

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import (
    Exited,
    FaultOutcome,
    OutputMaintained,
    StoreCommitAnswered,
    StoreCommitDelivered,
)

pytestmark = pytest.mark.chaos
FOLDER = paths.applications_dir() / "deltalake"


def run_with(chaos, mode, *faults):
    raw = tomllib.loads((FOLDER / "app.toml").read_text())
    raw["app"] |= {"folder": str(FOLDER), "command": ["{python}", "writer.py", mode]}
    raw["app"]["env"]["COMMIT_INTERVAL_S"] = "0.3"
    raw["workload"]["records"] = 200
    starts = [{"at_s": 0}, *({"after": number} for number in range(len(faults) - 1))]
    raw["faults"] = [{"name": "store-commit", "lasts_s": 1, **a, **b} for a, b in zip(faults, starts, strict=True)]
    run = chaos.start(scenario.parse(raw, where="test"))
    return run.all(), run.history.events(), [each.id for each in run.plan.faults]


def course(events, fault):
    """Return what the server and the instance were told of a fault's commit, and the server's answer to the next."""
    answered, delivered = events.the(StoreCommitAnswered, fault=fault), events.first(StoreCommitDelivered, fault=fault)
    successor = events.the(StoreCommitDelivered, number=answered.number + 1)
    return delivered and delivered.status, answered.status, successor.status


@pytest.mark.long
def test_a_lost_answer_makes_deltalake_commit_a_file_twice(chaos):
    results, events, [fault] = run_with(chaos, "plain", {"action": "lose-answer", "commit": "first"})
    assert course(events, fault) == (200, None, 412)
    assert events.the(StoreCommitDelivered, fault=fault).number == 1
    assert (results.headline, results.reasons) == ("invalid: duplicate", [])
    assert {each.cause.name for each in results.findings} == {"commit-applied-twice"}


@pytest.mark.long
def test_each_action_takes_its_course_and_a_fenced_writer_holds(chaos):
    wanted = [
        ({"action": "refuse"}, (None, 503, 200)),
        ({"action": "lose-answer", "end": "504"}, (200, 504, 412)),
        ({"action": "kill-before"}, (None, None, 200)),
        ({"action": "kill-after", "maintenance": "expiry"}, (200, None, 200)),
        ({"action": "pause-before"}, (200, 200, 200)),
        ({"action": "pause-after"}, (200, 200, 200)),
        ({"action": "hold", "deliver": "before-restart"}, (200, None, 200)),
        ({"action": "hold", "deliver": "before-successor"}, (200, None, 412)),
        ({"action": "hold", "deliver": "after-successor"}, (412, None, 200)),
        ({"action": "hold", "end": "504"}, (200, 504, 412)),
    ]
    results, events, faults = run_with(chaos, "transactions", *(keys for keys, _ in wanted))
    assert [course(events, each) for each in faults] == [each for _, each in wanted]
    assert [(each.missing, each.reason) for each in events.of(FaultOutcome)] == [(None, "")] * len(wanted)
    assert [each.maintenance for each in events.of(OutputMaintained)] == ["compaction", "expiry"]
    assert [each.code for each in events.of(Exited, source="worker-0")].count(-9) == 5
    assert results.verdict == "valid", results.headline
