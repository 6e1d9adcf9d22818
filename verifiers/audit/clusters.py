"""Read what an audit judges from a running cluster, over Kafka's protocol. Nothing is written to the cluster.

The ends of the logs are taken in three steps, so that they fit together although producers go on:

    1. __transaction_state   a transaction that is complete here has all its markers below the ends of step 2
    2. the other partitions  are read up to here
    3. __transaction_state   is read up to here, so that each marker of step 2 has its decision
"""

import time
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import closing
from functools import partial

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster import access
from onceproof.harness.cluster.admin import Admin
from onceproof.harness.cluster.described import Topic
from onceproof.harness.cluster.permissions import acl, readable
from onceproof.harness.record.results import Limit, Reason
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS
from onceproof.verifiers.audit import directories
from onceproof.verifiers.audit.checkpoints import Checkpoints
from onceproof.verifiers.audit.copies import LogCopies, Start, frames
from onceproof.verifiers.collect import fetched
from onceproof.verifiers.markers.findings import first_of, unknown

_RECORD_BYTES = 1_000  # for the time limit


def of_cluster(
    connection: Connection, start: Start, *, topics: Sequence[str] = (), since_ms: int = 0, bytes_per_s: int = 0
) -> LogCopies:
    """Read the leaders' logs of the topics that fit the patterns `topics`, or of all that may be read.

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
        done_below = admin.offsets(logs, "latest", "read_uncommitted")
        stable = admin.offsets(judged, "latest", "read_committed")
        if since_ms:  # an open transaction is read from its beginning, however old it is
            later = admin.offsets_at(judged, since_ms)
            starts |= {place: min(end, later.get(place, end)) for place, end in stable.items()}
        ends = admin.offsets(judged, "latest", "read_uncommitted")
        ends = admin.offsets(logs, "latest", "read_uncommitted") | ends
    ranges = [fetched.Range(topic=t, partition=p, start=starts[t, p], end=end) for (t, p), end in ends.items()]
    copies = LogCopies(
        **frames(spark, fetched.options(spark, connection, ranges, bytes_per_s=bytes_per_s)),
        size=records * _RECORD_BYTES,
        noted={
            (place, fetched.BROKER): Checkpoints(hw=end, base=end, cleaned=0, stable=stable.get(place, 0))
            for place, end in ends.items()
        },
        stopped=True,
        done_below={number: end for (_, number), end in done_below.items()},
        bootstrap=connection.bootstrap,
        now_ms=round(time.time() * 1000),
        limits=[Limit(classes=["replica-divergence"], says="only the leaders were read, so no replicas were compared")],
    )
    if not topics:
        copies.of_topics = partial(_hidden, connection, described.keys())
    _say_what_is_missing(copies, wanted, coordinators, None if topics else offsets)
    return copies


def _hidden(connection: Connection, listed: Set[str], names: Set[str]) -> Iterator[Reason]:
    """Yield a reason if transactions name topics that the principal may not even describe."""
    with closing(Admin(connection, name="onceproof", patient=True)) as admin:
        described = admin.describe(names - listed)
    if refused := sorted(name for name, each in described.items() if each.exists and not each.readable):
        yield _refused(refused)


def _refused(names: Sequence[str]) -> Reason:
    says = f"{len(names)} topics are not judged, since {acl(first_of(names))} is missing"
    return unknown(f"{says}; --topics names those to judge")


def _say_what_is_missing(
    copies: LogCopies, wanted: Mapping[str, Topic], coordinators: Topic, offsets: Topic | None
) -> None:
    if coordinators.exists and not coordinators.readable:
        says = "without it no marker is compared with a decision, so torn and hung transactions are not judged"
        copies.reasons.append(unknown(f"{acl(COORDINATORS)} is missing; {says}"))
    if refused := [name for name, each in wanted.items() if not each.readable and name != OFFSETS]:
        copies.reasons.append(_refused(refused))
    if offsets is not None and offsets.exists and not offsets.readable:
        copies.limits.append(Limit(says=f"the markers of committed offsets are not judged: {acl(OFFSETS)} is missing"))
