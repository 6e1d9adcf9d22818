"""A kill meets an application where it can do harm."""

import sys
from pathlib import Path

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import AtPhase
from tests.chaos.test_crashes import unruly

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.timing]
KILL = {"name": "kill-worker", "target": "worker-0", "lasts_s": 1.0}


def test_transactions_before_the_load_are_neither_counted_nor_stopped(chaos):
    run = chaos.start(unruly("sets-up", {**KILL, "when": {"worker": 0, "phase": "before-commit", "count": 2}}))
    assert run.all().verdict == "valid"
    assert run.history.events().the(AtPhase).transaction == 3 + 2


def test_without_transactions_it_comes_between_an_output_and_its_offset(chaos):
    program = str(Path(__file__).with_name("plain_copy.py"))
    raw = {
        "name": "plain-copy",
        "about": "a copy that is open to a kill for a few milliseconds of each second",
        "app": {
            "command": [sys.executable, program, "{bootstrap}", "{topic:input}", "{topic:output}", "{group}"],
            "transactional": False,
        },
        "workload": {"workers": 1, "records": 1_000, "records_per_s": 200, "partitions": 2},
        "outputs": {"output": {"input": "json: $.number"}},
        "faults": [{**KILL, "at_s": 2.0}],
    }
    results = chaos.run(scenario.parse(raw, where="test"))
    assert "duplicate" in {each.cls for each in results.findings}


def checkpointing(output, checkpoint="{state}/offset"):
    """A writer without a group, which saves its place a few milliseconds after each write."""
    target = "{database}|{table:rows}" if "jdbc" in output else "{store:rows}"
    program = str(Path(__file__).with_name("checkpointing_writer.py"))
    app = {"command": [sys.executable, program, "{bootstrap}", "{topic:input}", target, checkpoint]}
    raw = {
        "name": "checkpointing",
        "about": "a writer that appends a batch again if it is killed before its checkpoint",
        "app": app | {"transactional": False, "position": "none", "assignment": "fixed", "ready": "log: ^reading"},
        "done": {"by": "sentinel"},
        "workload": {"workers": 1, "records": 1_000, "records_per_s": 200, "partitions": 1},
        "outputs": {"rows": {"input": "json: $.number", **output}},
        "faults": [{**KILL, "at_s": 2.0}],
    }
    return scenario.parse(raw, where="test")


@pytest.mark.parametrize("output", [{"file": "jsonl"}, {"jdbc": "{database}"}], ids=["files", "table"])
def test_without_a_group_it_comes_between_a_write_and_its_checkpoint(chaos, output):
    results = chaos.run(checkpointing(output))
    assert results.headline == "invalid: duplicate", chaos.explain(results)


def test_a_checkpoint_that_cannot_be_seen_leaves_the_kill_not_aimed(chaos):
    results = chaos.run(checkpointing({"jdbc": "{database}"}, "in-table"))
    assert (results.headline, results.as_expected) == ("valid at level 1 (not aimed)", True), chaos.explain(results)
    assert "keeps no checkpoint in {state}" in results.not_aimed["0-kill-worker"]
