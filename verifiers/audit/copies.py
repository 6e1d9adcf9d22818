"""Read what an audit judges: copies of brokers' log directories, or the tables that a run's logs were read into.

    of_directories([path, …], start)     directories with a meta.properties each, or folders that contain such ones
    of_run(folder, start)                tables/batches.parquet and tables/states.parquet of a run, without its history;
                                         and tables/transaction_index.parquet, if the run has read the brokers' files

A partition has one log for each broker that holds a replica. Batches are read by Spark's tasks, so the executors must
see the directories at the same paths. `start` starts Spark, once it is known that there is something to read.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Protocol

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import manifest, snapshot
from onceproof.harness.record.results import Limit, Reason
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.harness.record.tables import BATCHES, DAMAGE, STATES, TRANSACTION_INDEX
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.audit import directories
from onceproof.verifiers.audit.checkpoints import Checkpoints, Place
from onceproof.verifiers.collect import commits, segments
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.spark.frames import rows

LEADERS_ONLY = "with --leaders-only, the audit does not need the followers"
_BATCH_BYTES = 200  # there may be as many batches as the logs have of these, rarely more
_UNKNOWN = {"marker": "cast(NULL AS bigint) AS marker", "fate": "cast(NULL AS string) AS fate"}


@dataclass(frozen=True, kw_only=True)
class Reading:
    """Replicas as `segments.with_contents` gives them, and the `ends` up to which they were fetched, if they were."""

    log: DataFrame
    ends: Mapping[Place, int] = field(default_factory=dict)


@dataclass(kw_only=True)
class LogCopies:
    """What was read.

    `batches`    the batches of all replicas, `state_rows` their records of __transaction_state, and `damage` what could
                 not be read, each with the columns of its table
    `index_entries`  the table `transaction_index`; None if no index was read
    `indexed`    the ranges of a run's replicas that are compared with it; None if `noted` tells them, or no index
    `size`       the number of bytes that are read, about
    `noted`      what is known of each replica, which may have no batch
    `stopped`    whether the logs end at one moment, so that nothing is missing at an end
    `unsettled`  the topics for which that does not hold all the same
    `done_below` for each partition of __transaction_state, its end before the other partitions' ends were taken;
                 None unless the logs were fetched from a cluster
    `own`        whether only the states of one run's transactional ids were read, so that other producers' transactions
                 in the internal topics are not judged, but for those of the `committers` of its offsets
    `removed`    the number of records that are gone from each partition of __transaction_state, of such a run
    `bootstrap`  the address of the cluster, if it is known, and `command_config` the path of its clients' settings
    `now_ms`     the time at which the logs end, if it is known
    `of_topics`  gives the reasons that follow from the names of the topics in transactions, if there can be any
    `read_keys`  reads the replicas of partitions on these brokers again. `last_values.with_differences` replaces it by
                 `differences` (None if there are none), `keys` and `overwritten`, as in its `Comparison`
    """

    batches: DataFrame
    state_rows: DataFrame
    size: int
    damage: DataFrame | None = None
    noted: Mapping[tuple[Place, str], Checkpoints] = field(default_factory=dict)
    stopped: bool = False
    unsettled: Collection[str] = ()
    done_below: Mapping[int, int] | None = None
    own: bool = False
    committers: Sequence[int] = ()
    removed: Mapping[int, int] = field(default_factory=dict)
    bootstrap: str = ""
    command_config: str = ""
    now_ms: int = 0
    of_topics: Callable[[Set[str]], Iterable[Reason]] | None = None
    read_keys: Callable[[Mapping[Place, Sequence[str]]], Reading] | None = None
    differences: DataFrame | None = None
    index_entries: DataFrame | None = None
    indexed: Sequence[IndexedRange] | None = None
    keys: int = 0
    overwritten: int = 0
    reasons: list[Reason] = field(default_factory=list)
    limits: list[Limit] = field(default_factory=list)


class Start(Protocol):
    """What starts Spark, as `spark.session.session` does."""

    def __call__(self, *, records: int) -> SparkSession:
        """Return the session, to read so many records or headers of batches."""


def frames(spark: SparkSession, options: Mapping[str, str]) -> dict[str, Any]:
    """Return the frames of `LogCopies` for options of `LogSource.java`. The logs are read once, by the first query."""
    read = segments.log_rows(spark, options).persist()
    return {
        "batches": read.where("first IS NOT NULL").selectExpr(*(_UNKNOWN.get(name, name) for name in BATCHES.columns)),
        "state_rows": segments.states(read),
        "damage": read.where("damage IS NOT NULL").select(*DAMAGE.columns),
    }


def with_reasons_of_topics(copies: LogCopies) -> LogCopies:
    """Return the copies with the reasons that `of_topics` gives, so that judging them needs no cluster."""
    if copies.of_topics is None:
        return copies
    places = copies.state_rows.where("startswith(state, 'Prepare')").selectExpr("explode(partitions) AS place")
    topics = {topic for (topic,) in rows(places.selectExpr("substring_index(place, '/', 1)").distinct())}
    return replace(copies, reasons=[*copies.reasons, *copies.of_topics(topics)], of_topics=None)


def of_run(folder: Path, start: Start) -> LogCopies:
    """Read the tables of a run's folder. Raises BadInput when they are missing or damaged."""
    if manifest.of_audit(folder):
        raise BadInput(
            f"--run: {folder} is an audit's folder, not a run's; to judge it again, use `onceproof verify`; allowed: "
            "the folder of a run"
        )
    batches, known = (folder / "tables" / f"{name}.parquet" for name in ("batches", "states"))
    for path in (batches, known):
        if not path.exists():
            raise BadInput(
                f"{path}: no such file, so this run cannot be audited; `onceproof run` writes it when it reads the "
                "logs (since release 09c7219)"
            )
    STATES.check([known])
    footers = BATCHES.check([batches])
    count = sum(footer.num_rows for footer in footers.values())
    found = snapshot.parse(folder) if (folder / snapshot.FILE).exists() else None
    if found and found.rows.batches not in (0, count):
        raise BadInput(
            f"{batches}: {count} rows; expected {found.rows.batches}, as collect.json says; the run's folder is "
            "incomplete or was changed, so copy it again or repeat the run"
        )
    entries, (indexed, limits) = batches.with_name("transaction_index.parquet"), _indexed(found)
    read = indexed is not None
    if read and not TRANSACTION_INDEX.check(folder.glob(f"tables/{entries.name}")):
        raise BadInput(
            f"{entries}: no such file, although collect.json says that the indexes were read; the run's folder is "
            "incomplete, so copy it again or repeat the run"
        )
    spark = start(records=count)
    frame = spark.read.schema(BATCHES.spark).parquet(str(batches.absolute()))
    return LogCopies(
        batches=frame.fillna({"timestamp_ms": 0, "leader_epoch": -1, "rewritten": False}),
        state_rows=spark.read.schema(STATES.spark).parquet(str(known.absolute())).fillna({"timestamp_ms": 0}),
        index_entries=spark.read.schema(TRANSACTION_INDEX.spark).parquet(str(entries.absolute())) if read else None,
        indexed=indexed,
        limits=limits,
        size=sum(path.stat().st_size for path in footers),
        stopped=True,
        own=True,
        committers=commits.producers(folder) if batches.with_name("commits.parquet").exists() else (),
        removed={each.partition: each.removed for each in (found.of_internal(COORDINATORS) if found else ())},
    )


