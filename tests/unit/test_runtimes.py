"""Which runtime is taken, what `local` refuses, and that an engine with another clock is never used."""

import json
import os
import platform
import socket
import socketserver
import subprocess
import sys
import threading
import time
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler

import pytest

import onceproof
from onceproof.cli import main
from onceproof.harness.artifacts import images
from onceproof.harness.base import docker_engine, paths
from onceproof.harness.cluster import pool, runtimes
from onceproof.harness.cluster.docker import app_container, composed
from onceproof.harness.cluster.network import addresses, request_proxy
from onceproof.harness.cluster.network.request_proxy import Wire
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.model.spec import ClusterSpec
from onceproof.suite.execution import provision, repeat

COPY = 'name = "x"\nabout = "x"\n[workload]\nname = "copy"\n'


class Engine(BaseHTTPRequestHandler):
    """Answers as an engine of this machine does, but for the server's `differs`."""

    def do_GET(self):
        differs = self.server.differs
        now = datetime.fromtimestamp(time.time() + differs.get("ahead_s", 0), UTC).isoformat()
        told = {"KernelVersion": platform.release(), "Name": socket.gethostname(), "SystemTime": now}
        body = json.dumps({"ApiVersion": "1.45", **told, **differs}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture(autouse=True)
def machine(tmp_path, monkeypatch):
    """A machine without an engine, whose command `docker` has Compose and writes down how it is called."""
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/engine")
    monkeypatch.delenv(runtimes.VARIABLE, raising=False)
    (tmp_path / "docker").write_text(f'#!/bin/sh\necho "$*" >>{tmp_path}/calls\nenv >{tmp_path}/env\necho 2.26.1\n')
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    for name in ("detected", "_problem"):
        monkeypatch.setattr(runtimes, name, getattr(runtimes, name).__wrapped__)  # without their caches


@pytest.fixture
def engine(tmp_path):
    """What the engine tells differently than one of this machine."""
    with socketserver.UnixStreamServer(str(tmp_path / "engine"), Engine) as server:
        server.differs = {}
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server.differs
        server.shutdown()


def test_auto_takes_an_engine_of_this_kernel(engine):
    assert runtimes.of(ClusterSpec()).line == "runtime: docker (a local Docker engine answers)"


def test_auto_takes_local_without_an_engine():
    assert runtimes.of(ClusterSpec()).line == "runtime: local (no Docker engine answers)"


@pytest.mark.parametrize(
    ("differs", "why"),
    [
        ({"KernelVersion": "6.10.14-linuxkit"}, r"another kernel \(6.10.14-linuxkit\)"),
        ({"ahead_s": 2}, r"clock differs from this machine's by \+[12]\.\d\d s"),
        ({"ahead_s": -3600}, "clock differs from this machine's by -3600"),
        ({"SystemTime": None}, "does not report its time"),
        ({"Name": "outside-of-this-container"}, "on the host outside-of-this-container"),
    ],
)
def test_an_engine_of_another_machine_is_never_used(engine, differs, why):
    engine.update(differs)
    assert runtimes.of(ClusterSpec()).name == "local"
    with pytest.raises(onceproof.Unavailable, match=why):
        runtimes.of(ClusterSpec(runtime="docker"))


def test_another_host_is_not_asked(monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "ssh://me@builder.invalid")
    monkeypatch.setattr("docker.from_env", lambda **_: pytest.fail("the engine was asked"))
    assert runtimes.detected().why == "DOCKER_HOST names another host (builder.invalid), which has another clock"


def test_auto_passes_over_podman(engine):
    engine["Components"] = [{"Name": "Podman Engine"}]
    assert runtimes.of(ClusterSpec()).line.startswith("runtime: local (Podman is not supported yet")


def test_a_request_proxy_with_another_clock_is_refused():
    def serve(server, ahead_s):
        with server.accept()[0] as client, client.makefile("rb") as lines:
            for _ in lines:
                client.sendall(json.dumps({"event": "done", "at": time.monotonic() + ahead_s[0]}).encode() + b"\n")

    with socket.create_server(("127.0.0.1", 0)) as server:
        ahead_s = [0]
        threading.Thread(target=serve, args=(server, ahead_s), daemon=True).start()
        wire = Wire(server.getsockname()[1], print)
        wire.settle()
        ahead_s[0] = -7200
        with pytest.raises(onceproof.HarnessError, match=r"the clock of the request proxy differs .* by -7"):
            wire.settle()
        wire.close()


def test_a_late_answer_of_the_request_proxy_is_not_taken_for_that_of_the_next_command(monkeypatch):
    def serve(server):
        with server.accept()[0] as client, client.makefile("rb") as lines:
            withheld = b""
            for nth, _ in enumerate(lines):
                withheld += json.dumps({"event": "done", "at": time.monotonic()}).encode() + b"\n"
                if nth != 1:
                    client.sendall(withheld)
                    withheld = b""

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve, args=(server,), daemon=True).start()
        wire = Wire(server.getsockname()[1], print)
        with monkeypatch.context() as patched, pytest.raises(onceproof.HarnessError, match="does not answer"):
            patched.setattr(request_proxy, "_ANSWER_DEADLINE_S", 0.05)
            wire.settle()
        wire.settle()
        wire.close()


def test_the_option_comes_before_the_key_and_the_key_before_the_variable(engine, monkeypatch):
    monkeypatch.setenv(runtimes.VARIABLE, "local")
    assert runtimes.of(ClusterSpec()).line == "runtime: local (as ONCEPROOF_RUNTIME says)"
    assert runtimes.of(ClusterSpec(runtime="docker")).name == "docker"
    with runtimes.given("local"):
        assert runtimes.of(ClusterSpec(runtime="docker")).name == "local"
    with runtimes.given("auto"):
        assert runtimes.of(ClusterSpec(runtime="local")).name == "docker"


