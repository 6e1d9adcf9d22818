"""The plan `reset-input` against an application that keeps its own offsets, with episodes and with a generated load."""

import sys
from pathlib import Path

import pytest

from onceproof.harness.model.plans.cases import Observed, supplied
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import TopicRecreated
from onceproof.report.stored_run import StoredRun

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.usefixtures("short_waits")]
PROGRAM = str(Path(__file__).with_name("own_offsets.py"))


def described(tmp_path, arguments, *, has_samples):
    samples = tmp_path / "orders.jsonl"
    samples.write_text('{"key": "c-17", "value": {"id": "A-1001"}}\n{"key": "c-4", "value": {"id": "A-1002"}}\n')
    of_episodes = {
        "inputs": {"input": {"samples": str(samples), "rename": ["key", "value.id"]}},
        "outputs": {"orders": {"jdbc": "{database}"}},
        "effects": {"waive": {"offsets": "They are Kafka's offsets."}},
    }
    generated = {
        "load": {"value": "json"},
        "outputs": {"orders": {"jdbc": "{database}", "input": "json: $.id"}},
    }
    raw = {
        "name": "own-offsets",
        "about": "A test.",
        "app": {
            "command": [sys.executable, PROGRAM, "{database_file}", *arguments],
            "env": {"BOOTSTRAP": "{bootstrap}", "SOURCE": "{topic:input}", "ID": "id" if has_samples else "number"},
            "guarantee": "exactly-once",
            "transactional": False,
            "position": "none",
            "assignment": "fixed",
            "ready": "reading",
            "names": "fixed",
            "survives_reset": True,
        },
        "workload": {"workers": 1, "partitions": 2, "records": 300, "records_per_s": 60},
    }
    return scenario.parse(raw | (of_episodes if has_samples else generated), where="a test")


@pytest.mark.parametrize("has_samples", [True, False], ids=["episodes", "generated"])
@pytest.mark.parametrize("arguments", [[], ["seeks"], ["fixed"]], ids=["stale", "seeks", "fixed"])
def test_offsets_of_the_old_topic_skip_as_many_inputs_of_the_new_one(chaos, tmp_path, arguments, has_samples):
    app = described(tmp_path, arguments, has_samples=has_samples)
    [case] = (case for case in supplied(app, Observed(pipeline=app.pipeline), "battery") if case.id == "reset-input")
    assert case.suits and not case.refusal(app)
    results = chaos.run(app.model_copy(update={"faults": tuple(case.specs)}))
    expected = ("valid", []) if "fixed" in arguments else ("invalid", ["lost"])
    assert (results.verdict, [finding.cls for finding in results.findings]) == expected, chaos.explain(results)
    assert results.reasons == []
    skipped = 0 if "fixed" in arguments else sum(StoredRun(chaos.folder).events.first(TopicRecreated).ends)
    assert sum(finding.inputs or finding.count for finding in results.findings) == skipped
    assert all(inputs.first == 0 for finding in results.findings for inputs in finding.ranges)
