"""Ctrl-C, SIGTERM and SIGHUP: the first one ends a command in order, a second one ends it at once.

Work that is interrupted ends its processes and removes its cluster. That takes some seconds, in which a second signal
ends the command with all its processes; containers and files are then left for `onceproof clean`.
"""

import os
import signal
import sys
import threading
import time
from contextlib import suppress
from types import FrameType

import psutil

from onceproof.cli.early import heard
from onceproof.harness.base.errors import Signalled

_FIRST = "onceproof: interrupted; stopping all processes that it started (interrupt again to quit at once)"
_SECOND = "onceproof: quit without cleaning up; `onceproof clean` removes the containers and files that may be left"
_AGAIN_S = 0.1
_ECHO_S = 0.2  # timeout(1) sends SIGTERM to its command, and at once to the whole group

_received = signal.SIGINT
_received_at = 0.0
_unraisable = sys.unraisablehook


def status() -> int:
    """Return the exit status of a command that a signal interrupted: 128 plus the number of the signal."""
    return 128 + _received


def listen() -> None:
    """Handle the signals, except those that the process was told to ignore."""
    global _unraisable
    for each in heard():
        signal.signal(each, _end)
    if sys.unraisablehook is not _dropped:
        _unraisable, sys.unraisablehook = sys.unraisablehook, _dropped


def leave() -> None:
    """Let the process finish its exit after a signal, since an exception would now print a traceback."""
    for each in heard():
        signal.signal(each, _end_at_next)


def _end_at_next(_number: int, _frame: FrameType | None) -> None:
    for each in heard():
        signal.signal(each, _end_at_once)


def _end(number: int, _frame: FrameType | None) -> None:
    """End the work by `Signalled`, a KeyboardInterrupt. The next signal ends the process."""
    global _received, _received_at
    _received_at = time.monotonic()
    _received = signal.Signals(number)
    _end_at_next(number, None)
    _say(_FIRST)
    raise Signalled


def _dropped(unraisable: "sys.UnraisableHookArgs") -> None:
    """Interrupt the work again in a moment, if `Signalled` was raised in a finalizer or in a callback from C.

    Python drops an exception there, and the command would go on as if no signal had come.
    """
    if not isinstance(unraisable.exc_value, Signalled):
        _unraisable(unraisable)
        return
    signal.signal(_received, _end_again)
    again = threading.Timer(_AGAIN_S, signal.pthread_kill, (threading.get_ident(), _received))
    again.daemon = True
    again.start()


def _end_again(number: int, _frame: FrameType | None) -> None:
    _end_at_next(number, None)
    raise Signalled


def _end_at_once(number: int, _frame: FrameType | None) -> None:
    """End this process and all processes that it started, without any cleanup."""
    if number == _received == signal.SIGTERM and time.monotonic() - _received_at < _ECHO_S:
        return
    _say(_SECOND)
    with suppress(psutil.Error):
        for child in psutil.Process().children(recursive=True):
            with suppress(psutil.Error):
                child.kill()
    os._exit(128 + number)


def _say(text: str) -> None:
    """Print a line on stderr. If the terminal is gone, all later output is thrown away instead of raising errors."""
    try:
        os.write(sys.stderr.fileno(), f"{text}\n".encode())  # print() must not be called again by a handler
    except OSError:
        nothing = os.open(os.devnull, os.O_WRONLY)
        for stream in (1, 2):
            os.dup2(nothing, stream)
