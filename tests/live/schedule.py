"""Divide tests into one session that has the machine to itself, and sessions that then run side by side.

A test shares the machine if it has used less than a core on average, and does not have the marker `timing`. A test
without a recorded time runs alone, which measures it.
"""

from dataclasses import dataclass

from onceproof.harness.base.grouping import grouped
from tests.live.times import Cost

_MOSTLY_WAITS_CORES = 0.9


@dataclass(frozen=True, kw_only=True)
class LiveTest:
    name: str
    cost: Cost | None = None
    depends_on_timing: bool = False
    has_fixed_ports: bool = False
    uses_pool: bool = True
    has_failed: bool = False

    @property
    def file(self):
        return self.name.partition("::")[0]

    @property
    def may_share(self):
        return self.cost is not None and self.cost.cores < _MOSTLY_WAITS_CORES and not self.depends_on_timing


def stages(tests, side_by_side):
    """Return the sessions of each stage, and for each session the ids of its tests in their order."""
    alone = [test for test in tests if not test.may_share]
    lanes = _lanes([test for test in tests if test.may_share], side_by_side)
    if len(lanes) < 2:
        return [[_ordered(tests)]] if tests else []
    shared = [_ordered(lane) for lane in lanes]
    return [[_ordered(alone)], shared] if alone else [shared]


def _lanes(tests, count):
    """A file stays together, since its tests share fixtures. Only the first lane has tests with fixed ports."""
    files = list(grouped((test.file, test) for test in tests).values())
    files.sort(key=lambda of_file: (not _has_fixed_ports(of_file), -_wall_s(of_file)))
    lanes = [[] for _ in range(count)]
    for of_file in files:
        lane = lanes[0] if _has_fixed_ports(of_file) else min(lanes, key=_wall_s)
        lane += of_file
    return [lane for lane in lanes if lane]


def _has_fixed_ports(tests):
    return any(test.has_fixed_ports for test in tests)


def _wall_s(tests):
    return sum(test.cost.wall_s for test in tests)


def _ordered(tests):
    """Files that start their own clusters come before the pool has an idle one. What has failed comes last."""
    files_with_pool = {test.file for test in tests if test.uses_pool}
    ordered = sorted(tests, key=lambda test: (test.has_failed, test.file in files_with_pool, test.file))
    return [test.name for test in ordered]
