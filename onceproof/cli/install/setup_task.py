"""One thing that setup makes, and the tasks of the scripts in `ci/`, which do what needs a shell or root."""

import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass

from onceproof.harness.base import docker_engine, paths
from onceproof.harness.base.errors import HarnessError, Unavailable

VENV_SCRIPT = "python.sh"
_FAILED = 3
_SCRIPT_DEADLINE_S = 1800


@dataclass(frozen=True, kw_only=True)
class Task:
    """What is made, the `actions` that make it (none if it is there), and the function that does them.

    `after` has the `what` of each task that must end first, if setup has it to do. A task that is not `interruptible`
    is waited for after a failure or a signal. One with a `niceness` leaves the processors to the others.
    """

    what: str
    actions: tuple[str, ...]
    do: Callable[[], object]
    after: tuple[str, ...] = ()
    interruptible: bool = True
    niceness: int = 0


def task(
    what: str, action: str, do: Callable[[], object], *, there: bool, after: tuple[str, ...] = (), niceness: int = 0
) -> Task:
    """Return a task of one action."""
    return Task(what=what, actions=() if there else (action,), do=do, after=after, niceness=niceness)


def of_script(what: str, *command: str, after: tuple[str, ...] = ()) -> Task:
    """Return the task of a script, whose dry run tells the actions. Raises Unavailable if it could not do them."""
    lines = run_script(*command, dry_run=True).splitlines()
    actions = tuple(line.removeprefix("setup: would ") for line in lines if line.startswith("setup: would "))
    by_apt = any("apt-get" in each or "from packages" in each for each in actions)
    return Task(what=what, actions=actions, do=lambda: run_script(*command), after=after, interruptible=not by_apt)


def run_script(name: str, *arguments: str, dry_run: bool = False) -> str:
    """Run a script; return what a dry run has printed. Raises Unavailable with its last line when it fails.

    After a download that has failed (status 3), it raises HarnessError.
    """
    environment = {
        **(os.environ if name == VENV_SCRIPT else docker_engine.environment()),
        "ONCEPROOF_HOME": str(paths.home()),  # absolute, because the scripts change their folder
        "ONCEPROOF_PYTHON": sys.executable,
        "ONCEPROOF_DRY_RUN": "1" if dry_run else "",
        "ONCEPROOF_NO_PACKAGES": os.environ.get("ONCEPROOF_NO_PACKAGES", ""),
    }
    try:
        done = subprocess.run(
            ["bash", str(paths.ci_dir() / name), *arguments],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE if dry_run else None,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            timeout=_SCRIPT_DEADLINE_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise Unavailable(f"{name} did not end within {_SCRIPT_DEADLINE_S} s") from None
    if done.returncode != 0:
        last = done.stderr.strip().rpartition("\n")[2].removeprefix("setup: missing: ")
        if done.returncode == _FAILED:
            raise HarnessError(last.removeprefix("setup: failed: "))
        raise Unavailable(last or f"{name} ended with status {done.returncode}")
    return done.stdout or ""
