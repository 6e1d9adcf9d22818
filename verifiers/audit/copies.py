"""Read what an audit judges: copies of brokers' log directories, or the tables that a run's logs were read into.

    of_directories([path, …], start)     directories with a meta.properties each, or folders that contain such ones
    of_run(folder, start)                tables/batches.parquet and tables/states.parquet of a run, and nothing else

A partition has one log for each broker that holds a replica. Batches are read by Spark's tasks, so the executors must
see the directories at the same paths. `start` starts Spark, once it is known that there is something to read.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import collected
from onceproof.harness.record.results import Limit, Reason
from onceproof.harness.record.tables import BATCHES, STATES
from onceproof.verifiers.audit import directories
from onceproof.verifiers.audit.checkpoints import Noted, Place
from onceproof.verifiers.collect import segments
from onceproof.verifiers.evidence.rules import COORDINATORS
from onceproof.verifiers.spark.frames import each_row

_BATCH_BYTES = 200  # there may be as many batches as the logs have of these, rarely more
_OF_BATCH = [name for name in BATCHES.columns if name not in ("marker", "fate")]
_OF_STATE = ("offset", "transactional_id", "state", "partitions", "version", "timeout_ms", "timestamp_ms")


@dataclass(kw_only=True)
class Copies:
    """What was read.

    `batches`    the batches of all replicas: the columns of that table, timestamp_ms, leader_epoch and rewritten
    `state_rows` the records of __transaction_state: the columns of that table, broker, timestamp_ms, timeout_ms
    `states`     those of one replica as a list, after `read_states`
    `damage`     what could not be read, as `LogSource.java` gives it
    `size`       the number of bytes that are read, about
    `noted`      what is known of each replica, which may have no batch
    `stopped`    whether the logs end at one moment, so that nothing is missing at an end
    `unsettled`  the topics for which that does not hold all the same
    `done_below` for each partition of __transaction_state, its end before the other partitions' ends were taken;
                 None unless the logs were fetched from a cluster
    `own`        whether only the states of one run's transactional ids were read, so that other producers' transactions
                 in the internal topics are not judged
    `bootstrap`  the address of the cluster, if it is known
    `now_ms`     the time at which the logs end, if it is known
    `of_topics`  gives the reasons that follow from the names of the topics in transactions, if there can be any
    """

    batches: DataFrame
    state_rows: DataFrame
    size: int
    damage: DataFrame | None = None
    noted: Mapping[tuple[Place, str], Noted] = field(default_factory=dict)
    stopped: bool = False
    unsettled: Collection[str] = ()
    done_below: Mapping[int, int] | None = None
    own: bool = False
    bootstrap: str = ""
    now_ms: int = 0
    of_topics: Callable[[Set[str]], Iterable[Reason]] | None = None
    states: list[dict[str, Any]] = field(default_factory=list)
    reasons: list[Reason] = field(default_factory=list)
    limits: list[Limit] = field(default_factory=list)


class Start(Protocol):
    """What starts Spark, as `spark.session.session` does."""

    def __call__(self, *, records: int) -> SparkSession:
        """Return the session, to read so many records or headers of batches."""


def frames(spark: SparkSession, options: Mapping[str, str]) -> dict[str, Any]:
    """Return the frames of `Copies` for options of `LogSource.java`. The logs are read once, by the first query."""
    read = spark.read.format("onceproof.LogSource").options(**options).load().persist()
    renamed = "partition AS log", "state_producer_id AS producer_id", "state_epoch AS producer_epoch"
    return {
        "batches": read.where("first IS NOT NULL").select(*_OF_BATCH, "timestamp_ms", "leader_epoch", "rewritten"),
        "state_rows": read.where("state IS NOT NULL").selectExpr("broker", *renamed, *_OF_STATE),
        "damage": read.where("damage IS NOT NULL").select("topic", "partition", "broker", "segment", "rest", "damage"),
    }


def of_run(folder: Path, start: Start) -> Copies:
    """Read the tables of a run's folder. Raises BadInput when they are missing or damaged."""
    batches, known = (folder / "tables" / f"{name}.parquet" for name in ("batches", "states"))
    for path in (batches, known):
        if not path.exists():
            raise BadInput(f"{path}: no such file; `onceproof run` writes it when it reads the logs (since 09c7219)")
    STATES.check([known])
    footers = BATCHES.check([batches])
    count = sum(footer.num_rows for footer in footers.values())
    _check_rows(folder, count)
    spark = start(records=count)
    frame = spark.read.schema(BATCHES.spark).parquet(str(batches.absolute()))
    states = spark.read.schema(STATES.spark).parquet(str(known.absolute()))
    return Copies(
        batches=frame.selectExpr("*", "0L AS timestamp_ms", "-1 AS leader_epoch", "false AS rewritten"),
        state_rows=states.selectExpr("*", "'' AS broker", "0L AS timestamp_ms", "0 AS timeout_ms"),
        size=sum(path.stat().st_size for path in footers),
        stopped=True,
        own=True,
    )


def _check_rows(folder: Path, found: int) -> None:
    """Raise BadInput when the run's facts, if they are there, say another number of batches."""
    if not (folder / "tables" / "collect.json").exists():
        return
    told = collected.stored(folder).get("rows", {}).get("batches", found)
    if told != found:
        raise BadInput(f"{folder / 'tables' / 'batches.parquet'}: {found} rows; expected {told}, as collect.json says")


def of_directories(
    paths: Sequence[Path],
    start: Start,
    *,
    stopped: bool,
    topics: Sequence[str] = (),
) -> Copies:
    """Read copied log directories of one cluster: all topics, or those that fit the patterns `topics`.

    `stopped` says that no broker ran while any of them was copied. A clean shutdown that a broker has noted does not
    show that, since brokers are often stopped and copied one after the other. Raises BadInput as
    `directories.read` does.
    """
    found = directories.read(paths, topics)
    says = (
        "were deleted and made again; the replicas of the other incarnation, and the ends of the logs, are not judged"
    )
    return Copies(
        **frames(start(records=found.size // _BATCH_BYTES), segments.options(found.replicas)),
        size=found.size,
        noted=found.noted,
        stopped=stopped,
        unsettled=found.made_again,
        limits=[Limit(says=f"the topics {', '.join(found.made_again)} {says}")] if found.made_again else [],
    )


def read_states(found: Copies, preferred: Callable[[Place], Sequence[str]]) -> None:
    """Fill `found.states` from the first replica, in the order of `preferred`, that has records of a coordinator's log.

    This is an interface of 09c7219, which takes memory for each transaction. The audit leaves the states in Spark.
    """
    held: dict[int, dict[str, list[dict[str, Any]]]] = {}
    for row in each_row(found.state_rows.orderBy("log", "offset")):
        state = {name: row[name] for name in STATES.columns}
        held.setdefault(row["log"], {}).setdefault(row["broker"], []).append(state)
    found.states = []
    for log, of in held.items():
        brokers = of if found.own else preferred((COORDINATORS, log))
        found.states += next((of[broker] for broker in brokers if broker in of), [])
