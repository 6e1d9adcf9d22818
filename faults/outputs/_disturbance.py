"""How a fault has stores disturb their outputs, waits for a write to meet that, and records it."""

import time
from collections.abc import Sequence
from contextlib import ExitStack

from onceproof.faults._recovery import Recovery
from onceproof.harness.context.fault import HarnessError, Sink
from onceproof.harness.context.store import Disturbable, Disturbance
from onceproof.harness.model.stores.store_traits import Mode
from onceproof.harness.record.events import Noted, OutputsDisturbed
from onceproof.harness.record.events.of_faults import WRITE_AWAITED


class Disturbed:
    """The disturbances of one fault. They end when the fault is undone, which the history records."""

    def __init__(self, recovery: Recovery, outputs: Sequence[str], mode: Mode) -> None:
        self._recovery, self._outputs, self._mode = recovery, list(outputs), mode
        self._disturbances: list[Disturbance] = []
        self._since = time.monotonic()
        self._reached_at: float | None = None
        self._ends = ExitStack()
        self._ends.callback(self._record)
        recovery.undos.append(self.end)

    def begin(self, sinks: Sequence[Sink]) -> None:
        """Begin to treat the writes to these outputs so. Raises HarnessError when a store does not allow that.

        Where writes are not seen, a disturbance counts as met if there are rows. Without any, that output is left out.
        """
        for sink in [each for each in sinks if each.traits.observed or self._has_rows(each)]:
            output = self._recovery.context.stores[sink.name]
            if not isinstance(output, Disturbable):
                raise HarnessError(
                    f"outputs.{sink.name}: the class of its store declares the mode {self._mode}, but has no method "
                    "`disturb`, which injects that fault; add the method to that class"
                )
            self.add(output.disturb(self._mode, self._recovery.id))

    def add(self, disturbance: Disturbance) -> None:
        """Take a disturbance that has begun."""
        self._disturbances.append(disturbance)
        self._ends.callback(disturbance.end)

    def end(self) -> None:
        """End all of them. This call is idempotent."""
        self._ends.close()

    def await_write(self) -> str | None:
        """Wait until a write has met one of them. Return a message if none does."""
        recovery = self._recovery
        has_come = recovery.until(self._is_reached, recovery.patience_s)
        if self._mode == "held":
            recovery.context.note(Noted(fault=recovery.id, what=WRITE_AWAITED))
        if not has_come:
            how = " in a way whose response could be lost" if self._mode == "answer-lost" else ""
            return f"nothing was written to {', '.join(self._outputs)} within {recovery.patience_s:.0f} s{how}"
        self._reached_at = time.monotonic()
        recovery.fired()
        return None

    def widen(self) -> None:
        """Hold every write from now on."""
        for each in self._disturbances:
            each.widen()

    def _is_reached(self) -> bool:
        return any(disturbance.reached() for disturbance in self._disturbances)

    def _has_rows(self, sink: Sink) -> bool:
        return self._recovery.until(
            self._recovery.context.stores[sink.name].size, self._recovery.patience_s, every_s=0.1
        )

    def _record(self) -> None:
        recovery, outputs, reached = self._recovery, self._outputs, self._reached_at
        event = OutputsDisturbed(
            fault=recovery.id, outputs=outputs, mode=self._mode, since=self._since, reached=reached
        )
        recovery.context.note(event)
