"""ci/python.sh installs the packages that a command needs, once. Its uv is a stand-in that notes what it is asked."""

import re
import shutil
import subprocess
import sys
import tomllib
from importlib import metadata

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.unit.test_package import ROOT, stubs

_UV = """case "$*" in *requirements.txt*) ;; *) exit 0 ;; esac
[ ! -e broken ] || { cat broken >&2; exit 1; }
for word; do case $word in */requirements.txt) cp "$word" asked; echo "$*" >>calls; sleep 0.3 ;; esac; done
echo 'Downloading six (1.1MiB)' >&2; echo ' Downloaded six' >&2
printf 'Downloading numpy (16.1MiB)\\nDownloading pyarrow (52.5MiB)\\n Downloaded numpy\\n + numpy==2\\n' >&2"""
OF_RUNS = {line.split()[0] for line in (ROOT / "ci" / "runs.txt").read_text().splitlines()}


def names(lock):
    return set(re.findall(r"^([a-z][^=]*)==", lock.read_text(), re.MULTILINE))


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(ROOT / "ci", tmp_path / "ci")
    for name in ("requirements.lock", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / ".venv").mkdir()
    stubs(tmp_path / ".venv" / "bin", uv=_UV)
    (tmp_path / ".venv" / "bin" / "python").symlink_to(sys.executable)
    return tmp_path


def start(checkout, *extent):
    environment = {"PATH": "/usr/bin:/bin", "ONCEPROOF_HOME": str(checkout / "home")}
    printed = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    return subprocess.Popen(["bash", checkout / "ci" / "python.sh", *extent], env=environment, **printed)


def installed(checkout, *extent):
    """Return how uv was called and for which packages; None if it was not."""
    (checkout / "calls").unlink(missing_ok=True)
    script = start(checkout, *extent)
    assert (script.communicate(timeout=60)[1], script.returncode) == ("", 0)
    if not (checkout / "calls").exists():
        return None
    [call] = (checkout / "calls").read_text().splitlines()
    assert "--require-hashes" in call
    return call.split()[1], names(checkout / "asked")


@pytest.mark.long
def test_an_environment_grows_and_nothing_is_installed_twice(checkout):
    assert installed(checkout, "base") == ("sync", OF_RUNS - {"pyspark"})
    assert installed(checkout, "base") is None
    assert installed(checkout, "runs") == ("install", OF_RUNS)
    assert re.search(r"^py-rattler==\S+ ; platform_machine != 'x86_64' \\$", (checkout / "asked").read_text(), re.M)
    assert [installed(checkout, each) for each in ("base", "runs")] == [None, None]
    assert installed(checkout) == ("install", names(ROOT / "requirements.lock"))
    assert (checkout / "asked").read_text() == (ROOT / "requirements.lock").read_text()
    assert [installed(checkout, each) for each in ("base", "runs", "all")] == [None, None, None]


@pytest.mark.parametrize("stamp", ["all of-another-lock", "what-0.4.0-wrote"])
def test_make_chaos_keeps_the_tools_when_the_lock_has_changed(checkout, stamp):
    (checkout / ".venv" / ".onceproof").write_text(f"{stamp}\n")
    assert installed(checkout, "base") == ("sync", names(ROOT / "requirements.lock"))
    assert installed(checkout) is None


def test_two_at_a_time_install_once(checkout):
    scripts = [start(checkout) for _ in range(2)]
    printed = "".join(each.communicate(timeout=60)[0] for each in scripts)
    assert [each.returncode for each in scripts] == [0, 0]
    assert len((checkout / "calls").read_text().splitlines()) == 1
    assert "setup: downloaded numpy (16.1MiB); large packages left: 1\n" in printed and "==" not in printed
    assert "six" not in printed


def test_a_download_that_fails_is_one_line_and_is_tried_again(checkout):
    installed(checkout, "base")
    (checkout / "broken").write_text("error: Failed to fetch: https://me:hush@127.0.0.1/simple\n  cause: 401\n")
    script = start(checkout, "runs")
    says = "error: Failed to fetch: https://***@127.0.0.1/simple cause: 401 (UV_DEFAULT_INDEX names a mirror)"
    assert (script.communicate(timeout=60)[1], script.returncode) == (f"setup: failed: PySpark: {says}\n", 3)
    (checkout / "broken").unlink()
    assert installed(checkout, "runs") == ("install", OF_RUNS)


def test_the_packages_of_a_run_are_all_that_the_project_requires():
    """If this fails, run `make lock`."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    pending = [(each, "") for each in (*project["project"]["dependencies"], *project["build-system"]["requires"])]
    seen = set()
    while pending:
        text, extra = pending.pop()
        needed = Requirement(text)
        if needed.marker is None or needed.marker.evaluate({"extra": extra}):
            new = {(canonicalize_name(needed.name), each) for each in ("", *needed.extras)} - seen
            seen |= new
            pending += [(each, extra) for name, extra in new for each in metadata.requires(name) or ()]
    assert {name for name, _ in seen} <= OF_RUNS <= names(ROOT / "requirements.lock")
    assert OF_RUNS.isdisjoint({"mypy", "ruff", "hypothesis", "mkdocs"})
