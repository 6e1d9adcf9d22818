"""Run all tests in parts, and keep the result of each part by commit (`make test-all`, `make release-check`).

    python -m tests.parts [WORD ...] [--shard K/N] [--minutes N] [--seed N] [--no-skips] [--record] [--release FOLDER]
                          [--passes FILE]

A part that has passed on this very code is not started again. Within a part, a test is left out if nothing that it used
has changed since it passed (`tests/changed`). The files of tests with a cluster are parts too, but all of them run in
the same few sessions (`tests/live`). The exit status is 0 if all chosen parts have passed, 1 if one has
failed, 3 if some are left, and 130 after Ctrl-C.
"""

import argparse
import hashlib
import json
import math
import os
import re
import signal
import subprocess
import sys
import time
from contextlib import nullcontext
from pathlib import Path

from onceproof.cli import values
from onceproof.report.table import Table
from tests import interrupts, live_runs
from tests.changed import plugin
from tests.changed.tree import RECORDED
from tests.git import git
from tests.live import passes
from tests.live.sessions import Sessions

ROOT = Path(__file__).parents[1]
_PLUGIN = "tests.changed.plugin"
PYTEST = (sys.executable, "-m", "pytest", "-p", _PLUGIN, "--untraced")  # tracing lines would double the time
# Seconds on two cores, by which shards are cut. A part that is not listed counts as an average one.
DURATIONS = ROOT / "tests" / "durations.json"
_IN_TWO = ("-n2", "--dist=loadgroup", "--max-worker-restart=0")  # after a restart, xdist may wait for ever
_WHOLE_IN_A_RELEASE = ("check", "unit", "releases", "mutants", "replays")  # of these, `releases` starts a cluster
_LIVE = (*PYTEST, "-m", "not replayed")


class LiveFile(str):
    """A part that is a file of tests with a cluster. Each other part is a command."""

    __slots__ = ()


def all_parts():
    chaos = sorted(each.relative_to(ROOT) for each in ROOT.glob("tests/chaos/test_*.py"))
    return {
        "check": ["make", "check"],
        **{each: [*PYTEST, *_IN_TWO, f"tests/{each}"] for each in ("unit", "releases", "mutants")},
        "replays": [*PYTEST, "-m", "replayed", "tests/chaos"],
        **{f"chaos-{each.stem.removeprefix('test_')}": LiveFile(each) for each in chaos},
        **{f"ranges-{each}": ["bash", "ci/ranges.sh", each] for each in ("lowest", "highest")},
    }


def release_parts(seed=None):
    live = [*_LIVE, "--no-skips", *([] if seed is None else [f"--chaos-seed={seed}"])]
    return {
        **{name: all_parts()[name] for name in _WHOLE_IN_A_RELEASE},
        **{name: [*live, *tests] for name, tests in live_runs.by_part().items()},
    }


def _with(command, option):
    """Return a part's command with one more option, if that command is pytest."""
    return [*command, option] if isinstance(command, list) and _PLUGIN in command else command


