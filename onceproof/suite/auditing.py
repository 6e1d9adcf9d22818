"""Execute an audit: read the logs in Spark, record them in a folder, and have it judged."""

import logging
import shutil
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TypeVar

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, HarnessError, in_a_line
from onceproof.harness.record import examination
from onceproof.harness.record.results import Results
from onceproof.report import report
from onceproof.run.room import new_folder
from onceproof.verifiers import examining, judge
from onceproof.verifiers.audit import clusters, copies
from onceproof.verifiers.audit import folder as audit_folder
from onceproof.verifiers.audit.audit import Audit, audit, recorded
from onceproof.verifiers.audit.check import write_outcome
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.spark import executors
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import session
from onceproof.verifiers.spark.time_limit import limit_s

_BATCHES_MAX = 50_000_000  # that are recorded
_BATCH_BYTES = 100  # on the disk, at most
T = TypeVar("T")
_log = logging.getLogger(__name__)


class AuditFolder:
    """Where an audit is recorded: a new folder below `runs`, which is made when there is something to write."""

    def __init__(self, runs: Path, *, subject: str, command: str) -> None:
        self._runs, self._about = runs, {"subject": subject, "command": command}
        self._path: Path | None = None

    def judge(self, logs: LogCopies, batches: int, master: str, say: Callable[[str], None] | None) -> Audit | None:
        """Record the logs and return the outcome of their folder; None, and no folder is left, if they do not fit.

        Raises HarnessError, and leaves no folder either, when they cannot be judged.
        """
        try:
            folder = self._path = new_folder(self._runs, "audit")
            if batches > min(_BATCHES_MAX, shutil.disk_usage(folder).free // _BATCH_BYTES):
                raise HarnessError(f"{batches:,} batches are too many to store in the audit's folder")
            if masters.elsewhere(master):
                executors.check_folder(logs.batches.sparkSession, folder.absolute())
            write, limit = partial(audit_folder.write, logs, folder, **self._about), limit_s(batches)
            examining.in_spark("audit's tables", write, logs.batches.sparkSession, limit_s=limit, say=None)
            results = judge.judge(folder, master=master, say=say)
        except BaseException as error:
            if self._path is not None:
                shutil.rmtree(self._path, ignore_errors=True)
            self._path = None
            if not isinstance(error, OSError | BadInput | HarnessError):
                raise
            _log.warning("the audit's folder gets no tables, so it cannot be judged again: %s", in_a_line(error))
            return None
        try:
            judge.require_finished(results)
        except HarnessError:
            shutil.rmtree(folder, ignore_errors=True)
            raise
        return outcome(folder, results)

    def report(self, done: Audit) -> Path:
        """Write the report, with the results unless the folder was judged, and return its path. Raises OSError."""
        if self._path is None:
            self._path = new_folder(self._runs, "audit")
            write_outcome(done, self._path, **self._about)
        return report.write(self._path)


def outcome(folder: Path, results: Results) -> Audit:
    """Return the audit whose folder has been judged with these results."""
    found = examination.read(folder)
    return Audit(
        findings=list(results.findings),
        reasons=list(results.reasons),
        compared=results.counts,
        ids=list(found.ids),
        limits=results.limits,
        window=found.window,
    )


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
    folder: AuditFolder | None = None,
    leaders_only: bool = False,
) -> Audit:
    """Audit the cluster of `connection`, or the logs in the folder `run`, or else copied log directories.

    Without a `folder`, or one that can take the tables, they are judged where Spark keeps them. Raises BadInput when
    there is nothing to read, and HarnessError when Spark cannot read it.
    """

    def start(*, records: int) -> SparkSession:
        spark = session(master, records=records)
        if masters.elsewhere(master):
            for path in [run] if run else paths:
                executors.check_reads(spark, path)
        return spark

    if connection:
        read = clusters.of_cluster(
            connection, start, topics=topics, since_ms=since_ms, bytes_per_s=bytes_per_s, leaders_only=leaders_only
        )
    elif run:
        read = copies.of_run(run, start)
    else:
        read = copies.of_directories(paths, start, stopped=stopped, topics=topics)
    size = read.size * (2 if read.read_keys else 1)  # what a cleaner has been at is read again
    limit = limit_s(0, read_bytes=size) + (1_000 * size / bytes_per_s if bytes_per_s else 0)
    spark, secured = read.batches.sparkSession, [connection] if connection else []

    def in_spark(work: Callable[[], T]) -> T:
        return examining.in_spark("audit", work, spark, *secured, limit_s=limit, say=say)

    logs, batches = in_spark(lambda: (recorded(read), read.batches.count()))
    done = folder.judge(logs, batches, master, say) if folder else None
    return done or in_spark(partial(audit, logs))
