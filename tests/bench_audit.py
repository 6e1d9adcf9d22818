"""Measure how an audit grows with the transactions of one producer whose first tenth retention has removed.

python -m tests.bench_audit 100_000 1_000_000
"""

import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import psutil

from tests import aged_logs


def measure(path):
    """Return the verdict of an audit, its seconds, and the most memory of its processes in MB."""
    command = [
        sys.executable,
        "-m",
        "onceproof.cli.main",
        "audit",
        "--stopped",
        "--quiet",
        "--runs",
        str(path),
        str(path),
    ]
    began, most = time.monotonic(), 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as audit:
        process = psutil.Process(audit.pid)
        while audit.poll() is None:
            with suppress(psutil.Error):
                most = max(most, sum(each.memory_info().rss for each in (process, *process.children(recursive=True))))
            time.sleep(0.2)
        return audit.stdout.read().strip(), time.monotonic() - began, most >> 20


def main(sizes):
    for size in sizes:
        history = aged_logs.History("out")
        for number in range(size):
            history.transaction("app", 7, 0, commit=number % 1_000 > 0)
        logs = {(aged_logs.STATES, 0): history.states, ("out", 0): history.partitions[0][size // 5 :]}
        with tempfile.TemporaryDirectory() as folder:
            verdict, seconds, megabytes = measure(aged_logs.write(Path(folder) / "b1", logs))
        sys.stdout.write(f"{size:,} transactions: {verdict}, {seconds:.0f} s, {megabytes} MB\n")


if __name__ == "__main__":
    main(map(int, sys.argv[1:]))
