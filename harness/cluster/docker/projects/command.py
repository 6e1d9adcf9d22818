"""Call Docker Compose on a file that onceproof has written."""

import json
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from onceproof.harness.base import docker_engine, host

_POLL_S = 0.05
_VARIABLES_FILE = "variables.json"


def write(path: Path, document: Mapping[str, Any]) -> Path:
    """Write a Compose file into a folder that only this user may read, since it has secrets. Return its path."""
    path.write_text(json.dumps(document), encoding="utf-8")
    return path


def write_variables(folder: Path, variables: Mapping[str, str]) -> None:
    """Store the variables that Compose gets for each file in `folder`, also when another process calls it."""
    write(folder / _VARIABLES_FILE, variables)


def problem(file: Path, *arguments: str, deadline_s: float, abort: Callable[[], None] = lambda: None) -> str:
    """Execute a command of Compose. Return what it has printed if it fails or misses its deadline, or else nothing.

    An exception of `abort`, which is called meanwhile, ends it. So does a signal, and it creates nothing afterwards.
    """
    command = ["docker", "compose", "--ansi", "never", "--file", str(file), *arguments]
    environment = docker_engine.environment() | {"BUILDX_CONFIG": str(file.parent)}
    with suppress(FileNotFoundError):
        environment |= json.loads(file.with_name(_VARIABLES_FILE).read_text(encoding="utf-8"))
    with tempfile.TemporaryFile() as printed:
        process = subprocess.Popen(
            host.ending_with_parent(command),
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=printed,
            stderr=printed,
            start_new_session=True,
        )
        try:
            deadline = time.monotonic() + deadline_s
            while (status := process.poll()) is None and time.monotonic() < deadline:
                abort()
                time.sleep(_POLL_S)
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)  # Compose is a child of the command `docker`
                process.wait()
        printed.seek(0)
        said = printed.read().decode(errors="replace").strip() or "it printed nothing"
    return "" if status == 0 else said if status is not None else f"{said}\nand did not end within {deadline_s:g} s"


def last_words(said: str, characters: int = 400) -> str:
    """Return the end of what a program has printed, as one line."""
    return " ".join(said.split())[-characters:]
