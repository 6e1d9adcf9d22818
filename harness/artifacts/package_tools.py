"""Run a tool that downloads packages, such as Go or Ivy, and run it again if the network has failed it.

uv, npm and apt retry with pauses by themselves.
"""

import logging
import re
import subprocess
import time
from collections.abc import Callable

from onceproof.harness.artifacts import transfer

Result = subprocess.CompletedProcess[str]
_OF_THE_NETWORK = re.compile(
    r"(?i)dial tcp|i/o timeout|TLS handshake timeout|connection (reset|refused|timed out)|(connect|read) timed out"
    r"|too many requests|bad gateway|service unavailable|gateway time-?out|internal server error"
    r"|temporary failure in name resolution|host \S+ not found"
)


def with_retries(what: str, run: Callable[[], Result]) -> Result:
    """Return the result of the last attempt. A failure of any other kind gets no second one."""
    for pause_s in transfer.PAUSES_S:
        done = run()
        failure = _OF_THE_NETWORK.search(done.stdout + done.stderr) if done.returncode else None
        if failure is None:
            return done
        logging.getLogger(__name__).info("%s failed (%s); trying again in %g s", what, failure[0], pause_s)
        time.sleep(pause_s)
    return run()
