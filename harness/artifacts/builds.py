"""Builds an application with its own toolchain before a run, into a folder of the cache.

built(("go", "build", "-o", "{build}/copier", "."), place)    → ~/.cache/onceproof/builds/copier-<hash>
"""

import hashlib
import shutil
from collections.abc import Sequence
from functools import cache, partial
from pathlib import Path

from onceproof.harness.artifacts import package_tools
from onceproof.harness.base import programs, users_java
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.paths import builds_dir, made
from onceproof.harness.base.redaction import Redaction, data_without_passwords, secrets_in

_DEADLINE_S = 600
_SAID_MAX = 400


def folder(command: Sequence[str], place: Path) -> Path:
    """Return the folder `{build}` of a command with the working folder `place`."""
    digest = hashlib.sha256("\0".join((str(place), *command)).encode()).hexdigest()[:8]
    return builds_dir() / f"{place.name}-{digest}"


@cache
def built(command: tuple[str, ...], place: Path) -> Path:
    """Run a command that builds an application in its working folder, and return the folder that it has filled.

    It is run once in each process of onceproof, however many runs use it. Raises BadInput when its program is missing,
    or with the last lines of its output when it fails.
    """
    environment = users_java.environment()
    if shutil.which(command[0], path=environment.get("PATH")) is None:
        program = data_without_passwords(command[0])
        raise BadInput(f"app.build: {program!r:.80}: no such program; allowed: one that is installed")
    target = made(folder(command, place))
    filled = [each.replace("{build}", str(target)) for each in command]
    run = partial(
        programs.run,
        f"app.build: {command[0]}",
        filled,
        deadline_s=_DEADLINE_S,
        folder=place,
        environment=environment,
        failure=BadInput,
    )
    done = package_tools.with_retries("app.build", run)
    if done.returncode != 0:
        said = " ".join(Redaction(secrets=secrets_in(command)).text(done.stdout + done.stderr).split())[-_SAID_MAX:]
        raise BadInput(f"app.build: {command[0]} ended with exit status {done.returncode}: {said}")
    return target
