"""Stores in runs, batteries and reconciliations: Delta Lake, files, and the one of the example package."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
import tomli_w

from onceproof.harness.model import registry
from onceproof.harness.model.scenarios import scenario
from onceproof.report import trace
from onceproof.report.stored_run import StoredRun
from onceproof.verifiers.judge import judge
from tests.extras import EXTRAS, installed

pytestmark = pytest.mark.long
WRITER = Path(__file__).with_name("lake_writer.py")


def described(output, **env):
    env = {"BOOTSTRAP": "{bootstrap}", "GROUP": "{group}", "SOURCE": "{topic:input}", "TARGET": "{store:lake}"} | env
    return {
        "name": "lake",
        "about": "A consumer writes to a store, and then commits.",
        "app": {"command": [sys.executable, str(WRITER)], "env": env, "transactional": False},
        "workload": {"workers": 1, "partitions": 2, "records": 300, "records_per_s": 100},
        "load": {"never": ["tombstone", "null-key", "poison"]},
        "outputs": {"lake": {"input": "json: $.number", **output}},
        "model": {"sql": "SELECT number, key, amount, text, number % 2 AS odd FROM inputs"},
    }


def test_a_loss_and_a_duplicate_in_a_delta_table(chaos):
    results = chaos.run(scenario.parse(described({"store": "delta"}, LOSE="41", REPEAT="97"), where="test"))
    found = {each.cls: {sample["number"] for sample in each.samples} for each in results.findings}
    assert (found, results.reasons) == ({"lost": {41}, "duplicate": {97}}, []), chaos.explain(results)
    told = [each.says for each in trace.of_input(StoredRun(chaos.folder), 97).steps]
    assert told.count("a row of the Delta table lake") == 2 and any(each.startswith("version ") for each in told)


@pytest.mark.timing
def test_what_cannot_be_read_ends_the_run_at_once(chaos):
    raw = described({"store": "iceberg"}, TARGET="{store:lake}/below") | {"done": {"by": "sentinel"}}
    results = chaos.run(scenario.parse(raw, where="test"))
    assert (results.verdict, results.findings) == ("unknown", [])
    assert "below is a table of Delta Lake, not of Iceberg" in results.reasons[0].says
    assert json.loads((chaos.folder / "phases.json").read_text())["quiesce"] < 60


@pytest.fixture(scope="module")
def with_extras(tmp_path_factory):
    """Run a module of Python that has the example package installed."""
    environment = {**os.environ, "PYTHONPATH": str(installed(tmp_path_factory.mktemp("extras")))}

    def run(*words):
        command = [sys.executable, "-m", *map(str, words)]
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600, check=False)

    return run


def test_the_store_of_another_package_keeps_the_contract(with_extras):
    done = with_extras("pytest", "-q", "-p", "no:cacheprovider", EXTRAS / "tests")
    assert done.returncode == 0 and "9 passed" in done.stdout, done.stdout


def test_it_gets_a_battery_and_its_runs_are_judged_without_it(with_extras, tmp_path):
    (tmp_path / "app.toml").write_text(tomli_w.dumps(described({"store": "maildir"})))
    done = with_extras("onceproof.cli.main", "battery", tmp_path / "app.toml", "--quick", "--runs", tmp_path / "runs")
    assert done.returncode == 0 and "outage" in done.stdout, done.stdout + done.stderr
    assert "maildir" not in registry.names("store")
    folder = max(tmp_path.rglob("pipeline.json"), key=lambda each: each.stat().st_mtime).parent
    assert judge(folder).verdict == "valid"
    assert "a mail in lake" in [each.says for each in trace.of_input(StoredRun(folder), 7).steps]


def test_its_outage_shows_a_writer_that_gives_up(chaos):
    raw = described({"store": f"{EXTRAS}/onceproof_extras/store.py:STORE"}, GIVES_UP="1")
    raw["faults"] = [{"name": "fail-output", "mode": "outage", "at_s": 1.0, "lasts_s": 1.5}]
    results = chaos.run(scenario.parse(raw, where="test"))
    assert [(each.cls, each.cause.name) for each in results.findings] == [("lost", "commit-after-failed-write")]
