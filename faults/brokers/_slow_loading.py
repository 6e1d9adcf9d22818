"""Make a coordinator's log so long that loading it takes a while, by records that concern no client of the run."""

import struct
from itertools import count

from confluent_kafka import Producer

from onceproof.faults.brokers._roles import WORKER
from onceproof.harness.artifacts import versions
from onceproof.harness.base import coordinators
from onceproof.harness.cluster import last_epochs
from onceproof.harness.cluster.admin_api import plain_requests
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context.fault import FaultContext, HarnessError, topology
from onceproof.harness.record import apis
from onceproof.harness.record.snapshot import OFFSETS

_NAME = "onceproof-filler"
_TOMBSTONES, _COMMITS = 1_000_000, 240_000
_COMMITS_IN_A_REQUEST = 8_000  # they become one batch, which may have a megabyte
_DEADLINE_S = 30.0
_TRANSACTION_KEY, _GROUP_KEY = 0, 2
LOAD_IN_PROGRESS, _NO_COORDINATOR = 14, (15, 16)
_NEW_GROUP_COORDINATOR = (4, 0, 0)  # it fails once another writer has appended to its log


def fill(context: FaultContext, log: Partition, leader: int, records: int | None) -> None:
    """Fill a partition of `__transaction_state` or `__consumer_offsets` up to so many records. Raises HarnessError."""
    is_of_groups = log[0] == OFFSETS
    by_commits = is_of_groups and versions.numbers(context.cluster.version) >= _NEW_GROUP_COORDINATOR
    length = context.cluster.patient_admin.offsets([log], "latest", "read_uncommitted")[log]
    default_records = _COMMITS if by_commits else _TOMBSTONES
    missing = (records or default_records) - length
    if missing <= 0:
        return
    context.cluster.used_up = True  # each later run would have to read them
    if by_commits:
        _commit_offsets(context, log, leader, missing)
    else:
        _write_tombstones(context, log, _GROUP_KEY if is_of_groups else _TRANSACTION_KEY, missing)


def _write_tombstones(context: FaultContext, log: Partition, key_type: int, records: int) -> None:
    topic, partition = log
    key = struct.pack(">h", key_type) + plain_requests.string(_NAME)
    settings = {"compression.type": "lz4", "queue.buffering.max.messages": records, "linger.ms": 50}
    producer = Producer({**last_epochs.internal_writer(context.cluster), **settings})
    for _ in range(records):
        producer.produce(topic, None, key, partition)
    if producer.flush(_DEADLINE_S):
        raise HarnessError(f"the tombstones that slow down {topic} were not written within {_DEADLINE_S:g} s")


def _commit_offsets(context: FaultContext, log: Partition, leader: int, records: int) -> None:
    """Commit one offset over and over, for a group without members that has the same coordinator."""
    partitions = len(context.cluster.patient_admin.partitions(OFFSETS))
    names = (f"{_NAME}-{number}" for number in count())
    group = next(name for name in names if coordinators.partition(name, partitions) == log[1])
    no_member = struct.pack(">i", -1) + plain_requests.string("") + struct.pack(">q", -1)
    one_topic = struct.pack(">i", 1) + plain_requests.string(OFFSETS) + struct.pack(">i", _COMMITS_IN_A_REQUEST)
    offset = struct.pack(">iq", 0, 0) + plain_requests.string("")
    body = plain_requests.string(group) + no_member + one_topic + offset * _COMMITS_IN_A_REQUEST
    address = _address(context, leader)
    try:
        for _ in range(0, records, _COMMITS_IN_A_REQUEST):
            plain_requests.ask(address, apis.OFFSET_COMMIT, 2, body, timeout_s=_DEADLINE_S)
    except OSError as error:
        raise HarnessError(f"the commits that slow down {OFFSETS} were not answered: {error}") from None


def is_loading(context: FaultContext, log: Partition, broker: int) -> bool | None:
    """Ask a broker about the run's group or transactional id, without changing either. None if it is no coordinator.

    A marker for a loading group coordinator is refused with another error, so the trial's own response cannot tell.
    """
    address = _address(context, broker)
    if log[0] == OFFSETS:
        no_topics = struct.pack(">i", 0)
        answer = plain_requests.ask(
            address, apis.OFFSET_FETCH, 2, plain_requests.string(context.names.group) + no_topics
        )
    else:
        no_producer = struct.pack(">qh?", -1, -1, False)
        name = plain_requests.string(context.workers.transactional_id(WORKER))
        answer = plain_requests.ask(address, apis.END_TXN, 0, name + no_producer)
    error = int.from_bytes(answer[-2:], "big")
    return None if error in _NO_COORDINATOR else error == LOAD_IN_PROGRESS


def _address(context: FaultContext, broker: int) -> str:
    return context.cluster.bootstrap(topology.OBSERVER_LANE).split(",")[broker - 1]
