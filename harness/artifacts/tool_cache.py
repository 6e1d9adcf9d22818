"""Keeps the programs that a machine lacks in the cache, one folder each.

    kept("toxiproxy-2.12.0", build)    → ~/.cache/onceproof/tools/toxiproxy-2.12.0

A folder is filled under a hidden name and then renamed, so it is complete if it exists. `onceproof clean` removes what
a killed process has left.
"""

import shutil
from collections.abc import Callable
from pathlib import Path

from filelock import FileLock, Timeout

from onceproof.harness.base import paths
from onceproof.harness.base.errors import HarnessError

_LOCK_DEADLINE_S = 1800


def folder(name: str) -> Path:
    """Return the folder of a tool, which may not exist yet."""
    return paths.home() / "tools" / name


def kept(name: str, program: str, fill: Callable[[Path, Path], None], parent: Path | None = None) -> Path:
    """Return the path of a tool's `program`, which is given relative to its folder; make the folder if it lacks it.

    `fill(content, scratch)` gets two empty folders: the first becomes the tool's, and the second is thrown away.
    With `parent`, the tool is kept there, and not in the cache.
    Raises HarnessError when the cache cannot be written, or another process takes too long for the same tool.
    """
    target = parent / name if parent else folder(name)
    if (target / program).exists():
        return target / program
    hidden = paths.made(target.parent) / f".{name}"
    try:
        with FileLock(f"{hidden}.lock", timeout=_LOCK_DEADLINE_S):
            if not (target / program).exists():
                _make(target, hidden, fill)
    except Timeout:
        raise HarnessError(
            f"{name}: after {_LOCK_DEADLINE_S} s, another process is still fetching it; try again when that download "
            "has finished"
        ) from None
    except OSError as error:
        raise HarnessError(f"{name}: cannot be put into {target.parent}: {error.strerror or error}") from None
    return target / program


def _make(target: Path, hidden: Path, fill: Callable[[Path, Path], None]) -> None:
    content, scratch = hidden / "content", hidden / "scratch"
    shutil.rmtree(hidden, ignore_errors=True)
    try:
        content.mkdir(parents=True)
        scratch.mkdir()
        fill(content, scratch)
        shutil.rmtree(target, ignore_errors=True)
        content.rename(target)
    finally:
        shutil.rmtree(hidden, ignore_errors=True)
