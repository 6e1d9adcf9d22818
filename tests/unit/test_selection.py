"""`pytest -m chaos` in a checkout runs a few scenarios, and the command in its last line runs all other chaos tests."""

import os
import shlex
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest
from packaging.utils import canonicalize_name

from onceproof import load_scenario
from onceproof.suite import catalogue
from tests.chaos.test_scenarios import QUICK
from tests.unit.test_venv_script import OF_RUNS

ROOT = Path(__file__).parents[2]


def collected(*words):
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", *words]
    lines = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, check=True, timeout=300
    ).stdout.splitlines()
    return [line for line in lines if line.startswith("tests/chaos/")], lines[-1]


@pytest.mark.long
def test_the_quick_ones_and_the_rest_are_all_chaos_tests():
    quick, last = collected("-m", "chaos")
    assert quick == [f"tests/chaos/test_scenarios.py::test_scenario[{name}]" for name in QUICK]
    rest, _ = collected(*shlex.split(last.partition(": pytest ")[2]))
    assert sorted(quick + rest) == sorted(collected("tests/chaos")[0])


@pytest.mark.long
def test_the_quick_ones_need_only_the_packages_of_make_chaos():
    of_runs = OF_RUNS | {"onceproof"}
    absent = [
        module
        for module, packages in metadata.packages_distributions().items()
        if of_runs.isdisjoint(map(canonicalize_name, packages))
    ]
    assert {"hypothesis", "pyiceberg", "yaml"} <= set(absent)
    code = f"import sys, pytest; sys.modules.update(dict.fromkeys({absent})); sys.exit(pytest.main(sys.argv[1:]))"
    options = ["-m", "chaos", "--collect-only", "-q", "-p", "no:cacheprovider", "-p", "onceproof.pytest_plugin"]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-c", code, *options]
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False, timeout=300)
    assert (done.returncode, done.stdout.count("::test_scenario[")) == (0, len(QUICK)), done.stdout + done.stderr


@pytest.mark.long
def test_a_file_that_is_named_is_run_whole_and_has_the_marker():
    tests, last = collected("-m", "chaos", "tests/chaos/test_sasl.py")
    assert tests and "deselected" not in last


def test_the_quick_ones_share_a_cluster_take_five_minutes_and_have_each_kind_of_fault():
    scenarios = [load_scenario(name) for name in QUICK]
    seconds = catalogue.of_page((ROOT / "docs" / "catalogue.md").read_text()).seconds
    assert sum(seconds[name] for name in QUICK) <= 300
    assert len({each.cluster.key for each in scenarios}) == 1
    assert {fault.name for each in scenarios for fault in each.faults} >= {"kill", "zombie", "delete-records"}
    assert {found for each in scenarios for found in each.expect.findings} >= {"lost", "duplicate", "zombie-write"}
