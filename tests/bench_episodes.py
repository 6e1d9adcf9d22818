"""How long a verdict of episodes takes beside that of a query over the same inputs, and how it grows.

    python -m tests.bench_episodes FOLDER            exit status 1 if a target is missed
    python -m tests.bench_episodes FOLDER --make     only writes the runs, which needs no Spark

It writes a right run of each size (`made_episodes`), unless FOLDER has it. The runs are then judged in turns, each in a
process of its own that has judged it once before. Memory is the peak of that process and its JVM over all verdicts.
"""

import json
import statistics
import subprocess
import sys
import time
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

from onceproof.bench import baselines

SMALL = 150_000
LARGE = 10 * SMALL
TURNS = 3
_THIS_PROGRAM = (sys.executable, "-m", "tests.bench_episodes")
_MAKING_S = 1_800


def say(line):
    print(line, flush=True)  # noqa: T201


def write(folder):
    from tests import made_episodes

    reading = made_episodes.write(folder, int(folder.name))
    (folder / "reading.json").write_text(json.dumps(asdict(reading)))


def make(folder):
    for size in (SMALL, LARGE):
        measured = folder / str(size) / "reading.json"
        if not measured.exists():
            subprocess.run([*_THIS_PROGRAM, measured.parent, "--write"], check=True, timeout=_MAKING_S)
        reading = json.loads(measured.read_text())
        say(
            f"before the verdict, {size:,} records: read as effects in {reading['read_s']:.1f} s, stored in "
            f"{reading['write_s']:.1f} s; {reading['processor_s']:.1f} s of processor time, and "
            f"{reading['added_mb']:,.0f} MB besides the records"
        )


def serve(run):
    """Judge a run for each line of stdin, and print the seconds."""
    from onceproof.verifiers.judge import judge

    for _ in sys.stdin:
        began = time.monotonic()
        results = judge(run)
        seconds = time.monotonic() - began
        assert results.verdict == "valid", (results.findings, results.reasons)
        assert any(check.name in ("episodes", "model") and check.compared for check in results.checks)
        say(seconds)


class Judge:
    """The process that judges one run."""

    def __init__(self, stack, folder, size, kind):
        command = [*_THIS_PROGRAM, folder / str(size) / kind, "--serve"]
        self._process = stack.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        self._peaks = stack.enter_context(baselines.peak(self._process.pid))
        self._name = f"{kind}, {size:,} inputs"
        self._seconds = []

    def take_turn(self):
        print(file=self._process.stdin, flush=True)
        answer = self._process.stdout.readline()
        if not answer:
            raise SystemExit(f"{self._name}: the verdict failed")
        self._seconds.append(float(answer))
        say(f"{self._name}, verdict {len(self._seconds)}: {self._seconds[-1]:.1f} s")

    @property
    def warm_s(self):
        return statistics.median(self._seconds[1:])

    @property
    def peak_mb(self):
        return self._peaks[0]

    def __str__(self):
        return f"{self._name}: {self.warm_s:.1f} s, {self._seconds[0]:.1f} s with Spark's start, {self.peak_mb:,.0f} MB"


def main(folder):
    make(folder)
    with ExitStack() as stack:
        query = Judge(stack, folder, SMALL, "query")
        small = Judge(stack, folder, SMALL, "episodes")
        large = Judge(stack, folder, LARGE, "episodes")
        for judge in (query, small, large) * (TURNS + 1):
            judge.take_turn()
    say(f"{query}\n{small}\n{large}")
    ratios = (
        ("the time of episodes, by that of the query", small.warm_s / query.warm_s, 1.3),
        ("the time of ten times as many", large.warm_s / small.warm_s, 11),
        ("the memory of ten times as many", large.peak_mb / small.peak_mb, 1.3),
    )
    for name, ratio, target in ratios:
        say(f"{name}: {ratio:.2f} (target: {target}{', MISSED' if ratio > target else ''})")
    return int(any(ratio > target for _, ratio, target in ratios))


if __name__ == "__main__":
    action = {"--make": make, "--write": write, "--serve": serve}[sys.argv[2]] if sys.argv[2:] else main
    sys.exit(action(Path(sys.argv[1]).resolve()))
