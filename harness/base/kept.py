"""What `--keep` leaves running for the next command: for how long, and whether that command may use it.

A lock says that a process is using it. A file `idle.json` says that the last one has given it back in order, when, and
with which release. Whatever has neither was in use when its process was killed, and is not used again.
"""

import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from importlib.metadata import version
from pathlib import Path

from filelock import FileLock, Timeout

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput

VARIABLE = "ONCEPROOF_KEEP_S"
_IDLE_S = 1_800
_IDLE_MAX_S = 30 * 86_400
_FILE = "idle.json"
_EVERY_S = 1.0


@dataclass(frozen=True, kw_only=True)
class _Idle:
    release: str
    until: float  # in seconds since the epoch, so that the time counts while a laptop sleeps


def idle_s() -> int:
    """Return for how many seconds what is kept waits for the next command. Raises BadInput for a bad variable."""
    given = os.environ.get(VARIABLE) or str(_IDLE_S)
    if not (given.isascii() and given.isdecimal() and len(given) < 10 and 0 < int(given) <= _IDLE_MAX_S):
        raise BadInput(
            f"{VARIABLE}: {given[:40]!r} is not a valid value of this environment variable; allowed: the seconds from "
            f"1 to {_IDLE_MAX_S}"
        )
    return int(given)


def give_back(folder: Path) -> None:
    """Mark what has this folder as idle. The caller has its lock."""
    idle = _Idle(release=version("onceproof"), until=time.time() + idle_s())
    files.write(folder / _FILE, json.dumps(asdict(idle)))


def take(folder: Path) -> str:
    """Mark it as in use, and return why it must be replaced; empty if it need not. The caller has its lock."""
    idle = _read(folder)
    (folder / _FILE).unlink(missing_ok=True)
    if idle is None:
        return "was not given back by its last command"
    return "" if idle.release == version("onceproof") else f"was started by onceproof {idle.release}"


def is_idle(folder: Path) -> bool:
    """Return whether it has been given back, and not taken since."""
    return _read(folder) is not None


@contextmanager
def when_unwanted(folder: Path, lock_file: Path, *, while_: Callable[[], bool]) -> Iterator[bool]:
    """Wait until nobody uses it and it is not to be kept any longer, and hold its lock during the block.

    Yields False, without the lock, as soon as `while_` is false.
    """
    lock = FileLock(lock_file)
    while while_():
        if _has_expired(folder) and _try(lock):
            try:
                if _has_expired(folder) and while_():
                    yield True
                    return
            finally:
                lock.release()
        time.sleep(_EVERY_S)
    yield False


def _try(lock: FileLock) -> bool:
    try:
        lock.acquire(timeout=0)
    except Timeout:
        return False
    return True


def _has_expired(folder: Path) -> bool:
    idle = _read(folder)
    return idle is None or time.time() > idle.until


def _read(folder: Path) -> _Idle | None:
    with suppress(OSError, ValueError, TypeError):
        return _Idle(**json.loads((folder / _FILE).read_text()))
    return None