def test_a_wrong_name_is_bad_input(monkeypatch):
    with pytest.raises(onceproof.BadInput, match=r"^runtime: 'podman'; allowed: auto, docker, local$"):
        onceproof.run_scenario("copy-ring", runtime="podman")
    monkeypatch.setenv(runtimes.VARIABLE, "Local")
    with pytest.raises(onceproof.BadInput, match=r"^ONCEPROOF_RUNTIME: 'Local'; allowed: auto, docker, local$"):
        runtimes.of(ClusterSpec())


def test_the_plan_is_the_same_on_both_runtimes_and_the_command_repeats_the_option(tmp_path):
    raw = {"name": "x", "about": "x", "workload": {"name": "copy"}}
    plans = {plan.make(parse({**raw, "cluster": {"runtime": each}}, where="x"), 1).to_json() for each in runtimes.NAMES}
    assert len(plans) == 1 and "runtime" not in plans.pop()
    with runtimes.given("local"):
        assert repeat.command(onceproof.load_scenario("copy-ring"), 7, runs=tmp_path).endswith(" --runtime local")


@pytest.mark.parametrize(
    ("more", "key"),
    [
        ('[app]\nimage = "orders:1"', "app.image"),
        ("[cluster]\ndisk_mb = 300", "cluster.disk_mb"),
        ('[cluster.settings]\n"log.dirs" = "/data/other"', "cluster.settings: log.dirs"),
    ],
)
def test_what_needs_containers_is_refused_in_one_line(tmp_path, capsys, more, key):
    (tmp_path / "x.toml").write_text(COPY + more)
    assert main.main(["run", str(tmp_path / "x.toml"), "--runs", str(tmp_path)]) == 2
    says = "needs containers, and the runtime is local (no Docker engine answers); allowed with the runtime docker"
    assert capsys.readouterr().err == f"onceproof: {tmp_path / 'x.toml'}: {key}: {says}\n"


def test_no_cluster_of_another_system_is_started_as_kafka():
    with pytest.raises(onceproof.Unavailable, match=r"^cluster\.system: needs containers"):
        pool.Clusters(keep=False).get(ClusterSpec(system="mine.py:SYSTEM"))


def test_a_spark_cluster_needs_an_engine(tmp_path, capsys):
    assert main.main(["spark", "up", "--share", str(tmp_path)]) == 2
    assert capsys.readouterr().err.startswith("onceproof: spark up needs containers, and no Docker engine answers; ")
    assert main.main(["spark", "down"]) == 0


def test_a_folder_is_run_without_what_needs_containers(tmp_path, capsys):
    (tmp_path / "a.toml").write_text(COPY)
    (tmp_path / "b.toml").write_text(COPY.replace('"x"', '"small"') + "[cluster]\ndisk_mb = 300")
    assert main.main(["run", str(tmp_path), "--dry-run", "--runs", str(tmp_path)]) == 0
    printed = capsys.readouterr()
    assert json.loads(printed.out)["scenario"]["name"] == "x"
    assert printed.err.startswith(f"skipped: {tmp_path / 'b.toml'}: cluster.disk_mb: needs containers")


def test_check_makes_no_image_and_a_run_does(engine, tmp_path, monkeypatch):
    made = []
    for module, name in ((images, "kafka"), (images, "postgresql"), (app_container, "ready")):
        monkeypatch.setattr(module, name, lambda *given, name=name: made.append((name, *given)))
    file, app = tmp_path / "x.toml", '[app]\nimage = "orders:1"\nbuild = ["docker", "build", "-t", "orders:1", "."]\n'
    app += 'env = { URL = "{database}" }\n'
    upgrade = '[[faults]]\nname = "upgrade"\nto = "4.3.1"\nat_s = 1\n'
    file.write_text(f'{COPY}database = "postgresql"\n{app}{upgrade}')
    assert main.main(["check", str(file)]) == 0
    assert (made, set((tmp_path / "calls").read_text().splitlines())) == ([], {"compose version --short"})
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    provision.make(onceproof.load_scenario(file), "x")
    assert made == [("kafka", "4.3.1"), ("kafka", "4.3.1"), ("postgresql",), ("ready", "orders:1")]
    assert (tmp_path / "calls").read_text().endswith("build -t orders:1 .\n")


def test_compose_gets_none_of_the_users_variables_for_it(tmp_path, monkeypatch):
    for name in ("COMPOSE_PROJECT_NAME", "COMPOSE_PROFILES", "ONCEPROOF_NAME", "ONCEPROOF_PORTS", "DOCKER_CONTEXT"):
        monkeypatch.setenv(name, "of-the-user")
    composed.up(paths.compose_dir() / "cluster.yaml", composed.write_environment(tmp_path, {}))
    assert (tmp_path / "calls").read_text().endswith(" up --detach\n")
    assert "of-the-user" not in (tmp_path / "env").read_text()
    assert docker_engine.environment()["DOCKER_HOST"] == f"unix://{tmp_path}/engine"


def test_no_two_processes_get_the_same_ports_before_they_are_bound():
    mine = addresses.free_address(containers=False)
    code = "from onceproof.harness.cluster.network.addresses import *; print(free_address(containers=False).ports)"
    other = subprocess.run([sys.executable, "-c", code], capture_output=True, timeout=60, check=True)
    assert int(other.stdout) != mine.ports
    with socket.create_server(("127.213.1.100", mine.ports * 100 + 50)):  # a node whose Toxiproxy has died
        addresses.release(mine)
        later = addresses.free_address(containers=False)
        addresses.release(later)
    assert later.ports != mine.ports
