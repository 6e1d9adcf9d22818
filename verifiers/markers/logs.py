"""What markers are matched from: batches, the coordinators' states, and how far the logs reach."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from pyspark.sql import DataFrame

NEVER = (1 << 63) - 1
PARTITION = ["topic", "partition"]
PRODUCER = [*PARTITION, "producer_id"]


@dataclass(frozen=True, kw_only=True)
class DataLog:
    """A partition: the offset from which none is missing, and whether its end may be missing."""

    whole_from: int = 0
    ends_early: bool = False


@dataclass(frozen=True, kw_only=True)
class CoordinatorLog:
    """A partition of __transaction_state.

    `whole_from`  the offset from which its decisions are matched
    `removed`     the number of its records that are gone, if it is not known which ones
    `end_ms`      the time of its last record; None if it has none
    `done_below`  its end before the ends of the other partitions were taken
    """

    whole_from: int = 0
    removed: int = 0
    end_ms: int | None = None
    done_below: int = NEVER


@dataclass(frozen=True, kw_only=True)
class TransactionLogs:
    """The logs of one cluster.

    `batches`     of one replica of each of `partitions`, with the columns of that table
    `states`      of one replica of each of `coordinators`, as `with_next` returns them
    `stopped`     whether the logs end at one moment, so that no later decision is unknown
    `missing`     whether partitions of __transaction_state may be missing
    `of_run`      whether only the states of one run's transactional ids were read. Of other producer ids, only
                  `committers`, which committed its offsets, are judged in __consumer_offsets.
    `bootstrap`   the address of the cluster, `command_config` the path of its clients' settings, and `now_ms` the time
                  at which the logs end, if they are known
    """

    batches: DataFrame
    states: DataFrame
    partitions: Mapping[tuple[str, int], DataLog]
    coordinators: Mapping[int, CoordinatorLog]
    stopped: bool = True
    missing: bool = False
    of_run: bool = False
    committers: Collection[int] = ()
    bootstrap: str = ""
    command_config: str = ""
    now_ms: int = 0


def with_next(states: DataFrame) -> DataFrame:
    """Add next_state, next_offset and next_timestamp_ms: of the next state of the same transactional id, or null."""
    window = "OVER (PARTITION BY log, transactional_id ORDER BY offset)"
    following = (f"lead({name}) {window} AS next_{name}" for name in ("state", "offset", "timestamp_ms"))
    return states.selectExpr("*", *following)
