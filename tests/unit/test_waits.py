"""A run that has been silent says what it waits for."""

import io
import re
import threading
import time

import pytest
from rich.console import Console

from onceproof.harness.base import progress as progress_module
from onceproof.harness.base import waits
from onceproof.harness.base.deadlines import await_at_most, until, until_none
from onceproof.harness.base.progress import NamedProgress, Progress


@pytest.fixture
def printed(monkeypatch):
    monkeypatch.setattr(progress_module, "_SILENT_WAIT_S", 0.1)
    monkeypatch.setattr(progress_module, "_SILENT_WORK_S", 0.2)
    monkeypatch.setattr(progress_module, "_WATCH_EVERY_S", 0.01)
    monkeypatch.setattr(waits, "_LASTING_S", 0.05)
    return io.StringIO()


def wait_for_line(printed, text, what="worker-1 to commit"):
    until_none(what, lambda: "" if text in printed.getvalue() else "a lag of 12", deadline_s=60, every_s=0.01)


def test_a_silent_wait_is_told_with_its_deadline_and_its_processes(printed):
    with Progress(console=Console(file=printed)) as progress:
        progress.about_wait = lambda wait: f"{wait}; worker-1: in JoinGroup"
        progress.phase("work")
        wait_for_line(printed, "waiting")
    told = r"waiting for worker-1 to commit \(\d+ s so far, at most \d\d s more\); last seen: a lag of 12;\s+worker-1"
    assert re.search(told, printed.getvalue())


def test_the_wait_of_a_fault_is_told_and_not_the_wait_for_that_fault(printed):
    with Progress(console=Console(file=printed)) as progress:
        fault = threading.Thread(target=wait_for_line, args=(printed, "waiting"))
        with waits.awaiting("the fault to end", 900):
            fault.start()
            time.sleep(0.1)
            progress.phase("work")
            fault.join()
    assert "waiting for worker-1 to commit" in printed.getvalue()


def test_a_planned_wait_does_not_suggest_that_a_process_is_stuck(printed):
    with Progress(console=Console(file=printed)) as progress:
        progress.about_wait = lambda wait: f"{wait}; worker-1: in JoinGroup"
        with waits.awaiting("its session to expire", 30, is_planned=True):
            time.sleep(0.1)
            progress.phase("work")
            wait_for_line(printed, "waiting")
    assert "waiting for its session to expire" in printed.getvalue()
    assert "JoinGroup" not in printed.getvalue()


def test_a_deadline_that_is_only_a_safeguard_is_not_told():
    with waits.awaiting("the sweep to end", 4_500) as wait:
        assert wait.line == "waiting for the sweep to end (0 s so far)"


@pytest.mark.parametrize(("waited_s", "seen"), [(10, ""), (80, "OSError: refused")])
def test_an_error_is_told_only_in_the_second_half_of_a_wait(waited_s, seen):
    told = []

    def is_up():
        wait = waits._under_way[-1]
        wait.began = time.monotonic() - waited_s
        told.append(wait.seen)
        if len(told) == 1:
            raise OSError("refused")
        return True

    until("the brokers to start", is_up, deadline_s=60, every_s=0)
    assert told == ["", seen]


def test_work_without_a_wait_names_its_phase(printed):
    with Progress(console=Console(file=printed)) as progress:
        progress.phase("collect")
        deadline = time.monotonic() + 60
        while "has taken" not in printed.getvalue() and time.monotonic() < deadline:
            time.sleep(0.01)
    assert "the phase collect has taken" in printed.getvalue()


def test_a_run_beside_others_does_not_claim_their_waits(printed):
    with Progress(console=Console(file=printed)) as whole, NamedProgress(whole, "copy, seed 2") as named:
        named.phase("work")
        wait_for_line(printed, "has taken", what="a worker of another run")
    assert "copy, seed 2: the phase work has taken" in printed.getvalue()
    assert "another run" not in printed.getvalue()


def test_nothing_is_told_between_runs(printed):
    progress = Progress(console=Console(file=printed))
    progress.phase("work")
    progress.phase("down")
    until("the watch to end", lambda: all(thread.name != "silence" for thread in threading.enumerate()), deadline_s=60)
    assert "waiting" not in printed.getvalue()


def test_a_wait_for_what_need_not_happen_tells_its_own_limit(printed):
    with Progress(console=Console(file=printed)) as progress:
        progress.phase("work")
        assert await_at_most("a retry", lambda: "waiting" in printed.getvalue(), 20, lambda: None)
    assert re.search(r"waiting for a retry \(\d+ s so far, at most (20|1\d) s more\)\n", printed.getvalue())


@pytest.mark.parametrize(
    "text",
    [
        "; ".join(f"worker-{worker}: its OffsetCommit has had no answer for 12 s" for worker in range(4)),
        " ".join(["a-word"] * 100),
    ],
    ids=["clauses", "words"],
)
def test_a_long_line_is_broken_to_fit_and_loses_nothing(printed, text):
    Progress(console=Console(file=printed)).say(text)
    lines = printed.getvalue().splitlines()
    assert max(map(len, lines)) <= 120
    assert printed.getvalue().split()[2:] == text.split()


def test_a_line_is_broken_between_its_clauses_and_never_in_a_path(printed):
    path = "runs/" + "a-long-name/" * 12
    Progress(console=Console(file=printed)).say(f"the report was not written; it is {path}")
    assert [line.strip() for line in printed.getvalue().splitlines()] == [
        "0.0 s  the report was not written;",
        "it is",
        path,
    ]
