"""The main job on both runtimes, and what the runtime `local` promises of its processes."""

import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack, closing, suppress
from functools import partial
from http.client import HTTPConnection

import psutil
import psycopg
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from onceproof import load_scenario
from onceproof.harness.base import listening, paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import pool, protocols, runtimes
from onceproof.harness.cluster.local import loopback
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.network.addresses import Address
from onceproof.harness.model.spec import ClusterSpec
from onceproof.run.ready import await_leaders
from tests.chaos.test_harness import SCENARIO, another_home, ends

ONCEPROOF = [sys.executable, "-m", "onceproof.cli.main"]


def assert_each_pair_has_its_link(cluster):
    """A node connects to the links that begin at it and to nothing else, but a controller to itself."""
    daemons, links = Daemons(cluster.folder), {link.listen: link.name for link in loopback.links(cluster.address)}
    for node in topology.NODES:
        own = loopback.listens(cluster.address, node)
        sockets = psutil.Process(daemons.last(node).process.pid).net_connections()
        peers = {tuple(each.raddr) for each in sockets if each.raddr and each.laddr.ip != own[0]} - {own}
        assert {links.get(f"{ip}:{port}", ip).partition("->")[0] for ip, port in peers} <= {node}
        assert peers or topology.is_controller(node)
        assert {each.laddr.ip for each in sockets if each.status == psutil.CONN_LISTEN} == {own[0]}


@pytest.mark.chaos
@pytest.mark.long
def test_the_main_job_as_processes(chaos, chaos_clusters):
    chaos_clusters.close()  # they would take time from this one
    with runtimes.given("local"):
        try:
            run = chaos.start(load_scenario("copy-under-fire"))
            results = run.all(lambda _: assert_each_pair_has_its_link(run.cluster))
            daemons = Daemons(run.cluster.folder)
            processes = [daemons.last(name).process for name in (*topology.NODES, "toxiproxy")]
        finally:
            chaos_clusters.close()
    assert (results.headline, results.versions["runtime"]) == ("valid", "local"), results.reasons
    assert {each.state for each in processes} == {"exited"} and not run.cluster.folder.exists()


@pytest.mark.chaos("copy-under-fire")
def test_the_main_job_on_this_machines_runtime(chaos):
    results = chaos.check()
    assert (results.headline, results.versions["runtime"]) == ("valid", runtimes.of(ClusterSpec()).name)


def listens(address):
    return any(each.laddr == address and each.status == psutil.CONN_LISTEN for each in psutil.net_connections())


@pytest.mark.chaos
@pytest.mark.long
@pytest.mark.parametrize("version", ["3.5.2", "3.9.2", "4.4.0"])
def test_no_release_connects_past_toxiproxy_after_an_election(version):
    with runtimes.given("local"), pool.lease(ClusterSpec(version=version), keep=False) as cluster:
        for node in filter(topology.is_controller, topology.NODES):
            protocols.nodes(cluster).kill(node)
            cluster.heal()
            until(f"{node} to listen", partial(listens, loopback.listens(cluster.address, node)), deadline_s=90)
        cluster.patient_admin.create_topics(["replicated"], partitions=3, replicas=3, config={})
        await_leaders(cluster.admin, ["replicated"], partitions=3, replicas=3)
        assert_each_pair_has_its_link(cluster)


@pytest.mark.chaos
@pytest.mark.long
def test_a_kept_cluster_is_used_again_and_its_database_runs_no_programs(tmp_path, monkeypatch):
    monkeypatch.setenv("ONCEPROOF_HOME", str(another_home(tmp_path / "home")))
    with runtimes.given("local"):
        with pool.lease(ClusterSpec(), keep=True) as first:
            pass
        with pool.lease(ClusterSpec(), keep=False) as cluster:
            assert cluster.address == first.address
            protocols.nodes(cluster).stop("broker1")
            assert protocols.nodes(cluster).exit_code("broker1") == 143
            protocols.database(cluster).put_database()
            url = topology.database(cluster.address.ports, 1).removeprefix("jdbc:")
            with psycopg.connect(url, autocommit=True) as connection:
                connection.execute("CREATE TABLE mine (x text)")
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    connection.execute("COPY mine FROM PROGRAM 'true'")
            with pytest.raises(psycopg.OperationalError, match="rejects"):
                psycopg.connect(url, user="onceproof")


