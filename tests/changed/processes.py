"""Start and end the processes of pytest that run chosen tests."""

import json
import signal
import subprocess
import sys
from contextlib import suppress

from tests import interrupts

PYTEST = (sys.executable, "-m", "pytest", "-p", "tests.changed.plugin", "--tb=short")
_COLLECT_DEADLINE_S = 600


def say(line):
    print(line, flush=True)  # noqa: T201


def collect(files, *options):
    """List the tests of these files anew, and return whether pytest could import them all."""
    say(f"Looking for the tests of {len(files)} files.")
    command = [*PYTEST, "--collect-only", "-qqq", *options, *files]
    done = subprocess.run(command, capture_output=True, text=True, timeout=_COLLECT_DEADLINE_S, check=False)
    if done.returncode:
        say(done.stdout + done.stderr)
    return not done.returncode


def start(names, chosen, until, options, **of_process):
    """Start pytest on the tests with these ids, which are written to the file `chosen`."""
    chosen.parent.mkdir(parents=True, exist_ok=True)
    chosen.write_text(json.dumps(names))
    files = sorted({name.partition("::")[0] for name in names})
    command = [*PYTEST, *options, f"--chosen={chosen}", f"--until={until}", *files]
    return subprocess.Popen(command, start_new_session=True, **of_process)


def stop(processes):
    """Interrupt those that still run, and give them time to remove their clusters."""
    for process in processes:
        process.send_signal(signal.SIGINT)
    for process in processes:
        with suppress(subprocess.TimeoutExpired):
            process.wait(interrupts.CLEAN_UP_S)
        process.kill()
