"""What `onceproof doctor` finds on a machine, with programs that answer as those of other machines do."""

import os
import platform
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from onceproof.cli import commands, main
from onceproof.cli.install import doctor
from onceproof.harness.artifacts import images
from onceproof.harness.base import docker_engine, host
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster import runtimes
from tests.unit.test_java import runtime


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A machine with Java 21, an empty cache and no engine."""
    monkeypatch.setenv("PATH", str(runtime(tmp_path / "java", "21.0.2").parent))
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    for name in ("JAVA_HOME", runtimes.VARIABLE):
        monkeypatch.setenv(name, "")
    monkeypatch.setattr(runtimes, "detected", lambda: runtimes.Choice("local", docker_engine.ABSENT))
    monkeypatch.setattr(docker_engine, "problem", lambda: docker_engine.ABSENT)
    monkeypatch.setattr(doctor, "_DISK_BYTES", 0)
    monkeypatch.setattr(doctor, "_MEMORY_BYTES", 0)
    return tmp_path


def needs() -> dict[str, doctor.Need]:
    """The needs, without their figures."""
    return {need.what.split(":")[0] if " GB " in need.what else need.what: need for need in doctor.checks()}


def test_an_engine_is_not_missing_when_local_can_run(machine: Path) -> None:
    assert {what: need.ok for what, need in needs().items()} == {
        "platform": True,
        "runtime auto: local (no Docker engine answers)": True,
        f"Java 21 in {machine}/java": True,
        "memory": True,
        "disk of the cache": True,
        "disk of the current folder": True,
        "Toxiproxy 2.12.0": False,
        "jars kafka-4.3.1": False,
        "jars ecj-3.37.0": False,
        "S3 server and Iceberg catalog: fetched when a run needs them, or by `onceproof setup --servers`": True,
    }
    assert not (machine / "home").exists()


def test_docker_needs_images_and_no_toxiproxy_in_the_cache(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtimes, "detected", lambda: runtimes.Choice("docker", "it answers"))
    monkeypatch.setattr(images, "present", lambda _tag: True)
    monkeypatch.setattr(doctor, "_engine_folder", lambda: machine)
    found = needs()
    assert {"runtime auto: docker (it answers)", "disk of the Docker engine", "image onceproof/jre:17"} <= set(found)
    assert [what for what in found if not found[what].ok] == ["jars kafka-4.3.1", "jars ecj-3.37.0"]


@pytest.mark.parametrize(
    ("name", "how"), [("local", ""), ("docker", "no Docker engine answers"), ("vm", "allowed: auto, docker, local")]
)
def test_the_runtime_of_the_variable(machine: Path, monkeypatch: pytest.MonkeyPatch, name: str, how: str) -> None:
    monkeypatch.setenv(runtimes.VARIABLE, name)
    need = needs()[f"runtime of ONCEPROOF_RUNTIME: {name}"]
    assert (need.ok, need.how) == (not how, how)


@pytest.mark.parametrize(
    ("info", "component", "says"),
    [
        ({"SecurityOptions": ["name=rootless"]}, "Engine", "a rootless Docker engine is not supported yet"),
        ({"SecurityOptions": ["name=rootless"]}, "Podman Engine", "Podman is not supported yet"),
        ({"OSType": "windows"}, "Engine", "containers of windows are not supported yet"),
    ],
)
def test_an_engine_that_is_not_supported_yet(info: dict[str, object], component: str, says: str) -> None:
    assert [each.split(":")[0] for each in host.unsupported(info, [component])] == [says]


def test_a_system_that_is_not_supported_yet(
    machine: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(platform, "system", lambda: "Darwin")
    for options in ([], ["--no-install"], ["--dry-run"]):
        assert main.main(["setup", *options]) == commands.BAD_INPUT
        assert capsys.readouterr().err == "setup: missing: Linux: Darwin is not supported yet\n"
    monkeypatch.setattr(sys, "platform", "darwin")
    assert main.main(["doctor"]) == commands.NOT_AS_EXPECTED
    assert "MISSING  platform: macOS is not supported yet" in capsys.readouterr().out


def test_too_little_room(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(doctor, "_DISK_BYTES", 10**18)
    monkeypatch.setattr(doctor, "_MEMORY_BYTES", 10**18)
    found = needs()
    assert (found["disk of the cache"].ok, found["memory"].ok) == (False, False)
    assert found["disk of the cache"].how == f"a run needs 1000000000 GB below {machine}"


def test_a_java_of_another_version_is_missing(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = runtime(machine / "newer", "25")
    monkeypatch.setenv("PATH", str(program.parent))
    how = f"{program} is Java 25 (on PATH); allowed: Java 17 to 22: `onceproof setup` installs it"
    assert needs()["Java"] == doctor.Need(what="Java", ok=False, how=how)


def test_root_in_a_rootless_engine_is_this_user() -> None:
    assert host.container_user({"SecurityOptions": ["name=seccomp", "name=rootless"]}) == "0:0"
    assert host.container_user({"SecurityOptions": None}) == f"{os.getuid()}:{os.getgid()}"


_PARENT = """
import subprocess, time
from onceproof.harness.base import host
subprocess.Popen(host.ending_with_parent(["sh", "-c", "echo $$; exec sleep 60"]))
time.sleep(60)
"""
_WATCHER = """
import subprocess, sys, time
start = "import os, psutil, sys, time; sys.platform = 'other'; "  # psutil itself knows no such platform
child = start + "from onceproof.harness.base import host; host.end_with_parent()"
subprocess.Popen([sys.executable, "-c", child + "; print(os.getpid(), flush=True); time.sleep(60)"])
time.sleep(60)
"""


@pytest.mark.parametrize("program", [_PARENT, _WATCHER], ids=["by the kernel", "by a thread"])
def test_a_process_ends_with_its_parent(program: str) -> None:
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout is not None
        pid = int(parent.stdout.readline())
        assert psutil.pid_exists(pid)
        parent.kill()
    until("the child to end", lambda: _gone(pid), deadline_s=20)


def _gone(pid: int) -> bool:
    try:
        return bool(psutil.Process(pid).status() == psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return True
