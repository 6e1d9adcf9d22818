"""Runs of an application on the lanes of one cluster: none meets the faults of another, or is blamed for its loss."""

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model import scenario
from onceproof.harness.record import requests
from onceproof.suite import battery
from onceproof.suite.runner import Runner

pytestmark = pytest.mark.chaos
EXAMPLE = paths.scenarios_dir().parent / "applications" / "confluent-kafka"


def run(clusters, folder, plans):
    ended, files = [], battery.write(EXAMPLE / "app.toml", folder, plans)
    runner = Runner(folder=folder, jobs=3, shared_clusters=clusters)
    runner.each([(scenario.load(file), 1) for _, file in files], ended.append)
    return ended


def test_only_the_plan_that_exposes_a_mistake_is_invalid(chaos_clusters, tmp_path, monkeypatch):
    monkeypatch.chdir(EXAMPLE)
    monkeypatch.setenv("BROKEN", "no-seek-back")
    ended = run(chaos_clusters, tmp_path, ["no-faults", "delete-records", "refuse-writes", "null-keys"])
    assert [(each.results.headline, each.had_neighbours) for each in ended] == [
        ("valid", False),
        ("valid", True),
        ("invalid: lost", False),
        ("valid", True),
    ]
    assert len(list(tmp_path.glob("*-refuse-writes-1-*"))) == 2
    sent = requests.read(ended[-1].run.folder, None)
    assert {each.link.partition("->")[0] for each in sent} == {"lane1", "lane2"}
    assert {each.group for each in sent} == {"", ended[-1].run.names.group}
