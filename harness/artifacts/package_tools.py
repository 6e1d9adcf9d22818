"""Run a tool that downloads packages, such as Go or Ivy, and run it again if the network has failed it.

uv, npm and apt retry with pauses by themselves.
"""

import logging
import re
import subprocess
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from onceproof.harness.artifacts import transfer
from onceproof.harness.base import programs

Result = subprocess.CompletedProcess[str]
_OF_THE_NETWORK = re.compile(
    r"(?i)dial tcp|i/o timeout|TLS handshake timeout|connection (reset|refused|timed out)|(connect|read) timed out"
    r"|too ?many ?requests|bad gateway|service unavailable|gateway time-?out|internal server error"
    r"|temporary failure in name resolution|host \S+ not found"
)


def output(command: Sequence[str], *, deadline_s: float, stdin: str = "", folder: Path | None = None) -> str:
    """Return what a tool prints. Raises HarnessError if its last attempt fails."""
    what = " ".join(command)
    attempt = partial(programs.run, what, command, deadline_s=deadline_s, stdin=stdin, folder=folder)
    return programs.printed(what, with_retries(what, attempt))


def pause_after(what: str, error: str, pause_s: float) -> bool:
    """Pause if an error is one of the network, and return whether it is."""
    if failure := _OF_THE_NETWORK.search(error):
        logging.getLogger(__name__).info("%s failed (%s); trying again in %g s", what, failure[0], pause_s)
        time.sleep(pause_s)
    return bool(failure)


def with_retries(what: str, run: Callable[[], Result]) -> Result:
    """Return the result of the last attempt. A failure of any other kind gets no second one."""
    for pause_s in transfer.PAUSES_S:
        done = run()
        if not done.returncode or not pause_after(what, done.stdout + done.stderr, pause_s):
            return done
    return run()
