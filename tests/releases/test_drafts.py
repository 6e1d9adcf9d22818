"""The drafts, sample loads and interrupted campaigns of 0.5.0 and later releases keep working."""

import json
import runpy
from pathlib import Path

import pytest

import onceproof
from onceproof.cli import main
from onceproof.harness.record import campaign
from onceproof.suite.campaigns.battery.strategy import BatteryStrategy
from onceproof.suite.execution.runner import Runner
from tests.releases import RELEASES, record, sample_loads


@pytest.fixture(params=RELEASES[5:], autouse=True)
def stored(request, unpack, monkeypatch):
    folder = unpack(f"{request.param}-stored")
    monkeypatch.chdir(folder / "shop" / "chaos")
    return folder


def test_sample_loads_generate_the_same_records(stored):
    loads = json.loads((stored / "loads" / "records.json").read_text())
    assert loads
    for load in loads:
        assert sample_loads.generate(sample_loads.build(stored / "loads", **load["arguments"])) == load["records"]


@pytest.mark.parametrize("stored", ["3dba50fe"], indirect=True)  # later drafts have no load.py
def test_the_drafted_load_generates_the_same_records():
    assert sample_loads.generate(runpy.run_path("load.py")["orders"]) == json.loads(Path("../records.json").read_text())


@pytest.mark.sampled(1)
def test_the_run_of_the_draft_has_the_same_verdict(spark):
    run = Path("battery", campaign.read(Path("battery")).outcomes["no-faults"].run)
    then = onceproof.read_results(run)
    now = onceproof.verify(run)
    assert (now.verdict, now.headline, now.findings, now.reasons) == ("valid", then.headline, [], [])
    assert then.counts.items() <= now.counts.items()


def test_the_interrupted_battery_is_resumed_at_its_open_plan(monkeypatch):
    monkeypatch.setattr(Runner, "check", lambda *_: None)
    runner = Runner(folder=Path("battery"))
    battery = BatteryStrategy(runner, Path("app.toml"), say=print, only=["no-faults", "kill-worker"], resume=True)
    assert battery.journal.of("no-faults").status == "passed"
    assert battery.journal.is_open("kill-worker")


@pytest.mark.long
def test_the_interrupted_battery_goes_on_and_the_draft_passes():
    then = campaign.read(Path("battery"))
    assert main.main([*record.BATTERY, "--resume"]) == 0
    now = campaign.read(Path("battery"))
    assert now.outcomes["no-faults"] == then.outcomes["no-faults"]
    assert (now.result, now.outcomes["kill-worker"].status) == ("passed", "passed")
