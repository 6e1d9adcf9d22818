"""Services as real processes: their states, their exits, and that none of them is left behind."""

import json
import os
import signal
import subprocess
import sys
import time
from dataclasses import asdict, replace

import psutil
import pytest

from onceproof.cli import main
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster import cleanup
from onceproof.harness.cluster.exits import Exit
from onceproof.harness.cluster.local import process_ids
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.local.guardian import Guardian
from onceproof.harness.cluster.storage.service_logs import ServiceLog

SLEEPS = ["sh", "-c", "echo up; exec sleep 600"]
WITH_CHILD = ["sh", "-c", "setsid sleep 600 & echo up; wait"]
OWNER = """
import os, sys
from pathlib import Path
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.local.guardian import Guardian
folder = Path(sys.argv[1])
guardian, daemons = Guardian(folder), Daemons(folder)
for name in ("broker1", "broker2"):
    daemons.launch(name, ["sleep", "600"])
daemons.pause("broker2")
os.kill(os.getpid(), 9)
"""


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder of a cluster, on a machine without an engine."""
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")
    made = tmp_path / "clusters" / "onceproof-00-abcd"
    made.mkdir(parents=True)
    yield made
    Daemons(made).remove_all()


def up(daemons, name, command):
    daemons.launch(name, command)
    until(f"{name} to start", lambda: daemons.log(name, since_s=0).endswith(b"up\n"), deadline_s=20, every_s=0.01)
    return daemons.last(name).process.with_descendants()


def await_states(processes, wanted):
    until(wanted, lambda: {each.state for each in processes} == {wanted}, deadline_s=20, every_s=0.01)


def test_a_pause_and_a_kill_reach_the_descendants(folder):
    daemons = Daemons(folder)
    processes = up(daemons, "database", WITH_CHILD)
    assert (len(processes), daemons.state("database"), daemons.exit_code("database")) == (2, "running", 0)
    daemons.pause("database")
    await_states(processes, "paused")
    assert (daemons.state("database"), daemons.running()) == ("paused", 0)
    daemons.resume("database")
    await_states(processes, "running")
    daemons.pause("database")
    daemons.kill("database")
    assert (daemons.state("database"), daemons.exit_code("database")) == ("exited", 137)
    assert not any(psutil.pid_exists(each.pid) for each in processes)


def test_another_process_stops_and_starts_what_was_kept(folder):
    [first] = up(Daemons(folder), "broker1", SLEEPS)
    later = Daemons(folder)
    later.start("broker1")
    assert later.last("broker1").process == first
    later.pause("broker1")
    later.stop("broker1")
    assert later.exit_code("broker1") == 143
    later.start("broker1")
    until("a second start", lambda: later.log("broker1", since_s=0) == b"up\nup\n", deadline_s=20, every_s=0.01)
    assert (later.state("broker1"), later.exit_code("broker1")) == ("running", 0)


def test_only_exits_that_nobody_planned_are_reported(folder):
    daemons, exits, blind = Daemons(folder), [], []
    for name in ("earlier", "killed", "dies", "loses-its-shim"):
        daemons.launch(name, SLEEPS)
    daemons.last("earlier").process.send(signal.SIGKILL)
    await_states([daemons.last("earlier").shim], "exited")
    watch = daemons.watch_exits(exits.append, blind.append)
    daemons.restart("killed")
    daemons.last("dies").process.send(signal.SIGUSR1)
    await_states([daemons.last("dies").shim], "exited")
    daemons.start("dies")  # before the watch has looked
    daemons.last("loses-its-shim").shim.send(signal.SIGKILL)
    until("two exits", lambda: len(exits) >= 2, deadline_s=20)
    watch.close()
    assert (exits, blind) == ([Exit("dies", 128 + signal.SIGUSR1), Exit("loses-its-shim", 137)], [])
    await_states([daemons.last("loses-its-shim").process], "exited")


def test_a_program_that_is_missing_says_so(folder):
    daemons = Daemons(folder)
    daemons.launch("toxiproxy", [folder / "none"])
    assert until("its end", lambda: daemons.exit_code("toxiproxy"), deadline_s=20, every_s=0.01) == 127
    assert daemons.log("toxiproxy", since_s=0).endswith(b"none cannot be started: No such file or directory\n")


def test_a_service_gets_nothing_of_the_users_environment(folder, monkeypatch):
    for name in ("JAVA_TOOL_OPTIONS", "KAFKA_OPTS", "PGDATA", "HTTP_PROXY", "TZ"):
        monkeypatch.setenv(name, "of the user")
    daemons = Daemons(folder)
    up(daemons, "broker1", ["sh", "-c", "env; echo up"])
    assert b"TZ=UTC" in daemons.log("broker1", since_s=0) and b"of the user" not in daemons.log("broker1", since_s=0)


def test_nothing_outlives_an_owner_that_is_killed(folder):
    assert subprocess.run([sys.executable, "-c", OWNER, folder], timeout=60, check=False).returncode == -9
    launches = [Daemons(folder).last(name) for name in ("broker1", "broker2")]
    await_states([each for launch in launches for each in (launch.process, launch.shim)], "exited")


def test_clean_ends_a_kept_cluster_without_an_engine(folder, capsys):
    guardian, daemons = Guardian(folder), Daemons(folder)
    processes = up(daemons, "database", WITH_CHILD)
    daemons.pause("database")
    guardian.close(keep=True)
    await_states(processes, "paused")
    assert main.main(["clean"]) == 0
    assert "onceproof-00-abcd: this cluster was removed, with 2 processes" in capsys.readouterr().out
    assert {each.state for each in processes} == {"exited"} and not folder.exists()


def test_containers_are_not_forgotten_without_an_engine(folder, capsys):
    (folder / "cluster.env").touch()
    assert main.main(["clean"]) == 3
    assert "the containers of onceproof-00-abcd are not removed" in capsys.readouterr().err and folder.exists()


def test_a_later_process_with_the_same_id_is_not_killed(folder):
    with subprocess.Popen(["sleep", "600"]) as other:
        now = process_ids.of(other.pid)
        earlier = [replace(now, started=now.started - 1), replace(now, boot="another")]
        lines = [{"process": asdict(each)} for each in earlier] + [{"pid": other.pid, "created": time.time() - 60}]
        (folder / "processes.jsonl").write_text("".join(f"{json.dumps(each)}\n" for each in lines))
        assert (cleanup.kill_processes(folder), other.poll()) == (0, None)
        cleanup.record_process(folder, other.pid, "worker-0")
        os.kill(other.pid, signal.SIGSTOP)
        assert (cleanup.kill_processes(folder), other.wait(10)) == (1, -9)


def test_a_log_is_read_from_a_time_on(tmp_path):
    lines = [
        b"a warning of the JVM\n",
        b"[1970-01-01 00:01:00,999] ERROR first\n",
        b"\tat its.Stack\n",
        b'{"level":"info","time":"1970-01-01T00:02:00Z"}\n',
        b"1970-01-01 00:03:00.000 UTC [7] LOG:  last\n",
    ]
    (tmp_path / "log").write_bytes(b"".join(lines))
    log = ServiceLog(tmp_path / "log")
    for since_s, first in ((60.5, 1), (61, 3), (180, 4), (181, 5), (120, 3), (0, 0)):
        assert log.since(since_s) == b"".join(lines[first:])