@pytest.mark.chaos
@pytest.mark.long
@pytest.mark.parametrize("runtime", ["local", "docker"])
def test_a_suspended_cluster_answers_nobody_until_its_next_lease(runtime, tmp_path, monkeypatch):
    monkeypatch.setenv("ONCEPROOF_HOME", str(another_home(tmp_path / "home")))
    with runtimes.given(runtime):
        with pool.lease(ClusterSpec(), keep=True, suspend=True) as first:
            brokers = first.reading().bootstrap
        with pytest.raises(KafkaException):
            AdminClient({"bootstrap.servers": brokers}).list_topics(timeout=4)
        with closing(HTTPConnection("127.0.0.1", first.address.toxiproxy_port, timeout=1)) as toxiproxy:
            toxiproxy.request("GET", "/version")
            with pytest.raises(TimeoutError):
                toxiproxy.getresponse()
        with pool.lease(ClusterSpec(), keep=True, suspend=True) as second:
            assert second.folder == first.folder
            second.patient_admin.create_topics(["awake"], partitions=3, replicas=3, config={})
            await_leaders(second.admin, ["awake"], partitions=3, replicas=3)
            monkeypatch.setenv("ONCEPROOF_KEEP_S", "1")
    until("the idle cluster to be removed", lambda: not first.folder.exists(), deadline_s=90)


@pytest.mark.chaos
@pytest.mark.long
@pytest.mark.containers
def test_a_port_that_docker_does_not_forward_is_named_with_the_other_runtime(tmp_path, monkeypatch):
    monkeypatch.setenv("ONCEPROOF_HOME", str(another_home(tmp_path / "home")))
    with ExitStack() as held:
        closed_port = listening.reserve_port(held)
        monkeypatch.setattr(Address, "toxiproxy_port", closed_port)
        told = f"Docker does not forward 127.0.0.1:{closed_port} .* `--runtime local` needs no containers"
        with pytest.raises(HarnessError, match=told), pool.lease(ClusterSpec(), keep=False):
            pass
    assert not [path for path in paths.clusters_dir().iterdir() if path.is_dir()]


def naming(folder):
    """The processes whose command has this path."""
    found = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            found += [process] if str(folder) in " ".join(process.cmdline()) else []
    return found


@pytest.mark.chaos
@pytest.mark.long
@pytest.mark.parametrize("how", ["Ctrl-C", "SIGTERM during tear-down", "kill -9", "kill -9 of the guardian too"])
def test_nothing_is_left_behind(tmp_path, chaos_clusters, how):
    """A worker and a broker are paused at that moment."""
    chaos_clusters.close()
    (tmp_path / "s.toml").write_text(SCENARIO)
    home = another_home(tmp_path / "home")
    environment = {**os.environ, "ONCEPROOF_HOME": str(home), "COLUMNS": "200"}
    command = [*ONCEPROOF, "run", str(tmp_path / "s.toml"), "--runs", str(tmp_path / "runs"), "--runtime", "local"]

    def under_fire():
        lines = (tmp_path / "runs" / "latest" / "history.jsonl").read_text().splitlines()[:-1]
        return {e["fault"] for e in map(json.loads, lines) if e["event"] == "fault-injected"} == {"0-zombie", "1-pause"}

    with (
        subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, start_new_session=True) as process,
        ends(process),
    ):
        until("both faults to be injected", under_fire, deadline_s=240)
        started = {*psutil.Process(process.pid).children(recursive=True), *naming(home)}
        assert sum(each.status() == psutil.STATUS_STOPPED for each in started) == 2
        if how.endswith("too"):
            [guardian] = (each for each in naming(home) if "guardian" in " ".join(each.cmdline()[:4]))
            guardian.kill()
        os.killpg(process.pid, signal.SIGKILL if how.startswith("kill") else signal.SIGINT)
        if how.startswith("SIGTERM"):
            next(line for line in process.stderr if b"removing cluster" in line)
            process.terminate()
        process.communicate(timeout=120)
    if how.endswith("too"):
        assert len(naming(home)) >= 14
        subprocess.run([*ONCEPROOF, "clean"], env=environment, check=True, timeout=120)
    assert psutil.wait_procs(started, timeout=20)[1] == [] and naming(home) == []
    assert how != "Ctrl-C" or list((home / "clusters").iterdir()) == []


@pytest.mark.chaos
@pytest.mark.long
def test_variables_for_another_postgresql_do_not_reach_that_of_a_run(chaos, monkeypatch):
    monkeypatch.setenv("PGSSLMODE", "require")
    monkeypatch.setenv("PGOPTIONS", "-c default_transaction_read_only=on")
    assert chaos.check(load_scenario("database-killed")).verdict == "valid"
