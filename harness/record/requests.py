"""Reads tables/requests.parquet: each request with its decoded bodies and the process that sent it.

A connection belongs to the process of its worker that had been started last when its first request came. So what a
killed process had sent is its own, even if it is read after its successor has started.
"""

import json
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.harness.record import apis, undecodable
from onceproof.harness.record.events import RequestDropped, Started
from onceproof.harness.record.history import Events
from onceproof.harness.record.refusals import error_codes
from onceproof.harness.record.tables import REQUESTS, parts

Body = Mapping[str, Any]
Partition = tuple[str, int]
Producer = tuple[int, int]  # producer id and epoch
_TABLE = "tables/requests.parquet"


class Process(NamedTuple):
    """An incarnation of a worker."""

    worker: int
    incarnation: int

    def __str__(self) -> str:
        return f"worker-{self.worker}"


class Call(NamedTuple):
    """A request without its bodies. `error` is the code in the response; None if no response has reached the client."""

    process: Process
    at: float
    error: int | None = 0


@dataclass(frozen=True, kw_only=True, eq=False)
class Request:
    """A row of the table. `answered` is None and `response` empty if no response came.

    `dropped` is whether a fault kept the broker's response from the client.
    """

    at: float
    answered: float | None
    process: Process
    link: str
    api: int
    body: Body
    response: Body
    dropped: bool = False
    version: int = 0
    connection: int = 0

    @property
    def worker(self) -> int:
        """The number of the worker that sent it."""
        return self.process[0]

    @property
    def call(self) -> Call:
        """Who sent it when, and what that client was told."""
        reached = self.answered is not None and not self.dropped
        return Call(self.process, self.at, self.response.get("errorCode", 0) if reached else None)

    @property
    def decoded(self) -> bool:
        """Whether the body of the request could be read."""
        return undecodable.KEY not in self.body

    @property
    def transactional_id(self) -> str:
        """The transactional id that it names; empty if there is none."""
        return transactional_id_of(self.body)

    @property
    def group(self) -> str:
        """The group that it names, or the first of them; empty if there is none."""
        return str((self.body.get("groups") or [self.body])[0].get("groupId", ""))

    @property
    def generation(self) -> int:
        """The generation or member epoch that it has; -1 if it has none."""
        names = ("generationIdOrMemberEpoch", "generationId", "memberEpoch")
        return next((int(self.body[name]) for name in names if name in self.body), -1)

    @property
    def of_member(self) -> bool:
        """Whether it names a member of a group and its generation, so that the coordinator can refuse a former one."""
        return self.generation >= 0 and bool(self.body.get("memberId"))

    @property
    def offsets(self) -> dict[Partition, int]:
        """The offsets that it commits, or that an OffsetFetch was told: -1 if none is committed."""
        body = self.response if self.api == apis.OFFSET_FETCH else self.body
        return {
            partition: each["committedOffset"]
            for partition, each in partition_entries(body)
            if "partitionIndex" in each and "committedOffset" in each and not each.get("errorCode")
        }

    @property
    def errors(self) -> list[int]:
        """The error codes in the response, each once and without 0."""
        return error_codes(self.response)


def transactional_id_of(body: Body) -> str:
    """Return the transactional id that a request names; empty if it has none."""
    return body.get("transactionalId") or body.get("v3AndBelowTransactionalId") or ""


def producer_of(body: Body) -> Producer | None:
    """Return the producer id and epoch of a request of a transaction; None if it has none."""
    holder = next(iter(body.get("batches", ())), body)
    producer = holder.get("producerId", body.get("v3AndBelowProducerId"))
    epoch = holder.get("producerEpoch", body.get("v3AndBelowProducerEpoch"))
    return None if producer is None or epoch is None else (producer, epoch)


def partition_entries(body: Body) -> Iterator[tuple[Partition, Body]]:
    """Yield what a Fetch, or a request or response about committed offsets, has for each partition."""
    for group in body.get("groups") or [body]:
        for topic in group.get("topics") or ():
            name = topic.get("name") or topic.get("topic", "")
            for each in topic.get("partitions") or ():
                yield (name, each.get("partitionIndex", each.get("partition"))), each


def produce_results(response: Body) -> dict[Partition, Body]:
    """Return what the response to a Produce has for each partition."""
    topics = response.get("responses", ())
    return {(topic.get("name", ""), each["index"]): each for topic in topics for each in topic["partitionResponses"]}


def read(folder: Path, events: Events | None, *, window: tuple[float, float] | None = None) -> list[Request] | None:
    """Return the requests of a run folder in order, or those within `window`; None if they were not recorded.

    Without `events`, each worker counts as one process. Raises BadInput when the table is damaged.
    """
    return list(stream(folder, events, window=window)) if (folder / _TABLE).exists() else None


def stream(
    folder: Path, events: Events | None, *, window: tuple[float, float] | None = None, of: Collection[int] = ()
) -> Iterator[Request]:
    """Yield what `read` returns of a folder that has the table; with `of`, the requests of these APIs."""
    REQUESTS.check([path := folder / _TABLE])
    events = Events([]) if events is None else events
    processes = _processes(path, events)
    dropped = {(each.link, each.connection, each.correlation) for each in events.of(RequestDropped)}
    wanted = pc.field("api").isin(list(of)) if of else pc.scalar(True)
    if window is not None:
        wanted &= (pc.field("at") >= window[0]) & (pc.field("at") <= window[1])
    for row in rows(path, wanted):
        yield Request(
            at=row["at"],
            answered=row["answered"],
            process=processes[row["worker"], row["link"], row["connection"]],
            link=row["link"],
            api=row["api"],
            version=row["version"],
            connection=row["connection"],
            body=json.loads(row["request"]),
            response=json.loads(row["response"] or "{}"),
            dropped=(row["link"], row["connection"], row["correlation"]) in dropped,
        )


def count(folder: Path) -> int:
    """Return the number of requests that a run has recorded. Raises BadInput when the table is damaged."""
    return sum(each.num_rows for each in REQUESTS.check(filter(Path.exists, [folder / _TABLE])).values())


def rows(path: Path, wanted: Any = None) -> Iterator[dict[str, Any]]:
    """Yield the rows of a table for which a condition of PyArrow holds, in the order of their times.

    A run writes them in that order, and then only some are in memory at a time.
    """
    times = (at for part in parts(path, ["at"]) for at in part["at"].drop_null().to_pylist())
    ordered = all(before <= after for before, after in pairwise(times))
    for part in parts(path) if ordered else [pq.read_table(path).sort_by("at")]:
        yield from (part if wanted is None else part.filter(wanted)).to_pylist()


def _processes(path: Path, events: Events) -> dict[tuple[int, str, int], Process]:
    """Return the process of each worker, link and connection."""
    key, starts, firsts = ["worker", "link", "connection"], events.of(Started), dict[tuple[int, str, int], float]()
    for part in parts(path, [*key, "at"]):
        for row in part.group_by(key).aggregate([("at", "min")]).to_pylist():
            connection = row["worker"], row["link"], row["connection"]
            firsts[connection] = min(row["at_min"], firsts.get(connection, row["at_min"]))

    def process(worker: int, at: float) -> Process:
        before = (each for each in starts if each.source == f"worker-{worker}" and each.at <= at)
        return Process(worker, max((each.incarnation or 1 for each in before), default=1))

    return {connection: process(connection[0], at) for connection, at in firsts.items()}
