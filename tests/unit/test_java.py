"""The choice of one Java runtime, among programs that answer as those of other machines do."""

import gc
import logging
import os
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

import certifi
import pytest

from onceproof.harness.artifacts import conda_forge, java, java_network
from onceproof.harness.base.errors import Unavailable
from onceproof.harness.cluster.admin_api import admin
from tests import fresh


def runtime(home: Path, version: str) -> Path:
    """The program of a Java runtime of this version in `home`."""
    (home / "lib" / "server").mkdir(parents=True)
    (home / "lib" / "server" / "libjvm.so").touch()
    return program(home / "bin", f"echo '    java.home = {home}' >&2; echo 'openjdk version \"{version}\"' >&2")


def program(folder: Path, script: str) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "java").write_text(f"#!/bin/sh\n{script}\n")
    (folder / "java").chmod(0o755)
    return folder / "java"


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Path:
    """A machine whose PATH is `default/bin`, with an empty cache and an empty mirror of conda-forge."""
    monkeypatch.setenv("PATH", str(tmp_path / "default" / "bin"))
    monkeypatch.setenv("JAVA_HOME", "")
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("ONCEPROOF_CONDA_FORGE", (tmp_path / "mirror").as_uri())
    caplog.set_level(logging.INFO, "onceproof")
    return tmp_path


@pytest.mark.parametrize("version", ["17.0.1", "22"])
def test_a_usable_default_is_taken_in_silence(machine: Path, caplog: pytest.LogCaptureFixture, version: str) -> None:
    default = runtime(machine / "default", version)
    assert java.program() == default
    assert (os.environ["JAVA_HOME"], os.environ["PATH"]) == (str(machine / "default"), str(default.parent))
    assert caplog.messages == []


@pytest.mark.parametrize(("version", "major"), [("1.8.0_292", 8), ("16.0.2", 16), ("23", 23), ("25", 25)])
def test_the_cache_takes_the_place_of_another_version(
    machine: Path, caplog: pytest.LogCaptureFixture, version: str, major: int
) -> None:
    default = runtime(machine / "default", version)
    home = conda_forge.cached(conda_forge.JAVA).parents[1]
    cached = runtime(home, "17.0.18")
    assert [java.program(), java.program()] == [cached, cached]
    assert os.environ["PATH"] == f"{cached.parent}:{default.parent}"
    assert caplog.messages == [f"using Java 17 in {home}: {default} is Java {major} (on PATH)"]


