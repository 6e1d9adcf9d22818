"""Reads tables/requests.parquet: each request with its decoded bodies and the process that sent it."""

import json
from bisect import bisect_right
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pyarrow.parquet as pq

from onceproof.harness.record import apis, undecodable
from onceproof.harness.record.events import RequestDropped, Started
from onceproof.harness.record.history import Events
from onceproof.harness.record.refusals import error_codes
from onceproof.harness.record.tables import REQUESTS
from onceproof.harness.record.transaction_state import transactional_id_of

Body = Mapping[str, Any]
Process = tuple[int, int]  # a worker, and how often it had been started
Partition = tuple[str, int]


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

    @property
    def worker(self) -> int:
        """The number of the worker that sent it."""
        return self.process[0]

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
            (topic.get("name", ""), each["partitionIndex"]): each["committedOffset"]
            for group in body.get("groups") or [body]
            for topic in group.get("topics") or ()
            for each in topic.get("partitions") or ()
            if "partitionIndex" in each and "committedOffset" in each and not each.get("errorCode")
        }

    @property
    def errors(self) -> list[int]:
        """The error codes in the response, each once and without 0."""
        return error_codes(self.response)


def dropped_responses(events: Events) -> set[tuple[str, int, int]]:
    """Return the link, the connection and the correlation id of each request whose response a fault has dropped."""
    return {(each.link, each.connection, each.correlation) for each in events.of(RequestDropped)}


def read(folder: Path, events: Events | None, *, window: tuple[float, float] | None = None) -> list[Request] | None:
    """Return the requests of a run folder in order, or those within `window`; None if they were not recorded.

    Without `events`, each worker counts as one process. Raises BadInput when the table is damaged.
    """
    path = folder / "tables" / "requests.parquet"
    if not path.exists():
        return None
    REQUESTS.check([path])
    starts: dict[str, list[float]] = {}
    for each in () if events is None else events.of(Started):
        starts.setdefault(each.source, []).append(each.at)
    dropped = set() if events is None else dropped_responses(events)
    filters = None if window is None else [("at", ">=", window[0]), ("at", "<=", window[1])]
    return [
        Request(
            at=row["at"],
            answered=row["answered"],
            process=(row["worker"], max(1, bisect_right(starts.get(f"worker-{row['worker']}", ()), row["at"]))),
            link=row["link"],
            api=row["api"],
            version=row["version"],
            body=json.loads(row["request"]),
            response=json.loads(row["response"] or "{}"),
            dropped=(row["link"], row["connection"], row["correlation"]) in dropped,
        )
        for row in pq.read_table(path, filters=filters).sort_by("at").to_pylist()
    ]
