"""Run the tests with a cluster whose pass does not hold, and tell what has become of each file."""

import math
import os
import time
from argparse import Namespace
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from onceproof.harness.base import paths
from tests.changed import plan, processes
from tests.changed.changes import Changes, Why
from tests.changed.plugin import variant
from tests.changed.records import Records
from tests.live import schedule, times

_FOLDER = Path("build/live")
_SIDE_BY_SIDE_MAX = 4
_NOT_SHARED = ("clusters", "failed", "verdicts")  # folders of the cache; a test may keep or remove all that they have


@dataclass
class FileResult:
    """`status` is `passed`, `failed` or `not run`. `failures` has what pytest said of each failed test."""

    status: str = "passed"
    wall_s: float = 0.0
    failures: dict = field(default_factory=dict)


@dataclass(kw_only=True)
class Sessions:
    """Those of the checkout in the working folder. With `record`, the times of passed tests go to `times_file`."""

    seed: int | None = None
    no_skips: bool = False
    record: bool = False
    times_file: Path = times.FILE

    def run(self, files, until=math.inf):
        """Start no test after the Unix time `until`, and return the result of each file."""
        if not self._collect(files):
            return {file: FileResult(status="failed") for file in files}
        side_by_side = min(max(2, os.cpu_count()), _SIDE_BY_SIDE_MAX)
        has_ended_early = False
        try:
            for stage in schedule.stages(self._due(files), side_by_side):
                if time.time() < until:
                    has_ended_early |= self._run_stage(stage, until)
        finally:
            if self.record:
                self._record(files)
        results = self._results(files)
        for result in results.values():
            if has_ended_early and result.status == "not run":
                result.status = "failed"
        return results

    def _collect(self, files):
        with closing(Records(Path.cwd())) as records:
            stale = [file for file in plan.unlisted(records, Changes(records)) if file in files]
        return not stale or processes.collect(stale, "--untraced")

    def _tests(self, files):
        """Yield each test with a cluster, its listing, its last result, and why it must run."""
        wanted = variant(with_cluster=True, options=Namespace(chaos_seed=self.seed))
        with closing(Records(Path.cwd())) as records:
            changes = Changes(records)
            for file in files:
                for name, listed in records.listings.get(file)["tests"].items():
                    if listed["needs_cluster"]:
                        result = records.results.get(name)
                        is_skipped = result and (result["outcome"], result["state"]) == ("skipped", records.now)
                        why = None if is_skipped and not self.no_skips else changes.why(result, wanted)
                        yield name, listed, result, why

    def _due(self, files):
        costs = times.read(self.times_file)
        return [
            schedule.LiveTest(
                name=name,
                cost=costs.get(name),
                depends_on_timing=listed["depends_on_timing"],
                has_fixed_ports=listed["has_fixed_ports"],
                uses_pool=listed["uses_pool"],
                has_failed=why is Why.FAILED,
            )
            for name, listed, _, why in self._tests(files)
            if why
        ]

    def _run_stage(self, sessions, until):
        """Return whether pytest has ended for another reason than a failed test. Each test has its own time limit."""
        options = ["--untraced", "--verbose"]
        if self.seed is not None:
            options.append(f"--chaos-seed={self.seed}")
        if self.no_skips:
            options.append("--no-skips")
        if len(sessions) > 1:
            options.append("--beside-others")
        running = []
        try:
            for number, names in enumerate(sessions):
                chosen = _FOLDER / f"session-{number}.json"
                running.append(processes.start(names, chosen, until, options, env=_environment(number)))
            statuses = [process.wait() for process in running]
        finally:
            processes.stop(running)
        return any(status not in (0, 1) for status in statuses)

    def _record(self, files):
        costs = times.read(self.times_file)
        recorded = {name: cost for name, cost in costs.items() if name.partition("::")[0] not in files}
        for name, _, result, why in self._tests(files):
            has_passed = not why and result["outcome"] == "passed"
            if has_passed and (name in costs or result["processor_s"] is not None):
                recorded[name] = times.measured(result, costs.get(name))
            elif name in costs:
                recorded[name] = costs[name]
        times.write(recorded, self.times_file)

    def _results(self, files):
        results = {file: FileResult() for file in files}
        for name, _, result, why in self._tests(files):
            of_file = results[name.partition("::")[0]]
            if why is Why.FAILED:
                of_file.status = "failed"
                of_file.failures[name] = result["failure"]
            elif not why:
                of_file.wall_s += result["wall_s"]
            elif of_file.status == "passed":
                of_file.status = "not run"
        return results


def _environment(number):
    """Give each further session a cache of its own, with links to what is downloaded and built."""
    if not number:
        return os.environ
    home = paths.made(paths.home() / f"of-tests-{number}")
    for folder in paths.home().iterdir():
        is_shared = folder.is_dir() and folder.name not in _NOT_SHARED and not folder.name.startswith("of-tests-")
        if is_shared and not (home / folder.name).exists():
            (home / folder.name).symlink_to(folder)
    return os.environ | {"ONCEPROOF_HOME": str(home)}
