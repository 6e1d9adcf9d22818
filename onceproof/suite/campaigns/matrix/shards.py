"""Split a matrix into shards for several machines, and merge what they leave.

A shard lists every cell of the matrix, and those of the others as `left to shard 2/4`. So any one shard is enough to
tell which cells a missing one did not run.

Cells that need the same cluster stay together, so each further shard starts at most one more cluster.
"""

import statistics
from bisect import bisect_left
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.grouping import grouped
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.suite.campaigns.matrix.cell import Cell, columns, is_open, read_json

_CLUSTER_S = 30  # to start a cluster and to remove it
_RUN_S = 20  # if no scenario was measured


def share(
    wanted: Sequence[tuple[Cell, Scenario]], shard: int, shards: int, seconds: Mapping[str, float]
) -> list[tuple[Cell, Scenario]]:
    """Return all cells, with those that this shard does not run marked as left to theirs. Shards count from 1.

    `seconds` has the duration of a run by scenario; one that it lacks counts as the median. The split depends on
    nothing else, so each machine comes to the same one.
    """
    usual_s = statistics.median(seconds.values()) if seconds else _RUN_S
    clusters = grouped(
        (scenario.cluster.key, index) for index, (cell, scenario) in enumerate(wanted) if not cell.result
    )
    order = [(key, index) for key, indexes in clusters.items() for index in indexes]
    runs = [(key, round(seconds.get(wanted[index][0].scenario, usual_s))) for key, index in order]
    shared = list(wanted)
    for (_, index), owner in zip(order, _split(runs, shards), strict=True):
        if owner != shard:
            cell, scenario = wanted[index]
            other = f"{owner}/{shards}"
            shared[index] = replace(cell, result=f"left to shard {other}", status="other-shard", shard=other), scenario
    return shared


def _split(runs: Sequence[tuple[str, int]], shards: int) -> list[int]:
    """Cut a list of (cluster, seconds) into stretches of which the longest is shortest; return each run's stretch.

    A cut divides at most one cluster's runs, so N shards start at most N - 1 clusters more than one machine would.
    """

    def stretches(limit_s: int) -> list[int]:
        found: list[int] = []
        number, used_s, up = 1, 0, None
        for cluster, run_s in runs:
            used_s += run_s + (0 if cluster == up else _CLUSTER_S)
            if used_s > limit_s and found:
                number, used_s = number + 1, run_s + _CLUSTER_S
            up = cluster
            found.append(number)
        return found

    limits_s = range(sum(run_s + _CLUSTER_S for _, run_s in runs) + 1)
    return stretches(bisect_left(limits_s, True, key=lambda limit_s: max(stretches(limit_s), default=1) <= shards))


def merge(folder: Path) -> list[Cell]:
    """Return the cells of the shards whose folders are in `folder`, with the paths of their reports from there.

    Every run counts, also of a shard that was run twice. A cell that no shard ran has the reason as its result. Raises
    BadInput when there is no shard, or a damaged one.
    """
    if not (files := sorted(folder.glob("*/matrix.json"))):
        raise BadInput(
            f"{folder}: it contains no shard; allowed: a folder with the folders that `matrix --shard` wrote"
        )
    alike: dict[tuple[str, ...], list[tuple[Cell, str]]] = {}
    planned: Counter[tuple[str, ...]] = Counter()
    for file in files:
        cells = read_json(file)
        planned |= Counter(columns(cell)[:5] for cell in cells)
        for cell in cells:
            alike.setdefault(columns(cell)[:5], []).append((cell, file.parent.name))
    merged = []
    for key, listed in alike.items():
        ran = sum(cell.as_expected is not None for cell, _ in listed)
        listed.sort(key=lambda each: _rank(each[0]))
        merged += [_merged(cell, name) for cell, name in listed[: max(ran, planned[key])]]
    return merged


def _rank(cell: Cell) -> tuple[bool, ...]:
    """Order what shards say of one cell: it was run, it cannot be run, it is still open, it is another's."""
    return cell.as_expected is None, is_open(cell), cell.status == "other-shard"


def _merged(cell: Cell, name: str) -> Cell:
    if not cell.result:
        return replace(cell, result=f"not run: {name} was cut short", status="not-run")
    if cell.status == "other-shard":
        return replace(cell, result=f"not run: shard {cell.shard} is missing", status="not-run")
    return replace(cell, report=f"{name}/{cell.report}") if cell.report else cell
