"""`onceproof setup` and its scripts, on a machine whose engine, apt and downloads are stand-ins."""

import json
import os
import re
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.cli.install import setup_cache, setup_venv
from onceproof.harness.artifacts import images, kafka_classes, pins, toxiproxy
from onceproof.harness.base import docker_engine
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import runtimes
from tests.unit.test_package import ROOT, stubs

# The engine answers once the file `up` exists, and a registry if the file `registry` does.
_DOCKER = """cd "$(dirname "$0")/.."; echo "docker $*" >>calls
case "$1" in
    info) [ -e up ] && echo 26.1.5 ;;
    compose) echo 2.26.1 ;;
    image) exit 1 ;;
    pull) [ -e registry ] ;;
esac"""
_LOGGED = 'cd "$(dirname "$0")/.."; echo "$(basename "$0") $*" >>calls'
_DOCKERD = f"{_LOGGED}; [ -e starts ] || {{ echo 'failed to start daemon: no iptables'; exit 1; }}; touch up; sleep 2"
_COMMON = [
    "download the jars of Kafka 4.3.1",
    "compile the request proxy and the readers of logs",
    "compile the readers of topics for Spark",
    "make the archive of Spark's classes",
]
_LOCAL = ["build Toxiproxy 2.12.0 from its Go module", "make the archive of Kafka's classes"]
_NOT_ALLOWED = "only `make setup` and `onceproof setup` as root on Debian or Ubuntu"
_SYSTEMCTL = f'[ "$1" != cat ] || exit 1; {_LOGGED}'  # it has no unit for Docker, whatever this machine has


