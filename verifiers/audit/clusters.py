"""Read what an audit judges from a running cluster, over Kafka's protocol. Nothing is written to the cluster.

The ends of the logs are taken in three steps, so that they fit together although producers go on:

    1. __transaction_state   a transaction that is complete here has all its markers below the ends of step 2
    2. the other partitions  are read up to here
    3. __transaction_state   is read up to here, so that each marker of step 2 has its decision

Every replica in the ISR is read, since followers answer the fetches of consumers too (KIP-392).
"""

import time
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import closing
from dataclasses import replace
from functools import partial

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import PartitionState, Topic
from onceproof.harness.cluster.external import access
from onceproof.harness.cluster.external.permissions import acl, readable
from onceproof.harness.record.results import Limit, Reason
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS
from onceproof.verifiers.audit import directories
from onceproof.verifiers.audit.checkpoints import Checkpoints, Place
from onceproof.verifiers.audit.copies import LEADERS_ONLY, LogCopies, Reading, Start, frames
from onceproof.verifiers.collect import fetched, segments
from onceproof.verifiers.markers.findings import first_of, unknown

_RECORD_BYTES = 1_000  # for the time limit
_OF_REPLICAS = ["replica-divergence", "returned-key"]


def of_cluster(
    connection: Connection,
    start: Start,
    *,
    topics: Sequence[str] = (),
    since_ms: int = 0,
    bytes_per_s: int = 0,
    leaders_only: bool = False,
) -> LogCopies:
    """Read the logs of the topics that fit the patterns `topics`, or of all that may be read.

    Raises BadInput when the cluster cannot be reached, or has nothing that may be read, and AdminError when it stops
    answering.
    """
    access.brokers(connection)
    with closing(Admin(connection, name="onceproof", patient=True)) as admin:
        for name in (each for each in topics if not set(each) & set("*?[")):
            readable(admin, name)
        described = admin.describe([*directories.chosen(admin.topics(), topics), COORDINATORS, OFFSETS])
        coordinators, offsets = described.pop(COORDINATORS), described[OFFSETS]
        wanted = {name: described[name] for name in directories.chosen(described, topics) if described[name].exists}
        judged = [place for each in wanted.values() if each.readable for place in each.partitions]
        if not judged:
            allowed = f"a cluster with a topic, and a principal with {acl('NAME')} for it"
            raise BadInput(f"{connection.bootstrap}: no topic can be read; allowed: {allowed}")
        logs = coordinators.partitions if coordinators.readable else []
        # Spark starts first, so that little expires between the pins and the fetches.
        starts, ends = (admin.offsets([*judged, *logs], which, "read_uncommitted") for which in ("earliest", "latest"))
        records = sum(ends.values()) - sum(starts.values())
        spark = start(records=records)
        placed = {} if leaders_only else _placed(admin, {topic for topic, _ in (*judged, *logs)})
        done_below = admin.offsets(logs, "latest", "read_uncommitted")
        stable = admin.offsets(judged, "latest", "read_committed")
        if since_ms:  # an open transaction is read from its beginning, however old it is
            later = admin.offsets_at(judged, since_ms)
            starts |= {place: min(end, later.get(place, end)) for place, end in stable.items()}
        ends = admin.offsets(judged, "latest", "read_uncommitted")
        ends = admin.offsets(logs, "latest", "read_uncommitted") | ends
    ranges = [
        fetched.Range(topic=topic, partition=number, start=starts[topic, number], end=end, replica=replica)
        for (topic, number), end in ends.items()
        for replica in _in_sync(placed.get((topic, number)))
    ]
    copies = LogCopies(
        **frames(spark, fetched.options(spark, connection, ranges, bytes_per_s=bytes_per_s)),
        read_keys=partial(_read_keys, spark, connection, ranges, bytes_per_s),
        size=sum(each.end - each.start for each in ranges) * _RECORD_BYTES,
        noted={
            (each.place, each.broker): Checkpoints(
                hw=each.end, base=each.end, cleaned=0, stable=stable.get(each.place, 0), start=each.start
            )
            for each in ranges
        },
        stopped=True,
        done_below={number: end for (_, number), end in done_below.items()},
        bootstrap=connection.bootstrap,
        command_config=connection.command_config,
        now_ms=round(time.time() * 1000),
        limits=[Limit(classes=_OF_REPLICAS, says="only the leaders were read, so no replicas were compared")]
        * leaders_only,
        reasons=list(_out_of_sync(placed)),
    )
    if not topics:
        copies.of_topics = partial(_hidden, connection, described.keys())
    _say_what_is_missing(copies, wanted, coordinators, None if topics else offsets)
    return copies


