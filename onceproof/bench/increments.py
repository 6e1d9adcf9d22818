"""Measure whether an increment of `onceproof reconcile --state` takes longer after a long history.

    onceproof bench increments --records 1_000_000

Two pipelines have so many records of history, and a tenth of that. They then get a hundredth in turns. All increments
run in one process, as with `--every`, so that no start of a JVM hides a difference.
"""

import secrets
import statistics
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from onceproof.bench.reconcile import FIRST_JSON, fill
from onceproof.bench.verify import SPEC
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool, topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.report.table import Bold, Table

AT_MOST = 1.5


def increments(reconcile: Callable[..., Any], *, records: int, rounds: int, progress: Progress) -> dict[int, float]:
    """Return the median seconds of an increment, by the records of history.

    `reconcile` is that of the Python API. Raises HarnessError when an increment is wrong.
    """
    name, step = secrets.token_hex(4), max(1, records // 100)
    seconds: dict[int, list[float]] = {records: [], max(1, records // 10): []}
    with pool.lease(SPEC.cluster, keep=False, say=progress.say) as cluster, tempfile.TemporaryDirectory() as folder:
        for turn in range(rounds + 2):  # the history, and one increment that warms the JVM
            for history, taken in seconds.items():
                topics = [f"bench-{name}-{history}-{each}" for each in ("orders", "invoices")]
                fill(cluster, topics, history + turn * step, FIRST_JSON, progress)
                progress.phase(f"an increment after {history:,} records" if turn else f"judge {history:,} records")
                taken.append(_increment(reconcile, cluster, topics, Path(folder), step if turn else history))
    return {history: statistics.median(taken[2:]) for history, taken in seconds.items()}


def _increment(reconcile: Callable[..., Any], cluster: Cluster, topics: list[str], folder: Path, records: int) -> float:
    described = {"inputs": {topics[0]: {}}, "outputs": {topics[1]: {"input": "json: $.id"}}}
    bootstrap, began = cluster.bootstrap(topology.OBSERVER_LANE), time.monotonic()
    results = reconcile(described, bootstrap=bootstrap, runs=folder / "runs", state=folder / topics[0]).results
    if results.verdict != "valid" or results.counts["inputs"] != records:
        raise HarnessError(f"an increment of {records:,} records is {results.headline}, with {results.counts}")
    return time.monotonic() - began


def ratio(found: Mapping[int, float]) -> float:
    """Return the time after the long history relative to that after the short one."""
    return found[max(found)] / found[min(found)]


def table(found: Mapping[int, float]) -> str:
    """Return the medians and the target as a table in Markdown."""
    heads = (*(f"after {each:,}, seconds" for each in sorted(found)), "ratio", "at most", "result")
    figures = (*(f"{found[each]:.1f}" for each in sorted(found)), f"{ratio(found):.2f}", f"{AT_MOST:g}")
    return Table(heads, [(*figures, "met" if ratio(found) <= AT_MOST else Bold("missed"))]).markdown()
