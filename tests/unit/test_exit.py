"""Signals at awkward moments: while the command exits, and where Python drops an exception."""

import subprocess
import sys

import pytest

_SCRIPT = """
import atexit, os, signal, sys
from onceproof.cli.main import main
atexit.register(lambda: os.kill(os.getpid(), signal.SIGTERM))
sys.argv[1:] = ["completion", "bash"]
sys.exit(main())
"""
# The first finalizer gets the signal, and each further one gets its repetition.
_IN_FINALIZERS = """
import os, signal, sys, time
from onceproof.cli import signals
class Signalling:
    def __del__(self):
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(20)
class Slow:
    def __del__(self):
        time.sleep(20)
class Failing:
    def __del__(self):
        raise ValueError("of a finalizer")
signals.listen()
Failing()
try:
    Signalling()
    for _ in range(int(sys.argv[1])):
        Slow()
    time.sleep(20)
except KeyboardInterrupt:
    time.sleep(0.5)  # its clean-up, which nothing interrupts
    sys.exit(signals.status())
"""


@pytest.mark.long
def test_sigterm_at_the_exit_prints_no_traceback():
    done = subprocess.run([sys.executable, "-c", _SCRIPT], capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("further", ["0", "2"])
def test_a_signal_in_a_finalizer_ends_the_work(further):
    command = [sys.executable, "-c", _IN_FINALIZERS, further]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 143, done.stderr
    assert done.stderr.count("onceproof: ") == 1 and "Signalled" not in done.stderr
    assert "ValueError: of a finalizer" in done.stderr
