"""Measure how long a verdict takes, compared with other readers of the same topics.

    onceproof bench verify --records 10_000_000

For each size of record, this fills topics with N records in transactions, and with a tenth of N to measure the growth.
Then it measures in turns: Kafka's ConsumerPerformance, a plain Python consumer with a dict, and our collect and verify,
as full proof and in ledger mode. Results are medians over the rounds, and ratios of these. A cold full proof includes
the start of Spark's JVM. The time in which our source reads both topics and discards the records is measured as well,
since it is a lower bound for collect. The topics have one replica each, so that ten million records of a kilobyte fit
on a disk twice. The topics of the coordinators have one replica as well.

With `--keep`, the topics stay for the next call (`fillings`).

    <folder>/verify.json    every measured number, and the targets
"""

import json
import os
import shutil
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from functools import partial
from itertools import product
from pathlib import Path

from onceproof.bench import baselines, fillings
from onceproof.bench.fillings import Filling
from onceproof.bench.verified import FULL, KAFKA, LEDGER, PLAIN, READERS, SOURCE, Measured, Turn, targets
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import ClusterSpec, WorkloadSpec
from onceproof.harness.record.results import Mode
from onceproof.run.room import new_folder
from onceproof.run.source import source_of
from onceproof.verifiers.collect import collect, offset_snapshot, records
from onceproof.verifiers.judge import judge
from onceproof.verifiers.spark import archive
from onceproof.verifiers.spark import session as spark

SCHEMA_VERSION = 1
# Replicating the records of the coordinators would slow down each transaction of the fillers.
_ONE_REPLICA = (
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
)
SPEC = Scenario(
    name="bench-verify",
    about="Filled as fast as possible.",
    cluster=ClusterSpec(settings=dict.fromkeys(_ONE_REPLICA, 1)),
    workload=WorkloadSpec(name="copy"),
)


