"""Mask the stored outputs of a run with episodes, attribute them, and compare them with the standard, on Spark.

    outputs.parquet ── mask ──▶ items ── route ──▶ groups ── attribute, compare ──▶ the suspects, and shared effects
                                copies.parquet ──┘

Python workers mask and compare, by the same functions as `init` and the waits (`episode_tasks`). Spark's queries only
route: a group has an episode, and all else that shares a generated id with it. A small run is a single task. If the
executors of a cluster cannot import this onceproof, the driver does their work, and needs memory for all items.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from functools import partial
from importlib.metadata import version
from pathlib import Path
from weakref import WeakKeyDictionary

import pyarrow as pa
import pyarrow.parquet as pq
import xxhash
from py4j.protocol import Py4JError
from pyspark import StorageLevel
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.errors import BadInput, in_a_line
from onceproof.harness.episodes import copy_table, evidence
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.evidence import Evidence
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.suspects import Comparison
from onceproof.harness.record.tables import COPIES, EPISODE_EFFECTS, EPISODE_OUTPUTS
from onceproof.verifiers.evidence import episode_tasks
from onceproof.verifiers.evidence.episode_tasks import COPY, ITEMS, RESULT, Batches, Tasks
from onceproof.verifiers.spark.frames import each_row, frozen, is_empty, record_batches
from onceproof.verifiers.spark.python_tasks import Task, mapped
from onceproof.verifiers.spark.session import adapt, in_one_process, let_go, session

ONE_TASK_MAX = 50_000  # rows and episodes
_ROWS_OF_A_TASK = 1_000_000
_ROWS_AT_ONCE = 10_000
_ROUNDS_MAX = 8  # of passing groups on along ids; a longer chain puts all episodes that it may reach into one group
_REMEMBERED = 2  # a run and its control run
_FILES = (evidence.STANDARD_FILE, evidence.MOMENTS_FILE, evidence.COPIES_FILE, evidence.OUTPUTS_FILE)
_remembered: dict[str, Comparison] = {}
_has_workers: WeakKeyDictionary[SparkSession, bool] = WeakKeyDictionary()


def compare(
    spark: SparkSession, folder: Path, stored: Evidence, *, at: str = "", keeps_all: bool = False
) -> Comparison:
    """Return the comparison of the episodes in a folder, of which Spark reads the copy `at` a URI, if there is one.

    A run that has asked for it does not wait for the same again in its verdict. Raises BadInput for a damaged file.
    """
    is_masked = stored.reader is None
    path = folder / (evidence.EFFECTS_FILE if is_masked else evidence.OUTPUTS_FILE)
    copies = CopyTable([folder / evidence.COPIES_FILE])
    [footer] = (EPISODE_EFFECTS if is_masked else EPISODE_OUTPUTS).check([path]).values()
    job = _Job(spark, Tasks(evidence=stored, keeps_all=keeps_all), at or str(folder), footer.num_rows + len(copies))
    if is_masked:
        return _gathered(path, stored, job.of_masked())
    if not has_workers(spark):
        return _gathered(path, stored, _in_driver(partial(job.tasks.do_all, copy_table.lengths(copies)), _read(path)))
    if job.rows <= ONE_TASK_MAX:
        return _gathered(path, stored, job.in_one_task(copies))
    if keeps_all:
        return _gathered(path, stored, job.in_groups())
    digest = _digest(folder, stored)
    if digest not in _remembered:
        _remembered[digest] = _gathered(path, stored, job.in_groups())
        for earlier in list(_remembered)[:-_REMEMBERED]:
            del _remembered[earlier]
    return _remembered[digest]


def of_running(master: str, folder: Path, promises: Promises) -> Comparison:
    """Return the same for a run that has not been collected yet. Nothing else may use Spark meanwhile."""
    records = pq.read_metadata(folder / evidence.OUTPUTS_FILE).num_rows
    spark = session(master, records=2 * records)  # with their inputs, as in the verdict
    adapt(spark, rows=0, few=False)
    try:
        return compare(spark, folder, evidence.read(folder, promises))
    finally:
        let_go(spark)


def warm_up(master: str, *, records: int) -> None:
    """Start the process from which Python workers are forked, and load what Spark needs to talk to them."""
    spark = session(master, records=records)
    if in_one_process(spark):
        _release_of_workers(spark)


def has_workers(spark: SparkSession) -> bool:
    """Return whether the executors can run this release of onceproof."""
    if in_one_process(spark):
        return True
    if spark not in _has_workers:
        try:
            _has_workers[spark] = _release_of_workers(spark) == version("onceproof")
        except (PySparkException, Py4JError):
            _has_workers[spark] = False
    return _has_workers[spark]


def _release_of_workers(spark: SparkSession) -> str:
    """Start a Python worker, and return its release of onceproof."""
    [row] = each_row(mapped(spark.range(0, 1, 1, 1), episode_tasks.tell_release, episode_tasks.RELEASE))
    return str(row["release"])


class _Job:
    """The queries for the folder at `uri`, whose tables have so many `rows`. Each way yields the results of tasks."""

    def __init__(self, spark: SparkSession, tasks: Tasks, uri: str, rows: int) -> None:
        self._spark = spark
        self._uri = uri
        self.tasks = tasks
        self.rows = rows

    def in_one_task(self, copies: CopyTable) -> Iterator[bytes]:
        do_all = partial(self.tasks.do_all, copy_table.lengths(copies))
        return _results(self._read(evidence.OUTPUTS_FILE, EPISODE_OUTPUTS.spark).coalesce(1), do_all)

    def in_groups(self) -> Iterator[bytes]:
        outputs = self._read(evidence.OUTPUTS_FILE, EPISODE_OUTPUTS.spark)
        items = mapped(outputs, self.tasks.mask, ITEMS).persist(StorageLevel.DISK_ONLY)
        try:
            in_force = self._without_replaced(items)
            copies = self._lengths().selectExpr(
                "episode AS home", f"{COPY} AS output", "0L AS position", "bigint(length) AS owner"
            )
            every = in_force.unionByName(copies, allowMissingColumns=True)
            grouped = _with_groups(every, self._divided(_leading_ids(in_force), "id"))
            ordered = self._divided(grouped, "group").sortWithinPartitions("group", "output", "position")
            yield from _results(ordered, self.tasks.compare)
        finally:
            items.unpersist()

    def of_masked(self) -> Iterator[bytes]:
        effects = self._read(evidence.EFFECTS_FILE, EPISODE_EFFECTS.spark)
        every = effects.unionByName(self._lengths(), allowMissingColumns=True)
        if has_workers(self._spark):
            ordered = self._divided(every, "episode").sortWithinPartitions("episode")
            return _results(ordered, self.tasks.compare_masked)
        rows = pa.Table.from_batches(record_batches(every)).sort_by("episode")
        return _in_driver(self.tasks.compare_masked, rows.to_batches(_ROWS_AT_ONCE))

    def _without_replaced(self, items: DataFrame) -> DataFrame:
        """Leave out the records of a `latest` topic that have a later one with their key, which is in another group."""
        stored = self.tasks.evidence
        assert stored.reader is not None
        latest = [index for index, output in enumerate(stored.outputs) if output.name in stored.reader.promises.latest]
        if not latest:
            return items
        is_latest = F.col("output").isin(latest)
        from_the_end = F.expr("row_number() OVER (PARTITION BY output, key ORDER BY position DESC)")
        last = self._divided(items.where(is_latest), "output", "key").withColumn("turn", from_the_end)
        return items.where(~is_latest).unionByName(last.where("turn = 1").drop("turn"))

    def _lengths(self) -> DataFrame:
        copies = self._read(evidence.COPIES_FILE, COPIES.spark)
        return copies.selectExpr("episode", f"{copy_table.LENGTH_SQL} AS length")

    def _divided(self, frame: DataFrame, *keys: str) -> DataFrame:
        if self.rows <= ONE_TASK_MAX:
            return frame.coalesce(1)
        cores = self._spark.sparkContext.defaultParallelism
        return frame.repartition(cores * -(-self.rows // (cores * _ROWS_OF_A_TASK)), *keys)

    def _read(self, name: str, schema: str) -> DataFrame:
        return self._spark.read.schema(schema).parquet(f"{self._uri}/{name}")


def _leading_ids(items: DataFrame) -> DataFrame:
    """Return each generated id with the home of its item, and whether it `leads` to the others that have it."""
    lines = items.where("ids IS NOT NULL").selectExpr("home", r"explode(split(ids, '\n')) AS line")
    return lines.selectExpr("home", r"substring(substring_index(line, '\t', 1), 2) AS id", "line LIKE '1%' AS leads")


def _with_groups(items: DataFrame, ids: DataFrame) -> DataFrame:
    """Add the `group` of each item: the lowest of all homes that its own reaches along generated ids."""
    of_id = "OVER (PARTITION BY id)"
    marked = ids.selectExpr(
        "home", "id", f"min(home) {of_id} AS lowest", f"max(home) {of_id} AS highest", f"max(leads) {of_id} AS leads"
    )
    bridges = frozen(marked.where("leads AND lowest < highest").select("home", "id", "lowest"))
    if is_empty(bridges):  # speed
        return items.withColumn("group", F.col("home"))
    for _ in range(_ROUNDS_MAX):
        grouped = bridges.selectExpr("home", "id", "min(lowest) OVER (PARTITION BY home) AS group")
        bridges = frozen(grouped.selectExpr("*", f"min(group) {of_id} AS lowest"))
        if is_empty(bridges.where("lowest < group")):
            break
    else:
        bridges = bridges.withColumn("group", F.lit(0).cast("bigint"))
    moves = bridges.where("group != home").select("home", "group").distinct()
    return items.join(moves, "home", "left").withColumn("group", F.coalesce("group", "home"))


def _results(frame: DataFrame, task: Task) -> Iterator[bytes]:
    return (row["result"] for row in each_row(mapped(frame, task, RESULT)))


def _in_driver(task: Task, batches: Iterable[pa.RecordBatch]) -> Iterator[bytes]:
    return (result for batch in task(iter(batches)) for result in batch["result"].to_pylist())


def _read(path: Path) -> Batches:
    try:
        yield from pq.read_table(path).to_batches()
    except (OSError, pa.ArrowException) as error:
        raise BadInput(f"{path}: damaged: {in_a_line(error)}") from None


def _gathered(path: Path, stored: Evidence, results: Iterable[bytes]) -> Comparison:
    """Return the sum of the results of all tasks, in an order that does not depend on how they were divided."""
    whole = Comparison()
    for result in map(episode_tasks.unpacked, results):
        if isinstance(result, str):
            raise BadInput(f"{path}: damaged: {result}")
        whole.add(result)
    effects = whole.effects
    effects.of_episodes = dict(sorted(effects.of_episodes.items()))
    effects.shared = Counter(dict(sorted(effects.shared.items())))
    effects.tables = frozenset(stored.summary.tables)
    effects.highest_ids = frozenset(stored.summary.highest_ids)
    effects.unread = frozenset(stored.summary.unread)
    return whole


def _digest(folder: Path, stored: Evidence) -> str:
    assert stored.reader is not None
    digest = xxhash.xxh3_128(repr(stored.reader.promises).encode())
    for name in _FILES:
        with (folder / name).open("rb") as file:
            while chunk := file.read(1 << 20):
                digest.update(chunk)
    return digest.hexdigest()
