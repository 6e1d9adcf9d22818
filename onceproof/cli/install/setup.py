"""Install what a run needs: Java and jars, and then the images of the runtime `docker` or the programs of `local`.

Setup says in one line each what it will install and change, and then does it side by side (`setup_overlap`). Unless
`docker` is asked for, it goes on with `local` when there can be no engine or no image.
"""

import os
import platform
import sys
from collections.abc import Iterable

from onceproof.cli.install import setup_cache, setup_docker, setup_overlap
from onceproof.cli.install.setup_board import Board
from onceproof.cli.install.setup_task import Task
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput, HarnessError, Unavailable
from onceproof.harness.cluster import runtimes

_READY, _MISSING = 0, 2


def setup(*, dry_run: bool, no_install: bool, runtime: str | None = None) -> int:
    """Set up a runtime (default: ONCEPROOF_RUNTIME, or `auto`). Returns 0 if everything is there, and otherwise 2.

    With `dry_run`, say what is there and what would be done, and with `no_install` only what is missing; both change
    nothing. Raises BadInput when the home cannot be written, and HarnessError when a download or a build fails.
    """
    wanted = runtime or os.environ.get(runtimes.VARIABLE) or "auto"
    if wanted not in runtimes.NAMES:
        where = "runtime" if runtime else runtimes.VARIABLE
        raise BadInput(f"{where}: {wanted!r:.60}; allowed: {', '.join(runtimes.NAMES)}")
    try:
        if platform.system() != "Linux":
            raise Unavailable(f"Linux: {platform.system()} is not supported yet")
        if dry_run or no_install:
            return _report(wanted, dry_run=dry_run)
        paths.made(paths.home())
        _install(wanted)
    except Unavailable as error:
        print(f"setup: missing: {error}", file=sys.stderr)  # noqa: T201
        return _MISSING
    return _READY


def _report(wanted: str, *, dry_run: bool) -> int:
    containers = _docker_tasks(wanted)
    tasks = [*setup_cache.for_every_runtime(), *(containers or setup_cache.for_local())]
    if dry_run:
        for each in tasks:
            for line in [f"would {action}" for action in each.actions] or [f"there: {each.what}"]:
                _say(line)
        return _READY
    for action in _actions(tasks):
        print(f"setup: not done: {action}", file=sys.stderr)  # noqa: T201
    return _MISSING if _actions(tasks) else _READY


def _install(wanted: str) -> None:
    containers = _docker_tasks(wanted)
    tasks = [*setup_cache.for_every_runtime(), *(containers or setup_cache.for_local())]
    for action in _actions(tasks):
        _say(f"will {action}")

    def instead(failed: Task, error: Exception, board: Board) -> list[Task]:
        of_docker = failed in containers and failed.what != setup_cache.TOXIPROXY and isinstance(error, HarnessError)
        if not of_docker or wanted == "docker" or runtimes.detected().name == "docker":
            raise error
        board.say(_going_on_with_local(error))
        local = setup_cache.for_local()
        for action in _actions(local):
            if action not in _actions(tasks):
                board.say(f"will {action}")
        return local

    setup_overlap.do(tasks, instead)


def _docker_tasks(wanted: str) -> list[Task]:
    """Return the tasks of the runtime `docker`; none if the runtime is `local`."""
    if wanted == "local":
        return []
    try:
        return setup_docker.tasks(asked_for=wanted == "docker")
    except Unavailable as error:
        if wanted == "docker":
            raise Unavailable(f"a Docker engine with Compose v2: {error}") from None
        _say(_going_on_with_local(error))
        return []


def _going_on_with_local(error: Exception) -> str:
    return f"going on with the runtime local: {' '.join(str(error).split())}"


def _actions(tasks: Iterable[Task]) -> list[str]:
    return [action for each in tasks for action in each.actions]


def _say(line: str) -> None:
    print(f"setup: {line}", flush=True)  # noqa: T201
