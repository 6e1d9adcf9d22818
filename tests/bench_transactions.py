"""Measure how the history, the verdict and the report grow with the transactions of a run.

python -m tests.bench_transactions 'local[*]' 50_000 500_000
python -m tests.bench_transactions 'local-cluster[1,2,1024]' 50_000 500_000     with an executor outside of the driver

The exit status is 1 if the last size misses the target for its memory, relative to the first size.
"""

import sys
import tempfile
from pathlib import Path

from onceproof.bench import baselines, made_run

MEMORY_GROWTH_AT_MOST = 1.2  # for ten times as many transactions
_JUDGE = """
import pathlib, sys
from onceproof.harness.record import history
from onceproof.report import report
from onceproof.verifiers.judge import judge
folder = pathlib.Path(sys.argv[1])
live = history.History(folder / "again.jsonl")
for event in history.stream(folder / "history.jsonl"):
    live.append(event.source, event)
live.forget()
print(judge(folder, master=sys.argv[2]).headline)
report.write(folder)
"""


def resident_mb(*processes):
    return sum(used.rss - used.shared for used in (each.memory_info() for each in processes)) / 1e6


def main(master, sizes):
    peaks_mb = []
    for size in sizes:
        with tempfile.TemporaryDirectory() as folder:
            made_run.write(Path(folder), size)
            looks = lambda python: resident_mb(python, *python.children()), resident_mb
            verdict, seconds, (both, python) = baselines.run([sys.executable, "-c", _JUDGE, folder, master], *looks)
        said = f"{verdict.strip()}, {seconds:.0f} s, {both:.0f} MB, of which Python {python:.0f} MB"
        sys.stdout.write(f"{size:,} transactions: {said}\n")
        peaks_mb.append(both)
    growth = peaks_mb[-1] / peaks_mb[0]
    missed = growth > MEMORY_GROWTH_AT_MOST
    target = f"target: {MEMORY_GROWTH_AT_MOST}{', MISSED' if missed else ''}"
    sys.stdout.write(f"the memory of the last size, by that of the first: {growth:.2f} ({target})\n")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], map(int, sys.argv[2:])))
