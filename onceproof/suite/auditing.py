"""Execute an audit of logs in Spark, within the time limit that their size allows."""

from collections.abc import Callable, Sequence
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.record.examination import Examination
from onceproof.harness.record.results import CheckResult
from onceproof.run.room import new_folder
from onceproof.suite import examining
from onceproof.verifiers.audit import clusters, copies
from onceproof.verifiers.audit.audit import CLAIM, Audit, audit
from onceproof.verifiers.spark import executors
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import session
from onceproof.verifiers.spark.time_limit import limit_s


def execute(
    paths: Sequence[Path],
    *,
    run: Path | None,
    stopped: bool,
    master: str,
    connection: Connection | None = None,
    topics: Sequence[str] = (),
    since_ms: int = 0,
    bytes_per_s: int = 0,
    say: Callable[[str], None] | None = None,
) -> Audit:
    """Audit the cluster of `connection`, or the logs in the folder `run`, or else copied log directories.

    Raises BadInput when there is nothing to read, and HarnessError when Spark cannot read it.
    """

    def start(*, records: int) -> SparkSession:
        spark = session(master, records=records)
        if masters.elsewhere(master):
            for path in [run] if run else paths:
                executors.check_reads(spark, path)
        return spark

    if connection:
        read = clusters.of_cluster(connection, start, topics=topics, since_ms=since_ms, bytes_per_s=bytes_per_s)
    elif run:
        read = copies.of_run(run, start)
    else:
        read = copies.of_directories(paths, start, stopped=stopped, topics=topics)
    limit = limit_s(0, read_bytes=read.size) + (1_000 * read.size / bytes_per_s if bytes_per_s else 0)
    secured = [connection] if connection else []
    return examining.in_spark("audit", lambda: audit(read), read.batches.sparkSession, *secured, limit_s=limit, say=say)


def save(done: Audit, runs: Path, *, subject: str, command: str) -> Path:
    """Write an audit into a new folder below `runs`, and return the path of its report."""
    check = CheckResult(
        name="audit",
        claim=CLAIM,
        findings=done.findings,
        reasons=done.reasons,
        compared=done.compared,
        limits=done.limits,
    )
    examination = Examination(kind="audit", subject=subject, window=done.window, ids=done.ids)
    return examining.save(new_folder(runs, "audit"), examination, examining.results(check, level=0, command=command))
