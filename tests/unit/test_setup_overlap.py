"""Setup's tasks run side by side, show how far they are, and leave no process behind."""

import os
import pty
import signal
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import replace

import psutil
import pytest

from onceproof.cli.install import setup_board, setup_overlap
from onceproof.cli.install.setup_task import task
from onceproof.harness.artifacts import meter
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError, Unavailable

# A program with a child, as Go has its compilers. The child's id is written when both are running.
_PROGRAM = "sleep 600 & echo $! >{0}.new; mv {0}.new {0}; wait"
_SETUP = """
import subprocess, sys, time
from onceproof.cli import signals
from onceproof.cli.install import setup_overlap
from onceproof.cli.install.setup_task import task
from onceproof.harness.artifacts import meter

def build():
    with meter.counting("build", 9, "packages") as advance:
        advance(4)
        subprocess.run(sys.argv[1], shell=True)

signals.listen()
image = task("its image", "", print, there=False, after=("Toxiproxy",))
setup_overlap.do([task("Toxiproxy", "", build, there=False), image], None)
"""


def missing(what, do, *after):
    return task(what, f"make {what}", do, there=False, after=after)


def do(*tasks):
    def give_up(_task, error, _board):
        raise error

    setup_overlap.do(tasks, give_up)


def wait_for(file):
    until(file.name, file.exists, deadline_s=60)


def has_ended(file):
    def ended():
        with suppress(psutil.NoSuchProcess):
            return psutil.Process(int(file.read_text())).status() == psutil.STATUS_ZOMBIE
        return True

    return until("the program to end", ended, deadline_s=10)


def test_tasks_overlap_unless_one_comes_after_another(tmp_path, capfd):
    def meet(own, other):
        return lambda: ((tmp_path / own).touch(), wait_for(tmp_path / other), (tmp_path / f"{own} done").touch())

    do(
        missing("c", lambda: subprocess.run("echo *done", shell=True, cwd=tmp_path, check=True), "a", "b", "there"),
        missing("a", meet("a", "b")),
        missing("b", meet("b", "a")),
        task("there", "", lambda: 1 / 0, there=True),
    )
    lines = capfd.readouterr().out.splitlines()
    assert lines[-2] == "setup: a done b done" and lines[-1].startswith("setup: 3 of 3 done: c (")


def test_a_failure_ends_the_others_with_their_programs_and_lets_them_tidy_up(tmp_path):
    def build():
        try:
            subprocess.run(_PROGRAM.format(tmp_path / "id"), shell=True, check=False)
            (tmp_path / "went on").touch()
        finally:
            (tmp_path / "tidied").touch()

    def fail():
        wait_for(tmp_path / "id")
        raise Unavailable("no Java")

    with pytest.raises(Unavailable, match=r"^no Java$"):
        do(missing("build", build), missing("Java", fail), missing("later", (tmp_path / "later").touch, "Java"))
    assert has_ended(tmp_path / "id") and {each.name for each in tmp_path.iterdir()} == {"id", "tidied"}


def test_of_many_failures_at_once_one_is_raised():
    def fail():
        raise Unavailable("no network")

    with pytest.raises(Unavailable):
        do(*(missing(f"download {number}", fail) for number in range(8)))


def test_a_task_that_does_not_heed_the_signal_is_killed(tmp_path, monkeypatch):
    def stuck():
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        subprocess.run(_PROGRAM.format(tmp_path / "id"), shell=True, check=False)

    monkeypatch.setattr(setup_overlap, "_TIDY_DEADLINE_S", 0.2)
    with pytest.raises(HarnessError, match=r"^wrong: ZeroDivisionError: division by zero$"):
        do(missing("stuck", stuck), missing("wrong", lambda: (wait_for(tmp_path / "id"), 1 / 0)))
    assert has_ended(tmp_path / "id")


@pytest.mark.long
def test_apt_is_waited_for(tmp_path, capfd):
    def apt():
        wait_for(tmp_path / "failed")
        time.sleep(1)
        (tmp_path / "installed").touch()

    def killed():
        (tmp_path / "failed").touch()
        os.kill(os.getpid(), signal.SIGKILL)

    with pytest.raises(HarnessError, match=r"^Spark: the process of this setup step was killed"):
        do(replace(missing("an engine", apt), interruptible=False), missing("Spark", killed))
    assert (tmp_path / "installed").exists() and capfd.readouterr().out.count("waiting for an engine") == 1


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda each: each.name)
def test_a_signal_to_setup_leaves_nothing_running(tmp_path, number):
    command = [sys.executable, "-c", _SETUP, _PROGRAM.format(tmp_path / "id")]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as setup:
        try:
            wait_for(tmp_path / "id")
        finally:
            setup.send_signal(number)
    assert has_ended(tmp_path / "id")


def test_a_log_says_how_far_each_task_is_and_what_is_left(capfd, monkeypatch):
    def download():
        with meter.counting("Java", 182_000_000, meter.BYTES) as advance:
            advance(40_000_000)
            time.sleep(1)

    monkeypatch.setattr(setup_board, "_SUMMARY_EVERY_S", 0.2)
    do(missing("Java", download), missing("the readers", print, "Java"))
    printed = capfd.readouterr().out
    assert "setup: working on Java (40 of 182 MB); 1 more to come\n" in printed
    assert "\x1b" not in printed and "\r" not in printed


@pytest.mark.long
def test_a_terminal_has_a_row_for_each_task():
    ours, theirs = pty.openpty()
    environment = {**os.environ, "TERM": "xterm", "COLUMNS": "100"}
    subprocess.run([sys.executable, "-c", _SETUP, "sleep 1"], stdout=theirs, env=environment, check=True, timeout=60)
    os.close(theirs)
    shown = b""
    with suppress(OSError):  # after the last byte
        while True:
            shown += os.read(ours, 65536)
    os.close(ours)
    rows = shown.decode().splitlines()
    assert any("Toxiproxy" in row and "4 of 9 packages" in row for row in rows)
    assert any("its image" in row and "waiting" in row for row in rows)
