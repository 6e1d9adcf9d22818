"""Does the tasks of setup side by side: each starts when those that it comes `after` have ended.

Each task is a forked process with a process group of its own, so that the first failure, or a signal, can end the
others together with their programs. Threads would not do: a thread takes a program that was killed for one that has
failed, and notes in the cache that this Java makes no archive, for example.
"""

import logging
import os
import pickle
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress
from multiprocessing import connection
from types import FrameType
from typing import NoReturn

from onceproof.cli.install import setup_board
from onceproof.cli.install.setup_task import Task
from onceproof.harness.artifacts import meter
from onceproof.harness.base import host
from onceproof.harness.base.errors import BadInput, HarnessError, Signalled, in_a_line

_LOOK_EVERY_S = 0.1
_TIDY_DEADLINE_S = 3
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def do(tasks: Sequence[Task], instead: Callable[[Task, Exception, setup_board.Board], Sequence[Task]]) -> None:
    """Do the tasks that have actions. When it returns or raises, none of their processes is left.

    `instead` gets a task that has failed, and its error. It raises, or returns tasks that replace this one and all that
    come after it.
    """
    waiting = [each for each in tasks if each.actions]
    running: list[_Process] = []
    done: list[str] = []
    with setup_board.opened() as board:
        try:
            while waiting or running:
                unfinished = {each.what for each in (*waiting, *(process.task for process in running))}
                for each in [each for each in waiting if unfinished.isdisjoint(each.after)]:
                    waiting.remove(each)
                    _start(each, running)
                connection.wait([each.pipe for each in running], _LOOK_EVERY_S)
                for process in [each for each in running if each.has_ended(board)]:
                    running.remove(process)
                    if process.error:
                        others = instead(process.task, process.error, board)
                        waiting = _without_successors(waiting, process.task.what)
                        waiting += [each for each in others if each.actions and each.what not in {*unfinished, *done}]
                    else:
                        done.append(process.task.what)
                        count = f"{len(done)} of {len(done) + len(running) + len(waiting)}"
                        board.say(f"{count} done: {process.task.what} ({process.seconds():.0f} s)")
                if running:
                    shown = {each.task.what: (each.seconds(), each.reading) for each in running}
                    board.show(shown, [each.what for each in waiting])
        finally:
            _end(running, board)


def _without_successors(tasks: Sequence[Task], failed: str) -> list[Task]:
    gone = {failed}
    while more := {each.what for each in tasks if not gone.isdisjoint(each.after)} - gone:
        gone |= more
    return [each for each in tasks if each.what not in gone]


def _start(task: Task, running: list["_Process"]) -> None:
    """Add a process to `running`. No signal is heard until it is there, and the process has its own handlers."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
    try:
        running.append(_Process(task))
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _end(running: Sequence["_Process"], board: setup_board.Board) -> None:
    """Give the tasks a moment to remove their unfinished files, and kill what is left. Wait for those that use apt."""
    ended = [each for each in running if each.task.interruptible and not each.has_ended(None)]
    for each in ended:
        os.kill(each.pid, signal.SIGTERM)
    deadline = time.monotonic() + _TIDY_DEADLINE_S
    for each in ended:
        while not each.has_ended(None) and time.monotonic() < deadline:
            time.sleep(_LOOK_EVERY_S / 10)
        each.kill()
    for each in running:
        while not each.has_ended(board):  # its script has a deadline
            board.say(
                f"waiting for {each.task.what} to finish before setup stops, since an interrupted apt-get leaves "
                "broken packages"
            )
            time.sleep(_LOOK_EVERY_S)


class _Process:
    """A task at work. It sends readings and its outcome through a pipe, and prints to a file, which never blocks."""

    def __init__(self, task: Task) -> None:
        self.task = task
        self.reading: meter.Reading | None = None
        self.error: Exception | None = None
        self._began = time.monotonic()
        self._printed = tempfile.TemporaryFile()  # noqa: SIM115 (`kill` closes it)
        self._passed_on = 0
        self.pipe, theirs = connection.Pipe(duplex=False)
        sys.stdout.flush()
        sys.stderr.flush()
        self.pid = os.fork()
        if not self.pid:
            self.pipe.close()
            _work(task, theirs, self._printed.fileno())
        with suppress(OSError):  # as the child does, so that the group exists whichever of the two is first
            os.setpgid(self.pid, self.pid)
        theirs.close()

    def seconds(self) -> float:
        return time.monotonic() - self._began

    def has_ended(self, board: setup_board.Board | None) -> bool:
        """Take what the task has sent and printed, and return whether it has ended. `error` then tells how."""
        if self.pipe.closed:
            return True
        ended = False
        try:
            while not ended and self.pipe.poll():
                match self.pipe.recv():
                    case ["ended", error]:
                        ended, self.error = True, error
                    case ["reading", reading]:
                        self.reading = reading
        except (EOFError, OSError):
            ended, self.error = (
                True,
                HarnessError(
                    f"{self.task.what}: the process of this setup step was killed, perhaps for lack of memory; free "
                    "some memory and run `onceproof setup` again"
                ),
            )
        lines = os.pread(self._printed.fileno(), 1 << 20, self._passed_on)
        lines = lines if ended else lines[: lines.rfind(b"\n") + 1]
        self._passed_on += len(lines)
        for line in lines.decode(errors="replace").splitlines():
            if board:
                board.say(line.removeprefix("setup: "))
        if ended:
            self.kill()
        return ended

    def kill(self) -> None:
        """End the process and its programs. An engine that it has started has a session of its own, and stays."""
        if not self.pipe.closed:
            self.pipe.close()
            self._printed.close()
            with suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)


def _work(task: Task, pipe: connection.Connection, printed: int) -> NoReturn:
    """Do a task in the forked process, which must not return into the code of its parent."""
    try:
        os.setpgid(0, 0)
        os.nice(task.niceness)
        for each in _SIGNALS:
            signal.signal(each, _interrupt)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
        os.dup2(printed, 1)
        os.dup2(printed, 2)
        sys.stdout = sys.stderr = open(printed, "w", buffering=1, errors="replace")  # noqa: SIM115
        logging.getLogger("onceproof").handlers = [logging.StreamHandler()]
        meter.listen(lambda reading: pipe.send(("reading", reading)))
        if task.interruptible:
            _end_with_parent()
        pipe.send(("ended", _error_of(task)))
    finally:
        os._exit(0)


def _error_of(task: Task) -> Exception | None:
    try:
        task.do()
    except (BadInput, HarnessError, OSError) as error:
        with suppress(Exception):
            kept: Exception = pickle.loads(pickle.dumps(error))
            return kept
        return HarnessError(f"{task.what}: {in_a_line(error)}")
    except Exception as error:
        traceback.print_exc()
        return HarnessError(f"{task.what}: {in_a_line(error)}")
    return None


def _interrupt(_number: int, _frame: FrameType | None) -> None:
    raise Signalled


def _end_with_parent() -> None:
    """If setup is killed, kill this group, which a signal to setup's own group does not reach."""
    signal.signal(signal.SIGUSR1, lambda *_: os.killpg(0, signal.SIGKILL))
    host.end_with_parent(signal.SIGUSR1)
