"""Apache Kafka that a test has started, with TLS, SCRAM and ACLs, whose brokers onceproof knows only by commands."""

import json
import shutil
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from tests.chaos import broker_process, their_cluster

pytestmark = pytest.mark.long
IDS = (0, 7, 1001)
# As on our own cluster, so that a battery does not spend most of its time on Kafka's defaults.
QUICK = {
    "broker.session.timeout.ms": 3_000,
    "broker.heartbeat.interval.ms": 500,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 4,
    "transaction.state.log.num.partitions": 4,
    "min.insync.replicas": 2,
}
ALLOWED = ("--allow-writes", "--allow-commands")


@pytest.fixture(scope="module")
def theirs(tmp_path_factory):
    with their_cluster.started(tmp_path_factory.mktemp("theirs"), IDS, commanded=True, **QUICK) as cluster:
        for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID"):
            cluster.allow("tester", "ALL", kind, "op-", prefixed=True)
        cluster.allow("tester", "READ", "TOPIC", "__", prefixed=True)
        yield cluster


@pytest.fixture
def table(theirs, tmp_path, monkeypatch):
    shutil.copytree(paths.applications_dir() / "confluent-kafka", tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    cluster = f'\n[cluster]\nbootstrap = "{theirs.bootstrap()}"\ncommand_config = "{theirs.file("tester")}"\n'
    return cluster + broker_process.table(theirs.folder)


def battery(table, *options):
    """Return the exit status of a battery of the example, and the outcome of each plan."""
    described = Path("app.toml").read_text().replace("15_000", "1_500").replace("per_s = 1_500", "per_s = 300")
    Path("app.toml").write_text(described + table)
    status = main.main(["battery", "app.toml", "--seed", "1", "--runs", "runs", *ALLOWED, *options])
    return status, json.loads(Path("runs/campaign.json").read_text())["outcomes"]


def test_a_whole_battery_passes_as_on_our_own_cluster(theirs, table):
    before = {each: broker_process.running(theirs.folder, each).pid for each in IDS}
    status, outcomes = battery(table)
    assert status == 0 and {each["status"] for each in outcomes.values()} == {"passed", "skipped"}, outcomes
    for plan in ("kill-coordinator@before-commit", "stop-group-coordinator", "kill-leader", "roll-brokers"):
        assert outcomes[plan]["status"] == "passed"
    assert all(broker_process.running(theirs.folder, each).pid != before[each] for each in IDS)
    assert theirs.admin.brokers() == list(IDS)


def test_the_kill_of_a_leader_finds_a_copy_that_does_not_seek_back(table, monkeypatch):
    monkeypatch.setenv("BROKEN", "no-seek-back")
    monkeypatch.setenv("TRANSACTION_TIMEOUT_MS", "2000")  # its sends expire before another leader is elected
    status, outcomes = battery(table, "--only=kill-leader")
    assert status == 1 and outcomes["kill-leader"]["verdict"] == "invalid", outcomes
    assert "lost" in outcomes["kill-leader"]["headline"]
