"""Requests and responses that could not be decoded. Their body is {"unreadable": why}, in the table `requests` too.

The request proxy reports such a body when Kafka's classes refuse the bytes, as for a version that they do not know.
`checked` makes one of a body that lacks a field on which a verdict relies, as after a release has renamed it.
"""

import json
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow.compute as pc
import pyarrow.dataset as ds

from onceproof.harness.record.apis import NAMES
from onceproof.harness.record.results import Reason
from onceproof.harness.record.tables import REQUESTS, parts

KEY = "unreadable"
_OFFSETS = ("topics.name|topicId", "topics.partitions.partitionIndex", "topics.partitions.committedOffset")
_ERRORS = ("topics.name|topicId", "topics.partitions.partitionIndex", "topics.partitions.errorCode")
_ACKNOWLEDGEMENTS = (
    *("groupId", "memberId", "shareSessionEpoch", "topics.topicId", "topics.partitions.partitionIndex"),
    *(f"topics.partitions.acknowledgementBatches.{name}" for name in ("firstOffset", "lastOffset", "acknowledgeTypes")),
)
_SHARE_ERRORS = (
    "errorCode",
    "responses.topicId",
    "responses.partitions.partitionIndex",
    "responses.partitions.errorCode",
)
# The fields that are read, by API. A dot leads into each entry of a list, and | separates the names of versions.
_FIELDS: Mapping[tuple[str, str], tuple[str, ...]] = {
    ("Produce", "request"): ("transactionalId", "acks"),
    ("Produce", "response"): (
        "responses.name|topicId",
        *(f"responses.partitionResponses.{name}" for name in ("index", "errorCode", "baseOffset")),
    ),
    ("OffsetCommit", "request"): _OFFSETS,
    ("OffsetCommit", "response"): _ERRORS,
    ("OffsetFetch", "response"): ("groups|topics",),
    ("SyncGroup", "request"): ("memberId",),
    ("SyncGroup", "response"): ("errorCode", "assignment"),
    ("InitProducerId", "request"): ("transactionalId", "transactionTimeoutMs"),
    ("AddPartitionsToTxn", "request"): ("v3AndBelowTransactionalId",),
    ("AddOffsetsToTxn", "request"): ("transactionalId",),
    ("EndTxn", "request"): ("transactionalId", "committed"),
    ("EndTxn", "response"): ("errorCode",),
    ("TxnOffsetCommit", "request"): ("transactionalId", "producerId", "producerEpoch", *_OFFSETS),
    ("TxnOffsetCommit", "response"): _ERRORS,
    ("ConsumerGroupHeartbeat", "request"): ("memberId",),
    ("ConsumerGroupHeartbeat", "response"): ("errorCode", "assignment"),
    ("StreamsGroupHeartbeat", "request"): ("memberId", "topology"),
    ("StreamsGroupHeartbeat", "response"): ("errorCode", "activeTasks"),
    ("ShareGroupHeartbeat", "request"): ("memberId",),
    ("ShareGroupHeartbeat", "response"): ("errorCode", "assignment"),
    ("ShareFetch", "request"): _ACKNOWLEDGEMENTS,
    ("ShareFetch", "response"): (
        *_SHARE_ERRORS,
        "acquisitionLockTimeoutMs",
        "responses.partitions.acknowledgeErrorCode",
        *(f"responses.partitions.acquiredRecords.{name}" for name in ("firstOffset", "lastOffset", "deliveryCount")),
    ),
    ("ShareAcknowledge", "request"): _ACKNOWLEDGEMENTS,
    ("ShareAcknowledge", "response"): _SHARE_ERRORS,
}
_LINTS_ONLY = ("Fetch", "JoinGroup", "CreateTopics", "FindCoordinator", "Heartbeat", "LeaveGroup")


class _Shape(NamedTuple):
    """An object has all `names`, one name of each of the `choices`, and these shapes in the entries of its `lists`."""

    names: frozenset[str]
    choices: tuple[frozenset[str], ...]
    lists: "tuple[tuple[str, _Shape], ...]"


def checked(api: int, direction: str, body: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the body of a `request` or `response`, or an unreadable one if a field is missing from it."""
    if KEY in body or _fits(body, _shape_of_api(api, direction)):
        return body
    missing = next(field for field in _FIELDS[NAMES[api], direction] if not _fits(body, _shape([field])))
    return {KEY: f"it has no field {missing.replace('|', ' or ')}"}


@cache
def _shape_of_api(api: int, direction: str) -> _Shape:
    return _shape(_FIELDS.get((NAMES.get(api, ""), direction), ()))


def _shape(fields: Iterable[str]) -> _Shape:
    inner: dict[str, list[str]] = {}
    for field in fields:
        first, _, rest = field.partition(".")
        inner.setdefault(first, []).extend([rest] if rest else [])
    return _Shape(
        names=frozenset(name for name in inner if "|" not in name),
        choices=tuple(frozenset(name.split("|")) for name in inner if "|" in name),
        lists=tuple((name, _shape(rest)) for name, rest in inner.items() if rest),
    )


def _fits(body: Mapping[str, Any], shape: _Shape) -> bool:
    names, choices, lists = shape
    if not body.keys() >= names:
        return False
    for choice in choices:
        if choice.isdisjoint(body):
            return False
    for name, of_entry in lists:
        for entry in body[name] or ():
            if not _fits(entry, of_entry):
                return False
    return True


def reasons(table: Path) -> list[Reason]:
    """Return a reason for each API and version in a table `requests` that bears on a verdict and was not decoded.

    There are none if there is no such table. Raises BadInput when it is damaged.
    """
    if not table.exists():
        return []
    REQUESTS.check([table])
    counts: Counter[str] = Counter()
    errors: dict[str, str] = {}
    for direction in ("request", "response"):
        unreadable = pc.starts_with(ds.field(direction), f'{{"{KEY}"')
        found = (part.filter(unreadable) for part in parts(table, ["api", "version", direction]))
        for row in (row for part in found for row in part.to_pylist()):
            if (api := NAMES.get(row["api"], f"API {row['api']}")) not in _LINTS_ONLY:
                what = f"{direction}s of {api} v{row['version']}"
                counts[what] += 1
                errors.setdefault(what, json.loads(row[direction])[KEY])
    return [
        Reason(
            kind="indeterminate",
            code="undecodable-requests",
            says=f"{count:,} {what} could not be decoded: {errors[what]!s:.200}",
        )
        for what, count in counts.items()
    ]