def _indexed(found: snapshot.Snapshot | None) -> tuple[list[IndexedRange] | None, list[Limit]]:
    """Return the replicas of a run whose indexes can be compared with `batches`, and a note on the others.

    Of an aged cluster, that table has the compacted partitions as they were written, and the indexes as cleaned.
    """
    if found is None or not found.indexed:
        return None, []
    read, compacted = found.indexed, {each.place for each in found.compacted or ()}
    names = sorted({f"{each.topic}/{each.partition}" for each in read if (each.topic, each.partition) in compacted})
    says = f"the .txnindex files of compacted partitions are compared only by `onceproof verify`: {first_of(names)}"
    return [each for each in read if (each.topic, each.partition) not in compacted], [Limit(says=says)] * bool(names)


def of_directories(
    paths: Sequence[Path],
    start: Start,
    *,
    stopped: bool,
    topics: Sequence[str] = (),
) -> LogCopies:
    """Read copied log directories of one cluster: all topics, or those that fit the patterns `topics`.

    `stopped` says that no broker ran while any of them was copied. A clean shutdown that a broker has noted does not
    show that, since brokers are often stopped and copied one after the other. Raises BadInput as
    `directories.read` does.
    """
    found = directories.read(paths, topics)
    says = (
        "were deleted and created again; the replicas of the other topic of that name, and the ends of the logs, are "
        "not judged"
    )
    spark = start(records=found.size // _BATCH_BYTES)

    def read_keys(wanted: Mapping[Place, Sequence[str]]) -> Reading:
        replicas = (each for each in found.replicas if (each.topic, each.partition) in wanted)
        return Reading(log=segments.with_contents(spark, segments.options(replicas)))

    return LogCopies(
        **frames(spark, segments.options(found.replicas)),
        read_keys=read_keys,
        index_entries=None if found.index_entries is None else spark.createDataFrame(found.index_entries),
        size=found.size,
        noted=found.noted,
        stopped=stopped,
        unsettled=found.made_again,
        limits=[Limit(says=f"the topics {', '.join(found.made_again)} {says}")] if found.made_again else [],
    )
