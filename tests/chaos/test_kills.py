"""A kill meets an application where it can do harm."""

import sys
from pathlib import Path

import pytest

from onceproof.harness.model import scenario
from onceproof.harness.record.events import AtPhase
from tests.chaos.test_crashes import unruly

pytestmark = [pytest.mark.chaos, pytest.mark.long]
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