def verify(
    *,
    records: int,
    sizes: Sequence[int],
    rounds: int,
    readers: Sequence[str],
    compression: str,
    folder: Path,
    progress: Progress,
    master: str,
    keep: bool = False,
    tenth: bool = True,
) -> list[Measured]:
    """Fill topics and measure readers, for each size, and with `tenth` first for a tenth of the records.

    `rounds` is the number of turns of each reader, `readers` has names of `verified.READERS`, and `compression` is the
    `compression.type` of the producers. With `keep`, the cluster and its topics stay for the next call. Raises
    HarnessError when a reader fails, reads wrong records, or the verdict is not valid.
    """
    found = []
    counts = (max(1, records // 10), records) if tenth else (records,)
    with pool.lease(SPEC.cluster, keep=keep, say=progress.say) as cluster:
        for record_bytes, count in product(sizes, counts):
            sized = {"records": count, "record_bytes": record_bytes, "compression": compression}
            workload = SPEC.workload.model_copy(update={**sized, "transaction_records": 2_000, "observer": False})
            with fillings.filled(
                SPEC.model_copy(update={"workload": workload}), cluster, progress, keep=keep
            ) as filled:
                ours = partial(_ours, filled, folder, master)
                measured = _measure(filled, rounds, readers, progress, master, ours)
                found.append(measured)
                if FULL in measured.turns:
                    _repeat(measured, ours, rounds * (records // count - 1), progress)
            _write(found, folder)
    return found


def _measure(
    filled: Filling, rounds: int, names: Sequence[str], progress: Progress, master: str, ours: Callable[[Mode], Turn]
) -> Measured:
    """Measure readers on the topics of one filling."""
    workload = filled.context.plan.scenario.workload
    measured = Measured(
        records=workload.records,
        record_bytes=workload.record_bytes,
        compressed=workload.compression != "none",
    )
    readers: dict[str, Callable[[], Turn]] = {
        KAFKA: lambda: _turn(baselines.kafka(filled.context, 2 * workload.records)),
        SOURCE: lambda: _timed(whole=lambda: read_only(filled.context, master=master)),
        FULL: lambda: ours("full"),
        LEDGER: lambda: ours("ledger"),
        PLAIN: lambda: _turn(baselines.plain(filled.context)),
    }
    progress.phase(f"measure {workload.records:,} records of {workload.record_bytes} B")
    wanted = [READERS[name] for name in names]
    if FULL in wanted:
        spark.stop()
        if archive.found() is None:
            progress.say(
                "the archive of Spark's classes is missing, which slows a cold verdict (one that must start Spark "
                "first); `onceproof setup` makes the archive"
            )
        measured.cold = ours("full")
        progress.say(f"cold: {measured.cold.whole:.1f} s")
    for _ in range(rounds):
        for name in wanted:
            turn = readers[name]()
            measured.turns.setdefault(name, []).append(turn)
            progress.say(f"{name}: {turn.whole:.1f} s, {turn.peak_mb:.0f} MB")
    return measured


def _repeat(measured: Measured, ours: Callable[[Mode], Turn], times: int, progress: Progress) -> None:
    """Measure more full proofs of the smaller filling, until as many records are judged as of the larger one.

    Their time counts as well. The JVM still compiles during the first proofs, which would understate the growth.
    """
    for _ in range(times):
        turn = ours("full")
        measured.turns[FULL].append(turn)
        progress.say(f"{FULL} again: {turn.whole:.1f} s, {turn.peak_mb:.0f} MB")


def read_only(context: FaultContext, *, master: str) -> None:
    """Read what `collect` reads from the topics for a full proof, and discard it; raises as `collect` does.

    The time that this takes is a lower bound for `collect`.
    """
    session, pipeline, run = spark.session(master), context.names.pipeline, source_of(context, Path())
    partitions = offset_snapshot.take(run.admin, pipeline.partitions(*pipeline.endpoints))
    outputs = records.outputs(session, pipeline, run, partitions, "read_committed", Path()).values()
    frames = [records.inputs(session, run.connection, pipeline, partitions), *outputs]
    with ThreadPoolExecutor(len(frames)) as threads:
        list(threads.map(lambda frame: frame.write.format("noop").mode("overwrite").save(), frames))


def _turn(measured: tuple[float, float]) -> Turn:
    return Turn(seconds={"whole": measured[0]}, peak_mb=measured[1])


def _ours(filled: Filling, runs: Path, master: str, mode: Mode) -> Turn:
    """Measure collect and verify in a copy of the run's folder. Raises HarnessError unless the verdict is valid."""
    folder = new_folder(runs, f"{SPEC.name}-{mode}")
    shutil.copytree(filled.folder, folder, dirs_exist_ok=True)
    pipeline = filled.context.names.pipeline
    try:
        return _timed(
            collect=lambda: collect.write_tables(
                pipeline, source_of(filled.context, folder), folder, mode=mode, master=master
            ),
            verify=lambda: _judge(folder, master),
        )
    finally:
        shutil.rmtree(folder)


def _timed(**parts: Callable[[], object]) -> Turn:
    """Execute the parts in this process, one after the other, and return their seconds and the peak memory."""
    seconds = {}
    with baselines.peak(os.getpid()) as highest:
        for name, part in parts.items():
            started = time.monotonic()
            part()
            seconds[name] = time.monotonic() - started
    return Turn(seconds=seconds, peak_mb=highest[0])


def _judge(folder: Path, master: str) -> None:
    results = judge(folder, master=master)
    if results.verdict != "valid":
        says = [reason.says for reason in results.reasons] + [each.says for each in results.findings]
        raise HarnessError(f"{results.headline}: {'; '.join(says)}"[:500])


def _write(found: Sequence[Measured], folder: Path) -> None:
    """Write what has been measured so far to verify.json."""
    document = {
        "schema_version": SCHEMA_VERSION,
        "measured": [asdict(each) for each in found],
        "targets": [asdict(each) for each in targets(found)],
    }
    (folder / "verify.json").write_text(json.dumps(document, indent=1) + "\n")
