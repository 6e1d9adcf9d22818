"""Read the events of a history from its file, and query them."""

import heapq
import json
from array import array
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, TypeVar, cast

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import documents
from onceproof.harness.record.events import (
    Began,
    ClientFailed,
    Event,
    FaultTarget,
    HistoryBegins,
    Invoked,
    Outcome,
    ProcessEvent,
    parse,
)

SCHEMA_VERSION = 9
OF_TRANSACTIONS: tuple[type[Event], ...] = (Began, Invoked, Outcome)
_BYTES_MAX = 4_000_000_000  # a run of a hundred million records has less
E = TypeVar("E", bound=Event)


@dataclass
class Tally:
    """What a verdict needs of all events, in some bytes for each.

    These are the `numbers` of the events of each process in the order of arrival, how many `outcomes` there are of each
    type, and when those of `commits` arrived.
    """

    numbers: "dict[tuple[str, int | None], array[int]]" = field(default_factory=dict)
    outcomes: Counter[str] = field(default_factory=Counter)
    commits: "array[float]" = field(default_factory=lambda: array("d"))

    def add(self, event: Event) -> None:
        """Count the next event."""
        if isinstance(event, ProcessEvent) and event.n is not None:
            self.numbers.setdefault(event.process, array("q")).append(event.n)
        if isinstance(event, Outcome):
            self.outcomes[event.type] += 1
            if event.type == "ok":
                self.commits.append(event.at)


class Events(tuple[Event, ...]):
    """The events of a history in the order of arrival. They can be queried by kind and by the values of keys."""

    def of(self, kind: type[E], **keys: object) -> list[E]:
        """Return all events of a kind, or of a kind derived from it, whose keys have these values."""
        return list(self.each(kind, **keys))

    def first(self, kind: type[E], **keys: object) -> E | None:
        """Return the first of the events that `of` returns, or None if there is none."""
        return next(self.each(kind, **keys), None)

    def the(self, kind: type[E], **keys: object) -> E:
        """Return the first of the events that `of` returns. Raises LookupError if there is none."""
        found = self.first(kind, **keys)
        if found is None:
            raise LookupError(f"the history has no {kind.__name__} with {keys}")
        return found

    def each(self, kind: type[E], **keys: object) -> Iterator[E]:
        """Yield the events that `of` returns."""
        found = [indexes for each, indexes in self._indexes.items() if issubclass(each, kind)]
        for index in found[0] if len(found) == 1 else heapq.merge(*found):
            event = cast("E", self[index])
            if has(event, keys):
                yield event

    def without_transactions(self) -> Iterator[Event]:
        """Yield all events but the three of each transaction, which a long history has in its file only."""
        return (each for each in self if type(each) not in OF_TRANSACTIONS)

    @cached_property
    def tally(self) -> Tally:
        """The tally of all events."""
        tally = Tally()
        for event in self:
            tally.add(event)
        return tally

    @cached_property
    def _indexes(self) -> dict[type[Event], list[int]]:
        """The indexes of the events of each class, of which a verdict asks for some at a time."""
        found: defaultdict[type[Event], list[int]] = defaultdict(list)
        for index, event in enumerate(self):
            found[type(event)].append(index)
        return found

    def errors_met(self, target: FaultTarget, since: float) -> list[ClientFailed]:
        """Return a worker's client errors after `since`, up to the outcome of its next transaction.

        `target` is the event that names the worker and its incarnation; `since` is a time as in `Event.at`.
        """
        found: list[ClientFailed] = []
        if not any(each.at > since for each in self.each(ClientFailed, process=(target.role, target.incarnation))):
            return found
        for each in self:
            if not isinstance(each, ProcessEvent) or each.process != (target.role, target.incarnation):
                continue
            if each.at > since and isinstance(each, Outcome):
                break
            if each.at > since and isinstance(each, ClientFailed):
                found.append(each)
        return found


def has(event: Event, keys: dict[str, object]) -> bool:
    """Return whether the keys of an event have these values."""
    return all(getattr(event, key) == value for key, value in keys.items())


def read(path: Path) -> Events:
    """Read all events of a history file.

    Raises BadInput, with the file, the line and the key, when the file is missing, ends in the middle of a line, is of
    an unknown schema version, or has an invalid event.
    """
    return Events(stream(path))


def stream(path: Path, wanted: Callable[[int], bool] = lambda _: True) -> Iterator[Event]:
    """Yield the events of the lines whose index is `wanted`, one at a time. Raises as `read` does."""
    try:
        yield from _parse(files.lines_of(path, bytes_max=_BYTES_MAX), str(path), wanted)
    except FileNotFoundError:
        raise BadInput(
            f"{path}: no such file; every run's folder should have a history.jsonl, so copy the folder again or "
            "repeat the run"
        ) from None


def _parse(lines: Iterable[str], where: str, wanted: Callable[[int], bool]) -> Iterator[Event]:
    number = 0
    version: object = None
    called: dict[str, Invoked] = {}
    for number, line in enumerate(lines, 1):
        if number > 1 and not wanted(number - 1):
            continue
        place = f"{where}: line {number}"
        if not line.endswith("\n"):
            raise BadInput(
                f"{place}: cut off in the middle of a line, so the file is incomplete; it ends with: {line[:60]}"
            )
        try:
            raw = json.loads(line)
        except (ValueError, RecursionError):
            raise BadInput(f"{place}: not JSON: {line.rstrip()[:60]}") from None
        if not isinstance(raw, dict):
            raise BadInput(
                f"{place}: expected an object with event and at as its keys; the file is damaged, so copy the run's "
                "folder again or repeat the run"
            )
        if number == 1:
            if raw.get("event") != HistoryBegins.kind:
                raise BadInput(f"{place}: expected a header with schema_version {SCHEMA_VERSION}")
            version = raw.get("schema_version")
            documents.check_version(place, version, [1, 3, 4, 5, 6, 7, 8, SCHEMA_VERSION])
        try:
            event = parse(_from_version_1(raw) if version == 1 else raw)
        except ValueError as error:
            raise BadInput(f"{place}: {error}") from None
        if isinstance(event, Invoked):
            called[event.source] = event
        elif isinstance(event, Outcome) and (call := called.pop(event.source, None)):
            event = event.sharing(call)
        if wanted(number - 1):
            yield event
    if not number:
        raise BadInput(f"{where}: line 1: expected a header with schema_version {SCHEMA_VERSION}")


def _from_version_1(raw: dict[str, Any]) -> dict[str, Any]:
    """Return an event of release 1034e51 with today's keys. The events of its processes have no numbers."""
    if raw.get("source") == "wire":
        raw["source"] = "request-proxy"
    match raw.get("event"):
        case "finished":
            raw.pop("not_understood", None)  # the observer's table has these records, without a number
        case "worker-sent-away":
            raw["role"] = raw.pop("worker", None)
        case "zombie-succeeded":
            raw["event"] = "zombie-late"
            raw.pop("partitions", None)  # `fault-target` has them
    return raw
