"""Run the tests that your changes affect, as far as they fit into a time (`make test-changed`).

    python -m tests.changed [--minutes N] [--cluster] [--list]

It stops at the first failure. The exit status is 1 then, and otherwise 0, even if tests are left for the next call.
"""

import argparse
import math
import signal
import subprocess
import time
from collections import Counter
from contextlib import closing
from pathlib import Path

from onceproof.cli import values
from tests import interrupts
from tests.changed import plan, processes
from tests.changed.changes import Changes, Why
from tests.changed.processes import say
from tests.changed.records import Records

_FOLDER = Path("build/test-changed")
_PROGRESS_S = 30
_KINDS = {
    Why.FAILED: "failed the last time",
    Why.AIMED: "execute what has changed",
    Why.EXECUTES: "execute what has changed",
    Why.DEPENDS: "may depend on a change",
    Why.NO_RECORD: "have no recorded pass",
}


def _kinds(tests):
    counts = Counter(_KINDS[why] for why in sorted(test.why for test in tests))
    return ", ".join(f"{count:,} {kind}" for kind, count in counts.items())


def _edited():
    """Return the files that differ from the last commit."""
    command = ["git", "status", "--porcelain", "-z", "--no-renames", "--untracked-files"]
    listed = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout
    return {entry[3:] for entry in listed.split("\0")}


def _start(lane, log, until):
    options = ["-q", "--exitfirst", *["--untraced"] * lane.tests[0].needs_cluster]
    with log.open("w") as output:
        return processes.start(lane.names(), log.with_suffix(".json"), until, options, stdout=output, stderr=output)


def _run(lanes, limit_s):
    """Run the processes side by side, and return whether none has failed. Each test has its own time limit."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    began = told = time.time()
    logs = [_FOLDER / f"process-{number}.log" for number in range(len(lanes))]
    running = {log: _start(lane, log, began + limit_s) for log, lane in zip(logs, lanes, strict=True)}
    try:
        while True:
            statuses = {log: process.poll() for log, process in running.items()}
            if failed := [log for log, status in statuses.items() if status]:
                say(failed[0].read_text())
                return False
            if None not in statuses.values():
                return True
            if time.time() > told + _PROGRESS_S:
                told = time.time()
                say(f"No failure after {told - began:.0f} s; pytest writes to {_FOLDER}.")
            time.sleep(0.1)
    finally:
        processes.stop(running.values())


def _lanes(tests, limit_s, *, cluster):
    return plan.lanes([test for test in tests if test.needs_cluster == cluster], limit_s, 1 if cluster else 2)


def _say_what_is_left(tests):
    for cluster, kind, option in ((False, "without a cluster", ""), (True, "with a cluster", " CLUSTER=1")):
        if lanes := _lanes(tests, math.inf, cluster=cluster):
            minutes = math.ceil(max(lane.seconds for lane in lanes) / 60)
            kinds = _kinds([test for lane in lanes for test in lane.tests])
            say(f"Left out, {kind}: {kinds}. They need about: make test-changed{option} MINUTES={minutes}")


def run(records, options):
    changes = Changes(records)
    if stale := plan.unlisted(records, changes):
        if not processes.collect(stale):
            return 1
        changes = Changes(records)  # collecting has recorded further imports
    tests = list(plan.affected(records, changes, _edited()))
    if options.list:
        for test in sorted(tests, key=lambda test: (test.why, test.seconds)):
            say(f"{test.why.name.lower()}\t{test.seconds:.1f} s\t{test.name}")
        return 0
    limit_s = 60 * options.minutes
    lanes = _lanes(tests, limit_s, cluster=options.cluster)
    if chosen := [test for lane in lanes for test in lane.tests]:
        say(f"Running {len(chosen):,} tests for about {max(it.seconds for it in lanes):.0f} s: {_kinds(chosen)}.")
    if not _run(lanes, limit_s):
        say("FAILED")
        return 1
    passed = {test.name for test in chosen if _has_passed_now(records, test)}
    left = [test for test in tests if test.name not in passed]
    _say_what_is_left(left)
    say(f"No test has failed: {len(passed):,} have passed now, and {len(left):,} affected ones are left.")
    return 0


def _has_passed_now(records, test):
    result = records.results.get(test.name)
    return result and (result["outcome"], result["state"]) == ("passed", records.now)


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.changed", description=__doc__.splitlines()[0])
    parser.add_argument("--minutes", type=values.between(0, 10_000), default=1, help="start no test after so long")
    parser.add_argument("--cluster", action="store_true", help="run the tests with a cluster instead of the others")
    parser.add_argument("--list", action="store_true", help="print the affected tests, and run none")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with closing(Records(Path.cwd())) as records:
        return run(records, options)


if __name__ == "__main__":
    interrupts.exit_with(main)
