"""The tests with a cluster run in few sessions, and only those that mostly wait share the machine."""

import json
import os
import shutil
import subprocess

import pytest

from tests.live import passes, schedule, times
from tests.live.schedule import LiveTest
from tests.live.sessions import Sessions
from tests.live.times import Cost
from tests.parts import ROOT

WAITS = Cost(wall_s=60, processor_s=20)
WORKS = Cost(wall_s=60, processor_s=100)


def test_only_what_is_known_to_wait_and_does_not_depend_on_timing_shares_the_machine():
    tests = [
        LiveTest(name="a::waits", cost=WAITS),
        LiveTest(name="a::works", cost=WORKS),
        LiveTest(name="b::new"),
        LiveTest(name="b::timed", cost=WAITS, depends_on_timing=True),
        LiveTest(name="c::waits", cost=WAITS),
    ]
    assert schedule.stages(tests, 2) == [[["a::works", "b::new", "b::timed"]], [["a::waits"], ["c::waits"]]]


def test_sessions_get_equal_times_and_fixed_ports_never_meet():
    tests = [LiveTest(name=f"{file}::test", cost=WAITS, has_fixed_ports=file in "cd") for file in "abcd"]
    assert schedule.stages(tests, 2) == [[["c::test", "d::test"], ["a::test", "b::test"]]]


def test_a_test_that_has_nobody_to_share_with_needs_no_session_of_its_own():
    tests = [LiveTest(name="a::waits", cost=WAITS), LiveTest(name="b::works", cost=WORKS)]
    assert (schedule.stages(tests, 2), schedule.stages([], 2)) == ([[["a::waits", "b::works"]]], [])


def test_files_without_the_pool_come_first_and_failures_last():
    tests = [LiveTest(name="a::failed", has_failed=True), LiveTest(name="b::2"), LiveTest(name="b::1", uses_pool=False)]
    tests.append(LiveTest(name="c::own", uses_pool=False))
    assert schedule.stages(tests, 2) == [[["c::own", "b::2", "b::1", "a::failed"]]]


TEST = """
import os, time
from pathlib import Path
import pytest
import {helper}

@pytest.mark.chaos
def test_it():
    with Path("build/ran").open("a") as ran:
        ran.write(f"{helper} {{os.getpid()}} {{os.environ['ONCEPROOF_HOME']}}\\n")
    time.sleep(0.2)
    assert {helper}.is_right(), "the helper is wrong"
"""
FILES = ["tests/test_a.py", "tests/test_b.py"]


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    (tmp_path / "build/home").mkdir(parents=True)
    (tmp_path / "tests").mkdir()
    for name in "ab":
        (tmp_path / f"tests/test_{name}.py").write_text(TEST.format(helper=f"of_{name}"))
        (tmp_path / f"of_{name}.py").write_text("def is_right():\n    return True\n")
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = chaos")
    (tmp_path / "build/times.json").write_text("{}")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(ROOT), str(tmp_path)]))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "build/home"))
    return tmp_path


def run(checkout, **options):
    """Return the result of each file, and the helper, the process and the cache of each test that ran."""
    (checkout / "build/ran").write_text("")
    results = Sessions(record=True, times_file=checkout / "build/times.json").run(FILES, **options)
    return results, [line.split() for line in (checkout / "build/ran").read_text().splitlines()]


@pytest.mark.long
def test_files_share_a_session_and_an_edit_ends_only_the_passes_that_can_reach_it(checkout):
    results, ran = run(checkout, until=0)
    assert ([result.status for result in results.values()], ran) == (["not run", "not run"], [])

    results, ran = run(checkout)
    assert [result.status for result in results.values()] == ["passed", "passed"]
    assert len({process for _, process, _ in ran}) == 1
    costs = times.read(checkout / "build/times.json")
    assert [cost.wall_s >= 0.2 for cost in costs.values()] == [True, True]

    (checkout / "of_a.py").write_text("def is_right():\n    return False\n")
    results, ran = run(checkout)
    assert [helper for helper, _, _ in ran] == ["of_a"]
    assert "the helper is wrong" in results[FILES[0]].failures["tests/test_a.py::test_it"]
    assert (results[FILES[1]].status, times.read(checkout / "build/times.json")) == ("passed", costs)


