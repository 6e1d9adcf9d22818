"""The responses of a program as tables, one for each route, such as `api POST /orders`.

The response to a write is the one that its sender got. A read is made again at each look, since only an answer at rest
is the same each time. Of a read that names no id, such as `GET /orders`, each element of a list is a row.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from typing import Any

from onceproof.harness.base import secret_parts
from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes import requests
from onceproof.harness.episodes.effect import REPEATED, SAMPLE, STATUS
from onceproof.harness.episodes.renaming import TOKEN_DIGITS
from onceproof.harness.episodes.requests import Request
from onceproof.harness.record.written import Written
from onceproof.workloads.episodes.call_log import CallLog, Entry
from onceproof.workloads.episodes.caller import Caller
from onceproof.workloads.episodes.http_callee import HttpCallee
from onceproof.workloads.sample_load import UUID_TEXT

_READS_AT_ONCE = 4
_ID = re.compile(rf"{UUID_TEXT.pattern}|\d{{{TOKEN_DIGITS}}}", re.IGNORECASE)
_Row = tuple[int, Mapping[str, Any]]


class Responses:
    """Those of the run whose folder `state` this is."""

    def __init__(self, state: Path) -> None:
        self._state = state
        self._log = CallLog(state)
        self._of_writes: dict[str, list[_Row]] = {}
        self._reads: list[Entry] = []
        self._shared_reads: dict[tuple[str, str], Entry] = {}
        self._last_reads: list[Written] = []

    def look(self, *, reads: bool = True) -> list[Written]:
        """Return the tables. Without `reads`, they have the last answers, and are partial if calls have come since."""
        if self._take_new_entries():
            self._last_reads = [replace(table, is_partial=True) for table in self._last_reads]
        if reads:
            self._last_reads = [*self._own_tables(), *self._shared_tables()]
        of_writes = [replace(_table(name, rows), answers="writes") for name, rows in self._of_writes.items()]
        return of_writes + self._last_reads

    def _take_new_entries(self) -> bool:
        entry = None
        for entry in self._log.new_entries():
            if entry.read is None:
                self._of_writes.setdefault(_name(entry), []).append((entry.mark, _row(entry)))
            elif entry.is_shared:
                self._shared_reads.setdefault((_name(entry), entry.read["path"]), entry)
            else:
                self._reads.append(entry)
        return entry is not None

    def _own_tables(self) -> Iterator[Written]:
        with ThreadPoolExecutor(_READS_AT_ONCE, thread_name_prefix="reader") as threads:
            answers = threads.map(self._read, self._reads)
            rows = grouped((_name(entry), (entry.mark, _row(entry))) for entry in answers)
        return (_table(name, of_name) for name, of_name in rows.items())

    def _shared_tables(self) -> Iterator[Written]:
        answers = map(self._read, self._shared_reads.values())
        for name, entries in grouped((_name(entry), entry) for entry in answers).items():
            rows = [row for entry in entries for row in _rows_of_list(entry)]
            has_failed = any(not 0 < entry.status < HTTPStatus.TOO_MANY_REQUESTS for entry in entries)
            yield Written(name=name, items=rows, is_table=True, answers="reads", is_partial=has_failed)

    def _read(self, entry: Entry) -> Entry:
        assert entry.read is not None
        caller = Caller(HttpCallee(entry.source, self._state), is_idempotent=False)
        reply = caller.reach(Request(**entry.read), 0, within_s=0)
        if reply.outcome == "throttled":
            reply = caller.reach(Request(**entry.read), 0)
        return replace(entry, status=reply.status, content=reply.content)


def _name(entry: Entry) -> str:
    return f"{entry.source} {entry.name}"


def _table(name: str, rows: Sequence[_Row]) -> Written:
    marks = [mark for mark, _ in rows]
    return Written(
        name=name, items=[row for _, row in rows], marks=marks, is_table=True, key=(SAMPLE,), answers="reads"
    )


def _row(entry: Entry) -> dict[str, Any]:
    """Return a response without its secrets. The body of an error is left out, since it tells of no state."""
    row: dict[str, Any] = {SAMPLE: f"#{entry.position}", STATUS: _status(entry.status)}
    if entry.is_repeated:
        row[REPEATED] = True
    if entry.content is None or entry.status >= HTTPStatus.BAD_REQUEST:
        return row
    if location := entry.content["headers"].get("location"):
        row["location"] = requests.last_segment(location)
    if body := entry.content["body"]:
        row["body"] = _without_tokens(body)
    return row


def _without_tokens(content: Any, name: str = "") -> Any:
    """Hide the secrets that the program has issued. A UUID or a renamed value under `order_key` is an id."""
    if isinstance(content, Mapping):
        return {key: _without_tokens(member, key) for key, member in content.items()}
    if isinstance(content, list):
        return [_without_tokens(member, name) for member in content]
    if not isinstance(content, str):
        return content
    is_id = _ID.search(content) and not secret_parts.is_secret_field(name, content)
    return secret_parts.JWT.sub(secret_parts.HIDDEN, secret_parts.in_data(content, name="" if is_id else name))


def _status(number: int) -> str:
    """Return a status as a word, which is never taken for an amount."""
    known = {status.value: status.phrase for status in HTTPStatus}
    return f"{number} {known.get(number, 'Other')}" if number else "no response"


def _rows_of_list(entry: Entry) -> Iterator[Mapping[str, Any]]:
    """Yield each element of the lists in a body, and then the rest of it, such as a total."""
    row = _row(entry)
    body = row.get("body", {})
    parts = body if isinstance(body, Mapping) else {"": body}
    lists = {name: part for name, part in parts.items() if isinstance(part, list)}
    for name, elements in lists.items():
        yield from ({name or "body": element} for element in elements)
    rest = {name or "body": part for name, part in parts.items() if name not in lists}
    yield {**rest, SAMPLE: row[SAMPLE], STATUS: row[STATUS]}
