"""The user's commands as nodes, on kfake: the evidence that they took effect, and that every broker comes back."""

import re
import signal
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

import onceproof
from onceproof.harness.base import paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import cleanup
from onceproof.harness.cluster.admin_api import plain_requests
from onceproof.harness.cluster.external.commanded_nodes import CommandedNodes
from onceproof.harness.cluster.external.downed_brokers import recorded
from onceproof.harness.model.spec import CommandsSpec
from tests.chaos import go_programs, kfake_broker

pytestmark = [pytest.mark.long, go_programs.needs_go]
COPY = 'name = "copy"\nabout = "x"\n[workload]\nname = "copy"\nworkers = 2\nrecords = 300\nrecords_per_s = 100\n'


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return kfake_broker.build(tmp_path_factory.mktemp("kfake"))


@pytest.fixture
def kfake(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with kfake_broker.started(program, tmp_path) as started:
        yield started


def nodes_of(kfake, gateway_runs=lambda: True, **keys):
    """Return the three brokers, which need no gateway since they speak plaintext."""
    commands = CommandsSpec.model_validate(tomllib.loads(kfake.table(**keys))["cluster"]["commands"])
    port = int(kfake.bootstrap.rpartition(":")[2])
    return CommandedNodes(commands, kfake.folder, {each: f"127.0.0.1:{port + each}" for each in range(3)}, gateway_runs)


def fault(name, target, lasts_s):
    return f'[[faults]]\nname = "{name}"\ntarget = "{target}"\nat_s = 1\nlasts_s = {lasts_s}\n'


@pytest.mark.parametrize(
    ("act", "state", "undo"), [("kill", "exited", "start"), ("stop", "exited", "start"), ("pause", "paused", "resume")]
)
def test_the_state_is_what_the_broker_does(kfake, act, state, undo):
    nodes = nodes_of(kfake)
    assert (nodes.state("broker0"), nodes.others_answering("broker0")) == ("running", 2)
    getattr(nodes, act)("broker0")
    assert (nodes.state("broker0"), nodes.others_answering("broker0")) == (state, 0)  # they share a process
    getattr(nodes, undo)("broker0")
    assert kfake.answers() and nodes.state("broker0") == "running" and not recorded(kfake.folder)


def test_a_command_that_does_nothing_leaves_the_state_running(kfake):
    nodes = nodes_of(kfake, kill=["true"], pause=["true"])
    nodes.kill("broker1")
    nodes.pause("broker2")
    assert [nodes.state(each) for each in ("broker1", "broker2")] == ["running", "running"]


def test_the_end_of_the_gateway_is_no_evidence(kfake):
    nodes = nodes_of(kfake, gateway_runs=lambda: False)
    nodes.kill("broker0")
    with pytest.raises(HarnessError, match="no broker's state is known"):
        nodes.state("broker0")


def test_a_command_that_fails_after_its_work_is_undone_at_once(kfake):
    kill = tomllib.loads(kfake.table())["cluster"]["commands"]["kill"]
    with pytest.raises(HarnessError, match=r"cluster\.commands\.kill for broker 2 ended with exit status 1"):
        nodes_of(kfake, kill=["sh", "-c", '"$@"; false', "sh", *kill]).kill("broker2")
    assert kfake.answers() and not recorded(kfake.folder)


def test_a_broker_that_does_not_come_back_stays_recorded(kfake):
    nodes = nodes_of(kfake, start=["true"], timeout_s=2)
    nodes.kill("broker0")
    with pytest.raises(HarnessError, match=r"waited 2 s for broker 0 to answer after cluster\.commands\.start; last"):
        nodes.heal()
    assert recorded(kfake.folder)


def test_no_broker_is_taken_down_after_the_session(kfake):
    (nodes := nodes_of(kfake)).close()
    with pytest.raises(HarnessError, match="the session has ended"):
        nodes.kill("broker0")
    assert kfake.answers()


@pytest.mark.parametrize("key_type", [plain_requests.GROUP, plain_requests.TRANSACTION])
def test_a_coordinator_is_found_without_describing_anything(kfake, key_type):
    assert {plain_requests.coordinator(kfake.bootstrap, key_type, f"id-{each}") for each in range(40)} == {0, 1, 2}


@pytest.mark.parametrize(
    ("sent", "name"), [(signal.SIGINT, "kill"), (signal.SIGTERM, "pause"), (signal.SIGKILL, "kill")], ids=str
)
def test_a_run_that_a_signal_ends_leaves_no_broker_down(kfake, sent, name):
    Path("copy.toml").write_text(COPY + kfake.table() + fault(name, "leader:output/0", 60))
    command = [sys.executable, "-m", "onceproof.cli.main", "run", "copy.toml", "--allow-writes", "--allow-commands"]
    with Path("log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as run:
        try:
            until("kfake to be down", lambda: run.poll() is not None or not kfake.answers(), deadline_s=120)
            until(
                "the evidence",
                lambda: "node-state" in next(Path("runs").glob("*/history.jsonl")).read_text(),
                deadline_s=20,
            )
            run.send_signal(sent)
            run.wait(120)
        finally:
            run.kill()
    cluster = re.search(r"starting cluster (\S+),", Path("log").read_text())[1]
    if sent == signal.SIGKILL:
        assert not kfake.answers()
        cleanup.remove(cluster, None, (said := []).append)  # what `clean` does, without the clusters of other tests
        assert re.fullmatch(rf"{cluster}: bringing broker \d back: .* start .*", said[0])
    else:
        assert run.returncode == 128 + sent, Path("log").read_text()
    assert kfake.answers() and not (paths.clusters_dir() / cluster).exists(), Path("log").read_text()


def test_a_kill_that_does_nothing_makes_the_run_vacuous(program, tmp_path):
    with kfake_broker.started(program, tmp_path, one=True) as kfake:
        file = tmp_path / "copy.toml"
        unnamed = 'group_protocol = "consumer"\n'  # kfake describes such a group without the names of its topics
        file.write_text(COPY + unnamed + kfake.table(kill=["true"]) + fault("kill", "broker-3", 1))
        with pytest.raises(onceproof.BadInput, match="allowed only with --allow-commands"):
            onceproof.run_scenario(file, runs=tmp_path, allow_writes=True)
        results = onceproof.run_scenario(file, seed=1, runs=tmp_path, allow_writes=True, allow_commands=True).results
    assert results.headline.startswith("unknown: vacuous")
    assert "fault 0-kill: the node was not exited after the fault: ['running']" in [it.says for it in results.reasons]
