"""Apache Kafka that a test has started, with TLS, SCRAM and ACLs, whose brokers onceproof knows only by commands."""

import json
import shutil
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.cluster.admin_api import leaders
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


def described():
    return Path("app.toml").read_text().replace("15_000", "1_500").replace("per_s = 1_500", "per_s = 300")


def test_a_whole_battery_passes_as_on_our_own_cluster(theirs, table):
    before = {each: broker_process.running(theirs.folder, each).pid for each in IDS}
    Path("app.toml").write_text(described() + table)
    status = main.main(["battery", "app.toml", "--seed", "1", "--runs", "runs", *ALLOWED])
    outcomes = json.loads(Path("runs/campaign.json").read_text())["outcomes"]
    assert status == 0 and {each["status"] for each in outcomes.values()} == {"passed", "skipped"}, outcomes
    for plan in ("kill-coordinator@before-commit", "stop-group-coordinator", "kill-leader", "roll-brokers"):
        assert outcomes[plan]["status"] == "passed"
    assert all(broker_process.running(theirs.folder, each).pid != before[each] for each in IDS)
    assert theirs.admin.brokers() == list(IDS)


def lead_internal_topics(admin):
    """Make the first broker the coordinator of every group and transactional id."""
    admin.fence(["op-any"])  # these two create the topics
    admin.group_offsets("op-any")
    for topic in ("__transaction_state", "__consumer_offsets"):
        numbers = admin.partitions(topic)
        admin.reassign(topic, dict.fromkeys(numbers, IDS))
        leaders.elect(admin, topic, dict.fromkeys(numbers, IDS[0]), deadline_s=60)


def test_the_kill_of_a_leader_finds_a_copy_that_does_not_seek_back(theirs, table, monkeypatch):
    """The copy must abort and go on. So the killed broker is no coordinator, and each batch writes to it."""
    lead_internal_topics(theirs.admin)
    source = Path("copier.py").read_text().replace("each.key(), each.partition())", "each.key())")
    # The example also exits after a retriable error, and its restart would read the inputs again.
    Path("copier.py").write_text(source.replace("not error.args[0].txn_requires_abort()", "error.args[0].fatal()"))
    kill = '\n[[faults]]\nname = "kill"\ntarget = "broker-3"\nat_s = 3\nlasts_s = 4\n'
    Path("app.toml").write_text(described().replace('\npartition = "input"', "\n") + table + kill)
    monkeypatch.setenv("BROKEN", "no-seek-back")
    monkeypatch.setenv("TRANSACTION_TIMEOUT_MS", "2000")  # its sends expire before another leader is elected
    status = main.main(["run", "app.toml", "--seed", "1", "--runs", "runs", *ALLOWED])
    results = json.loads(Path("runs/latest/results.json").read_text())
    assert (status, results["verdict"]) == (1, "invalid") and "lost" in {each["cls"] for each in results["findings"]}
