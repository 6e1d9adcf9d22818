"""The journal of requests: what the clients of the workers asked the brokers for, and what they were told.

The request proxy reports each request of these APIs, with its response: Produce, OffsetCommit, OffsetFetch,
FindCoordinator, JoinGroup, SyncGroup, LeaveGroup, CreateTopics, InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn,
EndTxn, TxnOffsetCommit, ShareFetch, ShareAcknowledge and the heartbeats that assign; and the first Heartbeat of a
connection. It reports a Fetch without its response: a connection's first one for each partition, then one a second.

    tables/requests.parquet    one row for each request (`harness/record/tables.py`)
"""

import json
import sqlite3
import threading
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from pickle import dumps, loads
from typing import Any

from onceproof.harness.base import spilled
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.network import topology
from onceproof.harness.record import apis
from onceproof.harness.record.tables import REQUESTS, write_rows

_ASKED_MAX = 3
_ROWS_IN_MEMORY = 200
_NESTED = (dict, list)
_REPORTED = ("request", "response")
# What the request proxy reports of a request that waits at a phase of its transaction.
AT_PHASES = ("stopped", "went-on")
# All that it reports of the clients themselves, apart from their requests and the responses.
OF_CLIENTS = (*AT_PHASES, "closed", "asked")


class Journal:
    """The requests of one run, in a temporary file until they are written. It is safe to use from several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._rows = spilled.temporary(self, "requests (at REAL, request BLOB, answered REAL, response BLOB)")
        self._stored = 0
        self._recent: list[list[Any]] = []  # the rows after those that are stored
        self._waiting: dict[tuple[str, int, int], int] = {}  # the number of each one's row, from 1
        self._error: sqlite3.Error | None = None
        self.transactional_ids: set[str] = set()  # those that a worker has initialised

    def takes(self, event: Mapping[str, Any]) -> bool:
        """Add an event of the request proxy. Returns False if it is about a rule, and so is not for the journal."""
        if event["event"] not in _REPORTED:
            return False
        with self._lock:
            try:
                self._add(event)
            except sqlite3.Error as error:
                self._error = error
        return True

    def _add(self, event: Mapping[str, Any]) -> None:
        if event["event"] == "request":
            self._add_request(event)
        elif row := self._waiting.pop(request_key(event), None):
            answer = event["at"], dumps(event["body"])
            if row > self._stored:
                self._recent[row - self._stored - 1][2:] = answer
            else:
                self._rows.execute("UPDATE requests SET answered = ?, response = ? WHERE rowid = ?", (*answer, row))

    def _add_request(self, event: Mapping[str, Any]) -> None:
        self._recent.append([event["at"], dumps(event), None, None])
        if event["api"] == apis.INIT_PRODUCER_ID and (name := event["body"].get("transactionalId")):
            self.transactional_ids.add(name)
        if is_answered(event):
            self._waiting[request_key(event)] = self._stored + len(self._recent)
        if len(self._recent) >= _ROWS_IN_MEMORY:
            self._store_recent()

    def _store_recent(self) -> None:
        rows = self._recent
        self._recent = []
        self._stored += len(rows)
        try:
            spilled.insert(self._rows, "requests", rows)
        except sqlite3.Error as error:
            self._error = error

    def write(self, target: Path, names: Mapping[str, str]) -> int:
        """Write the table of all requests so far; return their number. Raises HarnessError if some were not kept.

        `names` maps the ids of topics to their names. Newer versions of requests have only the id.
        """
        with self._lock:
            self._store_recent()
            if self._error:
                raise HarnessError(
                    f"the requests could not be kept in a temporary file (TMPDIR): {self._error}; set TMPDIR to a "
                    "writable folder with free space"
                )
            rows = self._rows.execute("SELECT request, answered, response FROM requests ORDER BY at, rowid")
            return write_rows((_row(names, *each) for each in rows), REQUESTS, target)


def is_answered(request: Mapping[str, Any]) -> bool:
    """Return whether the proxy is going to report a response to a request that it has reported."""
    return bool(request["api"] != apis.FETCH and request["body"].get("acks") != 0)


def _row(names: Mapping[str, str], request: bytes, answered: float | None, response: bytes | None) -> dict[str, Any]:
    def text(body: Any, stored: bytes) -> str:
        return json.dumps(named(body, names) if b"topicId" in stored else body)

    event = loads(request)
    return {
        **event,
        "worker": topology.worker_of_link(event["link"]),
        "request": text(event["body"], request),
        "answered": answered,
        "response": None if response is None else text(loads(response), response),
    }


def named(body: Any, names: Mapping[str, str]) -> Any:
    """Return a body in which whatever has the id of a topic has its name as well."""
    return _named(body, names, set()) if isinstance(body, _NESTED) else body


def _named(body: dict[str, Any] | list[Any], names: Mapping[str, str], unknown: set[str]) -> Any:
    """Return a copy with the names, and add the ids that have none to `unknown`."""
    if isinstance(body, list):
        return [_named(each, names, unknown) if type(each) in _NESTED else each for each in body]
    whole = body.copy()
    for key, each in body.items():
        if type(each) in _NESTED and each:
            whole[key] = _named(each, names, unknown)
    topic_id = body.get("topicId", "")
    if topic_id in names:
        whole["topic" if "partition" in body else "name"] = names[topic_id]
    elif topic_id:
        unknown.add(topic_id)
    return whole


class TopicNames:
    """The names of topics by their ids, which are asked for again when a body has an id that is not known.

    An application may make topics while it runs.
    """

    def __init__(self, ask: Callable[[], Mapping[str, str]]) -> None:
        self._ask = ask
        self._names: Mapping[str, str] = {}
        self._unknown: Counter[str] = Counter()

    def named(self, body: Any) -> Any:
        """Return a body as the function `named` does. An id that stays unknown is asked for three times."""
        unknown: set[str] = set()
        whole = _named(body, self._names, unknown) if isinstance(body, _NESTED) else body
        new = [each for each in unknown if self._unknown[each] < _ASKED_MAX]
        if not new:
            return whole
        self._unknown.update(new)
        with suppress(HarnessError):
            self._names = self._ask()
        return named(body, self._names)


def request_key(event: Mapping[str, Any]) -> tuple[str, int, int]:
    """Return what a request and its response have in common, and no other request that is waiting."""
    return event["link"], event["connection"], event["correlation"]