@dataclass
class Machine:
    folder: Path
    capfd: pytest.CaptureFixture[str]

    @property
    def made(self) -> list[str]:
        """What the tasks have made, in their processes, in the order of the names."""
        return sorted(self.in_order())

    def in_order(self) -> list[str]:
        return (self.folder / "made").read_text().splitlines() if (self.folder / "made").exists() else []

    def has(self, *facts: str) -> None:
        for fact in facts:
            (self.folder / fact).touch()

    def setup(self, *options: str) -> tuple[int, list[str], str]:
        status = main.main(["setup", *options])
        said = self.capfd.readouterr()
        return status, [line.removeprefix("setup: ") for line in said.out.splitlines()], said.err

    def calls(self) -> list[str]:
        return (self.folder / "calls").read_text().splitlines() if (self.folder / "calls").exists() else []

    def making(self, name: str) -> Callable[..., None]:
        def make(*_: object) -> None:
            time.sleep(0.02)  # a task that did not wait for this one would end before it
            with (self.folder / "made").open("a") as file:
                file.write(f"{name}\n")

        return make


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Machine:
    machine = Machine(tmp_path, capfd)
    user = '[ -e "$(dirname "$0")/../root" ] && echo 0 || echo 1000'
    programs = {"docker": _DOCKER, "dockerd": _DOCKERD, "id": user, "apt-get": _LOGGED, "systemctl": _SYSTEMCTL}
    monkeypatch.setenv("PATH", stubs(tmp_path / "bin", **programs))
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    for name in (runtimes.VARIABLE, "ONCEPROOF_NO_PACKAGES", "DOCKER_HOST", "BASE_IMAGE", "TOXIPROXY_PULL"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delenv(setup_venv.VARIABLE, raising=False)
    monkeypatch.setattr(docker_engine, "problem", lambda: "" if (tmp_path / "up").exists() else docker_engine.ABSENT)
    monkeypatch.setattr(docker_engine, "untried", lambda: "")
    monkeypatch.setattr(docker_engine, "environment", lambda: dict(os.environ))
    monkeypatch.setattr(runtimes, "detected", lambda: runtimes.Choice("local", "it lacks images"))
    monkeypatch.setattr(images, "present", lambda _tag: False)
    for module, name, made in (
        (setup_cache, "_kafka_jars", "jars"),
        (setup_cache, "_of_kafka", "proxy"),
        (setup_cache, "_of_spark", "readers"),
        (setup_cache, "_spark", "Spark's classes"),
        (toxiproxy, "program", "Toxiproxy"),
        (kafka_classes, "archive", "Kafka's classes"),
        (images, "tag_for_hand", "Kafka's image"),
        (images, "wire", "the proxy's image"),
        (images, "toxiproxy", "Toxiproxy's image"),
    ):
        monkeypatch.setattr(module, name, machine.making(made))
    return machine


_MADE = ["jars", "proxy", "readers", "Spark's classes", "Toxiproxy"]
_IMAGES = ["Kafka's image", "the proxy's image", "Toxiproxy's image"]
_MADE_LOCAL, _MADE_DOCKER = sorted([*_MADE, "Kafka's classes"]), sorted([*_MADE, *_IMAGES])


def notes(lines: list[str]) -> list[str]:
    return [line for line in lines if not re.match(r"\d+ of \d+ done: |working on ", line)]


def test_a_dry_run_says_what_would_be_done_and_does_nothing(machine: Machine) -> None:
    machine.has("up")
    status, lines, _ = machine.setup("--dry-run")
    assert status == 0 and lines[0].startswith("there: Java ")
    assert lines[1:] == [
        *(f"would {each}" for each in _COMMON),
        "there: a Docker engine with Compose v2",
        "would pull eclipse-temurin:17-jre as onceproof/jre:17",
        "would build Toxiproxy 2.12.0 from its Go module",
        "would build onceproof/kafka:4.3.1 and the request proxy's image",
        "would build onceproof/toxiproxy:2.12.0",
    ]
    assert (machine.made, machine.calls()) == ([], ["docker image inspect onceproof/jre:17"])
    assert not (machine.folder / "home").exists()


def test_without_installing_it_says_what_is_missing(machine: Machine) -> None:
    missing = "".join(f"setup: not done: {each}\n" for each in (*_COMMON, *_LOCAL))
    assert machine.setup("--no-install", "--runtime", "local") == (2, [], missing)
    assert machine.made == [] and not (machine.folder / "home").exists()


@pytest.mark.sampled(1)
@pytest.mark.parametrize("base", ["eclipse-temurin:17-jre", "of-my-own:1"])
def test_the_base_image_is_pulled_by_its_digest(machine: Machine, monkeypatch: pytest.MonkeyPatch, base: str) -> None:
    machine.has("up", "registry")
    monkeypatch.setenv("BASE_IMAGE", base)
    digest = json.loads(pins.FILE.read_text())["images"].get(base)
    pulled = f"{base.partition(':')[0]}@{digest}" if digest else base
    status, lines, _ = machine.setup()
    assert (status, machine.made) == (0, _MADE_DOCKER)
    assert [line.split()[0] for line in lines[:8]] == ["will"] * 8
    unpinned = [] if digest else [f"image {base} is not pinned: onceproof has no hash of it to compare with"]
    assert notes(lines[8:-1]) == [*unpinned, f"pulled {pulled} as onceproof/jre:17"]
    assert f"docker pull --quiet {pulled}" in machine.calls()
    assert (machine.folder / "home" / "installed").read_text() == f"image {pulled}\n"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("root", [False, True], ids=["a user", "make chaos as root"])
def test_without_an_engine_it_goes_on_with_local(machine: Machine, monkeypatch: pytest.MonkeyPatch, root: bool) -> None:
    if root:
        machine.has("root", "starts")
        monkeypatch.setenv("ONCEPROOF_NO_PACKAGES", "1")
    status, lines, _ = machine.setup()
    assert (status, machine.made) == (0, _MADE_LOCAL)
    assert lines[-2].startswith("6 of 6 done: ")
    assert notes(lines) == [
        f"going on with the runtime local: no Docker engine answers; {_NOT_ALLOWED} install and start one",
        *(f"will {each}" for each in (*_COMMON, *_LOCAL)),
        "everything that a run needs is there",
    ]
    assert {call.split()[0] for call in machine.calls()} == {"docker"}


def test_make_chaos_allows_no_packages_and_wants_no_tools(tmp_path: Path) -> None:
    path = stubs(
        tmp_path / "bin", bash='echo "$ONCEPROOF_NO_PACKAGES $ONCEPROOF_VENV_EXTENT $*"', onceproof='echo "$*"'
    )
    command = ["make", "--silent", "chaos", "RUNTIME=local", "SEED=7", f"VENV={tmp_path}/bin", "CI=ci"]
    done = subprocess.run(command, cwd=ROOT, env={"PATH": path}, capture_output=True, text=True, check=True)
    assert done.stdout == "1 runs ci/setup.sh --runtime local\nrun copy-under-fire --seed 7 --runtime local\n"


def test_docker_without_an_engine_is_missing(machine: Machine) -> None:
    says = f"a Docker engine with Compose v2: no Docker engine answers; {_NOT_ALLOWED} install and start one"
    assert machine.setup("--runtime", "docker") == (2, [], f"setup: missing: {says}\n")
    assert machine.made == []


def test_the_variable_leaves_engine_and_images_alone(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    machine.has("root", "starts")
    monkeypatch.setenv(runtimes.VARIABLE, "local")
    assert machine.setup()[0] == 0
    assert (machine.made, machine.calls()) == (_MADE_LOCAL, [])
    monkeypatch.setenv(runtimes.VARIABLE, "podman")
    assert machine.setup() == (2, [], "onceproof: ONCEPROOF_RUNTIME: 'podman'; allowed: auto, docker, local\n")


@pytest.mark.parametrize(("runtime", "status"), [("auto", 0), ("docker", 2)])
def test_an_engine_without_a_base_image(machine: Machine, runtime: str, status: int) -> None:
    machine.has("up")
    found, lines, errors = machine.setup("--runtime", runtime)
    why = "image onceproof/jre:17: no registry answers for eclipse-temurin:17-jre, "
    why += f"and {_NOT_ALLOWED} make it from packages"
    assert found == status, errors
    if status:
        assert errors == f"setup: missing: {why}\n" and set(machine.made) <= set(_MADE)
    else:
        assert f"going on with the runtime local: {why}" in lines and machine.made == _MADE_LOCAL


def test_each_task_waits_for_what_it_is_made_from(machine: Machine) -> None:
    machine.has("up", "registry")
    assert machine.setup()[0] == 0
    for chain in (_MADE[:4], ["proxy", *_IMAGES], ["Toxiproxy", _IMAGES[-1]]):
        assert [each for each in machine.in_order() if each in chain] == chain


@pytest.mark.parametrize("engine", [(), ("up", "registry")], ids=["local", "docker"])
def test_a_build_that_fails_is_one_line(machine: Machine, monkeypatch: pytest.MonkeyPatch, engine: tuple[str]) -> None:
    def fail() -> None:
        raise HarnessError("Toxiproxy: `go build` failed")

    machine.has(*engine)
    monkeypatch.setattr(toxiproxy, "program", fail)
    monkeypatch.setattr(setup_cache, "_kafka_jars", lambda: time.sleep(600))
    status, _, errors = machine.setup()
    assert (status, errors, machine.made) == (3, "onceproof: Toxiproxy: `go build` failed\n", [])


def test_root_starts_an_engine(machine: Machine) -> None:
    machine.has("root", "starts", "registry")
    status, lines, _ = machine.setup()
    assert (status, machine.made) == (0, _MADE_DOCKER)
    assert "will start the Docker engine" in lines
    assert (machine.folder / "home" / "installed").read_text().startswith("engine ")


def test_an_engine_that_ends_at_its_start_is_not_waited_for(machine: Machine) -> None:
    machine.has("root")
    started = time.monotonic()
    status, lines, _ = machine.setup()
    assert time.monotonic() - started < 30
    assert (status, machine.made) == (0, _MADE_LOCAL)
    log = machine.folder / "home" / "engine.log"
    why = f"the Docker engine ended at its start: failed to start daemon: no iptables (see {log})"
    assert f"going on with the runtime local: {why}" in lines
