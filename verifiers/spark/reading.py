"""Say how far Spark's tasks are with tables of many records: how many are read, the rate, and the time that is left.

    with told(spark, progress.far, total=20_000_000):
        …                             Spark has read 12,400,000 of 20,000,000 records, 450,000 a second, 17 s left

Executors report what their tasks have read with each heartbeat (`spark.executor.heartbeatInterval`). Spark's public
interface does not have that number, so without the shortcuts the tasks of the running stages are counted.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from pyspark.sql import SparkSession

from onceproof.verifiers.spark.session import has_shortcuts

_EVERY_S = 2.0


@contextmanager
def told(spark: SparkSession, say: Callable[[str], None] | None, *, total: int = 0) -> Iterator[None]:
    """Call `say` every two seconds during the block with the number of records that tasks have read; None: do not ask.

    `total` is the number that they read when all is done, or 0 if it is not known.
    """
    if say is None:
        yield
        return
    ended = threading.Event()
    how_far = _records(spark, total) if has_shortcuts(spark) else partial(_tasks, spark)
    thread = threading.Thread(target=_tell, args=(how_far, say, ended), name="tells what is read")
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def _tell(how_far: Callable[[], str], say: Callable[[str], None], ended: threading.Event) -> None:
    while not ended.wait(_EVERY_S):
        with suppress(Exception):  # if Spark's process has ended, its queries say so
            say(how_far())


def said(records: int, total: int, spent_s: float) -> str:
    """Return the number of records in words, with their rate since the start and the time that is left."""
    of, left = (f" of {total:,}" if total else ""), ""
    if total and records:
        left = f", {max(0, total - records) * spent_s / records:.0f} s left"
    return f"Spark has read {records:,}{of} records, {records / spent_s:,.0f} a second{left}"


def _records(spark: SparkSession, total: int) -> Callable[[], str]:
    from onceproof.verifiers.spark.shortcuts.stages import RecordsRead

    read, began = RecordsRead(spark), time.monotonic()
    return lambda: said(read.records(), total, time.monotonic() - began)


def _tasks(spark: SparkSession) -> str:
    tracker = spark.sparkContext.statusTracker()
    stages = [each for each in map(tracker.getStageInfo, tracker.getActiveStageIds()) if each is not None]
    return f"{sum(each.numCompletedTasks for each in stages)} of {sum(each.numTasks for each in stages)} tasks"
