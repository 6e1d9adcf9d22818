"""A test worker that dies ends the whole run."""

import subprocess
import sys
from pathlib import Path

import pytest

TESTS = """
import os, pathlib, time, pytest

@pytest.mark.xdist_group("a")
def test_dies():
    os.kill(os.getpid(), 9)

@pytest.mark.xdist_group("b")
@pytest.mark.parametrize("nth", range(60))
def test_other(nth):
    time.sleep(1)
    pathlib.Path(f"done-{nth}").touch()
"""


@pytest.mark.long
def test_the_other_worker_does_not_finish_its_tests(tmp_path):
    (tmp_path / "test_a.py").write_text(TESTS)
    (tmp_path / "conftest.py").write_text((Path(__file__).parents[1] / "conftest.py").read_text())
    command = [sys.executable, "-m", "pytest", "-n2", "--dist=loadgroup", "--max-worker-restart=0"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 1 and "a test worker died in test_a.py::test_dies" in done.stdout + done.stderr
    assert not (tmp_path / "done-59").exists()
