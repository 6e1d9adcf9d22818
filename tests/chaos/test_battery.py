"""A battery judges a plan while the next one starts, and its findings can still look at the aborted records."""

import json
import shutil

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths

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