def _placed(admin: Admin, topics: Set[str]) -> dict[Place, PartitionState]:
    return {(topic, number): state for topic in sorted(topics) for number, state in admin.partitions(topic).items()}


def _in_sync(state: PartitionState | None) -> Sequence[int]:
    """Return the ids of the brokers to read. A single one is asked for as the leader, which may move."""
    return sorted(state.isr) if state is not None and len(state.isr) > 1 else [fetched.LEADER]


def _out_of_sync(placed: Mapping[Place, PartitionState]) -> Iterator[Reason]:
    names = [
        f"{topic}/{number} on broker {replica}"
        for (topic, number), state in placed.items()
        for replica in sorted(set(state.replicas) - set(state.isr))
    ]
    if names:
        those = counted(len(names), "replica|replicas is|are")
        says = f"{those} not in the ISR, and so not compared: {first_of(names)}; {LEADERS_ONLY}"
        behind = (place for place, state in placed.items() if set(state.replicas) - set(state.isr))
        yield unknown(says, "replica-out-of-sync", behind)


def _read_keys(
    spark: SparkSession,
    connection: Connection,
    ranges: Sequence[fetched.Range],
    bytes_per_s: int,
    wanted: Mapping[Place, Sequence[str]],
) -> Reading:
    """Fetch some of the ranges again, up to the high watermarks of this moment."""
    with closing(Admin(connection, name="onceproof", patient=True)) as admin:
        ends = admin.offsets(list(wanted), "latest", "read_uncommitted")
    again = [replace(each, end=ends[each.place]) for each in ranges if each.broker in wanted.get(each.place, ())]
    options = fetched.options(spark, connection, again, bytes_per_s=bytes_per_s)
    return Reading(log=segments.with_contents(spark, options), ends=ends)


def _hidden(connection: Connection, listed: Set[str], names: Set[str]) -> Iterator[Reason]:
    """Yield a reason if transactions name topics that the principal may not even describe."""
    with closing(Admin(connection, name="onceproof", patient=True)) as admin:
        described = admin.describe(names - listed)
    if refused := sorted(name for name, each in described.items() if each.exists and not each.readable):
        yield _refused(refused)


def _refused(names: Sequence[str]) -> Reason:
    says = f"{counted(len(names), 'topic|topics is|are')} not judged, since {acl(first_of(names))} is missing"
    return unknown(f"{says}; choose the topics to judge with --topics", "topics-refused")


def _say_what_is_missing(
    copies: LogCopies, wanted: Mapping[str, Topic], coordinators: Topic, offsets: Topic | None
) -> None:
    if coordinators.exists and not coordinators.readable:
        says = (
            "without it markers cannot be compared with the coordinators' log, so torn and hung transactions are not "
            "judged"
        )
        copies.reasons.append(unknown(f"{acl(COORDINATORS)} is missing; {says}", "states-unread"))
    if refused := [name for name, each in wanted.items() if not each.readable and name != OFFSETS]:
        copies.reasons.append(_refused(refused))
    if offsets is not None and offsets.exists and not offsets.readable:
        copies.limits.append(
            Limit(
                says=f"the markers of committed offsets are not judged, so a faulty transaction in {OFFSETS} would "
                f"go unnoticed: {acl(OFFSETS)} is missing from your principal's permissions"
            )
        )
