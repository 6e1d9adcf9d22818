"""The proof by the client protocol: on franz-go's kfake, and on Apache Kafka whose internal topics an ACL hides."""

import re
import tomllib
from pathlib import Path

import pytest
import tomli_w

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.cluster.external import consent
from tests.chaos import go_programs, kfake_broker, their_cluster

pytestmark = [pytest.mark.long, go_programs.needs_go]
NARROWER = "(by the client protocol)"
OF_INTERNALS = {"coordinator", "offsets", "protection", "replicas", "zombies"}
KILLED = '[[faults]]\nname = "kill-worker"\ntarget = "worker-0"\nwhen = { worker = 0, phase = "produced", count = 4 }\n'
CRASH = """
[[faults]]
name = "kill"
target = "broker-1"
when = { worker = 0, phase = "offsets-sent", count = 5 }
lasts_s = 1
"""
CONTROLS = {each.stem: each for each in sorted((paths.scenarios_dir() / "controls").glob("*.toml"))}
# PostgreSQL as a node is part of our own cluster, and a share group is judged by __share_group_state.
NEED_MORE = ("control-database-killed", "control-share-accept-first", "control-share-exactly-once")
# Only the group's log tells a zombie's commit from its successor's, so its outputs count as duplicates.
# And only the coordinators' log tells that two topics were written in different transactions.
OTHER_CLASSES = {"control-random-id": ["duplicate"], "control-two-transactions": ["torn-transaction"]}


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return kfake_broker.build(tmp_path_factory.mktemp("kfake"))


@pytest.fixture(autouse=True)
def allowed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with consent.given(True, commands=True):
        yield


def copier(more, *, isolation="read_committed"):
    """Write the transactional copier of librdkafka, and its description with these further tables."""
    source = paths.applications_dir() / "clients" / "librdkafka"
    Path("copier.py").write_text((source / "copier.py").read_text().replace("read_committed", isolation))
    Path("app.toml").write_text(re.sub(r"\[app\.python]\n.*\n", "", (source / "app.toml").read_text()) + more)
    return Path("app.toml").absolute()


def control(name, cluster):
    """Write a negative control for a cluster."""
    described = tomllib.loads(CONTROLS[name].read_text()) | {"cluster": cluster}
    described["workload"].pop("session_timeout_ms", None)  # only our own brokers allow such short ones
    described["expect"]["findings"] = OTHER_CLASSES.get(name, described["expect"]["findings"])
    Path(f"{name}.toml").write_text(tomli_w.dumps(described))
    return Path(f"{name}.toml").absolute()


def not_judged(results):
    return {each.name for each in results.checks if "client protocol" in each.not_judged}


def test_a_foreign_offsets_topic_is_no_finding(program, tmp_path, chaos):
    with kfake_broker.started(program, tmp_path, one=True, plain_offsets=True) as kfake:
        results = chaos.run(copier(kfake.table() + KILLED))
    assert results.headline == f"valid {NARROWER}", (results.findings, results.reasons)
    assert not_judged(results) == OF_INTERNALS
    assert "since the cluster has no __transaction_state" in " ".join(each.says for each in results.limits)
    assert (results.classes["lost"], results.classes["zombie-write"]) == ("proved", "by presence")


def test_commits_that_a_crash_hides_are_lost_and_get_a_ticket(program, tmp_path, chaos):
    with kfake_broker.started(program, tmp_path, one=True) as kfake:
        results = chaos.run(copier(kfake.table() + CRASH))
    assert results.headline == f"invalid: lost {NARROWER}", (results.findings, results.reasons)
    [lost] = results.findings
    assert lost.count == results.counts["inputs"] - results.counts["outputs"]
    assert lost.cause.name == "abort-without-marker"
    assert main.main(["analysis", str(chaos.folder), "--output", "written"]) == 0
    ticket = Path("written/ticket-1.md").read_text()
    assert "No abort marker of that producer" in ticket and "--allow-writes --allow-commands" in ticket
    assert tomllib.loads(Path("written/ticket-1.toml").read_text())["faults"][0]["name"] == "kill"


@pytest.fixture(scope="module")
def kfake(program, tmp_path_factory):
    with kfake_broker.started(program, tmp_path_factory.mktemp("three")) as started:
        yield started


@pytest.mark.parametrize("name", [each for each in CONTROLS if each not in NEED_MORE])
def test_a_control_is_found_on_kfake(kfake, chaos, name):
    assert chaos.check(control(name, {"bootstrap": kfake.bootstrap})).headline.endswith(NARROWER)


@pytest.mark.parametrize("client", ["librdkafka", "java"])
def test_a_worker_starts_with_a_group_that_nobody_has_used(kfake, chaos, client):
    workload = {"name": "produce", "client": client, "workers": 1, "records": 600, "records_per_s": 300}
    paused = {"name": "pause", "target": "group-coordinator", "at_s": 0, "lasts_s": 1}
    described = {"name": "produce", "about": "It joins no group.", "workload": workload, "faults": [paused]}
    Path("produce.toml").write_text(tomli_w.dumps(described) + kfake.table())
    assert chaos.run(Path("produce.toml").absolute()).headline == f"valid {NARROWER}"


def test_a_quick_battery_tries_its_plans(kfake, capsys):
    file = copier(f'\n[cluster]\nbootstrap = "{kfake.bootstrap}"\n')
    assert main.main(["battery", str(file), "--quick", "--seed", "1", "--allow-writes"]) == 0
    last = capsys.readouterr().out.splitlines()[-1]
    assert int(re.search(r"(\d+) plans passed", last)[1]) > 10 and "client protocol" in last


@pytest.fixture(scope="module")
def theirs(tmp_path_factory):
    quick = {
        "group.initial.rebalance.delay.ms": 0,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    }
    quick |= {"offsets.topic.num.partitions": 4, "transaction.state.log.num.partitions": 4}
    with their_cluster.started(tmp_path_factory.mktemp("theirs"), (0,), **quick) as cluster:
        for user in ("tester", "narrow"):
            for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID"):
                cluster.allow(user, "ALL", kind, "op-", prefixed=True)
        cluster.allow("narrow", "READ", "TOPIC", "__consumer_offsets")
        yield cluster


def access(theirs, user="tester", **more):
    return {"bootstrap": theirs.bootstrap(), "command_config": str(theirs.file(user)), **more}


@pytest.mark.parametrize("name", [each for each in CONTROLS if each not in NEED_MORE])
def test_a_control_is_found_without_the_internal_topics(theirs, chaos, name):
    assert chaos.check(control(name, access(theirs, proof="client-protocol"))).headline.endswith(NARROWER)


def test_the_narrower_proof_is_valid(theirs, chaos):
    table = tomli_w.dumps({"cluster": access(theirs, proof="client-protocol")})
    assert chaos.run(copier(f"\n{table}{KILLED}")).headline == f"valid {NARROWER}"


def test_unasked_a_hidden_topic_leaves_its_own_checks_unknown(theirs, chaos):
    results = chaos.run(copier(f"\n{tomli_w.dumps({'cluster': access(theirs, 'narrow')})}{KILLED}"))
    assert results.headline == "unknown: indeterminate"
    assert [each.says.split()[2] for each in results.reasons] == ["coordinator", "offsets", "protection"]
    assert all("__transaction_state" in it.says and 'proof = "client-protocol"' in it.says for it in results.reasons)
