"""A battery on a real cluster: plans that share a run, recovery between them, and findings of a plan alone."""

import json
import shutil

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.record import long_history
from onceproof.harness.record.events import FaultBegins, FaultOutcome
from onceproof.suite.campaigns.battery import plans as battery
from tests.plans import OF_BROKERS, OF_LINKS

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def test_a_finding_of_a_plan_whose_topics_are_gone(tmp_path, monkeypatch):
    shutil.copytree(paths.applications_dir() / "confluent-kafka", tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    described = (tmp_path / "app.toml").read_text().replace("[app.env]\n", '[app.env]\nBROKEN = "no-seek-back"\n')
    (tmp_path / "app.toml").write_text(described)
    plans = {"no-faults": "valid", "refuse-writes": "invalid", "delete-records": "valid"}
    assert main.main(["battery", "app.toml", "--seed", "1", *(f"--only={plan}" for plan in plans)]) == 1
    page = (tmp_path / "runs/battery/battery.md").read_text()
    assert all(f"| {plan} | {verdict}" in page for plan, verdict in plans.items()), page
    runs = tmp_path.glob("runs/battery/*-refuse-writes-*/results.json")  # two, if the first ran beside another plan
    [results] = (each for each in runs if f"({each.parent.name}/report.html)" in page)
    [lost] = (each for each in json.loads(results.read_text())["findings"] if each["cls"] == "lost")
    assert {"collect", "verify"} <= json.loads(results.with_name("phases.json").read_text()).keys()
    assert results.with_name("report.html").exists()
    assert all("hidden" in sample for sample in lost["samples"])


def example(folder, monkeypatch, broken=""):
    shutil.copytree(paths.applications_dir() / "confluent-kafka", folder, dirs_exist_ok=True)
    monkeypatch.chdir(folder)
    monkeypatch.setenv("BROKEN", broken)
    return folder / "app.toml"


@pytest.mark.chaos(app=paths.applications_dir() / "confluent-kafka" / "app.toml")
def test_a_quick_battery_holds_in_few_runs(chaos, tmp_path, monkeypatch):
    example(tmp_path, monkeypatch)
    done = chaos.battery(quick=True)
    assert {"commit-ahead", "zombie@produced", "kill-worker@offsets-sent", "poison"} <= {e.plan for e in done.tried}
    assert {"rebalances", "refuse-writes"} <= {each.plan for each in done.tried if each.verdict == "valid"}
    assert set(done.left) == {
        *OF_BROKERS,
        *OF_LINKS,
        *(f"{action}@first-commit" for action in ("kill-after", "kill-before", "lose-answer")),
        "aged",
        "outage",
        "outage@shutdown",
        "zombie@before-commit",
    }
    assert sum(bool(each.shared) for each in done.tried) > 15


def test_recovery_is_seen_by_offsets_outside_of_transactions(chaos, tmp_path, monkeypatch):
    [(_, file)] = battery.write(example(tmp_path, monkeypatch, "offsets-apart"), tmp_path, ["commit-ahead"])
    assert not chaos.run(file).reasons
    [outcome] = long_history.read(chaos.folder / "history.jsonl").of(FaultOutcome)
    assert (outcome.missing, outcome.reason) == (None, "")
    assert outcome.recovery_s is not None


def test_faults_at_phases_follow_each_other_for_our_own_workers(chaos, tmp_path):
    (file := tmp_path / "turns.toml").write_text("""
        name = "turns"
        about = "A kill of a broker, a kill of a worker and a zombie, one after the other."
        workload = { name = "copy", records = 2_000, records_per_s = 1_000 }
        [[faults]]
        name = "kill"
        target = "group-coordinator"
        at_s = 2
        lasts_s = 1
        recover = true
        [[faults]]
        name = "kill-worker"
        target = "worker-0"
        after = 0
        when = { worker = 0, phase = "offsets-sent", count = 1 }
        lasts_s = 1
        recover = true
        [[faults]]
        name = "zombie"
        after = 1
        when = { worker = 0, phase = "produced", count = 1 }
        fenced = "any"
        recover = true
    """)
    chaos.check(file)
    events = long_history.read(chaos.folder / "history.jsonl")
    outcomes, begins = events.of(FaultOutcome), events.of(FaultBegins)
    assert [(each.missing, each.reason) for each in outcomes] == [(None, "")] * 3
    assert all(before.at < later.at for before, later in zip(outcomes, begins[1:], strict=False))
