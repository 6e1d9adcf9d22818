"""`make test-all` can be resumed."""

import subprocess

import pytest

from tests import parts

TESTS = """
from pathlib import Path
HERE = Path(__file__).parent

def test_once():
    (HERE / "ran").touch(exist_ok=False)

def test_mended():
    assert (HERE / "mended").exists()
"""


def test_only_what_has_not_passed_is_run_again(tmp_path, capsys):
    (tmp_path / "test_a.py").write_text(TESTS)
    two = {"a": [*parts.PYTEST, "-c", "/dev/null", "--rootdir", tmp_path, tmp_path], "b": ["mkdir", tmp_path / "b"]}
    assert parts.run(two, tmp_path / "kept", minutes=0) == 3
    assert parts.run(two, tmp_path / "kept") == 1
    assert "| b | passed |" in capsys.readouterr().out
    (tmp_path / "mended").touch()
    assert parts.run(two, tmp_path / "kept") == 0


def test_each_change_is_other_code(tmp_path):
    names = []
    commit = "git add . && git -c user.name=test -c user.email=test@localhost commit --allow-empty -m a"
    for step in (f"git init && {commit}", "echo 1 > a", "echo 2 > a", commit, "echo 3 > a", "git checkout a"):
        subprocess.run(["sh", "-c", step], cwd=tmp_path, check=True)
        names.append(parts.code_name(tmp_path))
    assert (len(set(names)), names[-1]) == (5, names[3])


def test_each_file_of_tests_is_in_a_part():
    named = {parts.ROOT / word for command in parts.all_parts().values() for word in command if "tests/" in word}
    assert [each for each in parts.ROOT.glob("tests/**/test_*.py") if named.isdisjoint((each, *each.parents))] == []


@pytest.mark.parametrize("count", [1, 3, 4])
def test_each_part_is_in_exactly_one_shard(count):
    every = parts.all_parts()
    shards = [parts.shard(every, f"{number}/{count}") for number in range(1, count + 1)]
    assert sorted(part for each in shards for part in each.items()) == sorted(every.items())
    assert max(map(len, shards)) - min(map(len, shards)) <= 1


@pytest.mark.parametrize("which", ["0/4", "5/4", "1/0", "2", "a/b", "999/999"])
def test_a_shard_without_parts_is_refused(which):
    with pytest.raises(ValueError, match=f"SHARD: {which}; allowed: K/N"):
        parts.shard(parts.all_parts(), which)
