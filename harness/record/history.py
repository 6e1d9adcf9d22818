"""The history of a run: the events of all its processes in the order of arrival, one JSON object per line.

    history.append("nemesis", FaultInjected(fault="0-kill", name="kill"))
    history.events().first(FaultTarget, fault="0-kill")

`harness/record/events.py` defines the kinds of events. The first line is a header with the `schema_version` of the
history and the wall-clock time of its `at`.
"""

import threading
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from onceproof.harness.base.deadlines import Deadline, Seconds
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.waits import awaiting
from onceproof.harness.record import long_history
from onceproof.harness.record.events import (
    Event,
    HistoryBegins,
)
from onceproof.harness.record.history_file import SCHEMA_VERSION, E, Events, Tally, has, read, stream
from onceproof.harness.record.long_history import Index

__all__ = ["SCHEMA_VERSION", "E", "Events", "History", "Tally", "has", "read", "stream"]

EVENTS_IN_MEMORY = 30_000
_LOOK_EVERY_S = 0.002  # at most, or each event of a busy program would wake each thread that waits
_TEXTS = ("text", "reason")


class History:
    """Appends events to history.jsonl and wakes threads that wait for one. It is safe to use from several threads.

    Of older transactions, the events are in the file only.

    If the file cannot be written any more, as on a full disk, the threads that append go on. The events are then only
    in memory, and `lost` is the error with which the run must end, since a history with a gap proves nothing.
    """

    def __init__(self, path: Path, redact: Callable[[str], str] = str) -> None:
        """Begin a history. `redact` is applied to the texts of events that may quote a client or an exception."""
        self._redact = redact
        self._path, self._file = path, path.open("ab", buffering=0)
        self._broken = self._forgotten = False
        self.lost: HarnessError | None = None
        self._when_lost: Callable[[HarnessError], None] = lambda _: None
        self._changed = threading.Condition()
        self._older, self._events = Index(), list[Event]()
        self._whole_file = not self._file.tell()
        self._listeners: list[Callable[[Event], None]] = []
        self.began_at = time.monotonic()
        ahead_s = max(time.time() - time.monotonic() for _ in range(3))  # another thread may run between two readings
        wall = datetime.fromtimestamp(self.began_at + ahead_s, UTC).isoformat()
        self._add([self._entry("harness", HistoryBegins(schema_version=SCHEMA_VERSION, wall=wall), self.began_at)])

    @property
    def folder(self) -> Path:
        """The run folder."""
        return self._path.parent

    def append(self, source: str, event: E) -> E:
        """Write an event with its `source` and the time `at`, and return it as written.

        Events are not written after `close`.
        """
        entry = self._entry(source, event, time.monotonic())
        self._add([entry])
        return entry

    def extend(self, events: Iterable[tuple[str, Event]]) -> None:
        """Do as `append` does for each source and event, with one write to the file."""
        if entries := [self._entry(source, event, time.monotonic()) for source, event in events]:
            self._add(entries)

    def _entry(self, source: str, event: E, at: float) -> E:
        keys = {"at": round(at, 6), "source": source}
        for key in _TEXTS:
            if isinstance(text := event.__dict__.get(key), str):
                keys[key] = self._redact(text)
        return event.with_keys(keys)

    def _add(self, entries: Sequence[Event]) -> None:
        with self._changed:
            if self._file.closed:
                return
            if not self._broken:
                self._write("".join([f"{entry.to_json()}\n" for entry in entries]).encode())
            if not self._forgotten:
                self._events += entries
            if len(self._events) > EVENTS_IN_MEMORY and self._whole_file and self.lost is None:
                self._leave_to_file(EVENTS_IN_MEMORY // 2)
            self._changed.notify_all()
        for entry in entries:
            for listener in self._listeners:
                listener(entry)

    def _leave_to_file(self, count: int) -> None:
        for event in self._events[:count]:
            self._older.add(event)
        del self._events[:count]

    def _write(self, lines: bytes) -> None:
        """Write lines whole or not at all, so that the file can be read afterwards."""
        written = 0
        try:
            while written < len(lines):  # a disk that is almost full takes a part of them
                written += self._file.write(lines[written:])
        except OSError as error:
            with suppress(OSError):
                end = self._file.tell() - written
                self._file.truncate(end)
                self._file.seek(end)
            self._broken = True
            self.lost = self.lost or HarnessError(f"{self._path}: cannot be written: {error.strerror}")
            self._when_lost(self.lost)

    def when_lost(self, tell: Callable[[HarnessError], None]) -> None:
        """Call `tell` when an event cannot be written, at once if that has happened already."""
        with self._changed:
            self._when_lost = tell
            if self.lost is not None:
                tell(self.lost)

    def resume(self) -> None:
        """Write events again after room was made on the disk. The events in between are only in memory."""
        with self._changed:
            self._broken = False

    def listen(self, listener: Callable[[Event], None]) -> None:
        """Call `listener` with each later event, in the thread that appends it."""
        self._listeners.append(listener)

    def events(self) -> Events:
        """Return all events so far."""
        with self._changed:  # nothing is appended while the file is read
            if self._forgotten:
                return long_history.read(self._path)
            return self._older.events(self._path, self._events) if self._older else Events(self._events)

    def since(self, index: int) -> list[Event]:
        """Return the events from an index on, of a history that was not forgotten."""
        with self._changed:
            if index >= len(self._older):
                return self._events[index - len(self._older) :]
            events = self._older.events(self._path, self._events)
        return list(events.since(index, Event))

    def forget(self) -> None:
        """Keep the events in the file only, if it has all of them. Nothing may wait for an event from now on."""
        with self._changed:
            if self.lost is None and self._older:  # its index saves reading all of it again
                self._leave_to_file(len(self._events))
            elif self.lost is None:
                self._events, self._forgotten = [], True

    def __len__(self) -> int:
        with self._changed:
            return len(self._older) + len(self._events)

    def wait(
        self,
        what: str,
        kind: type[E] | tuple[type[E], ...],
        match: Callable[[E], bool] = lambda _: True,
        *,
        deadline_s: Seconds,
        since: int = 0,
        abort: Callable[[], None] = lambda: None,
        progress: Callable[[], Hashable] | None = None,
    ) -> E:
        """Wait for the first event of a kind that matches, from index `since` on.

        `abort` is called every half second, and an exception that it raises ends the wait. Raises DeadlineError after
        `deadline_s` seconds, which `progress` extends (`Deadline`); its message names the event as `what`.
        """
        deadline = Deadline(deadline_s, progress)
        index = since
        with awaiting(what, deadline.expected_s):
            while True:
                next_look_at = time.monotonic() + _LOOK_EVERY_S
                with self._changed:
                    first = len(self._older)
                    new = self.since(index) if index >= first else self._older.events(self._path).since(index, kind)
                    index = max(index, len(self)) if index >= first else first
                for event in new:
                    if isinstance(event, kind) and match(event):
                        return event
                left = deadline.left_s()
                if index == first < len(self):
                    continue
                abort()
                if left <= 0:
                    raise deadline.missed(what, ", which did not occur")
                with self._changed:
                    if index >= len(self):
                        self._changed.wait(min(left, 0.5))
                if (early_s := next_look_at - time.monotonic()) > 0:
                    time.sleep(early_s)

    def close(self) -> None:
        """Close the file. This call is idempotent."""
        with self._changed:
            self._file.close()
