"""`make test-changed` runs a test again when something that it used has changed, and only then."""

import os
import shutil
import subprocess
import sys
from contextlib import closing

import pytest

from tests.changed import plan
from tests.changed.changes import Changes, Why
from tests.changed.records import Records
from tests.parts import ROOT

SHOP = """
from functools import cache
from rates import VAT

def net():
    return 100

def gross():
    return 100 + VAT

def _base():
    return 7

@cache
def fee():
    return _base()

def opened():
    return "open"
"""
TESTS = """
import subprocess, sys, threading
from pathlib import Path
import pytest

@pytest.fixture(scope="module")
def door():
    return shop.opened()

import shop

def test_net(): assert shop.net() == 100
def test_gross(): assert shop.gross() == 119
def test_fills(): assert shop.fee() == 7
def test_hits(): assert shop.fee() == 7
def test_sets_up(door): assert door
def test_reuses(door): assert door
def test_reads(): assert Path("scenarios/a.toml").read_text() == Path("applications/a/app.toml").read_text()
def test_lists(): assert list(Path("scenarios").glob("*.toml"))
def test_exists(): assert not Path("scenarios/b.toml").exists()
def test_child(): subprocess.run([sys.executable, "tool.py"], check=True)
def test_thread():
    thread = threading.Thread(target=shop.net)
    thread.start()
    thread.join()
"""
FILES = {
    "shop.py": SHOP,
    "rates.py": "def _rate():\n    return 19\n\nVAT = _rate()\n",
    "tool.py": "import helper\n",
    "helper.py": "",
    "Reader.java": "",
    "applications/a/app.toml": "name = 'a'",
    "applications/a/Job.java": "",
    "applications/b/Job.java": "",
    "README.md": "",
    "requirements.lock": "",
    "scenarios/a.toml": "name = 'a'",
    "pytest.ini": "",
    ".gitignore": "build\n__pycache__\n",
    "tests/conftest.py": "import shop\n",
    "tests/test_shop.py": TESTS,
}
EVERY = "net gross fills hits sets_up reuses reads lists exists child thread"


def changed(folder, *options, module="tests.changed"):
    environment = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", module, *options]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


def record(folder, files, *options):
    """Make a checkout of these files, run its tests, and return what pytest has printed."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    subprocess.run(["git", "init", "-q"], cwd=folder, check=True)
    done = changed(folder, "-p", "tests.changed.plugin", *options, module="pytest")
    return done.stdout + done.stderr


def affected_in(folder):
    with closing(Records(folder)) as records:
        return {test.name.partition("::test_")[2] for test in plan.affected(records, Changes(records))}


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    assert "11 passed" in record(folder, FILES)
    return folder


@pytest.fixture
def shop(recorded, tmp_path):
    return shutil.copytree(recorded, tmp_path / "shop")


@pytest.mark.parametrize(
    ("file", "old", "new", "tests"),
    [
        ("README.md", "", "Words.", ""),
        ("shop.py", "def net", "# A comment.\ndef net", ""),
        ("shop.py", "return 100\n", "return 101\n", "net thread"),
        ("shop.py", "return 7", "return 8", "fills hits"),
        ("shop.py", '"open"', '"shut"', "sets_up reuses"),
        ("rates.py", "VAT = _rate()", "VAT = 20", EVERY),
        ("rates.py", "19", "20", EVERY),
        ("scenarios/a.toml", "'a'", "'b'", "reads"),
        ("scenarios/b.toml", "", "name = 'b'", "lists exists"),
        ("helper.py", "", "A = 1", "child"),
        ("Reader.java", "", "class Reader {}", "child"),
        ("applications/a/Job.java", "", "class Job {}", "reads"),
        ("applications/b/Job.java", "", "class Job {}", ""),
        ("requirements.lock", "", "pytest==9", EVERY),
        ("tests/conftest.py", "", "A = 1\n", EVERY),
        ("shop.py", "def net", "def net(", EVERY),
    ],
)
def test_an_edit_affects_the_tests_that_used_it(shop, file, old, new, tests):
    (shop / file).write_text(FILES.get(file, "").replace(old, new, 1))
    assert affected_in(shop) == set(tests.split())


def test_a_module_that_is_gone_affects_those_that_imported_it(shop):
    (shop / "rates.py").rename(shop / "taxes.py")
    with closing(Records(shop)) as records:
        assert plan.unlisted(records, Changes(records)) == ["tests/test_shop.py"]


@pytest.mark.long
def test_a_failure_stays_until_it_is_mended_and_a_new_test_counts_as_affected(shop):
    (shop / "shop.py").write_text(SHOP.replace("100 + VAT", "100"))
    for _ in range(2):
        done = changed(shop)
        assert (done.returncode, "assert 100 == 119" in done.stdout) == (1, True)
    (shop / "shop.py").write_text(SHOP)
    (shop / "tests/test_new.py").write_text("def test_new():\n    assert True\n")
    assert "without a cluster: 1 failed the last time, 1 " in changed(shop, "--minutes=0").stdout
    assert changed(shop).stdout.endswith("2 have passed now, and 0 affected ones are left.\n")
    assert changed(shop).stdout == "No test has failed: 0 have passed now, and 0 affected ones are left.\n"
    assert "100.0%" in changed(shop, "shop.py", module="tests.changed.branches").stdout


def test_the_likeliest_come_first_then_the_cheapest_and_a_fixture_is_paid_once():
    def test(name, why, seconds, **shared):
        return plan.Affected(name, why, seconds, shared, needs_cluster=False, needs_spark=False)

    tests = [
        test("dear", Why.EXECUTES, 9),
        test("far", Why.DEPENDS, 1),
        test("one", Why.EXECUTES, 1, pack=4),
        test("two", Why.EXECUTES, 1, pack=4),
        test("failed", Why.FAILED, 5),
    ]
    [lane] = plan.lanes(tests, 12, count=1)
    assert (lane.names(), lane.seconds) == (["failed", "one", "two", "far"], 12)
