"""Read what the transaction coordinators decided, from the segments of __transaction_state.

The coordinator of a transactional id appends a record for each change of its state. A record with the state
PrepareCommit or PrepareAbort is the decision about a transaction: markers with its producer epoch follow in each of its
partitions (KIP-98; with transaction version 2 that epoch is one above the epoch of the data, KIP-890).
"""

from collections.abc import Callable, Collection, Container, Iterator, Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base.errors import UndecodableRecord
from onceproof.verifiers.collect import internal

TOMBSTONE = "Tombstone"
# org.apache.kafka.coordinator.transaction.TransactionState
_STATES = (
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
)


def read(
    replica: Path, log: int, ids: Collection[str] | None = None, *, release: str = DEFAULT_KAFKA
) -> Iterator[dict[str, Any]]:
    """Yield the rows of the table `states` for one replica of the partition `log` of __transaction_state.

    With `ids`, only the rows of these transactional ids are yielded. Raises ValueError when a segment is damaged, or a
    record has a state that is not known.
    """
    for record in internal.records(replica, "transactions", ids, release=release):
        value = record["value"]
        row = {"log": log, "offset": record["offset"], "transactional_id": record["key"]["transactionalId"]}
        if value is None:
            yield {**row, "state": TOMBSTONE, "partitions": []}
            continue
        if not 0 <= value["transactionStatus"] < len(_STATES):
            raise UndecodableRecord(f"{replica} offset {record['offset']}: unknown state {value['transactionStatus']}")
        yield {
            **row,
            "producer_id": value["producerId"],
            "producer_epoch": value["producerEpoch"],
            "state": _STATES[value["transactionStatus"]],
            "partitions": [
                f"{each['topic']}/{partition}"
                for each in value["transactionPartitions"] or ()
                for partition in each["partitionIds"]
            ],
            "version": value.get("clientTransactionVersion", 0),
        }


def of_run(
    replicas: Mapping[int, Path],
    mine: Callable[[str], bool],
    producers: Container[int],
    *,
    release: str = DEFAULT_KAFKA,
) -> Iterator[dict[str, Any]]:
    """Yield the rows of those transactional ids that ever had a partition of a topic for which `mine` is true.

    Those whose producer id is in `producers`, which committed offsets of the run's groups, belong to it as well: a
    transaction need not have outputs. `replicas` maps each partition of __transaction_state to the folder of a replica.
    Raises ValueError as `read` does.
    """

    def belongs(value: Mapping[str, Any]) -> bool:
        topics = (each["topic"] for each in value["transactionPartitions"] or ())
        return value["producerId"] in producers or any(map(mine, topics))

    firsts = (
        record for replica in replicas.values() for record in internal.records(replica, "firsts", release=release)
    )
    ids = {each["key"]["transactionalId"] for each in firsts if each["value"] is not None and belongs(each["value"])}
    for log, replica in replicas.items():
        yield from read(replica, log, ids, release=release)