def durations(parts):
    known = json.loads(DURATIONS.read_text())
    return {name: known.get(name, sum(known.values()) // len(known)) for name in parts}


def shard(parts, which):
    """Return the Kth of N shares of about equal duration. Raises ValueError unless `which` is such a K/N."""
    found = re.fullmatch(r"(\d{1,4})/(\d{1,4})", which)
    if not found or not 1 <= int(found[1]) <= int(found[2]) <= len(parts):
        raise ValueError(f"SHARD: {which}; allowed: K/N with 1 <= K <= N <= {len(parts)}")
    seconds, shares = durations(parts), [[] for _ in range(int(found[2]))]
    for name in sorted(parts, key=seconds.get, reverse=True):
        min(shares, key=lambda share: (sum(map(seconds.get, share)), len(share))).append(name)
    return {name: command for name, command in parts.items() if name in shares[int(found[1]) - 1]}


def code_name(root):
    """Return the commit, with a digest of the changes and new files if there are any."""
    left_out = [f":!{path}" for path in RECORDED]
    untracked = git(root, "ls-files", "-oz", "--exclude-standard", "--", *left_out)
    new = [root / each for each in untracked.split("\0")]
    changes = os.fsencode(git(root, "diff", "--binary", "HEAD", "--", *left_out))
    changes += b"".join(bytes(each) + each.read_bytes() for each in new if each.is_file())
    commit = git(root, "rev-parse", "--short=12", "HEAD")
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


def run(parts, folder, minutes=None, *, due=(), sessions=None):
    """Run the parts that have not passed, those that were never run first. Print the table, and return the status.

    The parts in `due` count for both, even if they are not to be run now.
    """
    sessions = sessions or Sessions()
    folder.mkdir(parents=True, exist_ok=True)
    until = math.inf if minutes is None else time.time() + 60 * minutes
    file = folder / "parts.json"
    results = json.loads(file.read_text()) if file.exists() else {}
    commands = {name: part for name, part in parts.items() if not isinstance(part, LiveFile)}
    for name in sorted(commands, key=lambda each: each in results):
        result, before_s = results.get(name, ("", 0))
        if result == "passed" or time.time() >= until:
            continue
        sys.stderr.write(f"{folder.parent.name}: {name}\n")
        start = time.monotonic()
        status = interrupts.status_of(_with(parts[name], "--again") if sessions.record else parts[name], cwd=ROOT)
        seconds = round(time.monotonic() - start)
        results[name] = ("failed" if status else "passed", before_s + seconds)
        file.with_suffix(".new").write_text(json.dumps(results, indent=1))
        file.with_suffix(".new").replace(file)
        if sessions.record and not status:
            _record(name, seconds)
    if files := {str(part): name for name, part in parts.items() if name not in commands}:
        results |= _run_live(files, sessions, until)
    rows = [(name, *map(str, results.get(name, ("not run", "")))) for name in due or parts]
    rows.append(("together", "", str(sum(int(seconds or 0) for _, _, seconds in rows))))
    sys.stdout.write(f"{Table(('part', f'on {folder.name}', 'seconds'), rows).markdown()}\n")
    found = {result for _, result, _ in rows}
    return 1 if "failed" in found else 3 if "not run" in found else 0


def _run_live(parts_by_file, sessions, until):
    """Return the status and the seconds of each part. A failure is printed again, since it may be hours old."""
    results = {}
    for file, result in sessions.run(list(parts_by_file), until).items():
        name = parts_by_file[file]
        results[name] = (result.status, round(result.wall_s))
        if sessions.record and result.status == "passed":
            _record(name, round(result.wall_s))
        for test, failure in result.failures.items():
            sys.stdout.write(f"FAILED {test}\n{failure}\n\n")
    return results


def _record(part, seconds):
    known = json.loads(DURATIONS.read_text()) | {part: seconds}
    DURATIONS.write_text(json.dumps(known, indent=1, sort_keys=True) + "\n")


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.parts", description=__doc__.splitlines()[0])
    parser.add_argument("words", nargs="*", metavar="WORD", help="run only the parts whose name has one of these")
    parser.add_argument("--shard", default="1/1", metavar="K/N", help="run the share of the Kth of N machines")
    parser.add_argument("--minutes", type=values.between(0, 10_000), help="start no part or live test after so long")
    parser.add_argument("--seed", type=values.seed, help="of the chaos tests")
    parser.add_argument("--no-skips", action="store_true", help="fail a test that cannot run on this machine")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--record", action="store_true", help="keep the time of each part and of each live test")
    kind.add_argument("--release", type=Path, metavar="FOLDER", help="run a release's parts, with their results here")
    parser.add_argument("--passes", type=Path, metavar="FILE", help="take the live passes from it, and keep them there")
    options = parser.parse_args()
    parts = release_parts(options.seed) if options.release else all_parts()
    for word in options.words:
        if not any(word in name for name in parts):
            parser.exit(2, f"PARTS: {word}; allowed: a word of {', '.join(parts)}\n")
    chosen = {name: parts[name] for name in parts if any(word in name for word in options.words or [""])}
    if options.no_skips:
        chosen = {name: _with(command, "--no-skips") for name, command in chosen.items()}
    try:
        chosen = shard(chosen, options.shard)
    except ValueError as error:
        parser.exit(2, f"{error}\n")
    try:
        code = code_name(ROOT)
    except (OSError, subprocess.CalledProcessError):  # a source distribution, whose results are not used again
        code = time.strftime("%Y%m%dT%H%M%S")
    name = "-".join(
        str(each) for each in (code, plugin.variant(with_cluster=True) or None, options.seed) if each is not None
    )
    name += "-no-skips" * options.no_skips
    if options.release:
        return run(chosen, options.release / name, options.minutes, due=parts)
    for ending in (signal.SIGTERM, signal.SIGINT):  # a shell's background job ignores SIGINT, and so would its sessions
        signal.signal(ending, signal.default_int_handler)
    sessions = Sessions(seed=options.seed, no_skips=options.no_skips, record=options.record)
    try:
        with passes.carried(ROOT, options.passes) if options.passes else nullcontext():
            return run(chosen, ROOT / "build" / "test-all" / name, options.minutes, sessions=sessions)
    except passes.UnusableError as error:
        parser.exit(2, f"{error}\n")


if __name__ == "__main__":
    interrupts.exit_with(main)
