"""Measure the memory of `onceproof watch`: with twenty pipelines against one, and after 300 increments against 30.

    onceproof bench watch

Each increment has new records, so that it runs Spark. Memory is the resident size of the process and its children.
"""

import json
import secrets
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path

import psutil
from confluent_kafka import Producer

from onceproof.bench.verify import SPEC
from onceproof.harness.base import host
from onceproof.harness.base.deadlines import overdue
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.report.table import Bold, Table

PIPELINES, EARLY, LATE = 20, 30, 300
_OF_MANY_AT_MOST, _OF_LATE_AT_MOST = 1.5, 1.2
_RECORDS, _INCREMENT_S = 200, 60  # of an increment, and its deadline
Megabytes = Mapping[tuple[int, int], float]  # by pipelines and increments


def measure(progress: Progress) -> Megabytes:
    """Return the memory. Raises HarnessError when an increment is not valid."""
    with pool.lease(SPEC.cluster, keep=False, say=progress.say) as cluster, tempfile.TemporaryDirectory() as folder:
        one = _watched(cluster, Path(folder), 1, [EARLY], progress)
        return one | _watched(cluster, Path(folder), PIPELINES, [EARLY, LATE], progress)


def _watched(
    cluster: Cluster, folder: Path, pipelines: int, at: Sequence[int], progress: Progress
) -> dict[tuple[int, int], float]:
    names = [f"bench-{secrets.token_hex(4)}" for _ in range(pipelines)]
    bootstrap = cluster.bootstrap(topology.OBSERVER_LANE)
    cluster.patient_admin.create_topics(
        (f"{it}-{side}" for it in names for side in ("in", "out")), partitions=1, replicas=1, config={}
    )
    producer, numbers, found = (
        Producer({**cluster.connection(topology.OBSERVER_LANE).librdkafka(), "enable.idempotence": True}),
        count(),
        {},
    )

    def add(name: str) -> None:
        values = [json.dumps({"id": next(numbers)}) for _ in range(_RECORDS)]
        for side in ("in", "out"):
            for each in values:
                producer.produce(f"{name}-{side}", each)
            if producer.flush(_INCREMENT_S):
                raise HarnessError(
                    "the benchmark stopped, because the brokers did not acknowledge the records for the topic "
                    f"{name}-{side} within {_INCREMENT_S} s"
                )

    tables = "".join(f'[pipelines.{it}]\ninput = "{it}-in"\noutput = "{it}-out"\n' for it in names)
    (folder / "all.toml").write_text(f'[defaults]\nbootstrap = "{bootstrap}"\nid = "json: $.id"\nevery = 1\n{tables}')
    for name in names:
        add(name)
    command = [sys.executable, "-m", "onceproof.cli.main", "watch", "all.toml", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(host.ending_with_parent(command), cwd=folder, stdout=subprocess.PIPE, text=True) as watch:
        try:
            assert watch.stdout is not None
            watch.stdout.readline()
            done = 0
            while done < max(at):
                with overdue(_INCREMENT_S * (1 if done else 3), watch.kill):
                    name, _, verdict = watch.stdout.readline().partition(": ")
                if not verdict.startswith("valid"):
                    raise HarnessError(
                        f"increment {done + 1} of {pipelines} pipelines: {verdict or 'it has not ended'}"
                    )
                if _has_read(folder / "runs" / "watch" / name / "runs"):
                    add(name)
                    progress.far(f"{(done := done + 1)} increments of {pipelines} pipelines")
                    if done in at:
                        found[pipelines, done] = _megabytes(psutil.Process(watch.pid))
        finally:
            watch.terminate()
    return found


def _has_read(runs: Path) -> bool:
    """An increment may begin before its records are written."""
    newest = max(runs.glob("*/results.json"), key=lambda each: each.stat().st_mtime_ns)
    return bool(json.loads(newest.read_text())["counts"]["outputs"])


def _megabytes(process: psutil.Process) -> float:
    total = 0
    for each in (process, *process.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            total += each.memory_info().rss
    return total / 1e6


def _ratios(found: Megabytes) -> list[tuple[str, float, float, float]]:
    return [
        (f"{PIPELINES} pipelines against one", found[PIPELINES, EARLY], found[1, EARLY], _OF_MANY_AT_MOST),
        (f"{LATE} increments against {EARLY}", found[PIPELINES, LATE], found[PIPELINES, EARLY], _OF_LATE_AT_MOST),
    ]


def met(found: Megabytes) -> bool:
    """Return whether both ratios are within their targets."""
    return all(more / less <= at_most for _, more, less, at_most in _ratios(found))


def table(found: Megabytes) -> str:
    """Return the memory and the targets as a table in Markdown."""
    rows = [
        (
            name,
            f"{more:,.0f}",
            f"{less:,.0f}",
            f"{more / less:.2f}",
            f"{most:g}",
            "met" if more / less <= most else Bold("missed"),
        )
        for name, more, less, most in _ratios(found)
    ]
    return Table(("memory", "MB", "against, MB", "ratio", "at most", "result"), rows).markdown()
