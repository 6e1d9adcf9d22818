"""`make test-all` and `make release-check` leave nothing out, and can be resumed."""

import re
import signal
import subprocess
import sys

import pytest

from onceproof.cli.parser import parser
from onceproof.harness.model import registry
from onceproof.harness.model.scenarios import scenario
from tests import live_runs, parts, release_check
from tests.chaos.test_scenarios import ALL

TESTS = """
from pathlib import Path
HERE = Path(__file__).parent / "build"  # whose files are no change

def test_once():
    (HERE / "ran").touch(exist_ok=False)

def test_mended():
    assert (HERE / "mended").exists()
"""


@pytest.mark.long
def test_only_what_has_not_passed_is_run_again(tmp_path, capsys):
    (tmp_path / "test_a.py").write_text(TESTS)
    two = {"a": [*parts.PYTEST, "-c", "/dev/null", "--rootdir", tmp_path, tmp_path], "b": ["mkdir", tmp_path / "b"]}
    assert parts.run(two, tmp_path / "build/kept", minutes=0) == 3
    assert parts.run(two, tmp_path / "build/kept") == 1
    assert "| b | passed |" in capsys.readouterr().out
    (tmp_path / "build/mended").touch()
    assert parts.run(two, tmp_path / "build/kept") == 0


@pytest.mark.parametrize(("clean_up_s", "is_clean"), [(60, True), (0, False)])
@pytest.mark.long
def test_ctrl_c_leaves_a_part_time_to_clean_up(tmp_path, clean_up_s, is_clean):
    part = ["sh", "-c", "trap 'sleep 2; touch clean; exit' INT; sleep 1; kill -INT 0"]
    code = f"from tests import interrupts; interrupts.status_of({part}, {clean_up_s}, cwd={str(tmp_path)!r})"
    command = ["env", "--default-signal=INT", sys.executable, "-c", code]
    with (tmp_path / "said").open("w") as said:  # a pipe would wait for the part, whatever its parent does
        done = subprocess.run(command, cwd=parts.ROOT, stderr=said, start_new_session=True, timeout=90, check=False)
    assert (done.returncode, (tmp_path / "clean").exists()) == (-signal.SIGINT, is_clean)
    assert ("still running" in (tmp_path / "said").read_text()) != is_clean


def test_each_change_is_other_code(tmp_path):
    names = []
    commit = "git add . && git -c user.name=test -c user.email=test@localhost commit --allow-empty -m a"
    for step in (f"git init && {commit}", "echo 1 > a", "echo 2 > a", commit, "echo 3 > a", "git checkout a"):
        subprocess.run(["sh", "-c", step], cwd=tmp_path, check=True)
        names.append(parts.code_name(tmp_path))
    assert (len(set(names)), names[-1]) == (5, names[3])


def test_all_recordings_together_stay_small():
    recorded = [*parts.ROOT.glob("tests/**/*.tar.xz"), *parts.ROOT.glob("tests/mutants/runs/**/*.*")]
    assert 0 < sum(each.stat().st_size for each in recorded) < 15_000_000


def test_each_file_of_tests_is_in_a_part():
    words = (word for part in parts.all_parts().values() for word in (part if isinstance(part, list) else [part]))
    named = {parts.ROOT / word for word in words if "tests/" in word}
    assert [each for each in parts.ROOT.glob("tests/**/test_*.py") if named.isdisjoint((each, *each.parents))] == []


@pytest.mark.parametrize("count", [1, 3, 4])
def test_each_part_is_in_exactly_one_shard(count):
    every = parts.all_parts()
    shards = [parts.shard(every, f"{number}/{count}") for number in range(1, count + 1)]
    assert sorted(part for each in shards for part in each.items()) == sorted(every.items())
    seconds = [sum(parts.durations(each).values()) for each in shards]
    assert max(seconds) <= 1.02 * min(seconds)


@pytest.mark.parametrize("which", ["0/4", "5/4", "1/0", "2", "a/b", "999/999"])
def test_a_shard_without_parts_is_refused(which):
    with pytest.raises(ValueError, match=f"SHARD: {which}; allowed: K/N"):
        parts.shard(parts.all_parts(), which)


@pytest.mark.long
def test_a_release_has_a_live_run_of_each_fault_store_and_command():
    loaded = (scenario.load(ALL[name]) for name in (*live_runs.CONTROLS, *live_runs.SCENARIOS))
    faults = {fault.name for each in loaded for fault in each.faults}
    assert faults | live_runs.OTHER_FAULTS.keys() == set(registry.names("fault")), "add it to tests/live_runs.py"
    assert live_runs.STORES.keys() == set(registry.names("store"))
    assert live_runs.COMMANDS.keys() == set(re.findall(r"^  ([a-z]+)  ", parser().format_help(), re.MULTILINE))
    tests = [each for part in live_runs.by_part().values() for each in part]
    command = [sys.executable, "-m", "pytest", "--collect-only", "-m", "not replayed", "-q", *tests]
    collected = subprocess.check_output(command, cwd=parts.ROOT, text=True).splitlines()
    selected = {each: sum(line.startswith(each) for line in collected) for each in tests}
    assert selected.pop(live_runs.node_id("wire:")) > 1  # the only name that stands for several tests
    assert set(selected.values()) == {1}


@pytest.mark.long
def test_a_release_fails_with_a_live_test_that_is_skipped_or_a_part_that_is_left(tmp_path):
    skipping = TESTS.replace('assert (HERE / "mended").exists()', '(HERE / "mended").exists() or pytest.skip()')
    (tmp_path / "test_a.py").write_text(f"import pytest{skipping}")
    one = {
        "a": [*parts.PYTEST, "-p", "tests.conftest", "--no-skips", "-c", "/dev/null", "--rootdir", tmp_path, tmp_path]
    }
    assert parts.run(one, tmp_path / "build/kept") == 1
    (tmp_path / "build/mended").touch()
    assert [parts.run(one, tmp_path / "build/kept", due=each) for each in ("ab", "a")] == [3, 0]


def test_a_release_is_checked_as_it_was_committed(tmp_path):
    (tmp_path / "ci").mkdir()
    (tmp_path / "ci/java.sh").write_text('grep -q committed code && exit "$6"')
    (tmp_path / "Makefile").write_text("test-programs:\n")
    commit = "git init && git add . && git -c user.name=test -c user.email=test@localhost commit -m a"
    subprocess.run(["sh", "-c", f"echo committed >code && {commit} && echo edited >code"], cwd=tmp_path, check=True)
    assert release_check.check(tmp_path, ["3"]) == 3
    [tree] = (tmp_path / "build/release-check").iterdir()
    (tree / "new").touch()
    assert release_check.check(tmp_path, ["0"]) == 2
    (tree / "new").unlink()
    assert (release_check.check(tmp_path, ["0"]), tree.exists()) == (0, False)
