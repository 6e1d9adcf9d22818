"""Keep cores busy, since a slow machine must never cause a false verdict."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager

# It also ends when its parent is killed, and so cannot end it.
_SPIN = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"


@contextmanager
def busy_cores():
    """During the block, as many processes spin as ONCEPROOF_DRAWN_BUSY says. Yield them."""
    processes = []
    with ExitStack() as stack:
        for _ in range(int(os.environ.get("ONCEPROOF_DRAWN_BUSY") or 0)):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", _SPIN, str(os.getpid())]))
            stack.callback(process.kill)
            processes.append(process)
        yield processes
