"""Follow the start of a program that may capture changes, until its replication slots stream."""

import time
from collections.abc import Callable, Collection

from onceproof.harness.context.replication import Slots

SLOTS_APPEARED = "so many replication slots were active once it had started"
_SETTLED_S = 6.0  # a Connect worker starts its connectors one after the other
_ABSENT_S = 20.0


class SlotWatch:
    """Create it before the program starts. `refusals` returns the publications that it could not create."""

    def __init__(self, read_slots: Callable[[], Slots], refusals: Callable[[], Collection[object]]) -> None:
        self._read_slots = read_slots
        self._refusals = refusals
        self._before = read_slots()
        self._slots = self._before
        self._refused = 0
        self._changed_at: float | None = None

    @property
    def ready(self) -> str:
        """The value of the key `ready` for the program; empty if no slot began to stream while it started."""
        streaming = sum(self._slots.values())
        return f"replication: {streaming}" if streaming > sum(self._before.values()) else ""

    def has_new_stream(self) -> bool:
        """Return whether more slots stream now than before the program started."""
        return sum(self._read_slots().values()) > sum(self._before.values())

    def remaining(self, *, expects_slots: bool, at_least: int = 0) -> str:
        """Return what has yet to happen; empty if nothing. A program that `expects_slots` gets time to create one.

        `at_least` so many slots are known to stream in the end.
        """
        now = time.monotonic()
        slots = self._read_slots()
        refused = len(self._refusals())
        if self._changed_at is None or slots != self._slots or refused != self._refused:
            self._changed_at = now
        self._slots = slots
        self._refused = refused
        unchanged_s = now - self._changed_at
        new = [streams for name, streams in slots.items() if name not in self._before]
        if sum(slots.values()) < at_least and not refused:
            return f"{sum(slots.values())} of {at_least} replication slots stream"
        if not new and not refused:
            return "it has no replication slot" if expects_slots and unchanged_s < _ABSENT_S else ""
        if not all(new) and not refused and unchanged_s < _ABSENT_S:
            return "a replication slot does not stream"
        return "it may create more replication slots" if unchanged_s < _SETTLED_S else ""