def test_a_stale_java_home_is_passed_over(
    machine: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("JAVA_HOME", str(machine / "gone"))
    runtime(machine / "default", "21.0.2")
    assert java.use() == java.Runtime(version=21, home=machine / "default")
    wrong = f"{machine}/gone/bin/java cannot be started: No such file or directory (JAVA_HOME)"
    assert caplog.messages == [f"using Java 21 in {machine}/default: {wrong}"]


def test_java_home_is_also_the_java_of_applications(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    runtime(machine / "default", "21")
    chosen = runtime(machine / "chosen", "17")
    monkeypatch.setenv("JAVA_HOME", str(machine / "chosen"))
    java.check()
    assert shutil.which("java") == str(chosen)


def test_a_shim_is_followed_to_its_runtime(machine: Path) -> None:
    real = runtime(machine / "real", "17")
    program(machine / "default" / "bin", f'exec {real} "$@"')
    assert java.program() == real


@pytest.mark.long
@pytest.mark.parametrize(
    ("script", "says"),
    [
        (None, "there is no program `java` on PATH"),
        ("echo 'Error: no JVM' >&2; exit 1", "-version ended with status 1: Error: no JVM (on PATH)"),
        ("exit 0", "-version ended with status 0:  (on PATH)"),
        ("echo 'openjdk version \"17\"'", "has no library libjvm, which Kafka's client is loaded with (on PATH)"),
    ],
)
def test_without_any_java_and_any_download_one_line_says_both(machine: Path, script: str | None, says: str) -> None:
    if script:
        says = f"{program(machine / 'default' / 'bin', script)} {says}"
    assert (java.found(), java.problem()) == (None, says)
    assert not (machine / "home").exists()
    with pytest.raises(Unavailable) as refused:
        java.check()
    assert str(refused.value).startswith(f"java: {says}; Java 17 ")
    assert str(refused.value).endswith("; allowed: Java 17 to 22 in JAVA_HOME or on PATH")


def test_a_java_that_does_not_answer_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(java, "_ANSWER_DEADLINE_S", 0.2)
    path = program(tmp_path, "exec sleep 60")
    assert java.problem_with(str(path)) == f"{path} did not end within 0.2 s"


def test_java_reads_the_certificates_of_the_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", certifi.where())
    count = len(ssl.create_default_context(cafile=certifi.where()).get_ca_certs())
    store, kind, password = (option.partition("=")[2] for option in java_network.trust_options(tmp_path))
    keytool = [java.program().with_name("keytool"), "-J-Duser.language=en", "-list", "-keystore", store]
    command = [*keytool, "-storetype", kind, "-storepass", password]
    listed = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    assert listed.count("trustedCertEntry") == count > 50


@pytest.mark.parametrize(
    ("proxy", "exempt", "options"),
    [
        ("http://127.0.0.1:3128", "", ["-Dhttps.proxyHost=127.0.0.1", "-Dhttps.proxyPort=3128"]),
        ("localhost", "other.test", ["-Dhttps.proxyHost=localhost", "-Dhttps.proxyPort=80"]),
        ("http://127.0.0.1:3128", ".central.test", []),
        ("http://127.0.0.1:port", "", []),
        ("", "", []),
    ],
)
def test_the_proxy_of_the_machine(monkeypatch: pytest.MonkeyPatch, proxy: str, exempt: str, options: list[str]) -> None:
    monkeypatch.setenv("https_proxy", proxy)
    monkeypatch.setenv("no_proxy", exempt)
    assert java_network.proxy_options("repo.central.test") == options


@pytest.mark.long
def test_options_of_the_environment_do_not_end_the_jvm_of_this_process():
    program = """
import jpype, os
from onceproof.harness.cluster.admin_api.admin import start_jvm
start_jvm()
print(jpype.java.lang.System.getProperty("a"), os.environ["JAVA_TOOL_OPTIONS"])
"""
    options = "-XX:+UseG1GC -Da=b"
    assert fresh.printed(program, environment={"JAVA_TOOL_OPTIONS": options}) == f"b {options}\n"


@pytest.mark.parametrize(
    ("module", "arguments"),
    [("harness.cluster.admin_api.admin", ""), ("workloads.clients.java.calls", "{'client': 'java'}")],
    ids=["harness", "worker"],
)
def test_the_jvm_of_this_process_leaves_python_the_stack_to_refuse_deep_json(module, arguments):
    program = f"""
import json
from onceproof.{module} import start_jvm
start_jvm({arguments})
try:
    json.loads("[" * 100_000)
except RecursionError:
    print("refused")
"""
    assert fresh.printed(program) == "refused\n"


def test_a_java_that_cannot_start_under_a_limit_is_not_taken_for_a_missing_one():
    script = "from onceproof.harness.artifacts import java; java.use()"
    limited = ["sh", "-c", 'ulimit -v 1500000; exec "$0" -c "$1"', sys.executable, script]
    done = subprocess.run(limited, capture_output=True, text=True, timeout=60, check=False)
    assert "under `ulimit -v 1500000`; lift that limit" in done.stderr.splitlines()[-1]
    assert "allowed: Java" not in done.stderr


def test_a_jvm_in_this_process_does_not_slow_down_garbage_collection():
    admin.start_jvm()
    assert [each for each in gc.callbacks if "_collect" in repr(each)] == []
