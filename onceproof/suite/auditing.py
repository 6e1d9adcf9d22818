"""Execute an audit of logs in Spark, within the time limit that their size allows."""

from collections.abc import Callable, Sequence
from pathlib import Path

from py4j.protocol import Py4JError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from onceproof.harness.artifacts import jars
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base.errors import HarnessError, in_a_line
from onceproof.verifiers.audit import copies
from onceproof.verifiers.audit.audit import Audit, audit
from onceproof.verifiers.spark import executors, reading
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import killed_when_interrupted, session
from onceproof.verifiers.spark.time_limit import Watch, limit_s


def execute(
    paths: Sequence[Path],
    *,
    run: Path | None,
    stopped: bool,
    kafka: str | None,
    master: str,
    say: Callable[[str], None] | None = None,
) -> Audit:
    """Audit the logs in the folder `run`, or else copied log directories that the release `kafka` wrote.

    Raises BadInput when there is nothing to read, and HarnessError when Spark cannot read it.
    """

    def start(*, records: int) -> SparkSession:
        spark = session(master, records=records)
        if masters.elsewhere(master):
            for path in [run] if run else paths:
                executors.check_reads(spark, path)
        return spark

    if run:
        read = copies.of_run(run, start)
    else:
        read = copies.of_directories(paths, start, stopped=stopped, release=jars.release(kafka or DEFAULT_KAFKA))
    spark, limit = read.batches.sparkSession, limit_s(0, read_bytes=read.size)
    try:
        with Watch(spark, limit_s=limit, again=False) as watch, reading.told(spark, say), killed_when_interrupted():
            return watch.run("the audit", lambda: audit(read))
    except (PySparkException, Py4JError) as error:
        raise HarnessError(f"audit: Spark could not read the logs: {in_a_line(error)}") from error
