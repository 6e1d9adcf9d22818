"""Runs of an application on the lanes of one cluster: none meets the faults of another, or is blamed for its loss."""

import os
import signal
import threading

import pytest

from onceproof import load_scenario
from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import requests, results
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.suite.execution import sharing
from onceproof.suite.execution.runner import Runner

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.timing]
EXAMPLE = paths.scenarios_dir().parent / "applications" / "confluent-kafka"


def run(clusters, folder, plans):
    ended, files = [], battery.write(EXAMPLE / "app.toml", folder, plans)
    runner = Runner(folder=folder, jobs=3, shared_clusters=clusters)
    runner.each([(scenario.load(file), 1) for _, file in files], ended.append)
    return sorted(ended, key=lambda each: plans.index(each.results.name.removeprefix("my-copy-")))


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


def test_ctrl_c_ends_all_runs_and_leaves_the_cluster_healthy(chaos_clusters, tmp_path):
    cluster = chaos_clusters.borrow((loaded := load_scenario("copy-rebalances")).cluster)
    threading.Timer(6, os.kill, (os.getpid(), signal.SIGINT)).start()
    with pytest.raises(KeyboardInterrupt):
        Runner(folder=tmp_path, jobs=2, shared_clusters=chaos_clusters).each([(loaded, 1), (loaded, 2)], pytest.fail)
    assert [results.read(each).headline for each in tmp_path.glob("copy-*/results.json")] == [
        "unknown: interrupted"
    ] * 2
    assert cluster.healthy()


def test_a_run_that_hits_a_node_gets_a_second_cluster(chaos_clusters, tmp_path, monkeypatch):
    monkeypatch.setattr(sharing, "clusters_max", lambda _: 2)
    ended, jobs = [], [(load_scenario(each), 1) for each in ("copy-rebalances", "copy-broker-killed")]
    Runner(folder=tmp_path, jobs=2, shared_clusters=chaos_clusters).each(jobs, ended.append, doubted=None)
    assert [each.results.headline for each in ended] == ["valid"] * 2
    is_up = {each.results.name: each.run.cluster.folder.exists() for each in ended}
    assert is_up == {"copy-rebalances": True, "copy-broker-killed": False}