@pytest.mark.long
def test_sessions_side_by_side_have_their_own_caches_and_keep_the_processor_time(checkout):
    (checkout / "build/times.json").write_text(json.dumps({f"{file}::test_it": WAITS for file in FILES}))
    _, ran = run(checkout)
    assert len({process for _, process, _ in ran}) == len({home for _, _, home in ran}) == 2
    for cost in times.read(checkout / "build/times.json").values():
        assert (cost.processor_s, cost.wall_s < WAITS.wall_s) == (WAITS.processor_s, True)


def git(folder, *words):
    identity = ["-c", "user.name=a test", "-c", "user.email=test@localhost"]
    subprocess.run(["git", *identity, *words], cwd=folder, check=True, capture_output=True, timeout=60)


def commit(folder):
    git(folder, "add", "--all")
    git(folder, "commit", "--message=a change")


@pytest.fixture
def clone(checkout):
    (checkout / ".gitignore").write_text("build\n.pytest_cache\n")
    git(checkout, "init")
    commit(checkout)
    return checkout


def forget_records(clone):
    for file in (clone / "build").glob("test-records-*"):
        file.unlink()


def helpers_that_run(clone, file):
    with passes.carried(clone, file):
        return sorted(helper for helper, _, _ in run(clone)[1])


@pytest.mark.long
def test_a_file_carries_the_passes_that_no_later_commit_has_ended(clone):
    file = clone / "build/passes.xz"
    assert helpers_that_run(clone, file) == ["of_a", "of_b"]

    forget_records(clone)
    assert helpers_that_run(clone, file) == []

    forget_records(clone)
    (clone / "of_a.py").write_text("def is_right():\n    return False\n")
    commit(clone)
    assert helpers_that_run(clone, file) == ["of_a"]

    forget_records(clone)
    assert helpers_that_run(clone, file) == ["of_a"]


@pytest.mark.long
def test_a_carried_pass_does_not_hide_a_failure_on_this_machine(clone, monkeypatch):
    file = clone / "build/passes.xz"
    helpers_that_run(clone, file)
    forget_records(clone)
    with monkeypatch.context() as broken:
        broken.setenv("PYTHONPATH", f"{clone / 'build'}{os.pathsep}{os.environ['PYTHONPATH']}")
        (clone / "build/sitecustomize.py").write_text("import of_b\nof_b.is_right = bool\n")
        assert run(clone)[0][FILES[1]].status == "failed"
    assert helpers_that_run(clone, file) == ["of_b"]


@pytest.mark.long
def test_the_file_of_passes_is_no_change_of_the_checkout(clone):
    file = clone / "mine.xz"
    assert helpers_that_run(clone, file) == ["of_a", "of_b"]
    forget_records(clone)
    assert helpers_that_run(clone, file) == []


def test_passes_need_a_file_of_passes_and_a_commit(clone):
    file = clone / "build/passes.xz"
    passes.write(clone, file)
    with pytest.raises(passes.UnusableError, match="allowed: a new file, or one that"):
        passes.read(clone, clone / "pytest.ini")
    with pytest.raises(passes.UnusableError, match="allowed: a file in a folder that exists"):
        passes.read(clone, clone / "nowhere/passes.xz")

    (clone / "of_a.py").write_text("")
    with pytest.raises(passes.UnusableError, match=r"of_a\.py is not committed"):
        passes.read(clone, file)

    shutil.rmtree(clone / ".git")
    git(clone, "init")
    commit(clone)
    with pytest.raises(passes.UnusableError, match="allowed: a clone that has it"):
        passes.read(clone, file)
