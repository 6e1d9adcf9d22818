"""Run another program to its end, with a deadline, and take what it prints."""

import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from onceproof.harness.base import users_java
from onceproof.harness.base.errors import HarnessError

_SAID_MAX = 300
_READ_MAX = 65_536


def run(
    what: str,
    command: Sequence[str | Path],
    *,
    deadline_s: float,
    stdin: str = "",
    folder: Path | None = None,
    environment: Mapping[str, str] | None = None,
    failure: type[Exception] = HarnessError,
) -> subprocess.CompletedProcess[str]:
    """Return the result of a program, whatever its exit status is.

    Raises `failure`, which names the program as `what`, when it cannot be started or does not end in time.
    """
    try:
        return subprocess.run(
            command,
            input=stdin,
            cwd=folder,
            env=environment,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=deadline_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise failure(f"{what} did not end within {deadline_s} s") from None
    except OSError as error:
        raise failure(f"{what} cannot be started: {error.strerror}") from None


def output(
    what: str,
    command: Sequence[str | Path],
    *,
    deadline_s: float,
    stdin: str = "",
    folder: Path | None = None,
    environment: Mapping[str, str] | None = None,
) -> str:
    """Return what a program prints. Raises HarnessError as `run` does, and with the end of its stderr when it fails."""
    done = run(what, command, deadline_s=deadline_s, stdin=stdin, folder=folder, environment=environment)
    return printed(what, done)


def printed(what: str, done: subprocess.CompletedProcess[str]) -> str:
    """Return what a program has printed. Raises HarnessError with the end of its stderr if it has failed."""
    if done.returncode:
        said = " ".join(done.stderr.split())[-_SAID_MAX:] or "(nothing on stderr)"
        raise HarnessError(f"{what} ended with exit status {done.returncode}: {said}")
    return done.stdout


def detached(
    what: str, command: Sequence[str], *, deadline_s: float, folder: Path, redact: Callable[[str], str]
) -> None:
    """Run a user's program that may leave a daemon behind. Raises HarnessError, with its last output, if it fails.

    It prints to a file, since a daemon would hold a pipe open, and die of it when this process ends. It has a session
    of its own, so that Ctrl-C reaches neither it nor the daemon. After the deadline, its process group is killed.
    """
    with tempfile.TemporaryFile() as printed:
        try:
            process = subprocess.Popen(
                command,
                cwd=folder,
                env=users_java.environment(),
                stdin=subprocess.DEVNULL,
                stdout=printed,
                stderr=printed,
                start_new_session=True,
            )
        except OSError as error:
            raise HarnessError(f"{what} cannot be started: {error.filename}: {error.strerror}") from None
        try:
            if not (status := process.wait(deadline_s)):
                return
            problem = f"ended with exit status {status}"
        except subprocess.TimeoutExpired:
            problem = f"did not end within {deadline_s:g} s"
        finally:
            if process.poll() is None:  # also after a signal, so that it cannot act after whatever is done next
                with suppress(OSError):
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()
        end = os.pread(printed.fileno(), _READ_MAX, max(0, os.fstat(printed.fileno()).st_size - _READ_MAX))
    said = " ".join(redact(end.decode(errors="replace")).split())[-_SAID_MAX:]
    raise HarnessError(f"{what} {problem}: {said or '(it printed nothing)'}")
